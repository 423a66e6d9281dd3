package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// Rules: client.applied.
func TestProposalReturnsResultAndReplicates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		for i := range 10 {
			result, err := leader.Propose(t.Context(), fmt.Append(nil, "c", i))
			if err != nil || result != i+1 {
				t.Fatalf("proposal %d: result %v, error %v", i, result, err)
			}
		}
		time.Sleep(time.Second)
		for id, kv := range c.kvs {
			if got := strings.Join(kv.has(), " "); got != "c0 c1 c2 c3 c4 c5 c6 c7 c8 c9" {
				t.Errorf("%s has applied %q", id, got)
			}
		}
	})
}

func TestFollowerRejectsProposalWithLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		_, err := c.followerOf(leader).Propose(t.Context(), []byte("x"))
		if refused, ok := errors.AsType[*raft.NotLeaderError](err); !ok || refused.Leader != leader.cfg.ID {
			t.Errorf("error %v, want one that names %s", err, leader.cfg.ID)
		}
	})
}

// While one save is in progress, further proposals collect and are then saved with one
// sync (group commit).
func TestProposalsDuringSaveAreBatched(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.logs[1].delay = 5 * time.Millisecond
		c.start(nil)
		leader := c.leader()
		saves := len(c.logs[1].saves)
		const writers, each = 64, 20
		var wg sync.WaitGroup
		for range writers {
			wg.Go(func() {
				for range each {
					if _, err := leader.Propose(t.Context(), []byte("x")); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if got := len(c.logs[1].saves) - saves; got > 2*each {
			t.Errorf("%d saves for %d writes of %d writers: writes do not share syncs", got, writers*each, writers)
		}
	})
}

// Pitfall 67.
// Rules: read.wait.
func TestReadIndexSeesAcknowledgedWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		for i := range 20 {
			if _, err := leader.Propose(t.Context(), []byte("x")); err != nil {
				t.Fatal(err)
			}
			for id, n := range c.nodes {
				if _, err := n.ReadIndex(t.Context()); err != nil {
					t.Fatalf("read on %s: %v", id, err)
				}
				if got := len(c.kvs[id].has()); got < i+1 {
					t.Fatalf("read on %s sees %d writes, %d were acknowledged", id, got, i+1)
				}
			}
		}
	})
}

// Pitfall 71.
func TestReadWithoutQuorumTimesOut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		c.isolate(leader.cfg.ID, true)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := leader.ReadIndex(ctx); !errors.Is(err, ErrNoQuorum) {
			t.Errorf("error %v, want ErrNoQuorum", err)
		}
	})
}

// A read that is in progress when the leader fails is sent to the next leader.
//
// Pitfall 71.
func TestReadSurvivesLeaderChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		follower := c.followerOf(leader)
		c.isolate(leader.cfg.ID, true)
		if _, err := follower.ReadIndex(t.Context()); err != nil {
			t.Errorf("read across an election: %v", err)
		}
	})
}

// Pitfall 41.
func TestCanceledProposalHasUnknownOutcome(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		c.isolate(leader.cfg.ID, true)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := leader.Propose(ctx, []byte("x"))
		if !errors.Is(err, ErrOutcomeUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v, want an unknown outcome because of the deadline", err)
		}
	})
}

// An entry of another leader is committed at the proposal's index. The command is lost,
// and the client gets ErrDropped, not ErrOutcomeUnknown.
//
// Pitfall 41.
// Rules: client.match.
func TestOverwrittenProposalIsDropped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		old := c.leader()
		c.isolate(old.cfg.ID, true)
		result := make(chan error, 1)
		go func() {
			_, err := old.Propose(t.Context(), []byte("lost"))
			result <- err
		}()
		other := c.leader()
		for range 3 {
			if _, err := other.Propose(t.Context(), []byte("kept")); err != nil {
				t.Fatal(err)
			}
		}
		c.isolate(old.cfg.ID, false)
		if err := <-result; !errors.Is(err, ErrDropped) {
			t.Errorf("error %v, want ErrDropped", err)
		}
		c.agree(1, 2, 3)
		if got := strings.Join(c.kvs[old.cfg.ID].has(), " "); got != "kept kept kept" {
			t.Errorf("the old leader has applied %q", got)
		}
	})
}

