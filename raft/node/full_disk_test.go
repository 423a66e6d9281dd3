package node

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"balsa/raft"
)

const (
	longTailEntries  = 320
	shortTailEntries = longTailEntries / tailDivisor
)

func longTail(_ raft.NodeID, cfg *Config) { cfg.TailEntries = longTailEntries }

// fillDisks makes the disks of the nodes full, and gives them time to react.
func fillDisks(nodes ...*Node) {
	for _, n := range nodes {
		n.SetRoom(raft.OnlyReserve)
	}
	time.Sleep(10 * time.Second)
}

func (c *testCluster) wantShortLogs(nodes ...*Node) {
	c.t.Helper()
	for _, n := range nodes {
		if _, stored := c.lengths(n); stored > shortTailEntries {
			c.t.Errorf("%s keeps %d entries, want at most %d", n.cfg.ID, stored, shortTailEntries)
		}
	}
}

// others returns the nodes without the given one.
func (c *testCluster) others(n *Node) (others []*Node) {
	for _, other := range c.nodes {
		if other != n {
			others = append(others, other)
		}
	}
	return others
}

func TestFullNodesKeepTailOnlyIfNodeThatIsDownCanUseIt(t *testing.T) {
	for name, meanwhile := range map[string]func(c *testCluster, up []*Node){
		"nothing happens": func(*testCluster, []*Node) {},
		"the leader changes": func(c *testCluster, _ []*Node) {
			leader := c.leader()
			leader.SetRoom(raft.OverQuota)
			eventually(c.t, "another node leads", func() bool { return c.leader() != leader })
		},
		"they restart": func(c *testCluster, up []*Node) {
			for _, n := range up {
				check(c.t, n.Stop())
				c.startNode(n.cfg.ID)
			}
		},
	} {
		for missed, snapshots := range map[int]int{shortTailEntries / 2: 0, longTailEntries / 2: 0, 2 * longTailEntries: 1} {
			t.Run(fmt.Sprint(name, missed), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					c := newCluster(t, 3).start(longTail)
					leader := c.leader()
					c.propose(leader, 2*longTailEntries, "before")
					down := c.followerOf(leader)
					c.agree(1, 2, 3)
					c.isolate(down.cfg.ID, true)
					c.propose(leader, missed, "x")
					meanwhile(c, c.others(down))
					fillDisks(c.others(down)...)
					// After a restart, the nodes do not know how far behind the isolated follower is, so they
					// keep their logs.
					if snapshots > 0 && name != "they restart" || missed < shortTailEntries && name == "nothing happens" {
						c.wantShortLogs(c.others(down)...)
					}
					c.isolate(down.cfg.ID, false)
					c.agree(1, 2, 3)
					if m := c.kvs[down.cfg.ID]; m.count(&m.installs) != snapshots {
						t.Errorf("%d snapshots were installed, want %d", m.installs, snapshots)
					}
					fillDisks(c.others(down)...)
					c.wantShortLogs(c.others(down)...)
				})
			})
		}
	}
}

func TestFullNodesDropTailOnceNodeThatIsDownIsRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(longTail)
		leader := c.leader()
		down := c.followerOf(leader)
		c.isolate(down.cfg.ID, true)
		c.propose(leader, longTailEntries/2, "x")
		fillDisks(c.others(down)...)
		check(t, c.leader().ChangeMembers(t.Context(), raft.Change{Remove: []raft.NodeID{down.cfg.ID}}))
		fillDisks(c.others(down)...)
		c.wantShortLogs(c.others(down)...)
	})
}

func TestLeaderForgetsFullDiskOnlyOfRemovedFollower(t *testing.T) {
	for _, removeFull := range []bool{true, false} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 4).start(longTail)
			leader := c.leader()
			others := c.others(leader)
			full, removed := others[0], others[1]
			if removeFull {
				removed = full
			}
			fillDisks(full)
			c.isolate(full.cfg.ID, true) // so that it cannot report its disk again
			check(t, leader.ChangeMembers(t.Context(), raft.Change{Remove: []raft.NodeID{removed.cfg.ID}}))
			check(t, leader.Stop()) // the test may now read the loop's state
			if _, ok := leader.loop.followers.last[removed.cfg.ID]; ok {
				t.Error("the leader keeps the reply of the removed follower")
			}
			if got := leader.loop.followers.anyIsFull(); got == removeFull {
				t.Errorf("anyIsFull is %v; the full follower was removed: %v", got, removeFull)
			}
		})
	}
}

