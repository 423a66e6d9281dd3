package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"balsa/raft/platform"
)

// host is the address that all nodes listen on.
const host = "127.0.0.1"

// nodePlan contains the ID, the addresses and the seeds of a node.
type nodePlan struct {
	id                           int
	apiAddr, rpcAddr, gossipAddr string
	seeds                        []string
}

// plan selects the ports of all nodes and checks that they are free.
func plan(ctx context.Context, cfg Config) ([]nodePlan, error) {
	plans := make([]nodePlan, cfg.Nodes)
	for i := range plans {
		plans[i].id = i + 1
	}
	var picker portPicker
	defer picker.release()
	for i := range plans {
		for _, port := range []struct {
			first int
			addr  *string
		}{
			{cfg.APIPort, &plans[i].apiAddr},
			{cfg.RPCPort, &plans[i].rpcAddr},
			{cfg.GossipPort, &plans[i].gossipAddr},
		} {
			var err error
			if *port.addr, err = picker.pick(ctx, port.first, i); err != nil {
				return nil, err
			}
		}
	}
	for i := range plans {
		for j := range plans {
			if i != j {
				plans[i].seeds = append(plans[i].seeds, plans[j].gossipAddr)
			}
		}
	}
	return plans, nil
}

// portPicker selects free ports. It keeps each port open until all have been selected, so
// that it never selects the same one twice.
type portPicker struct{ held []io.Closer }

// pick returns an address with the port first+position, or with any free port if first is
// 0. position is the node's index, counted from 0. The port must be free for TCP and UDP,
// because gossip uses both.
func (p *portPicker) pick(ctx context.Context, first, position int) (string, error) {
	port := 0
	if first != 0 {
		port = first + position
	}
	// The kernel selects a free TCP port. If the same UDP port is in use, try again.
	for attempt := 0; ; attempt++ {
		addr, err := p.hold(ctx, port)
		if err == nil {
			return addr, nil
		}
		if port == 0 && attempt < 20 {
			continue
		}
		if platform.IsErrno(err, syscall.EADDRINUSE) {
			return "", fmt.Errorf("port %d for node %d is in use: stop the process that uses it (another demo?), or use other ports with --port-offset 100",
				port, position+1)
		}
		return "", fmt.Errorf("cannot open port %d for node %d: %w", port, position+1, err)
	}
}

func (p *portPicker) hold(ctx context.Context, port int) (string, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return "", err
	}
	addr := l.Addr().String()
	packets, err := lc.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return "", errors.Join(err, l.Close())
	}
	p.held = append(p.held, l, packets)
	return addr, nil
}

func (p *portPicker) release() {
	for _, c := range p.held {
		_ = c.Close()
	}
}

// stabilizationTime is the --stabilization-time of the nodes. It is shorter than the
// default of 10 s, so that users of the demo do not have to wait for a node to become a
// voter.
const stabilizationTime = "1s"

// args returns the command line arguments of the node.
func (p nodePlan) args(cfg Config, dir string) []string {
	args := []string{
		"serve", "--id", strconv.Itoa(p.id),
		"--rpc-addr", p.rpcAddr, "--api-addr", p.apiAddr, "--gossip-addr", p.gossipAddr,
	}
	if len(p.seeds) > 0 {
		args = append(args, "--seed-gossip-addrs", strings.Join(p.seeds, ","))
	}
	args = append(args, "--bootstrap-expect", strconv.Itoa(cfg.Nodes),
		"--stabilization-time", stabilizationTime,
		"--data-dir", filepath.Join(dir, "n"+strconv.Itoa(p.id)))
	if cfg.Secure {
		args = append(args, securityFlags(dir, p.id)...)
	}
	return append(args, cfg.Args...)
}