// The successor's first committed entry also decides about the entries after it that the
// old leader had appended. Their clients need not wait until new entries replace them.
//
// Rules: client.match.
func TestProposalsAfterCommittedEntryAreDropped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		old := c.leader()
		c.isolate(old.cfg.ID, true)
		results := make(chan error)
		for range 5 {
			go func() {
				_, err := old.Propose(t.Context(), []byte("lost"))
				results <- err
			}()
		}
		eventually(t, "the old leader has appended them", func() bool { return c.status(old).LastIndex == 7 })
		c.leader() // its no-op is entry 3
		c.isolate(old.cfg.ID, false)
		for range 5 {
			if err := <-results; !errors.Is(err, ErrDropped) {
				t.Errorf("error %v, want ErrDropped", err)
			}
		}
	})
}

// The successor may still commit an entry of the old leader. The client then gets the
// result, not an error.
//
// Pitfall 41.
// Rules: client.match.
func TestProposalCommittedByNextLeaderSucceeds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		old := c.leader()
		// The followers have the entry, but the leader does not commit it in time,
		// because its own disk is slow.
		gate := make(chan struct{})
		c.logs[old.cfg.ID].set(func() { c.logs[old.cfg.ID].gate = gate })
		result := make(chan error, 1)
		go func() {
			_, err := old.Propose(t.Context(), []byte("kept"))
			result <- err
		}()
		time.Sleep(20 * time.Millisecond)
		c.isolate(old.cfg.ID, true)
		c.leader()
		c.isolate(old.cfg.ID, false)
		c.leader() // the old leader also follows it before its disk continues
		close(gate)
		if err := <-result; err != nil {
			t.Errorf("error %v, want success: the entry was committed", err)
		}
	})
}

func TestFullQueueReturnsErrBusy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(func(_ raft.NodeID, cfg *Config) { cfg.MaxWaiting = 4 })
		leader := c.leader()
		gate := make(chan struct{})
		c.logs[1].set(func() { c.logs[1].gate = gate }) // block all writes from now on
		errs := make(chan error, 20)
		for range 20 {
			go func() {
				_, err := leader.Propose(t.Context(), []byte("x"))
				errs <- err
			}()
		}
		synctest.Wait()
		busy := len(errs)
		if busy == 0 {
			t.Fatal("no proposal was rejected with ErrBusy")
		}
		for range busy {
			if err := <-errs; !errors.Is(err, raft.ErrBusy) {
				t.Errorf("error %v, want ErrBusy", err)
			}
		}
		close(gate)
		for range 20 - busy {
			if err := <-errs; err != nil {
				t.Errorf("an accepted proposal: %v", err)
			}
		}
	})
}

// Pitfall 19.
func TestFailedWriteIsNotAcknowledged(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		for _, log := range c.logs {
			log.set(func() { log.err = errDisk })
		}
		if _, err := leader.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("proposal: error %v, want ErrOutcomeUnknown", err)
		}
		<-leader.Done()
		if err := leader.Err(); !errors.Is(err, errDisk) {
			t.Errorf("the node stopped with %v, want the disk's error", err)
		}
		if _, err := leader.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrStopped) {
			t.Errorf("next proposal: error %v, want ErrStopped", err)
		}
		// The followers' disks failed on that entry as well.
		for id, n := range c.nodes {
			if n.Stop(); len(c.kvs[id].has()) != 0 {
				t.Errorf("%s applied a command that no disk holds", id)
			}
		}
	})
}

// Done is closed before the rest of the node has stopped. A caller that has seen it must
// already be told that nothing was done.
func TestProposalAfterDoneIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		leader := newCluster(t, 1).start(nil).leader()
		leader.endRunning() // the first step of Stop
		<-leader.Done()
		result := make(chan error)
		go func() {
			_, err := leader.Propose(t.Context(), []byte("x"))
			result <- err
		}()
		synctest.Wait()
		check(t, leader.Stop())
		if err := <-result; !errors.Is(err, ErrStopped) {
			t.Errorf("error %v, want ErrStopped", err)
		}
	})
}

// An entry counts as durable only after Save has returned. The writes that arrive meanwhile share the next Save.
func TestAcknowledgementWaitsForSave(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1).start(nil)
		leader, log := c.leader(), c.logs[1]
		synctest.Wait()
		gate := make(chan struct{})
		log.set(func() { log.gate, log.saves = gate, nil })
		results := make(chan error, 3)
		for range 3 {
			go func() {
				_, err := leader.Propose(t.Context(), []byte("x"))
				results <- err
			}()
			synctest.Wait()
		}
		status, err := leader.Status(t.Context())
		if err != nil || len(results) != 0 || status.DurableIndex >= status.LastIndex-2 {
			t.Fatalf("%d answers, durable %d of %d, %v", len(results), status.DurableIndex, status.LastIndex, err)
		}
		close(gate)
		for range 3 {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
		if len(log.saves) != 2 {
			t.Errorf("%d saves, want one for the first write, and one for the other two", len(log.saves))
		}
	})
}

