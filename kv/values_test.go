package kv

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
	"balsa/raft/node"
)

// putRandom overwrites each of the given number of keys once, with values that cannot be
// compressed.
func putRandom(t *testing.T, s *State, r *rand.ChaCha8, keys, size int) {
	t.Helper()
	value := make([]byte, size)
	next := appliedID(t, s).Index
	for i := range keys {
		r.Read(value)
		next++
		c := put(fmt.Sprint(i), string(value))
		mustApply(t, s, []raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, c.encode())})
	}
}

// awaitSize waits until Pebble has freed enough space in the background.
func awaitSize(t *testing.T, s *State, most uint64) {
	t.Helper()
	for deadline := time.After(time.Minute); s.Size() > most; {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			t.Fatalf("the store has %d KiB, want at most %d:\n%s", s.Size()>>10, most>>10, s.db.Metrics())
		}
	}
}

// The syncs of the Raft log wait for those of each new file.
func TestFlushCreatesOneBlobFile(t *testing.T) {
	opts := testOptions(t, vfs.NewMem())
	opts.MemTableBytes = 0
	s := mustOpen(t, opts)
	const size = 64 << 10
	value, r := make([]byte, size), rand.NewChaCha8([32]byte{})
	var entries []raft.Entry // one batch, because the first memtables are small
	for i := range defaultMemTableBytes * 3 / 4 / size {
		r.Read(value)
		c := put(fmt.Sprint(i), string(value))
		entries = append(entries, raft.NewEntry(raft.EntryID{Term: 1, Index: raft.Index(i + 1)}, raft.EntryCommand, c.encode()))
	}
	mustApply(t, s, entries)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	if files := s.db.Metrics().BlobFiles.LiveCount; files != 1 {
		t.Errorf("the flush has created %d blob files, want 1", files)
	}
}

func TestOverwrittenValuesFreeTheirSpace(t *testing.T) {
	s := openMem(t)
	const keys, size = 100, 20 << 10
	r := rand.NewChaCha8([32]byte{})
	for range 10 {
		putRandom(t, s, r, keys, size)
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	if s.db.Metrics().BlobFiles.LiveCount == 0 {
		t.Error("there are no blob files")
	}
	awaitSize(t, s, 3*keys*size)
}

// A few deletions free space only if the node is full, because values are then copied that
// would otherwise stay where they are.
func TestFewDeletedValuesFreeTheirSpaceOnFullNode(t *testing.T) {
	s := openMem(t)
	const keys, size, deleted = 200, 20 << 10, 30
	putRandom(t, s, rand.NewChaCha8([32]byte{}), keys, size)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	full := s.Size()
	for i := range deleted {
		next := appliedID(t, s).Index + 1
		c := del(fmt.Sprint(i * keys / deleted))
		mustApply(t, s, []raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, c.encode())})
	}
	if err := s.FreeSpace(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitSize(t, s, full-deleted*size*2/3)
}

// Pebble calls blob files experimental, so there must be a way back.
func TestStoreOpensWithoutBlobFiles(t *testing.T) {
	disk := vfs.NewMem()
	opts := testOptions(t, disk)
	s := mustOpen(t, opts)
	putRandom(t, s, rand.NewChaCha8([32]byte{}), 20, 2*minSeparateValue)
	hash := contentHash(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	po := pebbleOptions(opts, slog.New(slog.DiscardHandler), newFailure(opts.Fatal)) // without the policy
	db, err := pebble.Open("state", po)
	if err != nil {
		t.Fatal(err)
	}
	before := db.Metrics().BlobFiles.LiveCount
	if got := contentHash(t, &State{db: db}); got != hash {
		t.Error("without the policy, the content differs")
	}
	if err := db.Compact(t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
		t.Fatal(err)
	}
	if after := db.Metrics().BlobFiles.LiveCount; before == 0 || after != 0 {
		t.Errorf("there are %d blob files before a compaction, and %d afterwards", before, after)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if got := contentHash(t, mustOpen(t, opts)); got != hash {
		t.Error("after the compaction, the content differs")
	}
}

// Each copy of a large value counts against the memory of the leader.
func TestSnapshotLoadsEachLargeValueOnce(t *testing.T) {
	const keys = 3 // too few for a compaction, so each value is at the start of its own blob file
	var loads atomic.Int64
	s := mustOpen(t, testOptions(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Offset == 0 && strings.HasSuffix(op.Path, ".blob") {
			loads.Add(1)
		}
		return nil
	}))))
	l := logBuilder{term: 1}
	l.configuration(1)
	mustApply(t, s, l.entries)
	for i := range keys {
		mustApply(t, s, []raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: appliedID(t, s).Index + 1}, raft.EntryCommand,
			put(fmt.Sprint(i), strings.Repeat("v", 2*node.ChunkSize)).encode())})
		if err := s.flush(); err != nil {
			t.Fatal(err)
		}
	}
	chunks(t, mustSnapshot(t, s), node.Position{})
	if loads.Load() != keys {
		t.Errorf("%d values were loaded, want %d", loads.Load(), keys)
	}
}
