package demo

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"balsa/cmd/internal/duration"
	"balsa/cmd/internal/flagvalue"
	"balsa/gossip/autopilot"
	"balsa/raft/platform"
	"balsa/rpc/ports"
)

// host is the address that all nodes listen on.
const host = ports.Localhost

// nodePlan contains the ID, the addresses and the seeds of a node.
type nodePlan struct {
	id                           int
	apiAddr, rpcAddr, gossipAddr string
	seeds                        []string
}

// plan selects the ports of all nodes. It checks that those of the configuration are free, and
// reserves the others.
func plan(cfg Config, reserved *ports.Set) ([]nodePlan, error) {
	plans := make([]nodePlan, cfg.Nodes)
	var open []*string
	for i := range plans {
		p := &plans[i]
		p.id = i + 1
		for _, kind := range []struct {
			first int
			addr  *string
		}{{cfg.APIPort, &p.apiAddr}, {cfg.RPCPort, &p.rpcAddr}, {cfg.GossipPort, &p.gossipAddr}} {
			if kind.first == 0 {
				open = append(open, kind.addr)
				continue
			}
			port := kind.first + i
			release, err := ports.Hold(port)
			if err != nil {
				return nil, explainPort(port, p.id, err)
			}
			defer release() // when all are selected, so that they differ
			*kind.addr = net.JoinHostPort(host, strconv.Itoa(port))
		}
		// The manual sends requests to localhost, for which curl and browsers try IPv6 first.
		if port := cfg.APIPort + i; cfg.APIPort != 0 && answers(net.JoinHostPort("::1", strconv.Itoa(port))) {
			return nil, fmt.Errorf("port %d for node %d is in use on [::1], so localhost:%[1]d would reach another program: stop it, or use other ports with --port-offset 100", port, p.id)
		}
	}
	for _, addr := range open {
		var err error
		if *addr, err = reserved.Reserve(host); err != nil {
			return nil, err
		}
	}
	for i := range plans {
		for j := range plans {
			if i != j || len(plans) == 1 { // without a seed, a node creates a cluster whenever it has no data
				plans[i].seeds = append(plans[i].seeds, plans[j].gossipAddr)
			}
		}
	}
	return plans, nil
}

func explainPort(port, node int, err error) error {
	if platform.IsErrno(err, syscall.EADDRINUSE) {
		return fmt.Errorf("port %d for node %d is in use: stop the process that uses it (another demo?), or use other ports with --port-offset 100", port, node)
	}
	return fmt.Errorf("cannot open port %d for node %d: %w", port, node, err)
}

// stabilizationTime is the --stabilization-time of the nodes. It is shorter than the
// default of 10 s, so that users of the demo do not have to wait for a node to become a
// voter.
const stabilizationTime = time.Second

// stabilizationFlags sets stabilizationTime, unless the user's arguments may set an election timeout that is too
// long for it. The nodes then choose a time that suits that timeout.
func stabilizationFlags(args []string) []string {
	election, _ := duration.Parse(flagvalue.FindChoice(args, "election-timeout")) // the nodes report an error
	if 2*election > stabilizationTime || flagvalue.FindChoice(args, "config") != "" {
		return nil
	}
	return []string{"--stabilization-time", stabilizationTime.String()}
}

func nodeDir(dir string, id int) string { return filepath.Join(dir, "n"+strconv.Itoa(id)) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// args returns the command line arguments of the node.
func (p nodePlan) args(cfg Config, dir string) []string {
	args := []string{
		"serve", "--id", strconv.Itoa(p.id),
		"--rpc-addr", p.rpcAddr, "--api-addr", p.apiAddr, "--gossip-addr", p.gossipAddr,
		"--seed-gossip-addrs", strings.Join(p.seeds, ","),
	}
	args = append(args, stabilizationFlags(cfg.Args)...)
	args = append(args, "--data-dir", nodeDir(dir, p.id))
	if cfg.Nodes > autopilot.DefaultMaxVoters {
		args = append(args, "--max-voters", strconv.Itoa(cfg.Nodes|1)) // it must be odd
	}
	if cfg.Secure {
		args = append(args, securityFlags(dir, p.id)...)
	}
	return append(args, cfg.Args...)
}