func TestFailedWriteOfOnlyVoterIsNotAcknowledged(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1).start(nil)
		leader, log := c.leader(), c.logs[1]
		log.set(func() { log.err = errDisk })
		if _, err := leader.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("proposal: error %v, want ErrOutcomeUnknown", err)
		}
		<-leader.Done()
		if err := leader.Stop(); !errors.Is(err, errDisk) || len(c.kvs[1].has()) != 0 {
			t.Errorf("the node stopped with %v, and applied %v", err, c.kvs[1].has())
		}
	})
}

// A follower acknowledges no entry that its disk does not have, even if the disk fails
// during the write.
func TestFollowerWithFailedDiskDoesNotAcknowledge(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		for id, log := range c.logs {
			if id != leader.cfg.ID {
				log.set(func() { log.err = errDisk })
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := leader.Propose(ctx, []byte("x")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("proposal: error %v, want ErrOutcomeUnknown: only the leader's disk has the entry", err)
		}
	})
}

// Pitfall 74.
func TestFailedApplyStopsNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1).start(nil)
		leader := c.leader()
		c.kvs[1].set(func() { c.kvs[1].err = errDisk })
		if _, err := leader.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("error %v, want ErrOutcomeUnknown: it is committed", err)
		}
		if err := leader.Stop(); !errors.Is(err, errDisk) {
			t.Errorf("the node stopped with %v, want the state machine's error", err)
		}
	})
}

// After a restart, the core has no entries in memory. The entries to apply, and those
// that a lagging follower needs, are read from the log store.
func TestRestartedNodeUsesStoredLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range raft.Index(500) {
			e := raft.NewEntry(raft.EntryID{Term: 1, Index: i + 2}, raft.EntryCommand, make([]byte, 1000))
			c.logs[1].entries = append(c.logs[1].entries, e)
			c.logs[2].entries = append(c.logs[2].entries, e)
		}
		c.start(func(_ raft.NodeID, cfg *Config) { cfg.Limits.MaxMessageBytes = 10_000 })
		leader := c.leader()
		if _, err := leader.Propose(t.Context(), []byte("x")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		for id, kv := range c.kvs {
			if got := len(kv.has()); got != 501 {
				t.Errorf("%s has applied %d commands, want 501", id, got)
			}
		}
	})
}

// countingLog records the most entries that one read has returned.
type countingLog struct {
	*memoryLog
	most *atomic.Int64
}

func (l countingLog) Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error) {
	entries, err := l.memoryLog.Entries(first, last, maxBytes)
	if n := int64(len(entries)); n > l.most.Load() {
		l.most.Store(n)
	}
	return entries, err
}

func TestShortEntriesAreReadInParts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range raft.Index(3 * maxLoadedEntries) {
			e := raft.NewEntry(raft.EntryID{Term: 1, Index: i + 2}, raft.EntryCommand, []byte("x"))
			c.logs[1].entries = append(c.logs[1].entries, e)
			c.logs[2].entries = append(c.logs[2].entries, e)
		}
		var most atomic.Int64
		c.start(func(id raft.NodeID, cfg *Config) { cfg.Log = countingLog{c.logs[id], &most} })
		c.propose(c.leader(), 1, "x")
		c.agree(1, 2, 3)
		if most.Load() > maxLoadedEntries {
			t.Errorf("one read has returned %d entries", most.Load())
		}
	})
}

func TestStopLeavesNothingRunning(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		c.leader()
		for _, n := range c.nodes {
			if err := n.Stop(); err != nil {
				t.Error(err)
			}
		}
		// The bubble fails the test if a goroutine is still running.
	})
}

func TestInvalidTimeoutsAreRejected(t *testing.T) {
	c := newCluster(t, 1)
	for name, cfg := range map[string]Config{
		"heartbeat shorter than a tick": {Tick: 20 * time.Millisecond, Heartbeat: 10 * time.Millisecond},
		"election below two heartbeats": {Heartbeat: 200 * time.Millisecond, Election: 300 * time.Millisecond},
		"tick below a millisecond":      {Tick: time.Microsecond},
	} {
		cfg.ID, cfg.Log, cfg.StateMachine, cfg.Transport = 1, c.logs[1], c.kvs[1], testTransport{c, 1}
		if n, err := Start(cfg); err == nil {
			_ = n.Stop()
			t.Errorf("%s: no error", name)
		}
	}
}