// The follower responds, but it has no room for entries, or it needs a snapshot and does not take it.
func TestFullNodesKeepTailOnlyIfFullFollowerCanUseIt(t *testing.T) {
	for room, missed := range map[raft.Room]int{raft.NoRoom: longTailEntries / 2, raft.OnlyReserve: 2 * longTailEntries} {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 3).start(func(id raft.NodeID, cfg *Config) {
				longTail(id, cfg)
				cfg.Transport = rejectingTransport{cfg.Transport, make(chan SnapshotOffer, 1000)}
			})
			behind := c.followerOf(c.leader())
			behind.SetRoom(room)
			time.Sleep(time.Second)
			c.propose(c.leader(), missed, "x")
			fillDisks(c.others(behind)...)
			if missed < longTailEntries {
				behind.SetRoom(raft.RoomForAll)
				c.agree(1, 2, 3) // the transport would reject a snapshot
				fillDisks(c.others(behind)...)
			}
			c.wantShortLogs(c.others(behind)...)
		})
	}
}

// A leader normally announces StoredByAll only after writes. Here the new leader must do so without any.
func TestFormerLeaderWithFullDiskCompactsItsLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(longTail)
		leader := c.leader()
		late := c.followerOf(leader).cfg.ID
		c.isolate(late, true)
		c.propose(leader, longTailEntries/2, "x")
		leader.SetRoom(raft.OverQuota)
		eventually(t, "another node leads", func() bool { return c.leader() != leader })
		c.isolate(late, false)
		c.agree(1, 2, 3)
		fillDisks(leader)
		c.wantShortLogs(leader)
	})
}

// congestedTransport loses the entries for one node, but not its heartbeats.
type congestedTransport struct {
	Transport
	to *atomic.Uint64
}

func (c congestedTransport) Send(messages []raft.Message) {
	for _, m := range messages {
		if r, ok := m.Body.(*raft.AppendEntries); !ok || len(r.Entries) == 0 || uint64(m.To) != c.to.Load() {
			c.Transport.Send([]raft.Message{m})
		}
	}
}

func TestFullLeaderKeepsEntriesForSlowFollower(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var congested atomic.Uint64
		c := newCluster(t, 3).start(func(id raft.NodeID, cfg *Config) {
			longTail(id, cfg)
			cfg.Transport = congestedTransport{cfg.Transport, &congested}
		})
		leader := c.leader()
		slow := c.followerOf(leader).cfg.ID
		congested.Store(uint64(slow))
		c.propose(leader, longTailEntries/2, "x")
		fillDisks(c.others(leader)...)
		fillDisks(leader)
		congested.Store(0)
		c.agree(1, 2, 3)
		if m := c.kvs[slow]; m.count(&m.installs) != 0 {
			t.Error("the follower has needed a snapshot")
		}
	})
}

func TestFullLeaderKeepsLogUntilFollowerHasCaughtUpFromSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		c.chunkTime = 50 * time.Millisecond
		fillDisks(c.others(leader)...)
		fillDisks(leader)
		c.isolate(behind.cfg.ID, false)
		eventually(t, "sending has begun", func() bool { return len(behind.Snapshots()) == 1 })
		c.propose(leader, 100, "deletion")
		c.agree(1, 2, 3)
		if m := c.kvs[behind.cfg.ID]; m.count(&m.installs) != 1 {
			t.Errorf("%d snapshots were installed, want 1", m.installs)
		}
		time.Sleep(2 * fullDiskInterval)
		c.wantShortLogs(leader)
	})
}

func TestFullNodeCompactsLargeEntriesFromBeforeItsRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.kvs[1].lazy = true
		n := c.start(func(_ raft.NodeID, cfg *Config) { cfg.TailBytes = tailDivisor << 20 }).leader()
		c.propose(n, 20, quarterMiB)
		check(t, n.Stop())
		n = c.startNode(1)
		fillDisks(n)
		if _, stored := c.lengths(n); stored < 3 || stored > 5 {
			t.Errorf("the log has %d entries, want 1 MiB", stored)
		}
	})
}

// unflushable is a state machine that counts its flushes, which all fail.
type unflushable struct {
	StateMachine
	attempts atomic.Int32
}

func (u *unflushable) Flush() error {
	u.attempts.Add(1)
	return errDisk
}

func TestFullNodePausesAfterFailedFlushAndDropsTail(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, states := newCluster(t, 3), map[raft.NodeID]*unflushable{}
		leader := c.start(func(id raft.NodeID, cfg *Config) {
			states[id] = &unflushable{StateMachine: cfg.StateMachine}
			cfg.StateMachine, cfg.TailEntries, cfg.MaxLogEntries = states[id], longTailEntries, 5
		}).leader()
		down, m := c.followerOf(leader), c.kvs[leader.cfg.ID]
		c.isolate(down.cfg.ID, true)
		c.propose(leader, 2*longTailEntries, "flushed")
		check(t, m.Flush())
		m.set(func() { m.lazy = true })
		c.propose(leader, 10, "overdue")
		fillDisks(c.others(down)...)
		c.wantShortLogs(leader)
		if attempts := states[leader.cfg.ID].attempts.Load(); attempts != 1 {
			t.Errorf("%d flushes were attempted, want 1", attempts)
		}
	})
}
