package kv

import (
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// crashPoint is the contents of the disk after a power failure at some moment.
type crashPoint struct {
	fs *vfs.MemFS
	op string
	// flushed is the highest result of FlushedIndex so far.
	flushed raft.Index
}

// crashRecorder is an errorfs injector that injects no errors. It copies the disk
// before every operation that changes it.
type crashRecorder struct {
	mu      sync.Mutex
	disk    *vfs.MemFS
	rng     *rand.Rand
	flushed raft.Index
	points  []crashPoint
	// manifests counts those that Pebble has created.
	manifests int
}

func (c *crashRecorder) String() string { return "crash recorder" }

func (c *crashRecorder) MaybeError(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if createsManifest(op) {
		c.manifests++
	}
	// Of the unsynced blocks, all, some or none are lost.
	for _, percent := range []int{0, 50, 100} {
		c.points = append(c.points, crashPoint{
			fs:      c.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: c.rng}),
			op:      op.Path,
			flushed: c.flushed,
		})
	}
	// Pebble removes its old marker when it has created a new one, which names another file.
	// Of the changes to the directory, only the new marker may survive.
	if name := c.disk.PathBase(op.Path); op.Kind == errorfs.OpRemove && strings.HasPrefix(name, "marker.") {
		return c.keepMarkers(c.disk.PathDir(op.Path))
	}
	return nil
}

func (c *crashRecorder) keepMarkers(dir string) error {
	after := c.disk.CrashClone(vfs.CrashCloneCfg{})
	names, err := c.disk.List(dir)
	for _, name := range names {
		if strings.HasPrefix(name, "marker.") {
			f, createErr := after.Create(after.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
			err = errors.Join(err, createErr, f.Close())
		}
	}
	c.points = append(c.points, crashPoint{fs: after, op: dir, flushed: c.flushed})
	return err
}

// record returns the file system to record. It creates no links while a copy is made,
// because MemFS would deadlock.
func (c *crashRecorder) record() vfs.FS {
	return errorfs.Wrap(serializedLinks{FS: c.disk, mu: &c.mu}, c)
}

type serializedLinks struct {
	vfs.FS
	mu *sync.Mutex
}

func (fs serializedLinks) Link(oldname, newname string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.FS.Link(oldname, newname)
}

func (c *crashRecorder) observed(flushed raft.Index) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flushed = max(c.flushed, flushed)
}

// forget drops the crash points so far. It may be called while Pebble still deletes files
// in the background. Reading points is safe only after the store is closed.
func (c *crashRecorder) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.points = nil
}

// This test simulates a power failure before every operation that changes the file
// system, including those that create the store. Each time, the store must open again
// and contain the effects of all entries up to its applied index, and no others.
// Applying the rest of the log must lead to the same state and the same outcomes as
// without a crash. An entry that is applied twice or skipped would change the outcomes
// of later comparisons and deletions.
//
// Pitfall 59.
// Rules: apply.once.
func TestCrashAtEveryPersistPoint(t *testing.T) {
	level.CI(t)
	entries := randomLog(1, 250)
	wantOutcome, wantHash := serially(t, entries)

	disk := vfs.NewCrashableMem()
	recorder := &crashRecorder{disk: disk, rng: rand.New(rand.NewPCG(1, 2))}
	opts := testOptions(t, recorder.record())
	opts.MemTableBytes = 32 << 10 // so that Pebble replaces its manifest
	s := mustOpen(t, opts)
	rng := rand.New(rand.NewPCG(3, 4))
	for rest := entries; len(rest) > 0; {
		n := min(1+rng.IntN(16), len(rest))
		mustApply(t, s, rest[:n])
		rest = rest[n:]
		if rng.IntN(3) == 0 {
			if err := s.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		flushed, err := s.FlushedIndex()
		if err != nil {
			t.Fatal(err)
		}
		recorder.observed(flushed)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	starts := map[raft.Index]bool{}
	for i, p := range recorder.points {
		s, err := OpenState("state", testOptions(t, p.fs))
		if err != nil {
			t.Fatalf("crash point %d, at %s: %v", i, p.op, err)
		}
		from := appliedID(t, s).Index
		starts[from] = true
		if from < p.flushed {
			t.Errorf("crash point %d, at %s: applied is %d, but FlushedIndex was %d", i, p.op, from, p.flushed)
		}
		var got []outcome
		for rest := entries[from:]; len(rest) > 0; {
			n := min(1+rng.IntN(200), len(rest))
			got = append(got, mustApply(t, s, rest[:n])...)
			rest = rest[n:]
		}
		if from < raft.Index(len(entries)) {
			wantOutcomes(t, got, wantOutcome[from:]...)
		}
		if contentHash(t, s) != wantHash {
			t.Errorf("crash point %d, at %s: contents differ after applying from %d", i, p.op, from+1)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			return
		}
	}
	t.Logf("%d crash points, reopened at %d different applied indexes", len(recorder.points), len(starts))
	if len(starts) < 8 || !starts[0] {
		t.Errorf("the crashes left only %d different applied indexes: the test proves little", len(starts))
	}
	if recorder.manifests < 2 {
		t.Error("Pebble has never replaced its manifest")
	}
}

// A flush may separate any two batches. Therefore the store must never contain the
// effect of an entry without its applied index, or the reverse.
//
// Pitfall 59.
// Rules: apply.once.
func TestEffectsAndAppliedIndexAreAtomic(t *testing.T) {
	s := openMem(t)
	l := logOf(put("a", "1"))
	mustApply(t, s, l)
	done := make(chan struct{})
	// The number of different applied indexes observed. One observation proves little,
	// because the applier may be anywhere, and with a single processor there are only a
	// few.
	var moments atomic.Int64
	var observer sync.WaitGroup
	observer.Go(func() {
		for last := raft.Index(0); ; {
			revision, applied := observe(t, s)
			if revision != applied {
				t.Errorf("the store holds the effect of entry %d, but its applied index is %d", revision, applied)
				moments.Store(math.MaxInt64)
				return
			}
			if applied != last {
				last = applied
				moments.Add(1)
			}
			select {
			case <-done:
				return
			default:
			}
		}
	})
	for index := raft.Index(2); index < 5000 || moments.Load() < 100; index++ {
		id := raft.EntryID{Term: 1, Index: index}
		mustApply(t, s, []raft.Entry{raft.NewEntry(id, raft.EntryCommand, l[0].Data)})
	}
	close(done)
	observer.Wait()
}

// observe reads the revision of "a" and the applied index from one snapshot.
func observe(t *testing.T, s *State) (revision, applied raft.Index) {
	iter, err := s.db.NewIter(nil)
	if err != nil {
		t.Error(err)
		return 0, 0
	}
	defer iter.Close()
	if !iter.SeekGE(storedKey(nil, []byte("a"))) {
		t.Error("the key is missing")
		return 0, 0
	}
	written, _, err := decodeValue(iter.Key(), iter.Value())
	if err != nil {
		t.Error(err)
	}
	revision = written.revision
	if !iter.SeekGE(appliedKey) {
		t.Error("the applied record is missing")
		return 0, 0
	}
	id, err := decodeEntryID(appliedKey, iter.Value())
	if err != nil {
		t.Error(err)
	}
	return revision, id.Index
}
