package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// damagedStore is a store in several tables, whose log begins after its last entry.
type damagedStore struct {
	disk     *vfs.MemFS
	logStart raft.Index
	hash     string
}

func newDamagedStore(t *testing.T) damagedStore {
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(t, disk))
	entries := randomLog(7, 90)
	for i := 0; i < len(entries); i += 30 {
		mustApply(t, s, entries[i:i+30])
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	return damagedStore{disk.CrashClone(vfs.CrashCloneCfg{}), 90, contentHash(t, s)}
}

// open opens a copy of the store. It fails the test if that neither fails with ErrCorrupt, now
// or when it is read, nor returns the whole state.
func (d damagedStore) open(t *testing.T, disk *vfs.MemFS) (noticed bool) {
	t.Helper()
	opts := testOptions(t, disk)
	opts.LogStart = d.logStart
	s, err := OpenState("state", opts)
	if errors.Is(err, ErrCorrupt) {
		return true
	}
	if err != nil {
		t.Error(err)
		return false
	}
	got, err := tryContentHash(s)
	noticed = errors.Is(err, ErrCorrupt)
	if got != d.hash && !noticed {
		t.Errorf("the state ends with entry %s and differs, error %v", appliedID(t, s), err)
	}
	if err := s.Close(); err != nil && !noticed {
		t.Error(err)
	}
	return noticed
}

// TestCorruptByteIsNeverServed does the same with tables and blob files.
func TestDamagedMetadataNeverDestroysStore(t *testing.T) {
	store := newDamagedStore(t)
	names, err := store.disk.List("state")
	if err != nil {
		t.Fatal(err)
	}
	stride := level.Pick(37, 3, 3)
	noticed := map[bool]int{}
	for _, name := range names {
		path := "state/" + name
		data, err := store.disk.UnsafeGetFileDataBuffer(path)
		if err != nil || hasRecords(name) {
			continue
		}
		for i := 0; i < len(data); i += stride {
			disk := store.disk.CrashClone(vfs.CrashCloneCfg{})
			flip(t, disk, path, i)
			reported := store.open(t, disk)
			noticed[reported]++
			if reported {
				// The byte may only have been read wrongly.
				writeFile(t, disk, path, bytes.Clone(data))
				if store.open(t, disk) {
					t.Error("after the damage was repaired, the store is still damaged")
				}
			}
			if t.Failed() {
				t.Fatalf("byte %d of %s", i, name)
			}
		}
	}
	if noticed[true] == 0 || noticed[false] == 0 {
		t.Errorf("damage noticed: %v", noticed)
	}
}

func TestMissingFileIsReported(t *testing.T) {
	store := newDamagedStore(t)
	names, err := store.disk.List("state")
	if err != nil {
		t.Fatal(err)
	}
	noticed := 0
	for _, name := range names {
		disk := store.disk.CrashClone(vfs.CrashCloneCfg{})
		if err := disk.Remove("state/" + name); err != nil {
			t.Fatal(err)
		}
		if store.open(t, disk) {
			noticed++
		}
		if t.Failed() {
			t.Fatalf("without %s", name)
		}
	}
	if noticed < 3 {
		t.Errorf("only %d missing files were noticed", noticed)
	}
}

// storeWithGarbage stores large values, deletes a few, and closes the store. It returns the blob
// files. They have too little garbage for Pebble to copy the other values, unless the disk is full.
func storeWithGarbage(t *testing.T, opts Options, disk *vfs.MemFS) map[string][]byte {
	t.Helper()
	s := mustOpen(t, opts)
	const keys = 30
	putRandom(t, s, rand.NewChaCha8([32]byte{}), keys, 20<<10)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	for i := range raft.Index(3) {
		c := del(fmt.Sprint(10 * i))
		mustApply(t, s, []raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: keys + 1 + i}, raft.EntryCommand, c.encode())})
	}
	if err := errors.Join(s.Flush(), s.Close()); err != nil {
		t.Fatal(err)
	}
	names, err := disk.List("state")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, name := range names {
		if path := "state/" + name; isBlobFile(name) {
			data, err := disk.UnsafeGetFileDataBuffer(path)
			if err != nil {
				t.Fatal(err)
			}
			files[path] = bytes.Clone(data)
		}
	}
	return files
}

// Pebble would panic instead, or retry forever.
func TestFailureWhileValuesAreCopiedStopsStore(t *testing.T) {
	for name, test := range map[string]struct {
		damage func(disk *vfs.MemFS, path string, data []byte)
		fails  errorfs.OpReadWrite
		want   error
	}{
		"value":     {damage: func(disk *vfs.MemFS, path string, data []byte) { flip(t, disk, path, len(data)*9/10) }, want: ErrCorrupt},
		"footer":    {damage: func(disk *vfs.MemFS, path string, data []byte) { flip(t, disk, path, len(data)-3) }, want: ErrCorrupt},
		"truncated": {damage: func(disk *vfs.MemFS, path string, data []byte) { writeFile(t, disk, path, data[:len(data)/2]) }, want: ErrCorrupt},
		"missing":   {damage: func(disk *vfs.MemFS, path string, _ []byte) { _ = disk.Remove(path) }, want: ErrCorrupt},
		"disk full": {fails: errorfs.OpIsWrite, want: syscall.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			opts := testOptions(t, mem)
			files := storeWithGarbage(t, opts, mem)
			// Pebble panics when Fatal returns, so it does not return, and the store stays open.
			reported := make(chan error, 1)
			opts.Fatal = func(err error) {
				reported <- err
				select {}
			}
			disk := newFailingDisk(mem, test.fails, test.want)
			disk.toggle.Off()
			opts.FS = disk
			s, err := OpenState("state", opts)
			if err != nil {
				t.Fatal(err)
			}
			for path, data := range files {
				if test.damage != nil {
					test.damage(mem, path, data)
				}
			}
			disk.toggle.On()
			go func() {
				// FreeSpace needs a new entry, so that there is something to merge.
				e := raft.NewEntry(raft.EntryID{Term: 1, Index: appliedID(t, s).Index + 1}, raft.EntryCommand, put("key", "").encode())
				if _, err := s.Apply([]raft.Entry{e}); err == nil {
					_ = s.FreeSpace(context.Background())
				}
			}()
			wantError(t, <-reported, test.want)
		})
	}
}

func TestMissingValuesAreNoticedWhenStoreOpens(t *testing.T) {
	disk := vfs.NewMem()
	opts := testOptions(t, disk)
	for path := range storeWithGarbage(t, opts, disk) {
		if err := disk.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	opts.LogStart = 1
	_, err := OpenState("state", opts)
	wantError(t, err, ErrCorrupt)
}

// panickingDisk panics when a MANIFEST is read.
type panickingDisk struct{ vfs.FS }

func (d panickingDisk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if strings.Contains(name, "/MANIFEST-") {
		panic("inconsistent levels")
	}
	return d.FS.Open(name, opts...)
}

func TestPanicWhileOpeningIsReported(t *testing.T) {
	store := newDamagedStore(t)
	for _, logStart := range []raft.Index{0, store.logStart} {
		opts := testOptions(t, panickingDisk{store.disk})
		opts.LogStart = logStart
		_, err := OpenState("state", opts)
		wantError(t, err, ErrCorrupt)
	}
}
