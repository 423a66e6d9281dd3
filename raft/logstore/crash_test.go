package logstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// This test runs a history of all kinds of changes to a store, and simulates a power
// failure before every operation that changes the disk. None, some or all of the
// unsynced data survives, or only a part of the marker. After each crash, the store must
// open with exactly the state after one of the steps: not earlier than the last synced
// step, and not later than the one in progress. A crash must never look like lost entries,
// and the marker must still have the state that it had when a step was acknowledged.
//
// With an even seed, the memtables are so small that Pebble often replaces its manifest.
//
// Pitfall 2.
// Rules: vote.persist.
func TestPowerFailureAtEveryWrite(t *testing.T) {
	level.CI(t)
	seeds := uint64(2)
	if raceDetector() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newCrashRun(t, seed).run() })
		})
	}
}

// crashRun is one history on a disk that is copied before every operation.
type crashRun struct {
	t    *testing.T
	disk *vfs.MemFS
	// memTable is zero for the default size.
	memTable int
	history  history
	steps    []crashStep

	mu  sync.Mutex
	rng *rand.Rand
	// returned is the number of steps that have returned. synced is how many of them
	// must survive: those up to the last one that has synced. Step 0 is the creation of
	// the store.
	returned, synced int
	// markerSynced is the last step that was covered by the marker when a call
	// returned.
	markerSynced int
	identity     Identity
	crashes      int
	// manifests counts those that Pebble has created.
	manifests int
	// torn counts the crashes that damaged a slot of the marker.
	torn int
	// outcomes counts the crashes by the number of surviving steps, relative to
	// returned.
	outcomes map[int]int
}

// crashStep is a change of the store and the expected state after it.
type crashStep struct {
	do    func(s *Store) error
	after contents
	// cluster is the expected cluster ID.
	cluster [16]byte
	// syncsMarker reports whether the marker covers this step, and all earlier ones,
	// when the step has returned.
	syncsMarker bool
}

func newCrashRun(t *testing.T, seed uint64) *crashRun {
	r := &crashRun{
		t: t, disk: vfs.NewCrashableMem(), rng: rand.New(rand.NewPCG(seed, 7)), outcomes: map[int]int{},
		history: history{rng: rand.New(rand.NewPCG(seed, 8))},
	}
	if seed%2 == 0 {
		r.memTable = tinyMemTable
	}
	h := &r.history
	r.steps = []crashStep{{after: h.contents()}}
	first := bootstrapped(t)
	h.save(raft.Write{HardState: raft.BootstrapHardState(), Entries: []raft.Entry{first}})
	r.step(func(s *Store) error { return s.Bootstrap(clusterA, raft.BootstrapHardState(), []raft.Entry{first}) })
	r.steps[len(r.steps)-1].syncsMarker = true
	for i := range 17 {
		r.saveStep(i)
		if i%5 == 0 {
			r.appendAndRemove(i / 5)
		}
		if i%4 == 2 {
			id := h.compaction()
			r.step(func(s *Store) error { return s.Compact(id) })
			r.step(func(s *Store) error { return s.reclaim(0) })
		}
		if i%8 == 3 {
			r.step(func(s *Store) error { return s.db.Flush() })
		}
		if i == 16 {
			r.step(func(s *Store) error { return s.db.Compact(t.Context(), []byte{0}, []byte{0xff}, false) })
		}
	}
	return r
}

// saveStep adds a step that saves a few writes at once. Some of them reset the log, and
// one fills more than the first memtable.
func (r *crashRun) saveStep(i int) {
	h := &r.history
	writes := []raft.Write{h.nextWrite()}
	if i%6 == 5 {
		writes = append(writes, h.reset())
	}
	for range h.rng.IntN(3) {
		writes = append(writes, h.nextWrite())
	}
	if i == 12 {
		for range 6 {
			e := command(h.hs.CurrentTerm, h.last()+1, strings.Repeat("x", 60<<10))
			w := raft.Write{HardState: h.hs, Marker: e.ID(), Entries: []raft.Entry{e}}
			h.save(w)
			writes = append(writes, w)
		}
	}
	r.step(func(s *Store) error { return s.Save(writes) })
	r.steps[len(r.steps)-1].syncsMarker = true
}

