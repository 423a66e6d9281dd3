package logstore

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

func TestFewSyncsChangeSizeOfWAL(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	next := raft.Index(1)
	// Each round is longer, so that the files that Pebble reuses must grow, too.
	for saves := 100; saves <= 400; saves += 100 {
		sizes := map[int64]bool{}
		for range saves {
			mustSave(t, s, write(command(1, next, strings.Repeat("x", 100))))
			next++
			info, err := fs.Stat(slices.Max(s.listWALs()))
			if err != nil {
				t.Fatal(err)
			}
			sizes[info.Size()] = true
		}
		if len(sizes) > saves/10 {
			t.Errorf("in %d syncs, the WAL has had %d sizes", saves, len(sizes))
		}
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}

// Pebble tolerates no damage in a WAL that is not the last one. It must accept the padding there, and find the same
// damage as without it.
func TestPaddingOfOlderWALHidesNoDamage(t *testing.T) {
	disk := diskWithTwoLogs(t)
	padded, _, name := fileContaining(t, disk, ".log", []byte("command 150 of term 2"))
	image := imageOf(t, disk)
	end := len(bytes.TrimRight(padded, "\x00")) + 3 // the trailer ends with a small number of four bytes
	if name == image.newestLog() || end+100 > len(padded) {
		t.Fatalf("%s is the newest WAL, or has only %d bytes of padding", name, len(padded)-end)
	}
	want := expected(inTerm(2), append(commands(1, 1, 100), commands(2, 101, 200)...))
	outcome := func(data []byte) string {
		fs, err := image.with(name, data).disk()
		if err != nil {
			t.Fatal(err)
		}
		outcome, err := openDamaged(fs, want)
		if err != nil {
			t.Fatal(err)
		}
		return outcome
	}
	if got := outcome(padded); got != "harmless" {
		t.Fatalf("without damage, the outcome is %q", got)
	}
	reported := 0
	for _, at := range []int{0, 6, 7, end / 2, end - 20, end - 12, end - 11, end - 7, end - 5, end - 4, end - 1} {
		flipped, zeroed := slices.Clone(padded), slices.Clone(padded)
		flipped[at] ^= 1
		clear(zeroed[at:])
		for how, data := range map[string][]byte{"flipped bit at": flipped, "zeros from": zeroed} {
			with, without := outcome(data), outcome(data[:end])
			if with == "reported" {
				reported++
			} else if with != without {
				t.Errorf("%s %d of %d: %s with padding, and %s without", how, at, end, with, without)
			}
		}
	}
	if reported == 0 {
		t.Error("no damage was reported")
	}
}

// After a crash, a WAL has padding but no trailer. So it must be flushed before a start creates the next one.
func TestStartWithPaddedWALSurvivesCrash(t *testing.T) {
	before := vfs.NewCrashableMem()
	entries := commands(1, 1, 10)
	mustSave(t, openForTest(t, before), write(entries...))
	disk := before.CrashClone(vfs.CrashCloneCfg{})

	var mu sync.Mutex
	var images []diskImage
	s := mustOpen(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isCrashPoint(op) {
			mu.Lock()
			defer mu.Unlock()
			images = append(images, imageOf(t, disk.CrashClone(vfs.CrashCloneCfg{})))
		}
		return nil
	})))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for i, image := range images {
		s, _, err := openImage(t, image, false)
		if err != nil {
			t.Fatalf("crash %d of %d: %v", i, len(images), err)
		}
		mustContain(t, s, inTerm(1), entries)
	}
}

func TestSaveFailsIfPaddingFindsNoSpace(t *testing.T) {
	disk := vfs.NewCrashableMem()
	var full atomic.Bool
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, ".log") {
			return syscall.ENOSPC
		}
		return nil
	}))
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, Fatal: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	stopBackground(s)
	entries := commands(1, 1, 10)
	mustSave(t, s, write(entries[:9]...))
	full.Store(true)
	mustSave(t, s, write(entries[9])) // it fits into the same page
	large := command(1, 11, strings.Repeat("x", walPage))
	err = s.Save([]raft.Write{write(large)})
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "free some space") {
		t.Errorf("Save on a full disk: %v", err)
	}
	// The next start completes the write from the marker's copy.
	mustContain(t, openForTest(t, disk.CrashClone(vfs.CrashCloneCfg{})), inTerm(1), append(entries, large))
}
