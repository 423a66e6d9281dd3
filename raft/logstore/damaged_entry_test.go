package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

// damagedEntries are ways to damage one entry of a log with entries 1 to 20, and the
// index of that entry. Entries from 11 on are of term 2.
var damagedEntries = map[string]struct {
	damage func(db *pebble.DB) error
	index  raft.Index
}{
	"bit flip in the data":   {func(db *pebble.DB) error { return flip(db, indexKey('e', 7), 30) }, 7},
	"bit flip in the header": {func(db *pebble.DB) error { return flip(db, indexKey('e', 7), 17) }, 7},
	"bit flip in the last":   {func(db *pebble.DB) error { return flip(db, indexKey('e', 20), 0) }, 20},
	"cut short":              {func(db *pebble.DB) error { return db.Set(indexKey('e', 8), command(1, 8, "").Encoded()[:20], nil) }, 8},
	"something after it": {func(db *pebble.DB) error {
		return db.Set(indexKey('e', 8), append(command(1, 8, "").Encoded(), 0), nil)
	}, 8},
	"missing":            {func(db *pebble.DB) error { return db.Delete(indexKey('e', 7), nil) }, 7},
	"another's":          {func(db *pebble.DB) error { return db.Set(indexKey('e', 7), command(1, 8, "").Encoded(), nil) }, 7},
	"of an earlier term": {func(db *pebble.DB) error { return db.Set(indexKey('e', 16), command(1, 16, "").Encoded(), nil) }, 16},
}

