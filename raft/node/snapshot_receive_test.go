package node

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// offerOf returns an offer of a snapshot of n's state machine, and the snapshot.
func (c *testCluster) offerOf(n *Node, to raft.NodeID, id byte) (SnapshotOffer, SnapshotSource) {
	c.t.Helper()
	reader, err := c.kvs[n.cfg.ID].Snapshot()
	if err != nil {
		c.t.Fatal(err)
	}
	return SnapshotOffer{
		ID: SnapshotID{id}, From: n.cfg.ID, To: to, Term: c.status(n).CurrentTerm, Snapshot: reader.Snapshot(),
	}, reader
}

// follow makes a node follow a leader that is not part of the test.
func follow(n *Node, leader raft.NodeID, term raft.Term) {
	n.Deliver([]raft.Message{{From: leader, To: n.cfg.ID, Term: term, Body: &raft.AppendEntries{}}})
	synctest.Wait()
}

func TestNewerSnapshotOfferReplacesOlder(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		ctx, term := t.Context(), c.status(leader).CurrentTerm
		offer := func(id byte, change func(*SnapshotOffer)) error {
			o := SnapshotOffer{
				ID: SnapshotID{id}, From: leader.cfg.ID, To: behind.cfg.ID, Term: term,
				Snapshot: raft.Snapshot{Last: raft.EntryID{Term: term, Index: 100}},
			}
			if change != nil {
				change(&o)
			}
			_, err := behind.OfferSnapshot(ctx, o)
			return err
		}
		refused := func(what string, change func(*SnapshotOffer)) {
			t.Helper()
			if err := offer(2, change); !errors.Is(err, ErrSnapshotRefused) {
				t.Errorf("%s: error %v, want ErrSnapshotRefused", what, err)
			}
		}
		committed := c.status(behind).CommitIndex
		refused("one for another node", func(o *SnapshotOffer) { o.To = 9 })
		refused("that of a deposed leader", func(o *SnapshotOffer) { o.Term, o.Snapshot.Last.Term = 1, 1 })
		refused("one that ends in a term to come", func(o *SnapshotOffer) { o.Snapshot.Last.Term = term + 1 })
		refused("one of entries that are already committed here", func(o *SnapshotOffer) { o.Snapshot.Last.Index = committed })
		first := Chunk{Data: []byte("first")}
		if err := behind.SnapshotChunk(ctx, SnapshotID{1}, first); !errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("a chunk of a snapshot that was not offered: error %v", err)
		}

		if err := offer(1, nil); err != nil {
			t.Fatal(err)
		}
		if err := behind.SnapshotChunk(ctx, SnapshotID{1}, first); err != nil {
			t.Fatal(err)
		}
		refused("an older one of the same leader", func(o *SnapshotOffer) { o.Snapshot.Last.Index = 99 })
		if got := behind.Snapshots(); len(got) != 1 || got[0].Offset != 5 {
			t.Errorf("the first snapshot was changed: %v", got)
		}
		newer := func(o *SnapshotOffer) { o.Term, o.From = term+1, 9 }
		refused("one of a leader that this node does not know", newer)
		follow(behind, 9, term+1)
		refused("one of another node than the leader", func(o *SnapshotOffer) { o.Term, o.From = term+1, 8 })
		if err := offer(3, newer); err != nil {
			t.Errorf("the offer of a newer leader: %v", err)
		}
		if err := offer(4, nil); !errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("the older leader offers again: error %v, want ErrSnapshotRefused", err)
		}
		if err := behind.SnapshotChunk(ctx, SnapshotID{1}, first); !errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("a chunk of the one that was replaced: error %v", err)
		}
		if err := behind.FinishSnapshot(ctx, SnapshotID{1}); !errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("the end of the one that was replaced: error %v", err)
		}
		gone, cancel := context.WithCancel(ctx)
		cancel()
		o := SnapshotOffer{ID: SnapshotID{5}, From: 9, To: behind.cfg.ID, Term: term + 2, Snapshot: raft.Snapshot{Last: raft.EntryID{Term: term, Index: 200}}}
		if _, err := behind.OfferSnapshot(gone, o); err == nil {
			t.Error("an offer with an ended context is accepted")
		}
	})
}

