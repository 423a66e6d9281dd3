package node

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// lengths returns how many entries the core and the log store of a node hold.
func (c *testCluster) lengths(n *Node) (core, stored int) {
	synctest.Wait()
	s := c.status(n)
	return int(s.LastIndex - s.FirstIndex + 1), c.logs[n.cfg.ID].length()
}

// While a member is down, the others keep a long tail for it.
func TestCompactionKeepsTail(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"counted in entries": func(cfg *Config) { cfg.TailEntries = 100 },
		"counted in bytes":   func(cfg *Config) { cfg.TailBytes = 100 * (1000 + raft.EntryOverhead) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) { change(cfg) })
				leader := c.leader()
				c.isolate(c.followerOf(leader).cfg.ID, true)
				for range 20 {
					c.propose(leader, 57, string(make([]byte, 1000)))
					core, stored := c.lengths(leader)
					if core > 115 || stored > 115 {
						t.Fatalf("%d entries in the core's log, %d in the stored one, want slightly more than the tail of 100", core, stored)
					}
				}
				core, stored := c.lengths(leader)
				if core < 97 || stored != core {
					t.Errorf("%d entries in the core's log, %d in the stored one, want a tail of 100", core, stored)
				}
			})
		})
	}
}

// While all members are up, none of them keeps a long tail.
func TestEntriesThatAllMembersHaveAreDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const tail = 160
		c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) { cfg.TailEntries = tail })
		leader := c.leader()
		for range 10 {
			c.propose(leader, 57, "x")
			c.agree(1, 2, 3)
			for id, n := range c.nodes {
				// The short tail, and what is applied between two checks. The followers learn one
				// check later what all members have.
				most := tail/tailDivisor + 3*tail/checksPerTail
				if core, stored := c.lengths(n); core > most || stored > most {
					t.Fatalf("%s: %d entries in the core's log, %d in the stored one, want at most %d", id, core, stored, most)
				}
			}
		}
	})
}

// A follower that has missed a few entries gets them from the log, even if the leader that
// knew which ones is gone.
func TestNewLeaderHasEntriesThatFollowerMissed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const tail = 160
		c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) { cfg.TailEntries = tail })
		old := c.leader()
		c.propose(old, 500, "before")
		behind := c.followerOf(old).cfg.ID
		c.isolate(behind, true)
		c.propose(old, tail-tail/checksPerTail, "missed")
		c.isolate(old.cfg.ID, true)
		c.isolate(behind, false)
		if c.leader() == old {
			t.Fatal("the isolated node still leads")
		}
		eventually(t, "the follower has caught up", func() bool { return len(c.kvs[behind].has()) == 500+tail-tail/checksPerTail })
		if m := c.kvs[behind]; m.count(&m.installs) != 0 {
			t.Error("the follower has received a snapshot")
		}
	})
}

// A follower has acknowledged all entries, so the others have deleted them. Then its data
// directory is replaced by an old copy. It can only recover with a snapshot.
func TestFollowerRecoversDeletedEntries(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		first := &memoryLog{hardState: c.logs[1].hardState, entries: c.logs[1].entries}
		leader := c.start(func(_ raft.NodeID, cfg *Config) { cfg.TailEntries = 1000 }).leader()
		c.propose(leader, 500, "x")
		c.agree(1, 2, 3)
		restored := c.followerOf(leader)
		id := restored.cfg.ID
		if err := restored.Stop(); err != nil {
			t.Fatal(err)
		}
		c.logs[id], c.kvs[id] = first, &machine{}
		c.startNode(id)
		c.agree(1, 2, 3)
		if m := c.kvs[id]; m.count(&m.installs) != 1 {
			t.Errorf("%d snapshots were installed, want 1", m.installs)
		}
		c.propose(leader, 10, "y")
		c.agree(1, 2, 3)
	})
}

