package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

var testMarker = markerName(testDir)

// storeOfThree returns the files of a closed store with entries 1 to 9 and a vote in
// term 2. The voters are servers 1 to 3.
func storeOfThree(t testing.TB) (diskImage, contents) {
	t.Helper()
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	if err := bootstrapA(s); err != nil {
		t.Fatal(err)
	}
	mustSave(t, s, write(commands(1, 2, 9)...))
	mustSave(t, s, raft.Write{HardState: raft.HardState{CurrentTerm: 2, VotedFor: 3}})
	want, err := read(s)
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return imageOf(t, fs), want
}

// openImage opens a store on these files.
func openImage(t testing.TB, m diskImage, recovery bool) (*Store, *vfs.MemFS, error) {
	t.Helper()
	fs, err := m.disk()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, ForRecovery: recovery})
	return s, fs, err
}

// corruptSlot returns a copy of the files in which a slot of the marker is damaged.
func corruptSlot(m diskImage, x slot) diskImage {
	data := bytes.Clone(m[testMarker])
	data[x.offset()+40] ^= 1
	return m.with(testMarker, data)
}

// markerFile returns a marker with this slot.
func markerFile(x slot) []byte {
	data := make([]byte, slots*slotSize)
	copy(data[x.offset():], x.encode())
	return data
}

func TestOlderMarkerSlotIsEnough(t *testing.T) {
	m, want := storeOfThree(t)
	fs, err := m.disk()
	if err != nil {
		t.Fatal(err)
	}
	newest := slotOnDisk(t, fs)
	if fs, err = corruptSlot(m, newest).disk(); err != nil {
		t.Fatal(err)
	}
	if markerOnDisk(t, fs) == newest.state {
		t.Fatal("the newest slot is still readable")
	}
	var logged bytes.Buffer
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, s, want)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(logged.String(), "tail marker is damaged") {
		t.Errorf("no warning: %s", &logged)
	}
	if stored, err := readMarker(fs, testDir); err != nil || stored.flawed || stored.newest.state != newest.state {
		t.Errorf("the marker was not repaired: %+v, %v", stored, err)
	}
}

// A log whose marker is missing or belongs to another log is rejected. Only Recover
// accepts it, and writes a new marker.
func TestMissingMarkerIsRejected(t *testing.T) {
	m, want := storeOfThree(t)
	other, _ := storeOfThree(t)
	for name, test := range map[string]struct {
		image   diskImage
		problem string
	}{
		"missing":         {m.with(testMarker, nil), "is missing"},
		"damaged":         {m.with(testMarker, bytes.Repeat([]byte("x"), len(m[testMarker]))), "none of its slots can be read"},
		"empty":           {m.with(testMarker, []byte{}), "none of its slots can be read"},
		"slots exchanged": {m.with(testMarker, slices.Concat(m[testMarker][slotSize:], m[testMarker][:slotSize])), "none of its slots can be read"},
	} {
		t.Run(name, func(t *testing.T) {
			_, fs, err := openImage(t, test.image, false)
			wrong, ok := errors.AsType[*MarkerError](err)
			if !ok || wrong.Dir != testDir || wrong.File != testMarker || !strings.Contains(err.Error(), test.problem) || !errors.Is(err, ErrUnusable) {
				t.Fatalf("Open: %v", err)
			}
			// Opening for recovery changes nothing.
			s, err := Open(testDir, Options{NodeID: 1, FS: fs, ForRecovery: true})
			if err != nil {
				t.Fatal(err)
			}
			mustEqual(t, s, want)
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(testDir, Options{NodeID: 1, FS: fs}); err == nil {
				t.Fatal("after it was opened for recovery, the store opens normally")
			}
			s, err = Open(testDir, Options{NodeID: 1, FS: fs, ForRecovery: true})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Recover(clusterB, raft.Snapshot{}, false); err != nil {
				t.Fatal(err)
			}
			after, err := read(s)
			if err := errors.Join(err, s.Close()); err != nil {
				t.Fatal(err)
			}
			s = openForTest(t, fs)
			mustEqual(t, s, after)
			if last := (raft.EntryID{Term: 3, Index: 10}); after.Log.Marker != last || s.Identity().ClusterID != clusterB {
				t.Errorf("after the recovery: %s, %+v", after, s.Identity())
			}
		})
	}
	t.Run("swapped", func(t *testing.T) {
		_, _, err := openImage(t, m.with(testMarker, other[testMarker]), false)
		if wrong, ok := errors.AsType[*MarkerError](err); !ok || !strings.Contains(wrong.Problem, "belongs to node 1, instance ") {
			t.Fatalf("Open: %v", err)
		}
	})
	t.Run("without its log", func(t *testing.T) {
		_, _, err := openImage(t, diskImage{testMarker: m[testMarker]}, false)
		if wrong, ok := errors.AsType[*MarkerError](err); !ok || wrong.Problem != "belongs to a log that no longer exists" {
			t.Fatalf("Open: %v", err)
		}
	})
}