// While a snapshot is sent, the follower receives the same entries through the
// log. It discards the complete snapshot and accepts the next offer.
func TestObsoleteSnapshotIsDiscarded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		follower := c.followerOf(leader)
		id := follower.cfg.ID
		c.isolate(id, true)
		c.propose(leader, 20, "x")
		offer, reader := c.offerOf(leader, id, 1)
		if _, err := follower.OfferSnapshot(t.Context(), offer); err != nil {
			t.Fatal(err)
		}
		for last := false; !last; {
			chunk, _ := reader.Next()
			if err := follower.SnapshotChunk(t.Context(), offer.ID, chunk); err != nil {
				t.Fatal(err)
			}
			last = chunk.Last
		}
		if got := follower.Snapshots(); len(got) != 1 {
			t.Errorf("while a snapshot is being received, Snapshots returns %v", got)
		}
		c.isolate(id, false)
		c.agree(1, 2, 3)
		if got := follower.Snapshots(); len(got) != 0 {
			t.Errorf("after the log has caught up, Snapshots returns %v", got)
		}
		if err := follower.FinishSnapshot(t.Context(), offer.ID); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		m := c.kvs[id]
		if m.count(&m.installs) != 0 || m.count(&m.discards) != 1 {
			t.Errorf("installed %d times and discarded %d times", m.installs, m.discards)
		}
		c.propose(c.leader(), 5, "y")
		c.agree(1, 2, 3)

		c.isolate(id, true)
		c.propose(c.leader(), 5, "z")
		offer, _ = c.offerOf(c.leader(), id, 2)
		if _, err := follower.OfferSnapshot(t.Context(), offer); err != nil {
			t.Errorf("the next offer: %v", err)
		}
	})
}

// If the follower's log already holds the last entry of a snapshot, the snapshot only
// commits the entries up to there. They stay in the log and are applied.
func TestSnapshotAlreadyInLogOnlyCommits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		follower := c.followerOf(leader)
		id := follower.cfg.ID
		// Isolate the follower after it has received the entry, but before it learns
		// that the entry is committed.
		third := 6 - leader.cfg.ID - id
		c.logs[id].set(func() { c.logs[id].delay = 30 * time.Millisecond })
		c.logs[third].set(func() { c.logs[third].delay = 10 * time.Millisecond })
		go func() { _, _ = leader.Propose(t.Context(), []byte("x")) }()
		time.Sleep(5 * time.Millisecond)
		c.isolate(id, true)
		time.Sleep(15 * time.Millisecond)
		offer, reader := c.offerOf(leader, id, 1)
		if offer.Snapshot.Last.Index <= c.status(follower).CommitIndex || offer.Snapshot.Last.Index != c.status(follower).LastIndex {
			t.Fatalf("offer of entry %d to %+v", offer.Snapshot.Last.Index, c.status(follower))
		}
		if _, err := follower.OfferSnapshot(t.Context(), offer); err != nil {
			t.Fatal(err)
		}
		for last := false; !last; {
			chunk, _ := reader.Next()
			if err := follower.SnapshotChunk(t.Context(), offer.ID, chunk); err != nil {
				t.Fatal(err)
			}
			last = chunk.Last
		}
		if err := follower.FinishSnapshot(t.Context(), offer.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
		m := c.kvs[id]
		if got := m.has(); !slices.Equal(got, []string{"x"}) || m.count(&m.installs) != 0 || m.count(&m.discards) != 1 {
			t.Errorf("applied %v, installed %d, discarded %d", got, m.installs, m.discards)
		}
	})
}

// The node crashes after the state machine has installed a snapshot, but before the log
// was reset. When it restarts, it completes the installation.
//
// Pitfall 53.
// Rules: snap.order.
func TestInterruptedInstallIsCompletedAtStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		id := behind.cfg.ID
		m, log := c.kvs[id], c.logs[id]
		m.set(func() { m.onInstall = func() { log.set(func() { log.err = errDisk }) } })
		c.isolate(id, false)
		<-behind.Done()
		if err := behind.Stop(); !errors.Is(err, errDisk) {
			t.Fatalf("the node stopped with %v", err)
		}
		if m.count(&m.installs) != 1 || log.first() > 50 {
			t.Fatalf("installed %d times, and the log begins with entry %d: want a crash between installation and reset", m.installs, log.first())
		}
		m.set(func() { m.onInstall = nil })
		log.set(func() { log.err = nil })
		behind = c.startNode(id)
		if s := c.status(behind); s.FirstIndex <= 50 || s.LastApplied != s.LastIndex {
			t.Errorf("after the restart, the log has entries %d to %d, applied up to %d", s.FirstIndex, s.LastIndex, s.LastApplied)
		}
		c.propose(leader, 20, "after")
		c.agree(1, 2, 3)
		if log.first() <= 50 {
			t.Errorf("the stored log still begins with entry %d", log.first())
		}
		if m.count(&m.installs) != 1 {
			t.Errorf("%d snapshots were installed, want 1", m.installs)
		}
	})
}