// Entries that the state machine has not flushed stay in the log. When there are too
// many, the node makes the state machine flush.
//
// Pitfall 53.
// Rules: snap.applied.
func TestCompactionKeepsUnflushedEntries(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"entries": func(cfg *Config) { cfg.MaxLogEntries = 500 },
		"bytes":   func(cfg *Config) { cfg.MaxLogBytes = 500 * (10 + raft.EntryOverhead) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 1)
				m := c.kvs[1]
				m.lazy = true
				c.start(func(id raft.NodeID, cfg *Config) {
					shortTail(id, cfg)
					cfg.TailBytes = 1 << 10
					change(cfg)
				})
				leader := c.leader()
				c.propose(leader, 400, "0123456789")
				if core, stored := c.lengths(leader); core != 402 || stored != 402 || m.count(&m.flushes) != 0 {
					t.Errorf("%d entries in the core's log, %d in the stored one, %d flushes; nothing may be deleted yet", core, stored, m.flushes)
				}
				for range 20 {
					c.propose(leader, 100, "0123456789")
					if core, _ := c.lengths(leader); core > 600 {
						t.Fatalf("%d entries in the log, want a flush after 500", core)
					}
				}
				if got := m.count(&m.flushes); got < 3 || got > 5 {
					t.Errorf("%d flushes for 2400 entries, want one for every 500", got)
				}
			})
		})
	}
}

// startWithSnapshotSize starts nodes whose machines flush only when they must, and checks after each MiB.
func startWithSnapshotSize(t *testing.T, nodes, size int) *testCluster {
	c := newCluster(t, nodes)
	for _, m := range c.kvs {
		m.lazy = true
	}
	return c.start(func(_ raft.NodeID, cfg *Config) {
		cfg.SnapshotSize, cfg.TailEntries = func() int { return size }, 4*checksPerTail
	})
}

var quarterMiB = string(make([]byte, 256<<10))

func TestSnapshotIsDueWhenLogOutgrowsState(t *testing.T) {
	for size, want := range map[int]int{0: 4, 1 << 20: 4, 2 << 20: 2, 200 << 20: 0} {
		inBubble(t, func(t *testing.T) {
			c := startWithSnapshotSize(t, 1, size)
			c.propose(c.leader(), 36*4, quarterMiB)
			if m := c.kvs[1]; m.count(&m.flushes) != want {
				t.Errorf("a state of %d bytes had %d snapshots in 36 MiB of log, want %d", size, m.flushes, want)
			}
		})
	}
}

// The follower has missed less than the tail. Then its log is far ahead of its machine.
func TestEarlySnapshotsSpareFollowerThatCatchesUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startWithSnapshotSize(t, 3, 0)
		leader := c.leader()
		behind := c.followerOf(leader).cfg.ID
		c.isolate(behind, true)
		c.propose(leader, 20, strings.Repeat(quarterMiB, 4))
		m, gate := c.kvs[behind], make(chan struct{})
		m.set(func() { m.gate = gate })
		c.isolate(behind, false)
		eventually(t, "the follower has stored the log", func() bool {
			return c.status(c.nodes[behind]).LastIndex == c.status(leader).LastIndex
		})
		for m.appliedID() != c.kvs[leader.cfg.ID].appliedID() {
			gate <- struct{}{}
			synctest.Wait()
		}
		if flushes := m.count(&m.flushes); m.count(&m.installs) != 0 || flushes > 2 {
			t.Errorf("the follower has received %d snapshots and taken %d, want none and up to two", m.installs, flushes)
		}
	})
}

func TestFailedFlushOnlyDelaysCompaction(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1).start(shortTail)
		m := c.kvs[1]
		m.set(func() { m.flushErr = errDisk })
		leader := c.leader()
		c.propose(leader, 100, "x")
		if core, _ := c.lengths(leader); core < 100 {
			t.Errorf("%d entries in the log: it was compacted, although the flushed index is unknown", core)
		}
		m.set(func() { m.flushErr = nil })
		c.propose(leader, 10, "x")
		if core, _ := c.lengths(leader); core > 15 {
			t.Errorf("%d entries in the log, want it compacted after the error is gone", core)
		}
	})
}

