// Package balsatest runs a real balsa cluster inside a test: the same servers as balsa serve, in the
// process of the test, with temporary directories and free ports on loopback. It is public for use in your
// own tests.
//
// Nodes are numbered from 1. The errors that they log appear in the output of the test. As with
// [testing.T.Fatal], call the methods from the goroutine that runs the test.
package balsatest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/server"
	"balsa/raft"
	"balsa/rpc/ports"
)

// timeout bounds each wait for the cluster. It is long, because test machines are often overloaded.
const timeout = time.Minute

// Cluster is a running cluster.
type Cluster struct {
	t       testing.TB
	network *network
	nodes   []*node
	client  *client.Client
}

type node struct {
	cfg    server.Config
	client *client.Client // for this node only
	stop   func()         // nil while the node is stopped
}

// Start starts a cluster of voters, and returns when all of them accept reads and writes. The
// cluster stops when the test ends.
func Start(t testing.TB, nodes int) *Cluster {
	t.Helper()
	if nodes < 1 {
		t.Fatalf("balsatest: a cluster needs at least 1 node, not %d", nodes)
	}
	c, cfg := &Cluster{t: t, network: newNetwork()}, server.DefaultConfig()
	var reserved ports.Set
	t.Cleanup(reserved.Release)
	cfg.Autopilot.MaxVoters = nodes | 1
	cfg.Gossip.Cluster = rand.Text() // another cluster may still send to a port that it has released
	cfg.Node.Heartbeat, cfg.Node.Election = 30*time.Millisecond, 150*time.Millisecond
	cfg.Log.Fatal = func(message string) { panic("balsatest: " + message) }
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	var ids []uint64
	for id := 1; id <= nodes; id++ {
		ids = append(ids, uint64(id))
		cfg.ID, cfg.DataDir, cfg.Logger = raft.NodeID(id), t.TempDir(), log.With("node", id)
		for _, address := range []*string{&cfg.RPCAddr, &cfg.APIAddr, &cfg.GossipAddr} {
			var err error
			if *address, err = reserved.Reserve(ports.Localhost); err != nil {
				t.Fatalf("balsatest: %v", err)
			}
		}
		c.network.attach(&cfg)
		n := &node{cfg: cfg}
		t.Cleanup(n.halt)
		c.start(n)
		n.client = c.newClient(n.cfg.APIAddr)
		c.nodes = append(c.nodes, n)
	}
	c.client = c.newClient(c.Addresses()...)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if _, err := c.client.Init(ctx, ids...); err != nil {
		t.Fatalf("balsatest: %v", err)
	}
	for _, n := range c.nodes {
		c.awaitReady(n)
	}
	return c
}

// Client returns a client of all nodes. It is closed when the test ends.
func (c *Cluster) Client() *client.Client { return c.client }

// Addresses returns host:port of the HTTP API of each node, beginning with node 1. A node keeps its
// address when it restarts.
func (c *Cluster) Addresses() []string {
	var addresses []string
	for _, n := range c.nodes {
		addresses = append(addresses, n.cfg.APIAddr)
	}
	return addresses
}

// Leader waits until a node leads that is not isolated, and returns its ID. The test fails if no
// majority runs and is connected.
func (c *Cluster) Leader() (id int) {
	c.t.Helper()
	if !c.hasMajority() {
		c.t.Fatal("balsatest: there is no leader, because no majority of the nodes runs and is connected")
	}
	c.await("a leader", func(ctx context.Context) error {
		id = 1 + slices.IndexFunc(c.nodes, func(n *node) bool {
			if !c.takesPart(n) {
				return false
			}
			status, err := n.client.Status(ctx)
			return err == nil && status.Role == raft.Leader.String()
		})
		if id == 0 {
			return errors.New("no node leads")
		}
		return nil
	})
	return id
}

// Stop stops a node, as SIGTERM does. It keeps its data. If it is stopped already, nothing happens.
func (c *Cluster) Stop(id int) {
	c.t.Helper()
	c.node(id).halt()
}

