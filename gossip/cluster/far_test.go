package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/gossip/internal/memnet"
	"balsa/raft"
)

// farCluster is a cluster with TLS whose nodes are all one round-trip time apart.
type farCluster struct {
	t         *testing.T
	network   *memnet.Network
	ca        string
	heartbeat time.Duration
	election  time.Duration
	nodes     []testReplica
}

// newFarCluster has the timeouts of "Several regions" in docs/run/production.md.
func newFarCluster(t *testing.T, roundTrip time.Duration) *farCluster {
	c := &farCluster{
		t: t, network: memnet.New(), ca: newCA(t),
		heartbeat: max(roundTrip, 50*time.Millisecond), election: max(10*roundTrip, 300*time.Millisecond),
	}
	c.network.RoundTrip = roundTrip
	return c
}

// atEachDistance runs a test in virtual time, with local, continental and worldwide round-trip times.
func atEachDistance(t *testing.T, test func(*testing.T, *farCluster)) {
	for _, roundTrip := range []time.Duration{2 * time.Millisecond, 60 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { test(t, newFarCluster(t, roundTrip)) })
		})
	}
}

func (c *farCluster) start(state []byte, changes ...func(*Config)) testReplica {
	cfg := testConfig(c.t, raft.NodeID(len(c.nodes)+1))
	cfg.Seeds = absentSeed()
	cfg.Node.Heartbeat = c.heartbeat
	cfg.Node.Election = c.election
	cfg.RPC.TLS = certificatesOf(c.t, c.ca, cfg.ID).Peer
	for _, other := range c.nodes {
		cfg.Seeds = append(cfg.Seeds, other.server.Gossip.Self().GossipAddr)
	}
	for _, change := range changes {
		change(&cfg)
	}
	r := startAsGiven(c.t, onNetwork(c.network, cfg), &text{b: state})
	c.nodes = append(c.nodes, r)
	return r
}

// found returns when all nodes serve reads.
func (c *farCluster) found(n int) {
	for range n {
		c.start(nil)
	}
	initAll(c.nodes...)
	for _, r := range c.nodes {
		r.expect("")
	}
}

// settled founds a cluster, and returns when it is at rest.
func (c *farCluster) settled(n int) (leader testReplica, followers []testReplica) {
	c.found(n)
	time.Sleep(5 * time.Second)
	i := int(c.nodes[0].node.Leader() - 1)
	return c.nodes[i], slices.Concat(c.nodes[:i], c.nodes[i+1:])
}

// within checks that f takes at most the given number of round trips, plus a fixed allowance for timers.
func (c *farCluster) within(what string, roundTrips float64, timers time.Duration, f func()) {
	c.t.Helper()
	began := time.Now()
	f()
	took := time.Since(began)
	if took > timers+time.Duration(roundTrips*float64(c.network.RoundTrip)) {
		c.t.Errorf("%s took %v; want at most %v round trips and %v", what, took, roundTrips, timers)
	}
}

// electionsSince checks how many terms have begun.
func (r testReplica) electionsSince(before raft.Term, limit int) int {
	r.t.Helper()
	n := int(r.term() - before)
	if n > limit {
		r.t.Errorf("there were %d elections; want at most %d", n, limit)
	}
	return n
}

func (r testReplica) term() raft.Term {
	status, err := r.node.Status(r.t.Context())
	check(r.t, err)
	return status.CurrentTerm
}

// writeAfter writes as soon as this node has given up on a leader.
func (r testReplica) writeAfter(failed testReplica) {
	for r.node.Leader() == failed.server.cfg.ID {
		time.Sleep(time.Millisecond)
	}
	r.append("", "")
}

const (
	tick = 10 * time.Millisecond
	// retryPause is the longest pause of node.Retry.
	retryPause = 240 * time.Millisecond
)

