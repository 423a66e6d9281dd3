package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
)

// appendRun is a store with the entries 1 to 5 and some more, each appended by a Save of its own.
type appendRun struct {
	entries []raft.Entry
	// images[i] are the synced files after entry i+1.
	images []diskImage
}

// newAppendRun appends entries of the given encoded sizes after entry 5.
func newAppendRun(t *testing.T, sizes ...int) appendRun {
	t.Helper()
	r := appendRun{entries: append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(1, 2, 5)...)}
	empty := command(1, 1, "")
	for i, size := range sizes {
		data := strings.Repeat(string(rune('a'+i)), size-empty.Size())
		r.entries = append(r.entries, command(1, raft.Index(6+i), data))
	}
	disk := vfs.NewCrashableMem()
	s := openForTest(t, disk)
	for _, e := range r.entries {
		mustSave(t, s, write(e))
		r.images = append(r.images, imageOf(t, disk.CrashClone(vfs.CrashCloneCfg{})))
	}
	return r
}

// upTo returns the contents of a store that ends with entry i, and has lost nothing.
func (r appendRun) upTo(i int) contents { return expected(inTerm(1), r.entries[:i]) }

// mixed returns the log after one entry, with the marker after another one.
func (r appendRun) mixed(log, marker int) diskImage {
	return r.images[log-1].with(testMarker, r.images[marker-1][testMarker])
}

// readImage returns the contents of a store with these files, and the warnings of Open.
func readImage(t *testing.T, m diskImage, recovery bool) (got contents, warnings string) {
	t.Helper()
	disk, err := m.disk()
	if err != nil {
		t.Fatal(err)
	}
	var logged bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	s, err := Open(testDir, Options{NodeID: 1, FS: disk, Logger: logger, ForRecovery: recovery})
	if err != nil {
		t.Fatal(err)
	}
	got, err = read(s)
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return got, logged.String()
}

// Each sync begins without waiting for the other, and Save waits for both.
//
// Rules: log.persist.
func TestAppendSyncsBothFilesAtOnce(t *testing.T) {
	for _, slow := range []string{".log", ".marker"} {
		synctest.Test(t, func(t *testing.T) {
			var armed atomic.Bool
			var syncs atomic.Int32
			gate := make(chan struct{})
			s := openForTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSyncData && armed.Load() {
					if syncs.Add(1); strings.HasSuffix(op.Path, slow) {
						<-gate
					}
				}
				return nil
			})))
			stopBackground(s) // it would wait for a mutex, which synctest.Wait does not count
			mustSave(t, s, write(command(1, 1, "")))
			armed.Store(true)
			saved := make(chan error, 1)
			go func() { saved <- s.Save([]raft.Write{write(command(1, 2, "")), write(command(1, 3, ""))}) }()
			synctest.Wait()
			if syncs.Load() != 2 || len(saved) > 0 {
				t.Errorf("while the sync of %s waits, %d syncs have begun, and %d Saves have returned",
					slow, syncs.Load(), len(saved))
			}
			close(gate)
			if err := <-saved; err != nil {
				t.Error(err)
			}
		})
	}
}

// The log lacks its last write after a crash, or because the disk has lost it.
func TestLastWriteIsCompletedFromCopy(t *testing.T) {
	inSlot := slotSize - slotLength - slotHeader - copyFields - checksumSize
	for _, size := range []int{100, inSlot, inSlot + 1, maxCopy} {
		r := newAppendRun(t, size)
		for _, recovery := range []bool{false, true} {
			if got, warnings := readImage(t, r.mixed(5, 6), recovery); !got.equal(r.upTo(6)) || warnings != "" {
				t.Errorf("with an entry of %d bytes, the store holds %s, and warns %q", size, got, warnings)
			}
		}
	}
}

func TestLossBeyondCopyIsDetected(t *testing.T) {
	r := newAppendRun(t, 100, maxCopy+1)
	for _, lost := range []struct{ log, marker int }{{4, 6}, {6, 7}} {
		want := r.upTo(lost.log)
		want.Log.Marker = r.entries[lost.marker-1].ID()
		if got, _ := readImage(t, r.mixed(lost.log, lost.marker), false); !got.equal(want) {
			t.Errorf("the store holds %s with the marker %s, want %s", got, got.Log.Marker, want.Log.Marker)
		}
	}
}

// A power failure keeps any of the sectors that were being written. The older copy in the same place has the same size.
func TestTornCopyIsNoLoss(t *testing.T) {
	const sector, size = 512, slotSize + 700
	r := newAppendRun(t, size, size, size, size)
	before, after := r.images[7][testMarker], r.images[8][testMarker]
	var changed []int
	for at := 0; at < len(after); at += sector {
		if !bytes.Equal(before[at:at+sector], after[at:at+sector]) {
			changed = append(changed, at)
		}
	}
	if len(changed) < size/sector {
		t.Fatalf("only %d sectors have changed", len(changed))
	}
	for _, at := range changed {
		allBut, only := bytes.Clone(after), bytes.Clone(before)
		copy(allBut[at:at+sector], before[at:])
		copy(only[at:at+sector], after[at:])
		for _, torn := range [][]byte{allBut, only} {
			for _, last := range []int{8, 9} {
				got, warnings := readImage(t, r.images[last-1].with(testMarker, torn), false)
				if !got.equal(r.upTo(last)) || warnings != "" {
					t.Errorf("torn at %d: %s, marker %s, warnings %q", at, got, got.Log.Marker, warnings)
				}
			}
			// Entry 8 was acknowledged. If the disk has lost it as well, that must still show.
			if got, _ := readImage(t, r.images[6].with(testMarker, torn), false); got.Log.Marker.Index != 8 {
				t.Errorf("torn at %d: the loss of entry 8 is silent: %s", at, got)
			}
		}
	}
}

