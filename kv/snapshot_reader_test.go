package kv

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/node"
)

// Pitfall 58.
// Rules: snap.config.
func TestSnapshotLabelMatchesContent(t *testing.T) {
	l := logBuilder{term: 3}
	l.configuration(1)
	l.command(put("a", "1"))
	l.term = 4
	l.configuration(3)
	l.command(put("b", "2"))
	s := openMem(t)
	for i := range l.entries {
		mustApply(t, s, l.entries[i:i+1])
		got := mustSnapshot(t, s).Snapshot()
		wantConfiguration := raft.Index(1)
		if i >= 2 {
			wantConfiguration = 3
		}
		if got.Last != l.entries[i].ID() || got.Configuration.Index != wantConfiguration ||
			len(got.Configuration.Configuration.Members) != int(wantConfiguration) {
			t.Errorf("after entry %s the snapshot is %s with configuration %+v", l.entries[i].ID(), got, got.Configuration)
		}
	}
}

func TestEmptyStateHasNoSnapshot(t *testing.T) {
	s := openMem(t)
	if src, err := s.Snapshot(); err == nil {
		src.Close()
		t.Errorf("got a snapshot of an empty state: %s", src.Snapshot())
	}
	if len(s.snapshotReaders) > 0 {
		t.Error("a snapshot was left open")
	}
}

