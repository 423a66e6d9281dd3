package autopilot

import (
	"testing"
	"testing/synctest"
	"time"

	"balsa/gossip"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

// gossipFault changes what one node sees in gossip, second by second. It never changes
// the node's own entry, which no other node can forge.
type gossipFault func(c *cluster, viewer raft.NodeID, second int, members []gossip.Member) ([]gossip.Member, []gossip.Conflict)

// ofOthers returns a fault that changes the entry of each other node.
func ofOthers(change func(c *cluster, second int, m *gossip.Member)) gossipFault {
	return func(c *cluster, viewer raft.NodeID, second int, members []gossip.Member) ([]gossip.Member, []gossip.Conflict) {
		for i := range members {
			if members[i].ID != uint64(viewer) {
				change(c, second, &members[i])
			}
		}
		return members, nil
	}
}

func always(status gossip.Status) gossipFault {
	return ofOthers(func(_ *cluster, _ int, m *gossip.Member) { m.Status = status })
}

var truthful = ofOthers(func(*cluster, int, *gossip.Member) {})

func flapping(_ *cluster, second int, m *gossip.Member) {
	m.Status = gossip.StatusDead
	if second%2 == 0 {
		m.Status = gossip.StatusAlive
	}
}

// forgedDepartures reports all nodes that are down as left.
func forgedDepartures(_ *cluster, _ int, m *gossip.Member) {
	if m.Status == gossip.StatusDead {
		m.Status = gossip.StatusLeft
	}
}

func otherClusterMembers(_ *cluster, _ int, m *gossip.Member) { m.ClusterID = otherCluster }

// anything returns random entries, for existing and for invented nodes.
func anything(c *cluster, viewer raft.NodeID, second int, members []gossip.Member) ([]gossip.Member, []gossip.Conflict) {
	c.mu.Lock()
	defer c.mu.Unlock()
	statuses := []gossip.Status{gossip.StatusAlive, gossip.StatusAlive, gossip.StatusDead, gossip.StatusLeft}
	members, _ = ofOthers(func(_ *cluster, _ int, m *gossip.Member) {
		m.Status = statuses[c.rng.IntN(len(statuses))]
		switch c.rng.IntN(10) {
		case 0:
			m.ClusterID = otherCluster
		case 1:
			m.InstanceID[5]++
		case 2:
			m.RPCAddr = "10.1.1.1:21000"
		}
	})(c, viewer, second, members)
	for range c.rng.IntN(3) {
		id := raft.NodeID(1 + c.rng.IntN(30))
		members = append(members, gossip.Member{
			ID: uint64(id), Name: "invented", InstanceID: gossip.UUID{0xff, byte(c.rng.IntN(4))}, RPCAddr: addressOf(id), Status: gossip.StatusAlive,
		})
	}
	if c.rng.IntN(5) == 0 {
		return members, []gossip.Conflict{{Kind: gossip.ConflictID, ID: uint64(1 + c.rng.IntN(7))}}
	}
	return members, nil
}

// TestFalseGossipCannotBreakQuorum runs clusters of real cores with failures, while
// gossip is correct or false. In every resulting configuration a majority of the voters
// must be up, no voter that is up may be demoted, and in the end the cluster must work.
func TestFalseGossipCannotBreakQuorum(t *testing.T) {
	level.CI(t)
	cfg := Config{StabilizationTime: 2 * time.Second, RemoveDeadAfter: 4 * time.Second, Interval: 200 * time.Millisecond}
	const seeds, duration = 6, 60 * time.Second
	for _, state := range []struct {
		name            string
		fault           gossipFault
		promoted, taken amount
	}{
		{"honest", truthful, some, some},
		{"all are dead", always(gossip.StatusDead), none, some},
		{"all are alive", always(gossip.StatusAlive), some, none},
		{"all have left", always(gossip.StatusLeft), none, some},
		{"who is down has left", ofOthers(forgedDepartures), some, some},
		{"flapping", ofOthers(flapping), none, none},
		{"all are of another cluster", ofOthers(otherClusterMembers), none, some},
		{"anything", anything, some, some},
	} {
		t.Run(state.name, func(t *testing.T) {
			promoted, taken := 0, 0
			for seed := range uint64(seeds) {
				synctest.Test(t, func(t *testing.T) {
					voters := 3 + 2*int(seed%2)
					c := newCluster(t, seed, voters, 7, cfg)
					defer c.close()
					c.live(duration, state.fault)
					promoted, taken = promoted+c.promoted, taken+c.taken
					c.recover()
				})
				if t.Failed() {
					t.Fatalf("seed %d", seed)
				}
			}
			t.Logf("%d votes given, %d taken", promoted, taken)
			if amountOf(promoted) != state.promoted || amountOf(taken) != state.taken {
				t.Errorf("%d promotions, want %s; %d demotions, want %s", promoted, state.promoted, taken, state.taken)
			}
		})
	}
}

// amount is a rough expectation of a number: a run in which nothing happens would prove
// nothing.
type amount string

const (
	some amount = "some"
	none amount = "none"
)

func amountOf(n int) amount {
	if n > 0 {
		return some
	}
	return none
}

// live runs the cluster for a while, with failures and a fault in gossip.
func (c *cluster) live(d time.Duration, fault gossipFault) {
	for i := range int(d / testTick) {
		if i%int(time.Second/testTick) == 0 {
			if c.rng.IntN(3) == 0 {
				c.disturb()
			}
			c.gossip(i*int(testTick)/int(time.Second), fault)
		}
		c.tick()
	}
}

func (c *cluster) gossip(second int, fault gossipFault) {
	for _, m := range c.servers {
		m.view.show(fault(c, m.id, second, c.truth()))
	}
}

// recover ends all failures and faults, and checks that the cluster works.
func (c *cluster) recover() {
	c.mu.Lock()
	for _, m := range c.servers {
		m.down = false
	}
	c.mu.Unlock()
	c.gossip(0, truthful)
	for range int(20 * time.Second / testTick) {
		c.tick()
	}
	leader := c.leader()
	if leader == nil {
		c.t.Fatal("there is no leader")
	}
	var id raft.EntryID
	err := leader.do(func() (err error) { id, err = leader.core.Propose([]byte("x")); return err })
	c.tick()
	if status := leader.core.Status(); err != nil || status.CommitIndex < id.Index {
		c.t.Fatalf("a command is not committed: %v, %+v", err, status)
	}
}