func TestPowerFailureWhileCopyIsAppended(t *testing.T) {
	r := newAppendRun(t, 3*slotSize)
	disk := vfs.NewCrashableMem()
	from, err := r.mixed(5, 6).disk()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := vfs.Clone(from, disk, "data", "data", vfs.CloneSync); err != nil {
		t.Fatal(err)
	}
	if err := pebblefs.SyncDirectory(disk, ""); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var crashes []*vfs.MemFS
	rng := rand.New(rand.NewPCG(1, 3))
	s := mustOpen(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isCrashPoint(op) {
			mu.Lock()
			defer mu.Unlock()
			crash := vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng}
			crashes = append(crashes, disk.CrashClone(crash))
		}
		return nil
	})))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for i, crashed := range append(crashes, disk.CrashClone(vfs.CrashCloneCfg{})) {
		if got, warnings := readImage(t, imageOf(t, crashed), false); !got.equal(r.upTo(6)) || warnings != "" {
			t.Errorf("after crash %d, the store holds %s, and warns %q", i, got, warnings)
		}
	}
}

// The log ends just before a copy again. Later slots have no copy, so they leave its bytes in the file.
func TestStaleCopyIsNotAppended(t *testing.T) {
	five := raft.EntryID{Term: 1, Index: 5}
	for _, w := range []raft.Write{{Marker: five, TruncateFrom: 6}, {Marker: five, Reset: snapshotOf(1, 5)}} {
		disk := vfs.NewMem()
		s := openForTest(t, disk)
		mustSave(t, s, write(configurationEntry(1, 1, 1, 2, 3)), write(commands(1, 2, 5)...))
		mustSave(t, s, write(command(1, 6, "removed")))
		for term := raft.Term(1); term <= slots+1; term++ {
			w.HardState = inTerm(term)
			mustSave(t, s, w)
			want, err := read(s)
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := readImage(t, imageOf(t, disk), false); !got.equal(want) {
				t.Errorf("in term %d, the store holds %s, want %s", term, got, want)
			}
			w = raft.Write{Marker: five}
		}
	}
}

// The log has lost the write that replaced entry 5, so the copy follows another entry with that index.
func TestCopyAfterOtherEntryIsNotAppended(t *testing.T) {
	disk := vfs.NewMem()
	s := openForTest(t, disk)
	mustSave(t, s, write(configurationEntry(1, 1, 1, 2, 3)), write(commands(1, 2, 5)...))
	old := imageOf(t, disk)
	mustSave(t, s, raft.Write{HardState: inTerm(2), TruncateFrom: 5, Entries: commands(2, 5, 5)})
	mustSave(t, s, write(commands(2, 6, 6)...))
	got, _ := readImage(t, old.with(testMarker, imageOf(t, disk)[testMarker]), false)
	if got.Log.Last != 5 || got.Log.Marker != (raft.EntryID{Term: 2, Index: 6}) {
		t.Errorf("the store holds %s, with the marker %s", got, got.Log.Marker)
	}
}

// The log has lost a vote and the entry after it. The marker has both.
func TestCopyIsAppendedWithItsTerm(t *testing.T) {
	r := newAppendRun(t)
	disk, err := r.images[4].disk()
	if err != nil {
		t.Fatal(err)
	}
	s, voted := openForTest(t, disk), raft.HardState{CurrentTerm: 2, VotedFor: 3}
	mustSave(t, s, raft.Write{HardState: voted})
	mustSave(t, s, raft.Write{HardState: voted, Entries: commands(2, 6, 6)})
	got, warnings := readImage(t, r.images[4].with(testMarker, imageOf(t, disk)[testMarker]), false)
	if !got.equal(expected(voted, slices.Concat(r.entries, commands(2, 6, 6)))) || !strings.Contains(warnings, "vote") {
		t.Errorf("the store holds %s, and warns %q", got, warnings)
	}
}

// A marker of version 3 consists of the three slots. Any other size is damage, which loses no entries.
func TestShortMarkerOpens(t *testing.T) {
	r := newAppendRun(t, 3*slotSize)
	last := r.images[5]
	for size, damaged := range map[int]bool{slots * slotSize: false, slots*slotSize - 1: true, markerSize - 1: true} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			got, warnings := readImage(t, last.with(testMarker, last[testMarker][:size]), false)
			if !got.equal(r.upTo(6)) || damaged != strings.Contains(warnings, "tail marker is damaged") {
				t.Errorf("the store holds %s, and warns %q", got, warnings)
			}
		})
	}
}

// So a full disk cannot make a write to the marker fail.
func TestMarkerNeverGrows(t *testing.T) {
	for i, m := range newAppendRun(t, maxCopy, maxCopy, maxCopy, 2*maxCopy).images {
		if len(m[testMarker]) != markerSize {
			t.Errorf("after entry %d, the marker has %d bytes", i+1, len(m[testMarker]))
		}
	}
}

// Later releases must read what this one has stored: see docs/reference/formats.md.
func TestFormatOfCopy(t *testing.T) {
	const want = "62616c7361637079" + "04000000" + "0500000000000000" + "1a000000" +
		"dce0e4e201000000010200000000000000070000000000000078" + "46e9d7b4"
	x := slot{number: 5}
	if got := fmt.Sprintf("%x", x.appendCopy(nil, []raft.Entry{command(2, 7, "x")})); got != want {
		t.Errorf("the copy is %s", got)
	}
	if x.offset() != 8192 || x.overflowOffset() != 536_576 || markerSize != 798_720 {
		t.Errorf("slot 5 is at %d and %d, in %d bytes", x.offset(), x.overflowOffset(), markerSize)
	}
}
