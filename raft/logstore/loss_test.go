package logstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// diskImage is the content of a store's files, including the marker, by path.
type diskImage map[string][]byte

// imageOf reads the files of a store.
func imageOf(t testing.TB, files vfs.FS) diskImage {
	t.Helper()
	names, err := files.List(testDir)
	if err != nil {
		t.Fatal(err)
	}
	m := diskImage{}
	paths := []string{markerName(testDir), oldMarkerName(testDir)}
	for _, name := range names {
		paths = append(paths, files.PathJoin(testDir, name))
	}
	for _, path := range paths {
		f, err := files.Open(path)
		if errors.Is(err, fs.ErrNotExist) { // Pebble has deleted it in the meantime
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		m[path] = data
	}
	return m
}

// disk returns a file system with these files.
func (m diskImage) disk() (*vfs.MemFS, error) {
	fs := vfs.NewMem()
	if err := fs.MkdirAll(testDir, 0o755); err != nil {
		return nil, err
	}
	for path, data := range m {
		f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, err
		}
		_, err = f.Write(slices.Clone(data))
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
	}
	return fs, nil
}

// with returns a copy in which one file is replaced, or removed if data is nil.
func (m diskImage) with(path string, data []byte) diskImage {
	changed := diskImage{}
	maps.Copy(changed, m)
	if changed[path] = data; data == nil {
		delete(changed, path)
	}
	return changed
}

// newestLog returns the path of the newest write-ahead log.
func (m diskImage) newestLog() string {
	newest := ""
	for path := range m {
		if strings.HasSuffix(path, ".log") {
			newest = max(newest, path)
		}
	}
	return newest
}

// lossyRun is a store with its acknowledged writes, and copies of its files.
type lossyRun struct {
	want contents
	// written is every entry that was ever written.
	written map[raft.EntryID]string
	// images are the files after each write, the last one after a power failure.
	images []diskImage
}