func TestNewerMarkerIsNotCalledDamaged(t *testing.T) {
	m, _ := storeOfThree(t)
	for _, recovery := range []bool{false, true} {
		_, _, err := openImage(t, m.with(testMarker, otherVersion(m[testMarker])), recovery)
		if _, ok := errors.AsType[*formatError](err); !ok || !strings.Contains(err.Error(), "newer version") {
			t.Errorf("Open: %v", err)
		}
	}
}

// otherVersion returns the marker with a newer format version.
func otherVersion(data []byte) []byte {
	data = bytes.Clone(data)
	for at := 0; at+slotLength <= len(data); at += slotSize {
		header := data[at : at+slotLength-checksumSize]
		header[len(slotMagic)]++
		binary.LittleEndian.PutUint32(data[at+len(header):], crc32.Checksum(header, castagnoli))
	}
	return data
}

// A new store has all its state in the write-ahead log, and may lose it with that, even
// the cluster ID. The marker has a copy.
func TestMarkerContainsClusterAndVote(t *testing.T) {
	m, want := storeOfThree(t)
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	id := s.Identity()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	// Combine an empty log with the marker of the other one.
	other, err := m.disk()
	if err != nil {
		t.Fatal(err)
	}
	state := markerOnDisk(t, other)
	state.identity.InstanceID = id.InstanceID
	s, fs, err = openImage(t, imageOf(t, fs).with(testMarker, markerFile(slot{number: 2, state: state})), false)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		hs, log, err := s.State()
		if err != nil || hs != want.HardState || log.Last != 0 || log.Marker != want.Log.Marker || s.Identity().ClusterID != clusterA || s.Empty() {
			t.Fatalf("%+v, %+v, %v, %+v", hs, log, err, s.Identity())
		}
		s = reopen(t, s, fs)
	}
}

// The marker never has the only copy of an acknowledged entry.
//
// Rules: log.persist.
func TestEntriesSurviveWithoutNewestMarker(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openForTest(t, fs)
	entries := append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(1, 2, 9)...)
	mustSave(t, s, write(entries[0]))
	outdated := imageOf(t, fs)[testMarker]
	for _, e := range entries[1:] {
		mustSave(t, s, write(e))
	}
	after, err := imageOf(t, fs.CrashClone(vfs.CrashCloneCfg{})).with(testMarker, outdated).disk()
	if err != nil {
		t.Fatal(err)
	}
	mustContain(t, openForTest(t, after), inTerm(1), entries)
}

// The index of a damaged entry stays in the marker when the entry is compacted.
func TestDamageOfCompactedEntryIsForgotten(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(configurationEntry(1, 1, 1)), write(commands(1, 2, 5)...))
	if err := s.marker.setDamaged(2); err != nil {
		t.Fatal(err)
	}
	mustCompact(t, s, 1, 3)
	mustSave(t, s, write(command(1, 6, "")))
	want, err := read(s)
	if err != nil {
		t.Fatal(err)
	}
	restored, fs, err := openImage(t, imageOf(t, fs), false)
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, restored, want)
	if state := markerOnDisk(t, fs); state.damaged != 0 {
		t.Errorf("the marker still has the damaged entry %d", state.damaged)
	}
	if err := restored.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestNewerHardState(t *testing.T) {
	s := &Store{dir: testDir, marker: &marker{name: testMarker}}
	hs := func(term raft.Term, vote raft.NodeID) raft.HardState {
		return raft.HardState{CurrentTerm: term, VotedFor: vote}
	}
	for _, test := range []struct{ a, b, want raft.HardState }{
		{hs(2, 1), hs(2, 1), hs(2, 1)},
		{hs(2, 1), hs(3, 0), hs(3, 0)},
		{hs(2, 0), hs(2, 3), hs(2, 3)},
	} {
		for _, pair := range [][2]raft.HardState{{test.a, test.b}, {test.b, test.a}} {
			if got, err := s.newerHardState(pair[0], pair[1]); err != nil || got != test.want {
				t.Errorf("%+v and %+v: %+v, %v; want %+v", pair[0], pair[1], got, err, test.want)
			}
		}
	}
	if _, err := s.newerHardState(hs(2, 1), hs(2, 3)); err == nil {
		t.Error("two votes in one term are accepted")
	}
}

