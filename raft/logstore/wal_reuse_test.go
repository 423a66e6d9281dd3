package logstore

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

func TestOnlyOversizedWALsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memTable = 256 << 10
		var created atomic.Int32
		mem := vfs.NewMem()
		s, err := Open(testDir, Options{NodeID: 1, MemTableBytes: memTable, FS: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".log") {
				created.Add(1)
			}
			return nil
		}))})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		mustSave(t, s, write(configurationEntry(1, 1, 1)))
		next := raft.Index(2)
		save := func(bytes int) {
			mustSave(t, s, write(command(1, next, strings.Repeat("x", bytes))))
			next++
			synctest.Wait()
		}
		for _, bytes := range []int{4 * memTable, 4 * memTable, memTable / 4, memTable * 15 / 8} {
			save(bytes)
			for _, name := range s.listWALs() {
				if info, _ := mem.Stat(name); info.Size() > memTable {
					t.Errorf("after a batch of %d bytes, %s keeps %d", bytes, name, info.Size())
				}
			}
		}

		created.Store(0)
		for range 20 * 8 {
			save(memTable / 8)
		}
		if n := created.Load(); n > memTables+2 {
			t.Errorf("20 memtables of small batches have needed %d new files", n)
		}
	})
}

// Until a batch is flushed, its WAL is the only copy.
func TestOversizedWALStaysUntilItIsFlushed(t *testing.T) {
	fs := vfs.NewMem()
	s, beginFlush := openWithSlowFlush(t, fs)
	mustSave(t, s, write(configurationEntry(1, 1, 1)))
	defer beginFlush()()
	batch := func(first, last raft.Index) (w []raft.Entry) {
		for i := first; i <= last; i++ {
			w = append(w, command(1, i, strings.Repeat("x", DefaultMemTableBytes/6)))
		}
		return w
	}
	mustSave(t, s, write(batch(2, 3)...))
	mustSave(t, s, write(batch(4, 14)...))
	before := s.listWALs()
	if !slices.ContainsFunc(before, walFS{fs, DefaultMemTableBytes}.isOversized) {
		t.Fatal("no WAL is oversized")
	}
	s.removeOversizedWALs()
	if after := s.listWALs(); !slices.Equal(after, before) {
		t.Errorf("of the WALs %q, only %q are left", before, after)
	}
}