// Crash stops a node as SIGKILL does: its connections break, running requests get no response, and a
// leader transfers nothing. Unlike after a power failure, its disk loses no data. If the node is
// stopped already, nothing happens.
func (c *Cluster) Crash(id int) {
	c.t.Helper()
	n := c.node(id)
	c.network.setCrashed(id, true)
	n.halt() // nothing of that reaches the others
	c.network.setCrashed(id, false)
}

// Isolate cuts a node off from all other nodes until Reconnect, even across a restart. Messages are
// lost without notice, so a leader continues to believe for a moment that it leads. Clients still
// reach the node.
func (c *Cluster) Isolate(id int) {
	c.t.Helper()
	c.node(id)
	c.network.setIsolated(id, true)
}

// Reconnect ends the isolation of a node. If the node is then part of a running majority, Reconnect
// returns when it accepts reads and writes.
func (c *Cluster) Reconnect(id int) {
	c.t.Helper()
	n := c.node(id)
	c.network.setIsolated(id, false)
	if c.takesPart(n) && c.hasMajority() {
		c.awaitReady(n)
	}
}

// Restart stops a node if it runs, and starts it with its data. If the node is then connected to a
// running majority, Restart returns when it accepts reads and writes.
func (c *Cluster) Restart(id int) {
	c.t.Helper()
	n := c.node(id)
	n.halt()
	c.start(n)
	if c.takesPart(n) && c.hasMajority() {
		c.awaitReady(n)
	}
}

func (c *Cluster) node(id int) *node {
	c.t.Helper()
	if id < 1 || id > len(c.nodes) {
		c.t.Fatalf("balsatest: there is no node %d: want 1 to %d", id, len(c.nodes))
	}
	return c.nodes[id-1]
}

// start returns when the node listens.
func (c *Cluster) start(n *node) {
	c.t.Helper()
	cfg, listening, ended := n.cfg, make(chan struct{}), make(chan struct{})
	cfg.Seeds = []string{cfg.GossipAddr} // without any seed, the first node would create a cluster alone
	for _, other := range c.nodes {
		if other.stop != nil {
			cfg.Seeds = append(cfg.Seeds, other.cfg.GossipAddr)
		}
	}
	if err := c.network.openGossip(&cfg); err != nil {
		c.t.Fatalf("balsatest: node %d: %v", cfg.ID, err)
	}
	cfg.Listening = func(server.Addresses) { close(listening) }
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = func() { cancel(); <-ended }
	go func() {
		defer close(ended)
		if err := server.Run(ctx, cfg); err != nil {
			c.t.Errorf("balsatest: node %d: %v", cfg.ID, err)
		}
	}()
	select {
	case <-listening:
	case <-ended:
		c.t.FailNow()
	}
}

func (n *node) halt() {
	if n.stop != nil {
		n.stop()
		n.stop = nil
	}
}

func (c *Cluster) newClient(addresses ...string) *client.Client {
	c.t.Helper()
	made, err := client.New(client.Config{Addresses: addresses})
	if err != nil {
		c.t.Fatalf("balsatest: %v", err)
	}
	c.t.Cleanup(made.Close)
	return made
}

// takesPart reports whether a node runs and is not isolated.
func (c *Cluster) takesPart(n *node) bool {
	return n.stop != nil && (len(c.nodes) == 1 || !c.network.isIsolated(int(n.cfg.ID)))
}

func (c *Cluster) hasMajority() bool {
	running := 0
	for _, n := range c.nodes {
		if c.takesPart(n) {
			running++
		}
	}
	return running > len(c.nodes)/2
}

func (c *Cluster) awaitReady(n *node) {
	c.t.Helper()
	c.await(fmt.Sprint("node ", uint64(n.cfg.ID)), func(ctx context.Context) error {
		_, err := n.client.List(ctx, nil, client.ListOptions{Limit: 1, KeysOnly: true}) // a linearizable read
		return err
	})
}

// await calls try until it succeeds.
func (c *Cluster) await(what string, try func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for err := try(ctx); err != nil; err = try(ctx) {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			c.t.Fatalf("balsatest: waited %v for %s: %v", timeout, what, err)
		}
	}
}