// A snapshot that is taken while entries are applied matches its description, whatever
// is applied later.
//
// Pitfall 58.
func TestSnapshotDuringApplyIsConsistent(t *testing.T) {
	const perSnapshot, count = 150, 15
	entries := randomLog(4, perSnapshot*count)
	hashes := hashesOf(t, entries)
	s := leaderAt(t, entries[:1])
	next := make(chan struct{})
	var applier sync.WaitGroup
	applier.Go(func() {
		for i := 1; i < len(entries); i++ {
			if i%perSnapshot == 1 {
				<-next
			}
			if _, err := s.Apply(entries[i : i+1]); err != nil {
				t.Error(err)
			}
		}
	})
	var taken []*snapshotReader
	for range count {
		next <- struct{}{}
		src, err := s.Snapshot() // concurrently with the next entries
		if err != nil {
			t.Error(err)
			continue
		}
		taken = append(taken, src.(*snapshotReader))
	}
	applier.Wait()
	if err := s.db.Compact(t.Context(), allKeys.Start, allKeys.End, false); err != nil {
		t.Fatal(err)
	}
	for _, src := range taken {
		index := src.Snapshot().Last.Index
		receiver := openMem(t)
		mustTransfer(t, src, receiver, offerOf(src, 1))
		if contentHash(t, receiver) != hashes[index] {
			t.Errorf("the snapshot of entry %d differs from a replay up to this entry", index)
		}
		if err := src.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Installing a snapshot does not affect open snapshots of the old state, whether its
// data was in files or in memory.
func TestOpenSnapshotSurvivesInstall(t *testing.T) {
	old, later := randomLog(1, 100), randomLog(2, 300)
	s := leaderAt(t, old[:50])
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, old[50:])
	src := mustSnapshot(t, s)
	want := chunks(t, src, node.Position{})
	if err := src.Seek(node.Position{}); err != nil {
		t.Fatal(err)
	}
	got := []node.Chunk{}
	for i := range want {
		if i == 2 { // in the middle of reading
			newer := mustSnapshot(t, leaderAt(t, later))
			mustTransfer(t, newer, s, offerOf(newer, 1))
		}
		c, err := src.Next()
		if err != nil {
			t.Fatal(err)
		}
		c.Data = bytes.Clone(c.Data)
		got = append(got, c)
	}
	if len(want) < 4 || !reflect.DeepEqual(got, want) {
		t.Error("the snapshot has changed")
	}
	if appliedID(t, s).Index != 300 {
		t.Error("no snapshot was installed")
	}
}

func TestSeekReturnsSameChunks(t *testing.T) {
	src := mustSnapshot(t, leaderAt(t, randomLog(1, 200)))
	all := chunks(t, src, node.Position{})
	if len(all) < 5 {
		t.Fatalf("only %d chunks", len(all))
	}
	k := mustReceive(t, openMem(t), offerOf(src, 1))
	for i, c := range all {
		if got := chunks(t, src, k.Position()); !reflect.DeepEqual(got, all[i:]) {
			t.Fatalf("after seeking to chunk %d, the chunks differ", i)
		}
		if err := k.Write(c); err != nil {
			t.Fatal(err)
		}
	}
	// After the last chunk, Next keeps returning an empty chunk with Last set.
	for range 2 {
		rest := chunks(t, src, k.Position())
		if len(rest) != 1 || !rest[0].Last || len(rest[0].Data) != chunkHeader {
			t.Errorf("after the end: %+v", rest)
		}
		if err := k.Write(rest[0]); err != nil {
			t.Error(err)
		}
	}
	if err := k.Finish(); err != nil {
		t.Error(err)
	}
}

func TestInvalidPositionsAreRejected(t *testing.T) {
	src := mustSnapshot(t, leaderAt(t, randomLog(1, 20)))
	for name, p := range map[string]node.Position{
		"offset without key": {Offset: 7},
		"key without offset": {After: []byte("ka")},
		"endless key":        {Offset: 7, After: bytes.Repeat([]byte("k"), node.MaxPosition+1)},
		"a local key":        {Offset: 7, After: []byte("L")},
	} {
		if err := src.Seek(p); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// A snapshot includes replicated records of unknown types, but none of the server's
// local records.
func TestSnapshotContainsOnlyReplicatedRecords(t *testing.T) {
	s := leaderAt(t, randomLog(1, 20))
	travels := map[string]bool{"lexpiry": true, "sclient": true, "zlast": true, "Lother": false}
	for key := range travels {
		record := make([]byte, valueHeader)
		encodeValue(record, []byte(key), keyVersion{revision: 1}, nil)
		if err := s.db.Set([]byte(key), record, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	opts := testOptions(t, vfs.NewMem())
	opts.Identity.Node = 7
	receiver := mustOpen(t, opts)
	src := mustSnapshot(t, s)
	mustTransfer(t, src, receiver, offerOf(src, 1))
	if contentHash(t, receiver) != contentHash(t, s) {
		t.Error("the receiver's state differs")
	}
	for key, travels := range travels {
		if _, err := read(receiver.db, []byte(key)); (err == nil) != travels {
			t.Errorf("%q: %v", key, err)
		}
	}
	if err := receiver.Close(); err != nil {
		t.Fatal(err)
	}
	mustOpen(t, opts) // with its own identity
}

func TestChunksHaveConfiguredSize(t *testing.T) {
	l := logBuilder{term: 1}
	l.configuration(1)
	for i := range 2000 {
		l.command(put(fmt.Sprintf("small %d", i), strings.Repeat("x", 400)))
	}
	largest := MaxValue
	l.command(put(strings.Repeat("l", MaxKey), strings.Repeat("x", largest)))
	l.command(put("m", "after the large one"))
	opts := testOptions(t, vfs.NewMem())
	opts.MemTableBytes = 32 << 20
	s := mustOpen(t, opts)
	mustApply(t, s, l.entries)
	src := mustSnapshot(t, s)
	var total, exceeding int
	for i, c := range chunks(t, src, node.Position{}) {
		if c.Offset != uint64(total) {
			t.Errorf("chunk %d is at %d, want %d", i, c.Offset, total)
		}
		total += len(c.Data)
		if len(c.Data) > node.ChunkSize {
			exceeding++
		}
		if len(c.Data) > node.MaxChunk {
			t.Errorf("chunk %d has %d bytes, at most %d are allowed", i, len(c.Data), node.MaxChunk)
		}
		if len(c.Data) < node.ChunkSize/2 && exceeding == 0 && i < 3 {
			t.Errorf("chunk %d has only %d bytes", i, len(c.Data))
		}
	}
	if exceeding != 1 {
		t.Errorf("%d chunks exceed %d bytes, want the one that cannot be divided", exceeding, node.ChunkSize)
	}
	if size := src.Size(); size < uint64(total)*8/10 || size > uint64(total)*12/10 {
		t.Errorf("the estimated size is %d, but there were %d bytes", size, total)
	}
}

func TestCorruptRecordIsNotSent(t *testing.T) {
	s := leaderAt(t, randomLog(1, 50))
	rewrite(t, s, string(appliedKey), "kdamaged", func(r []byte) []byte { return r })
	src := mustSnapshot(t, s)
	for {
		c, err := src.Next()
		if err != nil {
			wantError(t, err, ErrCorrupt)
			break
		}
		if bytes.Contains(c.Data, []byte("kdamaged")) || c.Last {
			t.Fatal("sent")
		}
	}
}

func TestClosedSnapshotFreesSpace(t *testing.T) {
	s := leaderAt(t, randomLog(1, 50))
	src := mustSnapshot(t, s)
	if err := s.db.Compact(t.Context(), allKeys.Start, allKeys.End, false); err != nil {
		t.Fatal(err)
	}
	if s.db.Metrics().Table.ZombieCount == 0 {
		t.Fatal("the open snapshot holds no files: the test proves nothing")
	}
	for range 2 {
		if err := src.Close(); err != nil {
			t.Error(err)
		}
	}
	// Background work of Pebble may keep the files a little longer.
	for deadline := time.Now().Add(20 * time.Second); s.db.Metrics().Table.ZombieCount != 0; runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatalf("%d files of a closed snapshot were not deleted", s.db.Metrics().Table.ZombieCount)
		}
	}
	if _, err := src.Next(); err == nil {
		t.Error("a closed snapshot can be read")
	}
}

func TestCloseEndsOpenSnapshots(t *testing.T) {
	s := leaderAt(t, randomLog(1, 50))
	src := mustSnapshot(t, s)
	if _, err := src.Next(); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Errorf("closing with a snapshot open: %v", err)
	}
	_, err := src.Next()
	wantError(t, err, node.ErrStopped)
	if err := src.Close(); err != nil {
		t.Error(err)
	}
	_, err = s.Snapshot()
	wantError(t, err, node.ErrStopped)
}