func newLossyRun(t testing.TB) *lossyRun {
	t.Helper()
	disk := vfs.NewCrashableMem()
	s, err := Open(testDir, Options{NodeID: 1, FS: disk, Fatal: func(message string) { panic(message) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	r := &lossyRun{written: map[raft.EntryID]string{}}
	h := history{rng: rand.New(rand.NewPCG(5, 6)), small: true}
	first := bootstrapped(t)
	bootstrapped := raft.Write{HardState: raft.BootstrapHardState(), Marker: first.ID(), Entries: []raft.Entry{first}}
	h.save(bootstrapped)
	if err := s.Bootstrap(clusterA, bootstrapped.HardState, bootstrapped.Entries); err != nil {
		t.Fatal(err)
	}
	r.written[first.ID()] = string(first.Encoded())
	for range 36 {
		w := h.nextWrite()
		for _, e := range w.Entries {
			r.written[e.ID()] = string(e.Encoded())
		}
		mustSave(t, s, w)
		r.images = append(r.images, imageOf(t, disk.CrashClone(vfs.CrashCloneCfg{})))
	}
	r.want = h.contents()
	return r
}

// check opens a store whose files were damaged. It returns the outcome, or an error if
// the store has hidden a loss. The outcomes are: reported (the store refuses to open),
// recovering (the core knows the lost entry) and complete (nothing was lost).
func (r *lossyRun) check(m diskImage) (string, error) {
	fs, err := m.disk()
	if err != nil {
		return "", err
	}
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, Fatal: func(string) {}})
	if err != nil {
		return "reported", nil
	}
	defer s.Close()
	got, err := read(s)
	if err != nil {
		return "reported", nil
	}
	if got.HardState != r.want.HardState {
		return "", fmt.Errorf("%+v was acknowledged, and the store has %+v", r.want.HardState, got.HardState)
	}
	if s.Identity().ClusterID != clusterA {
		return "", fmt.Errorf("the store has lost its cluster ID: %+v", s.Identity())
	}
	for _, e := range got.Entries {
		if r.written[e.ID()] != string(e.Encoded()) {
			return "", fmt.Errorf("the store returns an entry %s that was never written", e.ID())
		}
	}
	core, err := raft.New(raft.Config{ID: 1, Random: rand.IntN}, raft.InitialState{HardState: got.HardState, Log: got.Log})
	if err != nil {
		return "", fmt.Errorf("no server can start with this: %w", err)
	}
	switch lost := core.Status().RecoverTo; {
	case lost == r.want.Log.Marker:
		return "recovering", nil
	case lost != raft.EntryID{}:
		return "", fmt.Errorf("%s is lost, the log had ended with %s", lost, r.want.Log.Marker)
	case !got.equal(r.want):
		return "", fmt.Errorf("the store holds %s without an error; acknowledged was %s", got, r.want)
	}
	return "complete", nil
}

// checkAll checks n images, and counts the outcomes.
func (r *lossyRun) checkAll(t *testing.T, n int, make func(i int) diskImage) map[string]int {
	t.Helper()
	var mu sync.Mutex
	outcomes := map[string]int{}
	var workers sync.WaitGroup
	for worker := range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := worker; i < n; i += runtime.GOMAXPROCS(0) {
				outcome, err := r.check(make(i))
				if err != nil {
					t.Errorf("case %d: %v", i, err)
				}
				mu.Lock()
				outcomes[outcome]++
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	t.Logf("%d cases: %v", n, outcomes)
	return outcomes
}

// everyNth is the distance between the positions in a file that the tests damage.
func everyNth() int {
	if raceDetector() {
		return 71
	}
	return level.Pick(71, 23, 1)
}

// Pebble takes damage in the newest write-ahead log for the end that a crash has left.
// Wherever this log is damaged, either the store refuses to open, or the core learns
// which entries are lost. No vote is ever lost.
func TestDamagedNewestWALIsDetected(t *testing.T) {
	r := newLossyRun(t)
	last := r.images[len(r.images)-1]
	path := last.newestLog()
	data := last[path]
	n := len(data) / everyNth()
	bits := rand.New(rand.NewPCG(1, 1)).Perm(8)

	t.Run("bit flips", func(t *testing.T) {
		outcomes := r.checkAll(t, n, func(i int) diskImage {
			i *= everyNth()
			flipped := slices.Clone(data)
			flipped[i] ^= 1 << bits[i%8]
			return last.with(path, flipped)
		})
		if outcomes["recovering"] == 0 {
			t.Error("no flipped bit has lost entries")
		}
	})
	t.Run("truncation", func(t *testing.T) {
		outcomes := r.checkAll(t, n, func(i int) diskImage {
			return last.with(path, data[:i*everyNth()])
		})
		if outcomes["recovering"] == 0 {
			t.Error("no truncation has lost entries")
		}
	})
	t.Run("deletion", func(t *testing.T) {
		if outcomes := r.checkAll(t, 1, func(int) diskImage { return last.with(path, nil) }); outcomes["recovering"] != 1 {
			t.Errorf("outcomes: %v", outcomes)
		}
	})
}

// An older copy of the log's directory lacks votes and entries. The marker reveals
// this, because it is not in that directory.
func TestOldCopyOfLogIsDetected(t *testing.T) {
	r := newLossyRun(t)
	last := r.images[len(r.images)-1]
	marker := markerName(testDir)
	outcomes := r.checkAll(t, len(r.images)-1, func(i int) diskImage { return r.images[i].with(marker, last[marker]) })
	if outcomes["recovering"] < len(r.images)/2 {
		t.Errorf("outcomes: %v", outcomes)
	}
}

// Recover continues without the lost entries. If the log lacks even entries that were
// applied, it continues after the applied state.
func TestRecoveryContinuesWithoutLostEntries(t *testing.T) {
	r := newLossyRun(t)
	last := r.images[len(r.images)-1]
	path := last.newestLog()
	fs, err := last.with(path, last[path][:len(last[path])/2]).disk()
	if err != nil {
		t.Fatal(err)
	}
	open := func() *Store {
		t.Helper()
		s, err := Open(testDir, Options{NodeID: 1, FS: fs, ForRecovery: true})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	before, err := read(s)
	if err := errors.Join(err, s.Close()); err != nil || before.Log.Marker != r.want.Log.Marker || before.Log.Last >= r.want.Log.Last {
		t.Fatalf("the store holds %s, %v; want less than %s", before, err, r.want)
	}
	s = open() // opening for recovery has changed nothing
	state := raft.Snapshot{
		Last:          raft.EntryID{Term: r.want.Log.Marker.Term, Index: before.Log.Last + 5},
		Configuration: before.Log.Configurations[0],
	}
	if err := s.Recover(clusterB, state, false); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	hs, log, err := openForTest(t, fs).State()
	next := raft.EntryID{Term: r.want.HardState.CurrentTerm + 1, Index: state.Last.Index + 1}
	if err != nil || hs != inTerm(next.Term) || log.Start != state.Last || log.Last != next.Index || log.Marker != next {
		t.Errorf("after the recovery: %+v, %+v, %v", hs, log, err)
	}
}