func TestNewerIdentity(t *testing.T) {
	s := &Store{dir: testDir, marker: &marker{name: testMarker}}
	of := func(cluster [16]byte, term raft.Term) markerState {
		return markerState{identity: Identity{NodeID: 1, ClusterID: cluster}, hard: inTerm(term)}
	}
	none := [16]byte{}
	for name, test := range map[string]struct {
		log, state markerState
		want       [16]byte
		refused    bool
	}{
		"the same":                       {of(clusterA, 3), of(clusterA, 2), clusterA, false},
		"crash in the middle of joining": {of(clusterA, 0), of(none, 0), clusterA, false},
		"the log has lost the joining":   {of(none, 0), of(clusterA, 0), clusterA, false},
		"crash during a recovery":        {of(clusterB, 4), of(clusterA, 3), clusterB, false},
		"the log has lost the recovery":  {of(clusterA, 3), of(clusterB, 4), clusterB, false},
		"no way to tell":                 {of(clusterA, 3), of(clusterB, 3), none, true},
	} {
		got, err := s.newerIdentity(test.log, test.state)
		if test.refused != (err != nil) || err == nil && got.ClusterID != test.want {
			t.Errorf("%s: %x, %v", name, got.ClusterID, err)
		}
	}
}

// slotOnDisk returns the newest slot.
func slotOnDisk(t testing.TB, fs vfs.FS) slot {
	t.Helper()
	stored, err := readMarker(fs, testDir)
	if err != nil || stored.problem != "" {
		t.Fatalf("the marker %s: %v", stored.problem, err)
	}
	return stored.newest
}

func markerOnDisk(t testing.TB, fs vfs.FS) markerState {
	t.Helper()
	return slotOnDisk(t, fs).state
}

// markerAfterPowerFailure returns the state of the marker that is synced.
func markerAfterPowerFailure(t testing.TB, fs *vfs.MemFS) markerState {
	t.Helper()
	return markerOnDisk(t, fs.CrashClone(vfs.CrashCloneCfg{}))
}

func TestEachSaveSyncsMarker(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openForTest(t, fs)
	voted := raft.HardState{CurrentTerm: 2, VotedFor: 3}
	lost := raft.EntryID{Term: 2, Index: 25} // the server learns from the leader that it has lost entries
	for _, w := range []raft.Write{
		write(commands(1, 1, 27)...),
		write(command(1, 28, "")),
		write(command(1, 29, strings.Repeat("x", maxCopy))),
		{HardState: voted, Marker: raft.EntryID{Term: 1, Index: 29}},
		{HardState: voted, Marker: raft.EntryID{Term: 1, Index: 19}, TruncateFrom: 20},
		{HardState: voted, Marker: lost},
		{HardState: voted, Marker: lost, Entries: commands(2, 20, 21)},
		{HardState: voted, Marker: raft.EntryID{Term: 2, Index: 26}, Entries: commands(2, 22, 26)},
		{HardState: voted, Marker: raft.EntryID{Term: 2, Index: 27}, Entries: commands(2, 27, 27)},
	} {
		before := s.Stats()
		mustSave(t, s, w)
		want := markerState{identity: s.Identity(), hard: w.HardState, last: w.Marker}
		if got := markerAfterPowerFailure(t, fs); got != want {
			t.Fatalf("the marker has %+v, want %+v", got, want)
		}
		if after := s.Stats(); after.MarkerSyncs > before.MarkerSyncs+1 || after.Syncs > before.Syncs+1 {
			t.Fatalf("up to %s, the counters went from %+v to %+v", w.Marker, before, after)
		}
	}
}

// Only the end of merged writes matters for the marker, whether the log was truncated
// in between or not.
func TestMergedWritesSyncMarkerOnce(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(commands(1, 1, 9)...))
	before := s.Stats().MarkerSyncs
	mustSave(t, s,
		raft.Write{HardState: inTerm(2), TruncateFrom: 5}, write(commands(2, 5, 6)...),
		raft.Write{HardState: inTerm(3), TruncateFrom: 6}, write(commands(3, 6, 7)...))
	if n := s.Stats().MarkerSyncs - before; n != 1 || markerOnDisk(t, fs).last != (raft.EntryID{Term: 3, Index: 7}) {
		t.Errorf("%d syncs; the marker has %+v", n, markerOnDisk(t, fs))
	}
	before = s.Stats().MarkerSyncs
	mustSave(t, s, write(commands(3, 8, 20)...), raft.Write{HardState: inTerm(4), TruncateFrom: 7})
	if n := s.Stats().MarkerSyncs - before; n != 2 || markerOnDisk(t, fs).last != (raft.EntryID{Term: 3, Index: 6}) {
		t.Errorf("going back: %d syncs, want one before the log and one after it; the marker has %+v", n, markerOnDisk(t, fs))
	}
}

