package logstore

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// tableBytes returns the total size of a store's table files.
func tableBytes(t testing.TB, fs vfs.FS, dir string) int64 {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	var total int64
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		// The file may have been removed in the meantime.
		if info, err := fs.Stat(fs.PathJoin(dir, name)); err == nil {
			total += info.Size()
		}
	}
	return total
}

// fill saves commands of 64 KiB each, beginning at index next, and returns the index
// after the last one.
func fill(t testing.TB, s *Store, next raft.Index, bytes int) raft.Index {
	t.Helper()
	data := strings.Repeat("x", 64<<10-raft.EntryOverhead)
	for ; bytes > 0; bytes -= 1 << 20 {
		var entries []raft.Entry
		for range 16 {
			entries = append(entries, command(1, next, data))
			next++
		}
		mustSave(t, s, write(entries...))
	}
	return next
}

// This test checks that compaction frees space even if nothing is appended afterwards.
func TestCompactionFreesSpaceWithoutWrites(t *testing.T) {
	level.CI(t)
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		mustSave(t, s, write(configurationEntry(1, 1, 1)))
		next := fill(t, s, 2, 72<<20)
		synctest.Wait()
		before := tableBytes(t, fs, testDir)
		mustCompact(t, s, 1, next-10)
		time.Sleep(10 * time.Second) // Pebble removes files with a delay
		synctest.Wait()
		after := tableBytes(t, fs, testDir)
		t.Logf("%d MiB in tables before, %d MiB after", before>>20, after>>20)
		if before < DefaultMemTableBytes || after > reclaimBytes {
			t.Errorf("%d bytes in tables before the compaction, %d after it", before, after)
		}
		if got, err := s.Entries(next-9, next, 1<<30); err != nil || len(got) != 9 {
			t.Errorf("%d entries left, %v", len(got), err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		// Reopening has flushed the memtables to tables.
		s = mustOpen(t, fs)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if size := tableBytes(t, fs, testDir); size > reclaimBytes {
			t.Errorf("%d bytes in tables after reopening", size)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

// A flush does not write entries to disk that were compacted before.
func TestCompactedEntriesAreNotFlushed(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(configurationEntry(1, 1, 1)))
	next := raft.Index(2)
	for range 3 {
		next = fill(t, s, next, 1<<20)
		mustCompact(t, s, 1, next-2)
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	if got := tableBytes(t, fs, testDir); got > 1<<19 {
		t.Errorf("the tables have %d bytes for a log of one entry", got)
	}
	if got, err := s.Entries(next-1, next, 1<<20); err != nil || len(got) != 1 {
		t.Errorf("%d entries left, %v", len(got), err)
	}
	if flushed := raft.Index(s.flushed.Load()); flushed != next-1 {
		t.Errorf("entries up to %d count as flushed, want %d", flushed, next-1)
	}
}

// Entries are written to tables once, however many flushes follow.
func TestMergesDoNotRewriteEntries(t *testing.T) {
	s, err := Open(testDir, Options{NodeID: 1, FS: vfs.NewMem(), MemTableBytes: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	mustSave(t, s, write(configurationEntry(1, 1, 1)))
	next := raft.Index(2)
	for i := range raft.Index(2 * flushesToMerge) {
		next = fill(t, s, next, 1<<20)
		mustCompact(t, s, 1, i+2) // so that the files with the other keys overlap
	}
	for s.db.Metrics().Compact.NumInProgress > 0 {
		time.Sleep(time.Millisecond)
	}
	var rewritten uint64
	for _, level := range s.db.Metrics().Levels {
		rewritten += level.TableBytesCompacted
	}
	if rewritten == 0 || rewritten > 1<<20 {
		t.Errorf("merges have written %d bytes, want a few", rewritten)
	}
}

func TestSaveWaitsUntilLargeBatchIsFlushed(t *testing.T) {
	fs := vfs.NewMem()
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, MemTableBytes: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	mustSave(t, s, write(configurationEntry(1, 1, 1)))
	if last := fill(t, s, 2, 1<<20) - 1; raft.Index(s.flushed.Load()) != last {
		t.Errorf("entries up to %d are flushed, want %d", s.flushed.Load(), last)
	}
}

// This test appends twice the maximum size of the log.
func TestRepeatedlyCompactedLogStaysSmall(t *testing.T) {
	level.CI(t)
	const (
		tail   = 8 << 20
		rounds = 75
		// The limit is the sum of the tail, the entries of a flush before space is
		// freed, and freed files that are not removed yet.
		bound = tail + 4*DefaultMemTableBytes
	)
	dir := filepath.Join(t.TempDir(), "log")
	s, err := Open(dir, Options{NodeID: 1})
	if err != nil {
		t.Fatal(err)
	}
	mustSave(t, s, write(configurationEntry(1, 1, 1)))
	next := fill(t, s, 2, tail)
	var most int64
	for range rounds {
		end := fill(t, s, next, tail/2)
		mustCompact(t, s, 1, end-tail/(64<<10))
		next = end
		// Space is freed in the background, which a busy machine can delay for several rounds.
		size := tableBytes(t, vfs.Default, dir)
		for deadline := time.Now().Add(time.Minute); size > bound && time.Now().Before(deadline); {
			time.Sleep(time.Millisecond)
			size = tableBytes(t, vfs.Default, dir)
		}
		if most = max(most, size); most > bound {
			break
		}
	}
	written := int64(next) * (64 << 10)
	t.Logf("%d MiB written, a tail of %d MiB kept, at most %d MiB in tables", written>>20, tail>>20, most>>20)
	if written < 2*bound || most > bound {
		t.Errorf("%d bytes written, a tail of %d kept, %d bytes in tables, want at most %d", written, tail, most, bound)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestSizeIsCompleteAfterOpening(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(configurationEntry(1, 1, 1)))
	const perEntry = 64 << 10
	next := fill(t, s, 2, 8<<20)
	s = reopen(t, s, fs)
	mustBeAbout := func(first, last raft.Index, want uint64) {
		t.Helper()
		got, err := s.Size(first, last)
		if err != nil || got < want-want/20-blockSize || got > want+want/20+2*blockSize {
			t.Errorf("entries %d to %d take %d bytes, %v; want about %d", first, last, got, err, want)
		}
	}
	mustBeAbout(0, next+100, 8<<20)
	mustBeAbout(2, 33, 32*perEntry)
	mustBeAbout(100, next, uint64(next-100)*perEntry)
	mustCompact(t, s, 1, 33)
	mustBeAbout(0, next, 8<<20-32*perEntry)
	for _, none := range [][2]raft.Index{{0, 33}, {next, next + 10}, {50, 49}} {
		if got, err := s.Size(none[0], none[1]); err != nil || got != 0 {
			t.Errorf("entries %d to %d, none of which are stored, take %d bytes, %v", none[0], none[1], got, err)
		}
	}
}

func TestSizeReadsNoEntries(t *testing.T) {
	const length = 100_000
	fs := vfs.NewMem()
	longLog(t, fs, length)
	s := openForTest(t, fs)
	misses := func() int64 { return s.db.Metrics().BlockCache.Misses }
	before := misses()
	if size, err := s.Size(1, length); err != nil || size < length*raft.EntryOverhead {
		t.Fatalf("size %d, %v", size, err)
	}
	if _, err := s.Size(length/3, length/2); err != nil {
		t.Fatal(err)
	}
	forSize := misses() - before
	if _, err := s.Entries(1, length, 1<<30); err != nil {
		t.Fatal(err)
	}
	all := misses() - before
	if forSize > 10 || all < 10*forSize {
		t.Errorf("Size has read %d blocks, to read all entries takes %d", forSize, all)
	}
}

// If entries are excised during a flush, Pebble cancels the flush and repeats it. This is
// not a failure of the disk, so the node must continue.
func TestReclaimDuringFlushIsNoFailure(t *testing.T) {
	s, beginFlush := openWithSlowFlush(t, vfs.NewMem())
	mustSave(t, s, write(configurationEntry(1, 1, 1)), write(commands(1, 2, 10)...))
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	mustCompact(t, s, 1, 8)
	// The flush covers all keys from the copy of this configuration to m/start.
	mustSave(t, s, write(configurationEntry(1, 11, 1)), write(commands(1, 12, 20)...))
	endFlush := beginFlush()
	if err := s.reclaim(0); err != nil {
		t.Error(err)
	}
	endFlush()
	if got, err := s.Entries(9, 20, 1<<20); err != nil || len(got) != 12 {
		t.Errorf("%d entries left, %v", len(got), err)
	}
}

// openWithSlowFlush returns a store, and a function that begins a flush, which lasts until end is called.
func openWithSlowFlush(t *testing.T, fs vfs.FS) (_ *Store, begin func() (end func())) {
	var blocked atomic.Bool
	flushing, resume := make(chan struct{}), make(chan struct{})
	s := openForTest(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") && blocked.CompareAndSwap(true, false) {
			close(flushing)
			<-resume
		}
		return nil
	})))
	return s, func() func() {
		blocked.Store(true)
		flushed, err := s.db.AsyncFlush()
		if err != nil {
			t.Fatal(err)
		}
		<-flushing
		return func() { close(resume); <-flushed }
	}
}

// Compacting the log during a flush leaves a range deletion in the next memtable. Pebble then queues
// an excision of that range behind the memtable, and reports the excision as the latest flush.
func TestSpaceIsFreedAfterExcisionThatWasFlushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s, beginFlush := openWithSlowFlush(t, fs)
		mustSave(t, s, write(configurationEntry(1, 1, 1)), write(commands(1, 2, 10)...))
		endFlush := beginFlush()
		mustCompact(t, s, 1, 8)
		endFlush()
		last := fill(t, s, 11, 1<<20) - 1
		for _, start := range []raft.Index{8, last} {
			mustCompact(t, s, 1, start)
			if err := s.reclaim(0); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		if size := tableBytes(t, fs, testDir); size > 64<<10 {
			t.Errorf("the tables of an empty log have %d bytes", size)
		}
	})
}
