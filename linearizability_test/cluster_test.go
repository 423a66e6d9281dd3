package linearizability_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/linearizability_test/testcluster"
)

// cluster is a cluster of real processes on this machine. Only the goroutine of the test may
// use it.
type cluster struct {
	t       *testing.T
	secrets credentials
	nodes   []*process
	links   links // the network between the nodes; nil if they connect directly

	cleanups []func() // called when all nodes have stopped
}

// startCluster bootstraps a cluster of n nodes and waits until they are ready.
func startCluster(t *testing.T, n int, flags ...string) *cluster {
	t.Helper()
	c := prepareCluster(t, n, flags...)
	c.bootstrap(n)
	return c
}

// prepareCluster returns a cluster of n nodes that are not started, so that a test can still
// change them. The first node has no seeds; the others have all other nodes as seeds.
func prepareCluster(t *testing.T, n int, flags ...string) *cluster {
	t.Helper()
	return prepareClusterWith(t, secrets, n, flags...)
}

func prepareClusterWith(t *testing.T, secrets credentials, n int, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, secrets: secrets}
	for _, node := range testcluster.New(t, n, flags...) {
		if secrets.client != nil {
			node.Flags = append(securityFlags(t, node), node.Flags...)
		}
		c.nodes = append(c.nodes, &process{Node: node, t: t, secrets: secrets})
	}
	t.Cleanup(func() {
		for _, p := range c.nodes {
			p.kill()
			if p.client != nil {
				p.client.Close()
			}
		}
		for _, clean := range c.cleanups {
			clean()
		}
	})
	return c
}

// bootstrap starts the first n nodes as a new cluster and waits until they are ready. The
// other nodes join when a test starts them.
func (c *cluster) bootstrap(n int) {
	c.t.Helper()
	var nodes []*testcluster.Node
	for _, p := range c.nodes[:n] {
		nodes = append(nodes, p.Node)
	}
	testcluster.Bootstrap(nodes, c.secrets.clientFlags()...)
	for _, p := range c.nodes[:n] {
		p.noteStart()
	}
	c.waitReady()
}

// readyTimeout limits how long a cluster without faults may take until all nodes serve
// requests. It normally takes a second or two, but much longer on a busy machine.
const readyTimeout = testcluster.Timeout

// waitReady waits until a write through every running node succeeds, and the node has applied it.
func (c *cluster) waitReady() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), readyTimeout)
	defer cancel()
	for _, p := range c.nodes {
		if !p.started {
			continue
		}
		for patience := 2 * time.Second; ; patience += 2 * time.Second {
			if err := p.died(); err != nil {
				c.t.Fatal(err)
			}
			// On a starved machine, short attempts would all fail, each during its TLS handshake.
			attempt, stop := context.WithTimeout(ctx, patience)
			_, err := p.client.Put(attempt, []byte("ready?"), nil)
			if err == nil {
				_, err = p.client.Get(attempt, []byte("ready?"))
			}
			stop()
			if err == nil {
				break
			}
			if ctx.Err() != nil {
				c.t.Fatalf("n%d is not ready after %v: %v", p.ID, readyTimeout, err)
			}
			load.Pause(ctx, 20*time.Millisecond)
		}
	}
}

// leader returns the current leader, or nil if there is none. If two nodes claim to lead, it
// returns the one with the later term.
func (c *cluster) leader() *process {
	var leader *process
	var term uint64
	for _, p := range c.nodes {
		if !p.started || p.paused {
			continue
		}
		if s, err := p.status(c.t.Context()); err == nil && s.Role == "leader" && s.Term > term {
			leader, term = p, s.Term
		}
	}
	return leader
}

// waitForLeader waits for a leader and returns it.
func (c *cluster) waitForLeader() (leader *process) {
	c.t.Helper()
	testcluster.Until(c.t, "there is a leader", func() bool {
		leader = c.leader()
		return leader != nil
	})
	return leader
}

// electionsWon returns how often a node has become leader.
func (c *cluster) electionsWon() (elections int) {
	for _, p := range c.nodes {
		elections += p.electionsWon()
	}
	return elections
}

// others returns all nodes except the given ones.
func (c *cluster) others(but ...*process) []*process {
	var others []*process
	for _, p := range c.nodes {
		if !slices.Contains(but, p) {
			others = append(others, p)
		}
	}
	return others
}

// addresses returns the API addresses of all nodes, for clients.
func (c *cluster) addresses() []string {
	var all []string
	for _, p := range c.nodes {
		all = append(all, cmp.Or(p.badAddress, p.address()))
	}
	return all
}

// newClient returns a client of all nodes.
func (c *cluster) newClient() *client.Client {
	c.t.Helper()
	all, err := client.New(client.Config{Addresses: c.addresses(), TLS: c.secrets.client, Token: c.secrets.token})
	if err != nil {
		c.t.Fatal(err)
	}
	return all
}

// logs returns each node's output, keyed by a file name such as n1.log.
func (c *cluster) logs() map[string]string {
	logs := map[string]string{}
	for _, p := range c.nodes {
		logs[fmt.Sprintf("n%d.log", p.ID)] = p.Output().String()
	}
	return logs
}