// A crash right after a truncation must not find the marker ahead of the log.
func TestMarkerMovesBackBeforeLog(t *testing.T) {
	disk := vfs.NewCrashableMem()
	var armed atomic.Bool
	synced := make(chan error, 1)
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		// The log is about to be truncated.
		if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".log") && armed.CompareAndSwap(true, false) {
			if state := markerAfterPowerFailure(t, disk); state.last != (raft.EntryID{Term: 1, Index: 6}) {
				synced <- errors.New("the marker is ahead of the truncated log")
			} else {
				synced <- nil
			}
		}
		return nil
	}))
	s := openForTest(t, fs)
	mustSave(t, s, write(commands(1, 1, 9)...))
	if err := s.Save([]raft.Write{write(command(1, 10, ""))}); err != nil {
		t.Fatal(err)
	}
	armed.Store(true)
	if err := s.Save([]raft.Write{{HardState: inTerm(2), Marker: raft.EntryID{Term: 1, Index: 6}, TruncateFrom: 7}}); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-synced:
		if err != nil {
			t.Fatal(err)
		}
	default:
		t.Fatal("the log was not written")
	}
}

// This test lets each write and each sync of the marker fail in turn.
func TestSavesFailAfterMarkerFailure(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpFileWriteAt, errorfs.OpFileSyncData} {
		for n := int64(1); n <= 6; n++ {
			var operations atomic.Int64
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Path == testMarker && op.Kind == kind && operations.Add(1) == n {
					return syscall.EIO
				}
				return nil
			}))
			var fatal []string
			s, err := Open(testDir, Options{NodeID: 1, FS: fs, Fatal: func(message string) { fatal = append(fatal, message) }})
			if err != nil {
				t.Fatal(err)
			}
			stopBackground(s)
			var failure error
			for i := raft.Index(1); i <= 6; i++ {
				err := s.Save([]raft.Write{write(command(1, i, ""))})
				if failure == nil && err != nil && i != raft.Index(n) {
					t.Fatalf("%v %d failed at the entry %d", kind, n, i)
				}
				if failure != nil && err != failure {
					t.Fatalf("%v %d: %v, and then %v", kind, n, failure, err)
				}
				failure = err
			}
			if !errors.Is(failure, syscall.EIO) || len(fatal) != 1 || !strings.Contains(fatal[0], testMarker) {
				t.Fatalf("%v %d: %v, Fatal was called with %q", kind, n, failure, fatal)
			}
			if err := s.Join(clusterA); !errors.Is(err, failure) {
				t.Fatalf("%v %d: %v", kind, n, err)
			}
		}
	}
}

// After one large write, Linux would count hundreds of KiB for each small one on XFS.
func TestMarkerIsCreatedInSmallWrites(t *testing.T) {
	writes := 0
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasPrefix(op.Path, testMarker) && op.Kind == errorfs.OpFileWrite {
			writes++
		}
		return nil
	}))
	m := newMarker(fs, testDir, Options{})
	if err := errors.Join(fs.MkdirAll(testDir, 0o700), m.write(markerState{}), m.close()); err != nil {
		t.Fatal(err)
	}
	if writes != markerSize/4096 {
		t.Errorf("%d writes for %d bytes, want 4 KiB in each", writes, markerSize)
	}
}

// A crash during the creation of a store leaves nothing that prevents a second attempt.
func TestInterruptedCreationIsRepeated(t *testing.T) {
	fs := vfs.NewMem()
	if err := mustOpen(t, fs).Close(); err != nil {
		t.Fatal(err)
	}
	m := imageOf(t, fs)
	for name, marker := range map[string][]byte{"complete": m[testMarker], "torn": m[testMarker][:slotLength/2], "empty": {}} {
		s, _, err := openImage(t, diskImage{testMarker: marker}, false)
		if err != nil || !s.Empty() {
			t.Fatalf("%s: %v", name, err)
		}
		if state := s.marker.known; state != (markerState{identity: s.Identity()}) {
			t.Errorf("%s: the marker has %+v", name, state)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A killed process may have written a slot without syncing it. The next process reads it from the
// cache of the operating system, and a power failure must not take it back.
func TestOpenSyncsSlotOfKilledProcess(t *testing.T) {
	disk := vfs.NewCrashableMem()
	s := openForTest(t, disk)
	mustSave(t, s, write(command(1, 1, "")))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	newest := slotOnDisk(t, disk)
	newest.number++
	newest.state.last.Index = 7
	file, err := disk.OpenReadWrite(testMarker, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt(newest.encode(), newest.offset())
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	openForTest(t, disk)
	if got := markerAfterPowerFailure(t, disk); got != newest.state {
		t.Errorf("the disk has %+v; the store has read %+v", got, newest.state)
	}
}
