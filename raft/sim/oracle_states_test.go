package sim

import (
	"testing"

	"balsa/raft"
)

// snapshot returns a snapshot that the fixture's leader could offer.
func (s fixture) snapshot() *snapshotCopy {
	return &snapshotCopy{
		from: s.leader, term: s.term(), snapshot: s.leader.machine.snapshot(), state: s.leader.machine.clone(), chunks: 1,
	}
}

// deliverSnapshot makes the oracle believe that a snapshot has arrived at the follower,
// whose state machine is behind it.
func (s fixture) deliverSnapshot(p *snapshotCopy) {
	s.follower.machine.applied = raft.EntryID{Term: 1, Index: 1}
	s.follower.install = installation{snapshot: p, stage: wanted}
}

func TestOracleDetectsStateViolations(t *testing.T) {
	expectViolations(t, []falseStep{
		{"a state that differs from the result of the log", "State Machine Safety", func(s fixture) {
			m := &s.follower.machine
			m.digest++
			s.oracle.checkApplied(s.follower, s.follower.disk.log.At(m.applied.Index).Entry)
		}},
		{"a value that changes by itself", "State Machine Safety", func(s fixture) {
			s.follower.machine.items[0].value++
			s.oracle.checkWholeState(s.follower)
		}},
		{"a snapshot that ends with an entry which was not committed", "Snapshots", func(s fixture) {
			p := s.snapshot()
			p.snapshot.Last.Term++
			s.oracle.checkSnapshot(s.leader, p)
		}},
		{"a snapshot with another configuration", "Snapshots", func(s fixture) {
			p := s.snapshot()
			p.snapshot.Configuration.Configuration = s.configuration([]*node{s.leader})
			s.oracle.checkSnapshot(s.leader, p)
		}},
		{"a snapshot with later entries than its description", "Snapshots", func(s fixture) {
			p := s.snapshot()
			p.snapshot.Last = s.leader.disk.log.ID(p.snapshot.Last.Index - 1)
			p.snapshot.Last.Index--
			s.oracle.checkSnapshot(s.leader, p)
		}},
		{"a snapshot with entries committed after the term of its offer", "Snapshots", func(s fixture) {
			p := s.snapshot()
			p.term--
			s.oracle.checkSnapshot(s.leader, p)
		}},
		{"a snapshot is installed that has not arrived", "Snapshots", func(s fixture) {
			s.oracle.checkInstallRequest(s.follower, s.snapshot().snapshot)
		}},
		{"a snapshot is installed that is older than the state", "Snapshots", func(s fixture) {
			p := s.snapshot()
			s.follower.install = installation{snapshot: p, stage: wanted}
			s.oracle.checkInstallRequest(s.follower, p.snapshot)
		}},
		{"a snapshot is installed while entries are applied", "Snapshots", func(s fixture) {
			p := s.snapshot()
			s.deliverSnapshot(p)
			s.follower.applying = true
			s.oracle.checkInstallRequest(s.follower, p.snapshot)
		}},
		{"two snapshots are installed at once", "Snapshots", func(s fixture) {
			p := s.snapshot()
			s.deliverSnapshot(p)
			s.oracle.checkInstallRequest(s.follower, p.snapshot)
			s.oracle.checkInstallRequest(s.follower, p.snapshot)
		}},
		{"a snapshot is installed before its term is durable", "Term Durability", func(s fixture) {
			p := s.snapshot()
			s.deliverSnapshot(p)
			s.follower.disk.hardState.CurrentTerm = 1
			s.oracle.checkInstallRequest(s.follower, p.snapshot)
		}},
		{"the installed state is wrong", "State Machine Safety", func(s fixture) {
			p := s.snapshot()
			p.state.chain++
			s.follower.machine.install(p.state, p.snapshot)
			s.oracle.checkInstalled(s.follower)
		}},
		{"entries are applied while a snapshot is installed", "Apply", func(s fixture) {
			v := &s.follower.view
			v.installing = true
			v.handed--
			s.oracle.checkApply(s.follower, raft.Apply{First: v.handed + 1, Last: v.handed + 1})
		}},
		{"a snapshot drops the part of the log that follows it", "Snapshots", func(s fixture) {
			log := &s.follower.disk.log
			s.oracle.checkWrite(s.follower, &raft.Write{
				ID: s.follower.disk.lastWrite + 1, HardState: s.follower.disk.hardState,
				Reset: &raft.Snapshot{Last: log.ID(log.Last() - 1)},
			})
		}},
		{"a leader replaces its log by a snapshot", "Leader Append-Only", func(s fixture) {
			v := &s.leader.view
			snapshot := s.snapshot().snapshot
			s.oracle.checkSubmitted(s.leader, &raft.Write{ID: v.lastWrite + 1, HardState: v.hardState, Reset: &snapshot})
		}},
		{"a log is compacted beyond what was committed", "Compaction", func(s fixture) {
			i := s.appends(s.leader, "new")
			s.oracle.checkCompaction(s.leader, s.leader.view.log.ID(i))
		}},
		{"the term at the boundary is forgotten", "Compaction", func(s fixture) {
			log := &s.follower.view.log
			s.oracle.history.Records[log.Last()-1].Entry.Term++
			s.oracle.checkCompaction(s.follower, raft.EntryID{Term: log.LastID().Term + 1, Index: log.Last()})
		}},
		{"a disk is cut beyond what the state machine has flushed", "Compaction", func(s fixture) {
			s.follower.machine.flushed.applied.Index--
			s.oracle.checkDiskCompaction(s.follower, s.follower.disk.log.LastID())
		}},
	})
}

func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	s := newFixture(t)
	s.faultsActive = false
	s.follower.crash("for a while")
	prober := &client{w: s.world}
	two := []*node{s.leader, s.third}
	for range 5 {
		if !s.probe(prober, two, s.now+20*s.timeout()) {
			t.Fatalf("two of three nodes make no progress: %v", s.failure)
		}
	}
	s.compactAll()
	s.until(s.now+oneTick, nil)
	if s.leader.core.Status().FirstIndex <= s.follower.disk.log.Last() {
		t.Fatal("the leader still has the entries that the follower needs")
	}
	s.follower.start()
	s.checkProgress(s.noRemainingFaults())
	if s.failure != nil {
		t.Fatal(s.failure)
	}
	if s.stats.Snapshots.Installed == 0 || s.follower.disk.log.Start.Index == 0 {
		t.Errorf("no snapshot was installed: %+v", s.stats.Snapshots)
	}
}
