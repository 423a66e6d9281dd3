package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"syscall"

	"balsa/gossip"
	"balsa/raft/platform"
)

// Port is an address to listen on, with the names of its settings for errors.
type Port struct {
	Setting, Addr string
	// Advertise is the address at which others reach the port, if it differs from Addr. AdvertiseSetting is
	// empty if the port is not announced.
	AdvertiseSetting, Advertise string
}

func (c Config) rpcPort() Port {
	addr := c.RPCAddr
	if c.RPC.Listener != nil {
		addr = c.RPC.Listener.Addr().String()
	}
	return Port{c.Wording.setting("RPCAddr"), addr, c.Wording.setting("Gossip.RPCAddr"), c.Gossip.RPCAddr}
}

func (c Config) gossipPort() Port {
	w := c.Wording
	return Port{w.setting("GossipAddr"), c.GossipAddr, w.setting("Gossip.Advertise"), c.Gossip.Advertise}
}

// checkPorts returns an error for the first invalid address. For missing, see [Config.Validate].
func (c Config) checkPorts(ctx context.Context, missing []string, ports []Port) error {
	taken := map[string]string{}
	for _, p := range ports {
		if err := p.check(); err != nil {
			return err
		}
		if err := c.checkExposure(ctx, missing, p); err != nil {
			return err
		}
		if other, ok := taken[p.Addr]; ok && portOf(p.Addr) != "0" { // 0 selects a different port each time
			return fmt.Errorf("%s and %s are both %s: use different ports", other, p.Setting, p.Addr)
		}
		taken[p.Addr] = p.Setting
	}
	return nil
}

func (p Port) check() error {
	switch err := checkAddress(p.Setting, p.Addr, 0); {
	case err != nil:
		return err
	case p.Advertise != "":
		return checkReachable(p.AdvertiseSetting, p.Advertise, 0)
	case p.AdvertiseSetting != "" && isWildcard(hostOf(p.Addr)):
		return fmt.Errorf("%s %s listens on every interface, "+
			"so other nodes cannot derive the address of this node from it: "+
			"set %s to the address at which they reach it", p.Setting, p.Addr, p.AdvertiseSetting)
	}
	return nil
}

func checkAddress(setting, addr string, lowestPort uint64) error {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return fmt.Errorf("%s: invalid address %q: want host:port", setting, addr)
	}
	if port, err := strconv.ParseUint(portOf(addr), 10, 16); err != nil || port < lowestPort {
		return fmt.Errorf("%s: invalid address %q: want a port from %d to 65535", setting, addr, lowestPort)
	}
	if len(addr) > gossip.MaxAddress {
		return fmt.Errorf("%s: the address has %d bytes: use at most %d", setting, len(addr), gossip.MaxAddress)
	}
	return nil
}

// checkReachable is like checkAddress, for an address to connect to.
func checkReachable(setting, addr string, lowestPort uint64) error {
	err := checkAddress(setting, addr, lowestPort)
	if err == nil && isWildcard(hostOf(addr)) {
		return fmt.Errorf("%s: invalid address %q: want a host that other nodes can connect to", setting, addr)
	}
	return err
}

// checkExposure rejects an address that other machines can reach, if a security setting is missing.
func (c Config) checkExposure(ctx context.Context, missing []string, p Port) error {
	if c.Insecure || len(missing) == 0 {
		return nil
	}
	remedy := fmt.Sprintf("add %s; or use 127.0.0.1:%s, or add %s if the network is trusted",
		strings.Join(missing, " and "), portOf(p.Addr), c.Wording.setting("Insecure"))
	switch _, local, err := c.resolveLoopback(ctx, hostOf(p.Addr)); {
	case err != nil:
		return fmt.Errorf("%s: cannot resolve the host of %q, so other machines may reach it: %w; %s",
			p.Setting, p.Addr, err, remedy)
	case !local:
		return fmt.Errorf("%s %s is reachable from other machines: %s", p.Setting, p.Addr, remedy)
	}
	return nil
}

// Listen opens the port for TCP with [Listen], and adds the remedy to an error.
func (p Port) Listen(ctx context.Context, log *slog.Logger) (net.Listener, error) {
	return p.listen(ctx, func(ctx context.Context, addr string) (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, "tcp", addr)
	}, log)
}

func (p Port) listen(ctx context.Context, open opener, log *slog.Logger) (net.Listener, error) {
	l, err := Listen(ctx, p.Addr, open, log)
	if err != nil {
		return nil, p.explain(err)
	}
	return l, nil
}

// try opens and closes the port, for TCP and UDP.
func (p Port) try(ctx context.Context, log *slog.Logger) error {
	l, err := p.Listen(ctx, log)
	if err != nil {
		return err
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	packets, err := new(net.ListenConfig).ListenPacket(ctx, "udp", p.Addr)
	if isUnresolved(err) {
		return nil // gossip opens the port once the name resolves
	}
	if err != nil {
		return p.explain(err)
	}
	return packets.Close()
}

func (p Port) explain(err error) error {
	var problem string
	switch {
	case platform.IsErrno(err, syscall.EADDRINUSE):
		problem = "the port is in use by another process: stop that process, or use another port"
	case isMissingAddress(err):
		problem = "this machine does not have this address: use one of its own addresses"
	case errors.Is(err, syscall.EACCES):
		problem = "permission denied: use a port above 1023"
	default:
		problem = "cannot open the port: " + err.Error()
	}
	return describedError{err, fmt.Sprintf("%s %s: %s", p.Setting, p.Addr, problem)}
}

// Advertised returns the address at which others reach the open port. If Addr or Advertise has port 0, the result
// has the port that the system selected.
func (p Port) Advertised(l net.Listener) string {
	addr := cmp.Or(p.Advertise, p.Addr)
	if portOf(p.Addr) == "0" || portOf(addr) == "0" {
		return net.JoinHostPort(hostOf(addr), portOf(l.Addr().String()))
	}
	return addr
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}