// appendAndRemove adds steps that append entries, of which the marker gets a copy, and remove
// the last of them again.
func (r *crashRun) appendAndRemove(i int) {
	h := &r.history
	var previous raft.EntryID
	for range 2 {
		previous = h.lastID()
		entries := commands(h.hs.CurrentTerm, previous.Index+1, previous.Index+2)
		long := strings.Repeat(entries[1].ID().String(), 1500) // more than a slot
		entries[1] = command(h.hs.CurrentTerm, previous.Index+2, long)
		r.writeStep(raft.Write{HardState: h.hs, Entries: entries})
	}
	next := inTerm(h.hs.CurrentTerm + 1)
	switch i % 3 {
	case 0:
		r.writeStep(raft.Write{HardState: next, TruncateFrom: previous.Index + 1})
	case 1: // the entry before them is replaced by one with the same index
		r.writeStep(raft.Write{HardState: next, TruncateFrom: previous.Index, Entries: commands(next.CurrentTerm, previous.Index, previous.Index)})
	case 2:
		r.writeStep(raft.Write{HardState: next, Reset: snapshotOf(previous.Term, previous.Index)})
	}
}

// writeStep adds a step that saves a single write.
func (r *crashRun) writeStep(w raft.Write) {
	r.history.save(w)
	w.Marker = r.history.lastID()
	r.step(func(s *Store) error { return s.Save([]raft.Write{w}) })
	r.steps[len(r.steps)-1].syncsMarker = true
}

// step adds a step that leads to the current state of the history.
func (r *crashRun) step(do func(s *Store) error) {
	r.steps = append(r.steps, crashStep{do: do, after: r.history.contents(), cluster: clusterA})
}

func (r *crashRun) options(fs vfs.FS) Options {
	return Options{
		NodeID:        1,
		FS:            fs,
		MemTableBytes: r.memTable,
		Fatal:         func(message string) { panic(message) },
	}
}

func (r *crashRun) run() {
	fs := errorfs.Wrap(r.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isCrashPoint(op) {
			r.crash(op)
		}
		return nil
	}))
	s, err := Open(testDir, r.options(fs))
	if err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	r.identity = s.Identity()
	after := recovered(r.history.model, r.identity)
	r.steps = append(r.steps, crashStep{
		do: func(s *Store) error { return s.Recover(clusterB, raft.Snapshot{}, false) }, after: after.contents(), cluster: clusterB,
		syncsMarker: true,
	})
	r.mu.Unlock()
	for i, step := range r.steps[1:] {
		syncs := s.Stats().Syncs
		if err := step.do(s); err != nil {
			r.t.Fatal(err)
		}
		r.mu.Lock()
		r.returned = i + 1
		if s.Stats().Syncs > syncs || step.syncsMarker {
			r.synced = r.returned
		}
		if step.syncsMarker {
			r.markerSynced = r.returned
		}
		r.mu.Unlock()
	}
	if err := s.Close(); err != nil {
		r.t.Fatal(err)
	}
	r.t.Logf("%d crashes, %d with a torn marker; steps that survived without having returned, or were lost, and how often: %v",
		r.crashes, r.torn, r.outcomes)
	lost := r.crashes - r.outcomes[0] - r.outcomes[1]
	if r.crashes < 200 || r.torn == 0 || lost == 0 || r.outcomes[0] == 0 || r.outcomes[1] == 0 {
		r.t.Fatal("the crashes do not cover all the intended outcomes")
	}
	if r.memTable != 0 && r.manifests < 3 {
		r.t.Errorf("Pebble has created only %d manifests", r.manifests)
	}
}

// crash checks copies of the disk. It is called before each operation on the disk.
func (r *crashRun) crash(op errorfs.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, "/MANIFEST-") {
		r.manifests++
	}
	check := func(disk *vfs.MemFS, survivors string) {
		r.crashes++
		if err := r.recover(disk); err != nil {
			r.t.Errorf("crash %d, before %v of %s, with %s, after %d steps: %v", r.crashes, op.Kind, op.Path, survivors, r.returned, err)
		}
	}
	for _, percent := range []int{0, min(100, r.rng.IntN(200))} {
		clone := r.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: r.rng})
		check(clone, fmt.Sprintf("%d %% of the unsynced data", percent))
	}
	if op.Path == testMarker && op.Kind == errorfs.OpFileSyncData {
		for _, bytes := range []int{slotLength / 2, slotLength, slotSize} {
			check(r.cloneWithMarker(bytes), fmt.Sprintf("%d bytes of the marker's slot", bytes))
		}
	}
}

// cloneWithMarker returns the disk after a crash during a sync of the marker. Of the unsynced
// data, only the first bytes of the marker's newest slot survive, and its overflow area. A CrashClone
// keeps or loses whole blocks.
func (r *crashRun) cloneWithMarker(bytes int) *vfs.MemFS {
	newest := slotOnDisk(r.t, r.disk)
	written, err := readMarkerFile(r.disk, testMarker, markerSize)
	if err != nil {
		r.t.Fatal(err)
	}
	clone := r.disk.CrashClone(vfs.CrashCloneCfg{})
	file, err := clone.OpenReadWrite(testMarker, vfs.WriteCategoryUnspecified)
	if err != nil {
		r.t.Fatal(err)
	}
	_, err = file.WriteAt(written[newest.offset():][:bytes], newest.offset())
	_, overflowErr := file.WriteAt(written[newest.overflowOffset():][:overflowSize], newest.overflowOffset())
	if err := errors.Join(err, overflowErr, file.Sync(), file.Close()); err != nil {
		r.t.Fatal(err)
	}
	if slotOnDisk(r.t, clone).number < newest.number {
		r.torn++
	}
	return clone
}