func TestFailedFlushNamesItsRemedy(t *testing.T) {
	unsavable := MachineError{errors.New("no encoding")}
	for remedy, err := range map[string]error{"check the disk": errDisk, "correct the state machine": unsavable} {
		var log strings.Builder
		c := compactor{node: &Node{cfg: Config{StateMachine: failingFlush{err: err}, Logger: slog.New(slog.NewTextHandler(&log, nil))}}}
		if check(t, c.check(nil)); !strings.Contains(log.String(), "flushed: "+remedy+`"`) {
			t.Errorf("the log has %q, want the remedy %q", &log, remedy)
		}
	}
}

type failingFlush struct {
	StateMachine
	err error
}

func (f failingFlush) FlushedIndex() (raft.Index, error) { return 0, f.err }

func TestFailedCompactionStopsNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.logs[1].compactErr = errDisk
		leader := c.start(shortTail).leader()
		for {
			if _, err := leader.Propose(t.Context(), []byte("x")); err != nil {
				break
			}
		}
		if err := leader.Stop(); !errors.Is(err, errDisk) {
			t.Errorf("the node stopped with %v, want the disk's error", err)
		}
	})
}

// The log keeps the entries after a snapshot until the follower has stored them.
// Otherwise the follower would immediately need another snapshot.
func TestLogIsKeptWhileSnapshotIsSent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, behind := lagBehind(t, shortTail)
		id := behind.cfg.ID
		c.chunkTime = 20 * time.Millisecond // two seconds for the whole snapshot
		c.isolate(id, false)
		eventually(t, "the follower has received a part of the snapshot", func() bool { return len(behind.Snapshots()) == 1 })
		last := leader.Snapshots()[0].Snapshot.Last.Index
		for leader.Snapshots() != nil {
			c.propose(leader, 10, "meanwhile")
			time.Sleep(20 * time.Millisecond)
			last = max(last, c.status(behind).LastIndex) // sending may have just ended
			if first := c.logs[leader.cfg.ID].first(); first > last+1 {
				t.Fatalf("the log begins with entry %d, the follower will need %d", first, last+1)
			}
		}
		c.propose(leader, 100, "afterwards")
		c.agree(1, 2, 3)
		if m := c.kvs[id]; m.count(&m.installs) != 1 {
			t.Errorf("%d snapshots were installed, want 1", m.installs)
		}
		time.Sleep(2 * keepLogAfterInstall)
		c.propose(leader, 10, "much later")
		if core, _ := c.lengths(leader); core > 15 {
			t.Errorf("%d entries stay in the log, although no follower needs them", core)
		}
	})
}

// throttledTransport loses the entries after an index that are sent to one node.
type throttledTransport struct {
	Transport
	to, last *atomic.Uint64
}

func (t throttledTransport) Send(messages []raft.Message) {
	for _, m := range messages {
		if r, ok := m.Body.(*raft.AppendEntries); ok && len(r.Entries) > 0 && uint64(m.To) == t.to.Load() {
			room := int(t.last.Load()) - int(r.Prev.Index)
			if room <= 0 {
				continue
			}
			shorter := *r
			shorter.Entries = r.Entries[:min(room, len(r.Entries))]
			m.Body = &shorter
		}
		t.Transport.Send([]raft.Message{m})
	}
}

