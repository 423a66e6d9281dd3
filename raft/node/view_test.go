package node

import (
	"log/slog"
	"testing"
	"time"

	"balsa/raft"
)

// A caller that reads the state only after each signal misses no change.
func TestLeaderAndConfigurationChangesAreSignaled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		n := c.nodes[1]
		// waitFor reads the state only after a signal.
		waitFor := func(condition func() bool) {
			for {
				changed := n.Changed()
				if condition() {
					return
				}
				<-changed
			}
		}
		waitFor(func() bool { return n.Leader() != raft.None })
		for range 3 {
			leader := c.leader()
			go func() { _ = leader.TransferLeadership(t.Context(), raft.None) }()
			waitFor(func() bool { return n.Leader() != raft.None && n.Leader() != leader.cfg.ID })
		}
		leader := c.leader()
		c.propose(leader, 1, "x")
		go func() { _ = leader.ChangeMembers(t.Context(), set(learner(7))) }()
		waitFor(func() bool {
			index, configuration := n.Configuration()
			_, member := configuration.Member(7)
			return member && index > 1
		})
		for id, other := range c.nodes {
			if id != 1 {
				_ = other.Stop()
			}
		}
		waitFor(func() bool { return n.Leader() == raft.None })
	})
}

// A configuration of the next leader may replace one at the same index, while role and
// leader stay the same.
func TestReplacedConfigurationIsSignaled(t *testing.T) {
	core := followerCore(t, raft.Configuration{Members: []raft.Member{voter(1), voter(2), learner(8)}})
	n := &Node{cfg: Config{Logger: slog.New(slog.DiscardHandler)}}
	n.snapshotSender = newSnapshotSender(n)
	n.view.Store(newView(core))
	l := &loop{node: n, core: core}
	changed := n.Changed()
	l.publish()
	select {
	case <-changed:
		t.Fatal("signalled without a change")
	default:
	}
	other := raft.Configuration{Members: []raft.Member{voter(1), voter(2), learner(9)}}
	core.Step(raft.Message{From: 2, To: 1, Term: 2, Body: &raft.AppendEntries{
		Prev:    raft.EntryID{Term: 1, Index: 1},
		Entries: []raft.Entry{raft.NewEntry(raft.EntryID{Term: 2, Index: 2}, raft.EntryConfiguration, other.Encode())},
	}})
	l.publish()
	select {
	case <-changed:
	default:
		t.Error("the change is not signalled")
	}
	if index, c := n.Configuration(); index != 2 || len(c.Learners()) != 1 || c.Learners()[0] != 9 {
		t.Errorf("published: entry %d, %v", index, c)
	}
}

func TestNoSignalWithoutChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		time.Sleep(time.Second)
		changed := leader.Changed()
		c.propose(leader, 10, "x")
		time.Sleep(time.Second)
		select {
		case <-changed:
			t.Error("signalled after proposals only")
		default:
		}
	})
}

// Without ConnectionLost, followers detect a dead leader only after an election
// timeout.
func TestLostConnectionStartsElection(t *testing.T) {
	for name, ignored := range map[string]bool{"heeded": false, "ignored": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) { cfg.IgnoreConnectionLoss = ignored })
				dead := c.leader()
				_ = dead.Stop()
				c.isolate(dead.cfg.ID, true)
				started := time.Now()
				for id, n := range c.nodes {
					if id != dead.cfg.ID {
						n.ConnectionLost(dead.cfg.ID)
					}
				}
				follower := c.followerOf(dead)
				for {
					changed := follower.Changed() // before the leader is read, so that no change is missed
					if leader := follower.Leader(); leader != raft.None && leader != dead.cfg.ID {
						break
					}
					<-changed
				}
				// Heartbeats are 50 ms apart, and the timeout is at least 300 ms.
				if took := time.Since(started); (took > 250*time.Millisecond) != ignored {
					t.Errorf("a new leader after %v", took)
				}
			})
		})
	}
}