// A snapshot has replaced the entries of a deposed leader's proposal and membership
// change. So their outcomes are unknown.
func TestProposalCoveredBySnapshotIsUnknown(t *testing.T) {
	for name, ask := range map[string]func(context.Context, *Node) error{
		"proposal": func(ctx context.Context, n *Node) error {
			_, err := n.Propose(ctx, []byte("lost"))
			return err
		},
		"change": func(ctx context.Context, n *Node) error { return n.ChangeMembers(ctx, set(learner(9))) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3).start(shortTail)
				old := c.leader()
				c.propose(old, 1, "x")
				c.isolate(old.cfg.ID, true)
				result := make(chan error, 1)
				go func() { result <- ask(t.Context(), old) }()
				other := c.leader()
				c.propose(other, 100, "y")
				c.isolate(old.cfg.ID, false)
				if err := <-result; !errors.Is(err, ErrOutcomeUnknown) {
					t.Errorf("error %v, want ErrOutcomeUnknown", err)
				}
				c.agree(1, 2, 3)
				if _, err := old.ReadIndex(t.Context()); err != nil {
					t.Errorf("a read on the node that installed the snapshot: %v", err)
				}
			})
		})
	}
}

// A read that waits for an index completes when a snapshot covers that index.
func TestSnapshotCompletesWaitingRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _, behind := lagBehind(t, shortTail)
		c.chunkTime = 10 * time.Millisecond
		c.isolate(behind.cfg.ID, false)
		if _, err := behind.ReadIndex(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := len(c.kvs[behind.cfg.ID].has()); got != 105 {
			t.Errorf("the read sees %d of 105 writes", got)
		}
	})
}

// After an error of the writer, the next offer asks the state machine what it has
// received. Chunks in flight fail with the error, not with ErrSnapshotRefused, because
// the snapshot is still needed.
func TestOfferIsRetriedAfterReceiveError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		m := c.kvs[behind.cfg.ID]
		offer, _ := c.offerOf(leader, behind.cfg.ID, 1)
		send := func(chunk Chunk) error { return behind.SnapshotChunk(t.Context(), offer.ID, chunk) }
		for range 2 {
			if _, err := behind.OfferSnapshot(t.Context(), offer); err != nil {
				t.Fatal(err)
			}
		}
		if got := m.count(&m.receives); got != 1 {
			t.Errorf("asked %d times for the same writer", got)
		}
		if err := send(Chunk{Data: []byte("abc")}); err != nil {
			t.Fatal(err)
		}
		m.set(func() { m.sinkErr = errDisk })
		if err := send(Chunk{Offset: 3, Data: []byte("def")}); !errors.Is(err, errDisk) {
			t.Errorf("error %v, want the disk's", err)
		}
		if got := behind.Snapshots(); len(got) != 1 || !errors.Is(got[0].Err, errDisk) {
			t.Errorf("the progress is %v", got)
		}
		m.set(func() { m.sinkErr = nil })
		if err := send(Chunk{Offset: 6, Data: []byte("ghi")}); err == nil || errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("the chunk after the one that failed: error %v", err)
		}
		if err := behind.FinishSnapshot(t.Context(), offer.ID); err == nil || errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("the end after a chunk that failed: error %v", err)
		}
		position, err := behind.OfferSnapshot(t.Context(), offer)
		if err != nil || position.Offset != 3 || m.count(&m.receives) != 2 {
			t.Errorf("offered again: position %d, error %v, asked %d times", position.Offset, err, m.receives)
		}
		if err := send(Chunk{Offset: 3, Data: make([]byte, MaxChunk+1)}); err == nil {
			t.Error("a chunk that is too large is accepted")
		}
		if err := send(Chunk{Offset: 3, Data: []byte("def")}); err != nil {
			t.Error(err)
		}
	})
}

func TestSnapshotIsRejectedDuringInstall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		m := c.kvs[behind.cfg.ID]
		installing, proceed := make(chan struct{}), make(chan struct{})
		m.set(func() {
			m.onInstall = func() {
				close(installing)
				<-proceed
			}
		})
		c.isolate(behind.cfg.ID, false)
		<-installing
		c.propose(leader, 20, "meanwhile")
		offer, _ := c.offerOf(leader, behind.cfg.ID, 7)
		if _, err := behind.OfferSnapshot(t.Context(), offer); !errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("error %v, want ErrSnapshotRefused", err)
		}
		time.Sleep(5 * time.Second) // includes offers by the leader itself
		m.set(func() { m.onInstall = nil })
		close(proceed)
		c.agree(1, 2, 3)
		if got := m.count(&m.installs); got != 1 {
			t.Errorf("%d snapshots were installed, want 1", got)
		}
	})
}

