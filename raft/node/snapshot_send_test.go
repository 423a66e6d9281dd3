package node

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// shortTail makes nodes keep only a few entries, so that a follower that was
// disconnected needs a snapshot.
func shortTail(_ raft.NodeID, cfg *Config) { cfg.TailEntries = 10 }

// lagBehind returns a cluster of three nodes. One of them is isolated, and is so far
// behind that it needs a snapshot.
func lagBehind(t *testing.T, change func(raft.NodeID, *Config)) (c *testCluster, leader, behind *Node) {
	t.Helper()
	c = newCluster(t, 3).start(change)
	leader = c.leader()
	c.propose(leader, 5, "before")
	behind = c.followerOf(leader)
	c.isolate(behind.cfg.ID, true)
	time.Sleep(time.Second) // now the leader regards it as unreachable
	for i := range 100 {
		c.propose(leader, 1, fmt.Sprintf("missed %d", i))
	}
	eventually(t, "the log is compacted", func() bool { return c.logs[leader.cfg.ID].first() > 50 })
	return c, leader, behind
}

func TestLaggingFollowerCatchesUpBySnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		load := c.load(2)
		c.isolate(behind.cfg.ID, false)
		id := behind.cfg.ID
		eventually(t, "the follower has caught up", func() bool { return len(c.kvs[id].has()) > 105 })
		load.end(c, 1, 2, 3)
		if got := c.kvs[id].count(&c.kvs[id].installs); got != 1 {
			t.Errorf("%d snapshots were installed, want 1", got)
		}
		if first := c.logs[id].first(); first <= 50 {
			t.Errorf("its log begins with entry %d, as if it had been replayed", first)
		}
		if m := c.kvs[leader.cfg.ID]; m.count(&m.open) != 0 {
			t.Errorf("%d snapshots of the state were not closed", m.open)
		}
		if got := append(leader.Snapshots(), behind.Snapshots()...); len(got) != 0 {
			t.Errorf("Snapshots reports a snapshot: %v", got)
		}
	})
}

func TestSendingSnapshotResumes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		breaks := 3
		c.onChunk = func(_ SnapshotOffer, chunk Chunk) error {
			if breaks > 0 && len(c.chunks) == 50-10*breaks {
				breaks--
				return errConnection
			}
			return nil
		}
		c.isolate(behind.cfg.ID, false)
		c.agree(1, 2, 3)
		if breaks != 0 {
			t.Fatalf("the connection was to break %d more times", breaks)
		}
		if !slices.IsSorted(c.chunks) || len(c.chunks) != 105+1 {
			t.Errorf("%d chunks for a state of 105: some were sent again", len(c.chunks))
		}
		if m := c.kvs[leader.cfg.ID]; m.count(&m.snapshots) != 1 {
			t.Errorf("%d snapshots were taken, want 1", m.snapshots)
		}
	})
}

// The receiver restarts while a snapshot is sent. Sending resumes after the part that is
// on its disk.
func TestSendingSnapshotSurvivesReceiverRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		id := behind.cfg.ID
		c.chunkTime = 10 * time.Millisecond
		c.isolate(id, false)
		eventually(t, "the follower has received half of the snapshot", func() bool {
			s := behind.Snapshots()
			return len(s) == 1 && s[0].Offset > s[0].Size/2
		})
		_ = behind.Stop()
		time.Sleep(2 * time.Second)
		behind = c.startNode(id)
		c.agree(1, 2, 3)
		if !slices.IsSorted(c.chunks) {
			t.Error("sending began again")
		}
		if m := c.kvs[leader.cfg.ID]; m.count(&m.snapshots) != 1 {
			t.Errorf("%d snapshots were taken, want 1", m.snapshots)
		}
	})
}

func TestSnapshotProgressOnBothSides(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		c.chunkTime = 10 * time.Millisecond
		c.isolate(behind.cfg.ID, false)
		eventually(t, "the follower has received a part of the snapshot", func() bool {
			s := leader.Snapshots()
			return len(s) == 1 && s[0].Offset > 0
		})
		synctest.Wait()
		sent, received := leader.Snapshots(), behind.Snapshots()
		if len(received) != 1 {
			t.Fatalf("the receiver shows %v", received)
		}
		s, r := sent[0], received[0]
		if s.To != behind.cfg.ID || s.From != raft.None || r.From != leader.cfg.ID || r.To != raft.None {
			t.Errorf("sent %+v, received %+v", s, r)
		}
		if s.Offset != r.Offset || s.Offset >= s.Size || s.Size != r.Size || s.Snapshot.Last != r.Snapshot.Last {
			t.Errorf("sent %+v, received %+v: they differ", s, r)
		}
	})
}