// recover opens the store on a disk after a crash, and checks its state.
func (r *crashRun) recover(disk *vfs.MemFS) error {
	if err := r.checkMarker(disk); err != nil {
		return err
	}
	s, survivor, err := r.reopen(disk)
	if err != nil {
		return err
	}
	got, err := read(s)
	if err != nil {
		return err
	}
	step := r.find(got, survivor.ClusterID)
	if step < 0 {
		return fmt.Errorf("the store holds %s, which is not the state after any of the steps %d to %d", got, r.synced, r.returned+1)
	}
	r.outcomes[step-r.returned]++

	// After the crash, the node may tell others about this state. So a second crash,
	// right now, must not undo any of it.
	again, identity, err := r.reopen(disk.CrashClone(vfs.CrashCloneCfg{}))
	if err != nil {
		return fmt.Errorf("second crash: %w", err)
	}
	if after, err := read(again); err != nil || !after.equal(got) || identity != survivor {
		return fmt.Errorf("second crash: the store holds %s, %v; before that, %s", after, err, got)
	}
	if err := r.continueWith(again, got); err != nil {
		return err
	}
	if err := again.Close(); err != nil {
		return err
	}
	return s.Close()
}

// checkMarker checks the marker before the store is opened. It must have the state after one
// of the steps, and not an earlier one than the last acknowledged step.
func (r *crashRun) checkMarker(disk *vfs.MemFS) error {
	if r.returned == 0 {
		return nil
	}
	marked := markerOnDisk(r.t, disk)
	last, hard := false, false
	for _, step := range r.steps[r.markerSynced:min(r.returned+2, len(r.steps))] {
		last = last || step.after.Log.Marker == marked.last
		hard = hard || step.after.HardState == marked.hard
	}
	if !last || !hard {
		return fmt.Errorf("the marker has %s and %+v, which is not the state after any of the steps %d to %d", marked.last, marked.hard, r.markerSynced, r.returned+1)
	}
	return nil
}

// find returns the newest step that may have survived and has this state, or -1.
func (r *crashRun) find(got contents, cluster [16]byte) int {
	for k := min(r.returned+1, len(r.steps)-1); k >= r.synced; k-- {
		if r.steps[k].after.equal(got) && r.steps[k].cluster == cluster {
			return k
		}
	}
	return -1
}

// continueWith writes to the recovered store, as a restarted server would, and checks
// the result.
func (r *crashRun) continueWith(s *Store, before contents) error {
	m := model{hs: before.HardState, start: before.Log.Start, log: before.Entries}
	if n := len(before.Log.Configurations); n > 0 && before.Log.Configurations[0].Index <= m.start.Index {
		m.configuration = before.Log.Configurations[0]
	}
	next := raft.EntryID{Term: m.hs.CurrentTerm + 1, Index: m.last() + 1}
	w := raft.Write{HardState: inTerm(next.Term), Entries: []raft.Entry{configurationEntry(next.Term, next.Index, 1)}}
	m.save(w)
	w.Marker = next
	m.compact(next)
	if err := errors.Join(s.Save([]raft.Write{w}), s.Compact(next)); err != nil {
		return err
	}
	if after, err := read(s); err != nil || !after.equal(m.contents()) {
		return fmt.Errorf("after further writes, the store holds %s, %v", after, err)
	}
	return nil
}

// reopen opens the store and checks its identity if one was acknowledged.
func (r *crashRun) reopen(disk *vfs.MemFS) (*Store, Identity, error) {
	s, err := Open(testDir, r.options(disk))
	if err != nil {
		return nil, Identity{}, err
	}
	id := s.Identity()
	if r.identity.NodeID != raft.None && (id.NodeID != r.identity.NodeID || id.InstanceID != r.identity.InstanceID) {
		return nil, Identity{}, fmt.Errorf("identity %+v, was %+v", id, r.identity)
	}
	return s, id, nil
}

// isCrashPoint reports whether a test should crash before an operation. It omits the hundreds of writes that fill a
// new marker: a crash before their sync can lose any part of them, too.
func isCrashPoint(op errorfs.Op) bool {
	return op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !fillsMarker(op)
}

func fillsMarker(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileWrite && op.Path == testMarker+".new"
}
