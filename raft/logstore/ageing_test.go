package logstore

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

// tinyMemTable makes Pebble replace its manifest after a few flushes.
const tinyMemTable = 32 << 10

func TestFlushesLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s, err := Open(testDir, Options{NodeID: 1, FS: fs, MemTableBytes: tinyMemTable})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		const flushes = 150
		for i := raft.Index(1); i <= flushes; i++ {
			mustSave(t, s, write(configurationEntry(1, i, 1)))
			mustCompact(t, s, 1, i)
			if err := s.db.Flush(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		desc, err := pebble.Peek(testDir, fs)
		if err != nil {
			t.Fatal(err)
		}
		if size := len(imageOf(t, fs)[desc.ManifestFilename]); size > 10<<10 {
			t.Errorf("the manifest has %d bytes", size)
		}
		if tables := s.db.Metrics().Table.PendingStatsCollectionCount; tables > 0 {
			t.Errorf("Pebble remembers %d tables, to collect their statistics", tables)
		}
	})
}

// A merge of the few other keys leaves out the tables of configurations if many entries lie between them.
func TestTablesOfOldConfigurationsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openForTest(t, vfs.NewMem())
		next := raft.Index(1)
		for range 2 * flushesToMerge {
			mustSave(t, s, write(configurationEntry(1, next, 1)))
			end := fill(t, s, next+1, 1<<20)
			if err := s.db.Flush(); err != nil {
				t.Fatal(err)
			}
			mustCompact(t, s, 1, next)
			next = end
			synctest.Wait()
		}
		configurations := pebble.WithKeyRangeFilter([]byte{configurationPrefix}, prefixEnd(configurationPrefix))
		levels, err := s.db.SSTables(configurations)
		if err != nil {
			t.Fatal(err)
		}
		if len(levels[0]) > flushesToMerge {
			t.Errorf("one configuration has %d tables", len(levels[0]))
		}
	})
}

// This test fills the disk at each operation with which Pebble replaces its manifest.
func TestFullDiskWhileManifestIsReplaced(t *testing.T) {
	for _, test := range []struct {
		kind errorfs.OpKind
		file string
	}{
		{errorfs.OpCreate, "/MANIFEST-"},
		{errorfs.OpFileWrite, "/MANIFEST-"},
		{errorfs.OpFileSync, "/MANIFEST-"},
		{errorfs.OpCreate, "/marker.manifest"},
	} {
		disk := vfs.NewMem()
		var open, replacing atomic.Bool
		fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if open.Load() && op.Kind == errorfs.OpCreate && strings.Contains(op.Path, "/MANIFEST-") {
				replacing.Store(true)
			}
			if replacing.Load() && op.Kind == test.kind && strings.Contains(op.Path, test.file) {
				return syscall.ENOSPC
			}
			return nil
		}))
		exited := make(chan string, 1)
		s, err := Open(testDir, Options{NodeID: 1, FS: fs, MemTableBytes: tinyMemTable, Fatal: func(message string) {
			exited <- message
			select {} // like the end of the process
		}})
		if err != nil {
			t.Fatal(err)
		}
		stopBackground(s)
		open.Store(true)
		var saved []raft.Entry
		message := ""
		for message == "" && len(saved) < 100 {
			saved = append(saved, command(1, raft.Index(len(saved)+1), "x"))
			mustSave(t, s, write(saved[len(saved)-1]))
			flushed, err := s.db.AsyncFlush()
			if err != nil {
				t.Fatal(err)
			}
			select {
			case <-flushed:
			case message = <-exited:
			}
		}
		if !strings.Contains(message, "free some space") {
			t.Fatalf("%+v: the process ends with %q", test, message)
		}
		again, _, err := openImage(t, imageOf(t, disk), false)
		if err != nil {
			t.Fatalf("%+v: %v", test, err)
		}
		mustContain(t, again, inTerm(1), saved)
	}
}