// A transport must not deliver an InstallSnapshot message without the snapshot's data.
func TestInstallSnapshotFromNetworkIsDropped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		offer, _ := c.offerOf(leader, behind.cfg.ID, 1)
		behind.Deliver([]raft.Message{{
			From: leader.cfg.ID, To: behind.cfg.ID, Term: offer.Term,
			Body: &raft.InstallSnapshot{Snapshot: offer.Snapshot},
		}})
		time.Sleep(time.Second)
		c.isolate(behind.cfg.ID, false)
		c.agree(1, 2, 3)
	})
}

// slowDisk starts a node that is receiving a snapshot from a leader of term 9. The
// write of the first chunk blocks until proceed is closed.
func slowDisk(t *testing.T) (n *Node, offer SnapshotOffer, proceed chan struct{}) {
	t.Helper()
	c := newCluster(t, 1).start(nil)
	n = c.nodes[1]
	follow(n, 2, 9)
	offer = SnapshotOffer{ID: SnapshotID{1}, From: 2, To: 1, Term: 9, Snapshot: raft.Snapshot{Last: raft.EntryID{Term: 9, Index: 99}}}
	if _, err := n.OfferSnapshot(t.Context(), offer); err != nil {
		t.Fatal(err)
	}
	proceed = make(chan struct{})
	c.kvs[1].set(func() { c.kvs[1].onWrite = func() { <-proceed } })
	go func() { _ = n.SnapshotChunk(context.Background(), offer.ID, Chunk{Data: []byte("x")}) }()
	synctest.Wait()
	return n, offer, proceed
}

// The state machine may be closed after Stop, so no chunk may be written to it then.
func TestStopWaitsForChunkWrite(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n, _, proceed := slowDisk(t)
		stopped := make(chan struct{})
		go func() {
			_ = n.Stop()
			close(stopped)
		}()
		synctest.Wait()
		select {
		case <-stopped:
			t.Error("the node has stopped while a chunk was being written")
		default:
		}
		close(proceed)
		<-stopped
	})
}

// Two leaders send snapshots at the same time, and one of them has reconnected.
//
// Pitfall 62.
func TestConnectionsThatSendSnapshotsTakeTurns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n, older, proceed := slowDisk(t)
		newer := older
		newer.ID, newer.From, newer.Term = SnapshotID{2}, 3, 10
		n.ConnectionLost(2)
		synctest.Wait()
		follow(n, 3, 10)
		accepted := make(chan error, 1)
		go func() {
			_, err := n.OfferSnapshot(t.Context(), newer)
			accepted <- err
		}()
		closed, end := context.WithCancel(t.Context())
		dropped := make(chan error, 1)
		go func() { dropped <- n.SnapshotChunk(closed, older.ID, Chunk{Offset: 1, Data: []byte("y")}) }()
		synctest.Wait()
		if len(accepted)+len(dropped) > 0 {
			t.Fatal("a call did not wait for the chunk that is being written")
		}
		end()
		if err := <-dropped; !errors.Is(err, context.Canceled) {
			t.Errorf("a chunk whose connection was closed while it waited: error %v", err)
		}
		close(proceed)
		if err := <-accepted; err != nil {
			t.Errorf("the offer of the newer leader: %v", err)
		}
		if err := n.SnapshotChunk(t.Context(), older.ID, Chunk{Offset: 1}); !errors.Is(err, ErrSnapshotRefused) {
			t.Errorf("the next chunk of the older leader: error %v, want ErrSnapshotRefused", err)
		}
		for range 50 { // these calls need not wait for the disk
			if err := n.SnapshotChunk(closed, newer.ID, Chunk{Data: []byte("z")}); !errors.Is(err, context.Canceled) {
				t.Fatalf("a chunk of a closed connection: error %v", err)
			}
		}
		if err := n.SnapshotChunk(t.Context(), newer.ID, Chunk{Data: []byte("z")}); err != nil {
			t.Errorf("the first chunk of the newer leader: %v", err)
		}
	})
}

func TestFailedInstallStopsNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _, behind := lagBehind(t, func(id raft.NodeID, cfg *Config) {
			shortTail(id, cfg)
			cfg.StateMachine = brokenInstall{cfg.StateMachine}
		})
		c.isolate(behind.cfg.ID, false)
		<-behind.Done()
		if err := behind.Stop(); !errors.Is(err, errDisk) {
			t.Errorf("the node stopped with %v, want the state machine's error", err)
		}
	})
}

type brokenInstall struct{ StateMachine }

func (brokenInstall) Install(SnapshotSink) error { return errDisk }
