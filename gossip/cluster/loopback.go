package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"balsa/gossip"
)

// A node whose ports are open only on loopback waits forever for nodes on other machines. That is easy to
// miss, because Debian and Ubuntu resolve a machine's own name to 127.0.1.1. The node still starts,
// because a tunnel may lead to its ports.

// LoopbackProblem describes why other machines cannot reach this node, and what to change. It returns "" if they
// can, or if the cluster seems to be meant for one machine. [Open] logs it.
func (s *Server) LoopbackProblem() string { return s.loopbackProblem }

func (c Config) loopbackProblem(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var mistakes []string
	var namesMachine, usesNetwork bool
	check := func(field, addr, advertised string) {
		setting, host := c.Wording.setting(field), hostOf(addr)
		switch ip, onLoopback, _ := c.resolveLoopback(ctx, host); {
		case !onLoopback:
			usesNetwork = true
		case isMachineName(host):
			namesMachine = true
			mistakes = append(mistakes, fmt.Sprintf("%s %s (this machine resolves %s to %s)", setting, addr, host, ip))
		case advertised == "" || hostOf(advertised) == host: // otherwise, a proxy forwards to the port
			mistakes = append(mistakes, setting+" "+addr)
		}
	}
	check("RPCAddr", c.RPCAddr, c.Gossip.RPCAddr)
	check("GossipAddr", c.GossipAddr, c.Gossip.Advertise)
	if c.Gossip.Advertise != "" { // gossip announces the IP address, not the name
		check("Gossip.Advertise", c.Gossip.Advertise, "")
	}
	if len(mistakes) == 0 {
		return ""
	}
	others := slices.DeleteFunc(slices.Clone(c.Seeds), c.namesOwnGossipPort)
	hasRemoteSeed := slices.ContainsFunc(others, func(seed string) bool {
		_, onLoopback, _ := c.resolveLoopback(ctx, hostOf(seed))
		return !onLoopback
	})
	// A cluster's first node may have no seed but itself. If it uses the machine's name rather
	// than localhost, assume that other machines are meant to reach it.
	if spansMachines := hasRemoteSeed || usesNetwork || namesMachine && len(others) == 0; !spansMachines {
		return ""
	}
	return "other machines cannot reach this node, because it uses loopback for " + strings.Join(mistakes, " and for ") +
		". Use this machine's IP address on the network instead"
}

// namesOwnGossipPort reports whether a seed is meant to be this node, even if GossipAddr was left at a default.
func (c Config) namesOwnGossipPort(seed string) bool {
	_, port, _ := net.SplitHostPort(c.GossipAddr)
	return slices.Contains([]string{c.GossipAddr, c.Gossip.Advertise, net.JoinHostPort(hostOf(c.RPCAddr), port)}, seed)
}

// resolveLoopback returns an address of a host, and whether it has only loopback addresses.
func (c Config) resolveLoopback(ctx context.Context, host string) (ip netip.Addr, onLoopback bool, err error) {
	if ip, err := netip.ParseAddr(host); err == nil || host == "" {
		return ip, ip.IsLoopback(), nil
	}
	ips, err := cmp.Or[gossip.Resolver](c.Gossip.Resolver, net.DefaultResolver).LookupNetIP(ctx, "ip", host)
	if err != nil || len(ips) == 0 {
		return ip, false, err
	}
	return ips[0].Unmap(), !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !ip.IsLoopback() }), nil
}

// isMachineName reports whether a host is neither an IP address nor localhost.
func isMachineName(host string) bool {
	_, notIP := netip.ParseAddr(host)
	return notIP != nil && !strings.HasSuffix("."+strings.ToLower(host), ".localhost")
}
