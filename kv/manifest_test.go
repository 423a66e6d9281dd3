package kv

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

func createsManifest(op errorfs.Op) bool {
	return op.Kind == errorfs.OpCreate && strings.Contains(op.Path, "/MANIFEST-")
}

// flushEach applies the entries, and flushes after each.
func flushEach(t *testing.T, s *State, entries []raft.Entry) {
	t.Helper()
	for i := range entries {
		mustApply(t, s, entries[i:i+1])
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}

func writesOfOneKey(n int) []raft.Entry {
	l := logBuilder{term: 1}
	for i := range n {
		l.command(put("a", fmt.Sprint(i)))
	}
	return l.entries
}

// The manifest is a part of the size, which is compared with the storage quota.
func TestSizeOfOneKeyDoesNotGrowWithFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openMem(t)
		flushEach(t, s, writesOfOneKey(500))
		synctest.Wait()
		if size := s.Size(); size > 24<<10 {
			t.Errorf("a store with one key has %d bytes", size)
		}
	})
}

func TestLongListOfTablesIsNotRewrittenAtEachFlush(t *testing.T) {
	l := logBuilder{term: 1}
	l.configuration(1)
	for i := range 500 {
		l.command(put(fmt.Sprint("key", i), strings.Repeat("x", 100)))
	}
	const flushes = 50
	for i := range flushes {
		l.command(put("a", fmt.Sprint(i)))
	}
	inSnapshot := len(l.entries) - flushes
	src := mustSnapshot(t, leaderAt(t, l.entries[:inSnapshot]))

	var created atomic.Int32
	opts := testOptions(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if createsManifest(op) {
			created.Add(1)
		}
		return nil
	})))
	s := smallTables(mustOpen(t, opts))
	mustTransfer(t, src, s, offerOf(src, 1))
	if tables := s.db.Metrics().Total().TablesCount; tables*50 < 2*int64(opts.MemTableBytes)/memTablePerManifest {
		t.Fatalf("the list of %d tables is too short for this test", tables)
	}
	created.Store(0)
	flushEach(t, s, l.entries[inSnapshot:])
	if n := created.Load(); n == 0 || n > flushes/10 {
		t.Errorf("%d flushes have created %d manifests", flushes, n)
	}
	want := contentHash(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if contentHash(t, mustOpen(t, opts)) != want {
		t.Error("the contents differ after a restart")
	}
}

// This test fills the disk at each operation with which Pebble replaces its manifest.
func TestFullDiskWhileManifestIsReplaced(t *testing.T) {
	entries := writesOfOneKey(100)
	hashes := hashesOf(t, entries)
	for _, test := range []struct {
		kind errorfs.OpKind
		file string
	}{
		{errorfs.OpCreate, "/MANIFEST-"},
		{errorfs.OpFileWrite, "/MANIFEST-"},
		{errorfs.OpFileSync, "/MANIFEST-"},
		{errorfs.OpCreate, "/marker.manifest"},
	} {
		disk := vfs.NewCrashableMem()
		var open, replacing atomic.Bool
		opts := testOptions(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if open.Load() && createsManifest(op) {
				replacing.Store(true)
			}
			if replacing.Load() && op.Kind == test.kind && strings.Contains(op.Path, test.file) {
				return syscall.ENOSPC
			}
			return nil
		})))
		exited := make(chan error, 1)
		opts.Fatal = func(err error) {
			exited <- err
			select {} // like the end of the process
		}
		s, err := OpenState("state", opts)
		if err != nil {
			t.Fatal(err)
		}
		open.Store(true)
		var failure error
		applied := 0
		for ; failure == nil && applied < len(entries); applied++ {
			next, flushed := entries[applied:applied+1], make(chan error, 1)
			go func() { // a compaction may fail first, during any of the calls
				_, err := s.Apply(next)
				if err == nil {
					err = s.Flush()
				}
				flushed <- err
			}()
			select {
			case failure = <-flushed:
			case failure = <-exited:
			}
		}
		if failure == nil || !strings.Contains(failure.Error(), "space") {
			t.Fatalf("%+v: the process ends with %v", test, failure)
		}
		again := mustOpen(t, testOptions(t, disk.CrashClone(vfs.CrashCloneCfg{})))
		if kept := int(appliedID(t, again).Index); kept < applied-1 || contentHash(t, again) != hashes[kept] {
			t.Errorf("%+v: after %d flushes, the store has %d entries, or wrong contents", test, applied-1, kept)
		}
	}
}
