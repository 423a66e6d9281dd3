package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"
	"time"

	"balsa/gossip"
	"balsa/gossip/cluster"
	"balsa/raft/platform"
	"balsa/rpc"
)

// lookupTimeout limits how long the start waits for the name service.
const lookupTimeout = time.Second

// ports contains the open TCP listeners, until another part takes them, and the addresses to
// announce to others.
type ports struct {
	rpc, api         net.Listener
	health           net.Listener // nil without --health-addr
	rpcAddr, apiAddr string
}

// openPorts opens the TCP ports and checks that the gossip port is free.
func openPorts(ctx context.Context, cfg Config) (p ports, err error) {
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	if p.rpc, err = cluster.Listen(ctx, cfg.RPCAddr, rpc.Listen, cfg.Logger); err != nil {
		return p, explainListen("--rpc-addr", cfg.RPCAddr, err)
	}
	if p.api, err = cluster.Listen(ctx, cfg.APIAddr, listenTCP, cfg.Logger); err != nil {
		return p, explainListen("--api-addr", cfg.APIAddr, err)
	}
	if cfg.HealthAddr != "" {
		if p.health, err = cluster.Listen(ctx, cfg.HealthAddr, listenTCP, cfg.Logger); err != nil {
			return p, explainListen("--health-addr", cfg.HealthAddr, err)
		}
	}
	if err = probeGossip(ctx, cfg.GossipAddr, cfg.Logger); err != nil {
		return p, explainListen("--gossip-addr", cfg.GossipAddr, err)
	}
	p.rpcAddr = advertised(cfg.AdvertiseRPC, cfg.RPCAddr, p.rpc)
	p.apiAddr = advertised(cfg.AdvertiseAPI, cfg.APIAddr, p.api)
	// Gossip checks this too late: a new cluster has stored the address by then.
	if n := len(p.rpcAddr); n > gossip.MaxAddress {
		return p, fmt.Errorf("%s: the address has %d bytes: use at most %d", cfg.rpcFlag(), n, gossip.MaxAddress)
	}
	return p, nil
}

// probeGossip opens and closes the gossip port, for TCP and UDP. Gossip itself opens it only
// after the server has touched the data directory, which is too late to report a mistake.
func probeGossip(ctx context.Context, addr string, log *slog.Logger) error {
	l, err := cluster.Listen(ctx, addr, listenTCP, log)
	if err != nil {
		return err
	}
	if err := l.Close(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var lc net.ListenConfig
	packets, err := lc.ListenPacket(ctx, "udp", addr)
	if _, unresolved := errors.AsType[*net.DNSError](err); unresolved {
		return nil // gossip opens the port once the name resolves
	}
	if err != nil {
		return err
	}
	return packets.Close()
}

func listenTCP(ctx context.Context, addr string) (net.Listener, error) {
	var lc net.ListenConfig
	return lc.Listen(ctx, "tcp", addr)
}

// explainListen adds a remedy to the error of a port that could not be opened.
func explainListen(flag, addr string, err error) error {
	switch {
	case platform.IsErrno(err, syscall.EADDRINUSE):
		return fmt.Errorf("%s %s: the port is in use by another process: stop that process, or use another port", flag, addr)
	case platform.IsErrno(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%s %s: this machine does not have this address: use one of its own addresses", flag, addr)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("%s %s: permission denied: use a port above 1023", flag, addr)
	}
	return fmt.Errorf("%s %s: cannot open the port: %w", flag, addr, err)
}

// advertised returns the address at which others reach a port: the advertise setting or, if
// that is empty, the listen address. If either has port 0, the result has the port that the
// system selected.
func advertised(advertise, bind string, l net.Listener) string {
	if advertise == "" {
		advertise = bind
	}
	host, port, _ := net.SplitHostPort(advertise)
	if _, wanted, _ := net.SplitHostPort(bind); wanted == "0" || port == "0" {
		_, port, _ = net.SplitHostPort(l.Addr().String())
	}
	return net.JoinHostPort(host, port)
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// takeRPC returns the listener. The caller must close it.
func (p *ports) takeRPC() net.Listener {
	l := p.rpc
	p.rpc = nil
	return l
}

// takeAPI returns the listener. The caller must close it.
func (p *ports) takeAPI() net.Listener {
	l := p.api
	p.api = nil
	return l
}

// takeHealth returns the listener, or nil. The caller must close it.
func (p *ports) takeHealth() net.Listener {
	l := p.health
	p.health = nil
	return l
}

// close closes the listeners that have not been taken.
func (p *ports) close() {
	for _, l := range []net.Listener{p.rpc, p.api, p.health} {
		if l != nil {
			_ = l.Close()
		}
	}
}