// The leader is deposed while a snapshot is sent. It stops sending, and the next leader's
// snapshot replaces the received part.
func TestSendingSnapshotSurvivesLeaderChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		c.chunkTime = 20 * time.Millisecond
		c.isolate(behind.cfg.ID, false)
		eventually(t, "the follower has received a part of the snapshot", func() bool { return len(behind.Snapshots()) == 1 })
		third := 6 - leader.cfg.ID - behind.cfg.ID
		if err := leader.TransferLeadership(t.Context(), third); err != nil {
			t.Fatal(err)
		}
		if got := leader.Snapshots(); len(got) != 0 {
			t.Errorf("the old leader still sends %v", got)
		}
		eventually(t, "the new leader sends", func() bool {
			got := behind.Snapshots()
			return len(got) == 1 && got[0].From == third
		})
		c.agree(1, 2, 3)
		if m := c.kvs[behind.cfg.ID]; m.count(&m.installs) != 1 {
			t.Errorf("%d snapshots were installed, want 1", m.installs)
		}
		if m := c.kvs[leader.cfg.ID]; m.count(&m.open) != 0 {
			t.Error("the old leader has not closed its snapshot")
		}
	})
}

// A temporarily full disk only delays the snapshot.
func TestReceiverCatchesUpAfterDiskFull(t *testing.T) {
	for name, full := range map[string]time.Duration{"shortly": 2 * time.Second, "for longer than one snapshot is tried": 30 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, leader, behind := lagBehind(t, shortTail)
				m, reader := c.kvs[behind.cfg.ID], c.kvs[leader.cfg.ID]
				c.chunkTime = time.Millisecond
				c.isolate(behind.cfg.ID, false)
				eventually(t, "the follower has received a part of the snapshot", func() bool { return len(behind.Snapshots()) == 1 })
				m.set(func() { m.sinkErr = errDisk })
				time.Sleep(full)
				c.propose(leader, 1, "meanwhile")
				m.set(func() { m.sinkErr = nil })
				c.agree(1, 2, 3)
				again := full > 20*time.Second
				if got := reader.count(&reader.snapshots); (got > 1) != again {
					t.Errorf("%d snapshots were taken in %v", got, full)
				}
			})
		})
	}
}

func TestFailedSnapshotIsRetried(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		m := c.kvs[leader.cfg.ID]
		m.set(func() { m.snapshotErr = errDisk })
		c.isolate(behind.cfg.ID, false)
		time.Sleep(5 * time.Second)
		c.propose(leader, 1, "meanwhile")
		m.set(func() { m.snapshotErr = nil })
		c.agree(1, 2, 3)
	})
}

func TestConcurrentSnapshotsAreLimited(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 5).start(func(id raft.NodeID, cfg *Config) {
			shortTail(id, cfg)
			cfg.MaxSnapshots = 1
		})
		leader := c.leader()
		c.chunkTime = 10 * time.Millisecond
		var behind []raft.NodeID
		for id := raft.NodeID(1); len(behind) < 2; id++ {
			if id != leader.cfg.ID {
				behind = append(behind, id)
				c.isolate(id, true)
			}
		}
		c.propose(leader, 100, "x")
		for _, id := range behind {
			c.isolate(id, false)
		}
		eventually(t, "the leader sends to both", func() bool { return len(leader.Snapshots()) == 2 })
		waiting := 0
		for _, s := range leader.Snapshots() {
			if s.Size == 0 {
				waiting++
			}
		}
		if waiting != 1 {
			t.Errorf("%d wait for their turn, want 1: %v", waiting, leader.Snapshots())
		}
		c.agree(1, 2, 3, 4, 5)
		if c.mostSending != 1 {
			t.Errorf("%d snapshots were sent at the same time", c.mostSending)
		}
	})
}

// A follower is removed while a snapshot is sent. The leader stops sending.
func TestSnapshotToRemovedServerIsCanceled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		c.chunkTime = 50 * time.Millisecond
		c.isolate(behind.cfg.ID, false)
		eventually(t, "the follower has received a part of the snapshot", func() bool { return len(behind.Snapshots()) == 1 })
		if err := leader.ChangeMembers(t.Context(), raft.Change{Remove: []raft.NodeID{behind.cfg.ID}}); err != nil {
			t.Fatal(err)
		}
		arrived := len(c.chunks)
		time.Sleep(time.Second)
		if got := leader.Snapshots(); len(got) != 0 || len(c.chunks) > arrived+1 {
			t.Errorf("%d more chunks, snapshots %v", len(c.chunks)-arrived, got)
		}
		if m := c.kvs[leader.cfg.ID]; m.count(&m.open) != 0 {
			t.Error("the snapshot was not closed")
		}
	})
}

func TestStopCancelsSnapshots(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		c.chunkTime = time.Minute
		c.isolate(behind.cfg.ID, false)
		eventually(t, "sending has begun", func() bool { return len(behind.Snapshots()) == 1 })
		started := time.Now()
		for _, n := range c.nodes {
			if err := n.Stop(); err != nil {
				t.Error(err)
			}
		}
		if took := time.Since(started); took > time.Second {
			t.Errorf("it took %v to stop", took)
		}
		if m := c.kvs[leader.cfg.ID]; m.count(&m.open) != 0 {
			t.Error("the snapshot was not closed")
		}
		if _, err := behind.OfferSnapshot(t.Context(), SnapshotOffer{}); !errors.Is(err, ErrStopped) {
			t.Errorf("an offer to a stopped node: error %v, want ErrStopped", err)
		}
		if err := behind.SnapshotChunk(t.Context(), SnapshotID{}, Chunk{}); !errors.Is(err, ErrStopped) {
			t.Errorf("a chunk for a stopped node: error %v, want ErrStopped", err)
		}
		// The bubble fails the test if a goroutine is still running.
	})
}