// A follower is 300 entries behind after its snapshot. In each round, the leader appends 10 more.
func TestLogIsKeptOnlyWhileFollowerGains(t *testing.T) {
	const round = keepLogAfterInstall / 6
	for _, test := range []struct {
		name             string
		entriesPerRound  uint64
		down, full, kept bool
	}{
		{name: "it gains", entriesPerRound: 20, kept: true},
		{name: "it only keeps pace", entriesPerRound: 10},
		{name: "it falls behind", entriesPerRound: 5},
		{name: "it is down", down: true},
		{name: "it gains, but the disks are full", entriesPerRound: 20, full: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var to, last atomic.Uint64
				c, leader, behind := lagBehind(t, func(id raft.NodeID, cfg *Config) {
					shortTail(id, cfg)
					cfg.Transport = throttledTransport{cfg.Transport, &to, &last}
				})
				id := behind.cfg.ID
				to.Store(uint64(id))
				c.chunkTime = 20 * time.Millisecond
				c.isolate(id, false)
				eventually(t, "sending has begun", func() bool { return len(behind.Snapshots()) == 1 })
				last.Store(uint64(leader.Snapshots()[0].Snapshot.Last.Index))
				c.propose(leader, 300, "backlog")
				m := c.kvs[id]
				eventually(t, "the snapshot is installed", func() bool { return m.count(&m.installs) == 1 })
				c.isolate(id, test.down)
				if test.full {
					fillDisks(c.others(leader)...)
					fillDisks(leader)
				}
				kept := true
				for i := 0; i < 25 && kept; i++ {
					last.Add(test.entriesPerRound)
					time.Sleep(round)
					c.propose(leader, 10, "meanwhile")
					kept = c.logs[leader.cfg.ID].first() <= raft.Index(last.Load())+1
					if kept && !test.kept && time.Duration(i)*round > 2*keepLogAfterInstall {
						t.Fatal("the leader still keeps its log for the follower")
					}
				}
				to.Store(0)
				c.isolate(id, false)
				c.agree(1, 2, 3)
				if test.kept && m.count(&m.installs) != 1 {
					t.Errorf("%d snapshots were installed, want 1", m.installs)
				}
			})
		})
	}
}

// If a follower refuses a snapshot before it has received any of it, the log keeps no
// entries for it.
func TestLogIsNotKeptForRejectedSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		offers := make(chan SnapshotOffer, 1000)
		c, leader, behind := lagBehind(t, func(id raft.NodeID, cfg *Config) {
			shortTail(id, cfg)
			cfg.Transport = rejectingTransport{cfg.Transport, offers}
		})
		c.isolate(behind.cfg.ID, false)
		<-offers
		c.isolate(behind.cfg.ID, true)
		time.Sleep(time.Second)
		c.propose(leader, 100, "x")
		if core, _ := c.lengths(leader); core > 15 {
			t.Errorf("%d entries stay in the log for a follower that has refused the snapshot", core)
		}
	})
}

type rejectingTransport struct {
	Transport
	offersReceived chan<- SnapshotOffer
}

func (r rejectingTransport) SendSnapshot(_ context.Context, offer SnapshotOffer, _ SnapshotSource, _ func(uint64)) error {
	r.offersReceived <- offer
	return ErrSnapshotRefused
}

// Writes and compactions reach the log store in the order in which the core requested
// them. All writes between two compactions share one sync.
func TestCompactionIsOrderedWithWrites(t *testing.T) {
	log := &memoryLog{}
	cfg, err := Config{ID: 1, Log: log, StateMachine: &machine{}, Transport: testTransport{newCluster(t, 1), 1}}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{cfg: cfg, inbox: newInbox(cfg, nil)}
	n.compactor = newCompactor(n, 1, 0)
	writes := raft.WriteID(0)
	entries := func(first, last raft.Index) writeJob {
		writes++
		w := &raft.Write{ID: writes}
		for i := first; i <= last; i++ {
			w.Entries = append(w.Entries, raft.NewEntry(raft.EntryID{Term: 1, Index: i}, raft.EntryCommand, nil))
		}
		return writeJob{write: w}
	}
	reset := entries(0, 0)
	reset.write.Entries, reset.write.Reset = nil, &raft.Snapshot{Last: raft.EntryID{Term: 1, Index: 20}}
	jobs := []writeJob{
		entries(1, 5), entries(6, 10), {compact: raft.EntryID{Term: 1, Index: 7}},
		reset, entries(21, 25), entries(26, 30),
		{compact: raft.EntryID{Term: 1, Index: 22}}, {compact: raft.EntryID{Term: 1, Index: 28}},
	}
	if err := n.writeLog(jobs); err != nil {
		t.Fatal(err)
	}
	if log.first() != 29 || log.length() != 2 || len(log.saves) != 2 {
		t.Errorf("entries %d and %d more, after %d saves; want entries 29 and 30 after 2", log.first(), log.length()-1, len(log.saves))
	}
	if got := n.inbox.take(inputs{}).written; got != writes {
		t.Errorf("write %d is reported, want %d", got, writes)
	}
}

func TestOldLogIsCompactedAtStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1).start(nil)
		leader := c.leader()
		c.propose(leader, 100, "x")
		_ = leader.Stop()
		c.change = shortTail
		leader = c.startNode(1)
		c.leader()
		if core, stored := c.lengths(leader); core > 15 || stored != core {
			t.Errorf("%d entries in the core's log, %d in the stored one, want a tail of 10", core, stored)
		}
		c.propose(leader, 5, "y")
		if got := len(c.kvs[1].has()); got != 105 {
			t.Errorf("%d of 105 commands are applied", got)
		}
	})
}

// The estimated sizes stay correct through appends, truncations and resets.
func TestLogSizeEstimate(t *testing.T) {
	const size = 100 // of an entry, in bytes
	s := newSavedLog(50, 10*size)
	save := func(w raft.Write, first, last raft.Index) {
		for i := first; i <= last; i++ {
			w.Entries = append(w.Entries, raft.NewEntry(raft.EntryID{Term: 1, Index: i}, raft.EntryCommand, make([]byte, size-raft.EntryOverhead)))
		}
		s.add(&w)
	}
	expect := func(what string, wantTail raft.Index, since raft.Index, wantEntries int, wantBytes uint64) {
		t.Helper()
		tail := s.tailAfter(1000, 10*size)
		entries, bytes := s.after(since)
		if tail != wantTail || entries != wantEntries || bytes != wantBytes {
			t.Errorf("%s: the tail begins after %d, and after %d there are %d entries of %d bytes; want %d, %d and %d",
				what, tail, since, entries, bytes, wantTail, wantEntries, wantBytes)
		}
	}
	expect("after a restart nothing is known", 0, 0, 50, 0)
	save(raft.Write{}, 51, 55)
	expect("the marks do not reach back far enough", 0, 50, 5, 5*size)
	save(raft.Write{}, 56, 70)
	expect("more than a tail is known", 60, 65, 5, 5*size)
	save(raft.Write{TruncateFrom: 66}, 66, 68)
	// The 5 overwritten entries still count, which makes the tail shorter.
	expect("after a truncation", 63, 60, 8, 13*size)
	save(raft.Write{TruncateFrom: 30}, 30, 31)
	expect("after a truncation before the first mark", 0, 29, 2, 2*size)
	save(raft.Write{Reset: &raft.Snapshot{Last: raft.EntryID{Term: 1, Index: 500}}}, 501, 520)
	expect("after a reset", 510, 500, 20, 20*size)
	s.forget(505)
	expect("after a compaction", 510, 505, 15, 15*size)
	if len(s.marks) != 16 {
		t.Errorf("%d marks are kept, want 16", len(s.marks))
	}
	if tail := s.tailAfter(5, 10*size); tail != 515 {
		t.Errorf("a tail of five entries begins after %d, want 515", tail)
	}
}

func TestPreloadedStateIsSavedWhenStartReturns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.kvs[1]
		m.lazy = true
		check(t, c.start(func(_ raft.NodeID, cfg *Config) { cfg.Preloaded = true }).nodes[1].Stop())
		if flushed, _ := m.FlushedIndex(); flushed != 1 {
			t.Errorf("the state is saved up to entry %d", flushed)
		}
	})
}