// damagedStore returns a file system with the closed store of server 1, whose log has a
// damaged entry, and the original entries. The voters are those of its configuration.
func damagedStore(t *testing.T, damage func(db *pebble.DB) error, voters ...raft.NodeID) (*vfs.MemFS, []raft.Entry) {
	t.Helper()
	entries := slices.Concat([]raft.Entry{configurationEntry(1, 1, voters...)}, commands(1, 2, 10), commands(2, 11, 20))
	fs := storeWith(t, entries...)
	tamper(t, fs, damage)
	// Read the log, to find the damage.
	s, err := Open(testDir, Options{NodeID: 1, FS: fs})
	if err == nil {
		_, err = read(s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, ok := errors.AsType[*CorruptError](err); !ok {
		t.Fatalf("reading the log: %v", err)
	}
	return fs, entries
}

// A server that reads a damaged entry stops. At the next start the store truncates the
// log before that entry. The marker still records the previous end of the log, so the
// server recovers the entries from the leader.
func TestDamagedEntryIsTruncatedAtOpen(t *testing.T) {
	for name, test := range damagedEntries {
		t.Run(name, func(t *testing.T) {
			fs, entries := damagedStore(t, test.damage, 1, 2, 3)
			want := expected(inTerm(2), entries[:test.index-1])
			want.Log.Marker = raft.EntryID{Term: 2, Index: 20}
			var output bytes.Buffer
			s, err := Open(testDir, Options{NodeID: 1, FS: fs, Logger: slog.New(slog.NewTextHandler(&output, nil))})
			if err != nil {
				t.Fatal(err)
			}
			if line := fmt.Sprintf("file=%s entry=%d", testDir, test.index); !strings.Contains(output.String(), "level=WARN") || !strings.Contains(output.String(), line) {
				t.Errorf("the log does not contain %q:\n%s", line, &output)
			}
			mustEqual(t, s, want)
			s = reopen(t, s, fs)
			mustEqual(t, s, want)

			// The leader sends the removed entries, and the log is complete again.
			rest := write(entries[test.index-1:]...)
			mustSave(t, s, rest)
			mustContain(t, s, inTerm(2), entries)
			mustContain(t, reopen(t, s, fs), inTerm(2), entries)
		})
	}
}

// After a crash during the truncation, the log may no longer have the configuration with the other
// voters. The store must open nevertheless.
func TestPowerFailureWhileDamagedLogIsTruncated(t *testing.T) {
	disk := vfs.NewCrashableMem()
	s := openForTest(t, disk)
	mustSave(t, s, write(append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(1, 2, 9)...)...))
	if err := errors.Join(flip(s.db, indexKey('e', 1), 30), s.db.Flush()); err != nil {
		t.Fatal(err)
	}
	_, err := read(s)
	mustBeCorrupt(t, err, 1)

	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	var mu sync.Mutex
	var crashed []*vfs.MemFS
	s = openForTest(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSync {
			mu.Lock()
			defer mu.Unlock()
			crashed = append(crashed, disk.CrashClone(vfs.CrashCloneCfg{}))
		}
		return nil
	})))
	if s.last.Load() != 0 {
		t.Fatalf("the log still has %d entries", s.last.Load())
	}
	mu.Lock()
	defer mu.Unlock()
	for i, fs := range crashed {
		if s, err := Open(testDir, Options{NodeID: 1, FS: fs}); err != nil {
			t.Errorf("after a power failure before sync %d of %d: %v", i, len(crashed), err)
		} else if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// If there is no other voter, no server can send the entries again. The entries after
// the damage may be the only copy, so only an operator may delete them.
func TestOnlyVoterLogIsNotTruncated(t *testing.T) {
	for name, test := range damagedEntries {
		t.Run(name, func(t *testing.T) {
			fs, entries := damagedStore(t, test.damage, 1)
			for range 2 {
				_, err := Open(testDir, Options{NodeID: 1, FS: fs})
				if corrupt := mustBeCorrupt(t, err, test.index); corrupt.remedy != remedyAlone {
					t.Fatalf("Open: %v", err)
				}
			}
			s, err := Open(testDir, Options{NodeID: 1, FS: fs, ForRecovery: true})
			if err != nil {
				t.Fatal(err)
			}
			got, err := read(s)
			want := expected(inTerm(2), entries[:test.index-1])
			want.Log.Marker = raft.EntryID{Term: 2, Index: 20}
			if err != nil || !got.equal(want) {
				t.Fatalf("opened for recovery, the store holds %s, %v; want %s", got, err, want)
			}
			if err := s.Recover(clusterB, raft.Snapshot{Last: raft.EntryID{Term: 1, Index: 3}}, false); err != nil {
				t.Fatal(err)
			}
			m := model{hs: inTerm(2), log: entries[:test.index-1]}
			m = recovered(m, s.Identity())
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			mustEqual(t, openForTest(t, fs), m.contents())
		})
	}
}

// The configuration that removed the other voters may be the last write before a power failure.
// The log must not be truncated then, either.
func TestOnlyVoterLogIsNotTruncatedAfterPowerFailure(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(append([]raft.Entry{configurationEntry(1, 1, 1, 2)}, commands(1, 2, 9)...)...))
	if err := flip(s.db, indexKey('e', 6), 30); err != nil {
		t.Fatal(err)
	}
	mustSave(t, s, write(command(1, 10, "x")))
	mustSave(t, s, write(configurationEntry(1, 11, 1)))
	_, err := read(s)
	mustBeCorrupt(t, err, 6)

	_, err = Open(testDir, Options{NodeID: 1, FS: fs.CrashClone(vfs.CrashCloneCfg{})})
	mustBeCorrupt(t, err, 6)
}

// The slot that records the damage has no copy, but it must still name the last copied entry.
// Otherwise the loss of acknowledged entries would go unnoticed.
func TestMarkerRecordsEndOfDamagedLog(t *testing.T) {
	fs := vfs.NewMem()
	entries := append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(1, 2, 20)...)
	s := openForTest(t, fs)
	for _, e := range entries[:10] {
		mustSave(t, s, write(e))
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s, err := Open(testDir, Options{NodeID: 1, FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	mustSave(t, s, write(entries[10:]...))
	if err := flip(s.db, indexKey('e', 7), 30); err != nil {
		t.Fatal(err)
	}
	_, err = read(s)
	mustBeCorrupt(t, err, 7)
	m := imageOf(t, fs) // the node stops at once
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	s, _, err = openImage(t, m, false)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, log, err := s.State(); err != nil || log.Marker != entries[19].ID() {
		t.Errorf("the log ends with entry %d, and the marker has %s, %v; want %s", log.Last, log.Marker, err, entries[19].ID())
	}
}