func TestFoundingAtADistance(t *testing.T) {
	atEachDistance(t, func(_ *testing.T, c *farCluster) {
		c.within("founding", 90, 6*time.Second, func() { c.found(3) })
		c.nodes[0].electionsSince(1, 2)
	})
}

func TestRequestsAtADistance(t *testing.T) {
	atEachDistance(t, func(t *testing.T, c *farCluster) {
		leader, followers := c.settled(3)
		write := func(r testReplica) { r.append("", "") }
		read := func(r testReplica) { r.expect("") }
		for _, test := range []struct {
			name       string
			request    func(testReplica)
			on         testReplica
			roundTrips float64
		}{
			{"a write at the leader", write, leader, 1},
			{"a write at a follower", write, followers[0], 2},
			{"a read at the leader", read, leader, 2},
			{"a read at a follower", read, followers[0], 3},
		} {
			const clients = 20
			var all sync.WaitGroup
			for range clients {
				all.Go(func() {
					c.within(test.name, test.roundTrips, min(tick, c.network.RoundTrip), func() { test.request(test.on) })
				})
				time.Sleep(c.network.RoundTrip / clients)
			}
			all.Wait()
		}
		if problem, _, _ := leader.server.TimeoutAdvice(); problem != "" {
			t.Errorf("with the timeouts of the manual: %s", problem)
		}
	})
}

func TestJoiningBySnapshotAtADistance(t *testing.T) {
	state := strings.Repeat("x", 24<<20)
	atEachDistance(t, func(t *testing.T, c *farCluster) {
		leader := c.start([]byte(state))
		initAll(leader)
		leader.expect(state)
		term := leader.term()
		c.within("joining", 22, time.Second, func() { c.start(nil).expect(state) })
		leader.electionsSince(term, 0)
		if sent := leader.server.Transport.Stats().Peers[2].SnapshotBytesSent; sent>>20 != 24 {
			t.Errorf("the leader has sent %d bytes of snapshots; want its state once", sent)
		}
	})
}

func TestKilledLeaderIsReplacedInOneElection(t *testing.T) {
	atEachDistance(t, func(t *testing.T, c *farCluster) {
		leader, followers := c.settled(3)
		term := leader.term()
		check(t, leader.server.Transport.Close())
		// The news takes half a round trip, the PreVote and the vote one each, the first heartbeat half, and the write two.
		c.within("the failover", 5, 2*tick+retryPause, func() { followers[1].writeAfter(leader) })
		followers[1].electionsSince(term, 1)
	})
}

func TestSilentLeaderIsReplacedAtADistance(t *testing.T) {
	atEachDistance(t, func(t *testing.T, c *farCluster) {
		leader, followers := c.settled(3)
		term, self, began := leader.term(), leader.server.Gossip.Self(), time.Now()
		c.network.Split(self.RPCAddr, self.GossipAddr)
		followers[1].writeAfter(leader)
		// Random timeouts split about one vote in ten (§5.2).
		elections := followers[1].electionsSince(term, 7)
		limit := time.Duration(elections)*(2*c.election+c.network.RoundTrip) + 4*c.network.RoundTrip + retryPause
		if took := time.Since(began); took > limit {
			t.Errorf("a failover with %d elections took %v; want at most %v", elections, took, limit)
		}
	})
}

func TestRemovalAtADistance(t *testing.T) {
	atEachDistance(t, func(t *testing.T, c *farCluster) {
		leader, followers := c.settled(4)
		term, by := leader.term(), followers[0]
		for elections, removed := range []testReplica{followers[1], leader} {
			c.within(fmt.Sprint("removal ", elections), 7, 2*retryPause, func() { check(t, by.Remove(testContext(t), removed.server.cfg.ID)) })
			c.within("stopping", 16, time.Second, func() {
				if err := removed.failure(); !errors.As(err, new(*RemovedError)) {
					t.Errorf("the removed node: %v", err)
				}
			})
			by.electionsSince(term, elections)
		}
	})
}
