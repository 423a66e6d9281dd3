package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/kv/backup"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
)

// storeOf returns a store whose reads are always confirmed.
func storeOf(s *State) *Store {
	confirms := func(context.Context) (raft.Index, error) { return 0, nil }
	return NewStore(s, &fakeNode{readIndex: confirms}, &fakeWire{}, StoreOptions{})
}

func mustBackup(t testing.TB, s *Store) *Backup {
	t.Helper()
	b, err := s.Backup(t.Context(), "v1")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// writeBackup returns the file of a backup, and closes it.
func writeBackup(t testing.TB, b *Backup) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := errors.Join(b.Write(&file), b.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func mustVerify(t testing.TB, file []byte) BackupContents {
	t.Helper()
	contents, err := VerifyBackup(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return contents
}

// A backup is taken at a random moment, and written while more entries are applied. The
// restored state must have exactly the keys of its revision.
func TestRestoredStateEqualsStateAtRevision(t *testing.T) {
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 1))
		expiring := seed%2 == 0
		entries := randomCommands(seed, 400, expiring)
		at := 1 + rng.IntN(len(entries)-1)
		s := leaderAt(t, entries[:at])
		keys, serial := keyRecords(t, s), contentHash(t, s)
		sessions, err := s.Sessions()
		if err != nil {
			t.Fatal(err)
		}
		b := mustBackup(t, storeOf(s))
		var file bytes.Buffer
		rest := entries[at:]
		err = b.Write(writerFunc(func(p []byte) (int, error) {
			n := min(len(rest), rng.IntN(20))
			mustApply(t, s, rest[:n])
			rest = rest[n:]
			return file.Write(p)
		}))
		if err := errors.Join(err, b.Close()); err != nil {
			t.Fatal(err)
		}
		contents := mustVerify(t, file.Bytes())
		if contents.Revision != uint64(at) || contents.Keys != uint64(len(keys)) || contents.Sessions != uint64(sessions) {
			t.Fatalf("seed %d: %+v, want revision %d with %d keys and %d sessions", seed, contents, at, len(keys), sessions)
		}
		restored := openMem(t)
		if err := restored.Restore(&file, contents); err != nil {
			t.Fatal(err)
		}
		if contentHash(t, restored) != serial {
			t.Errorf("seed %d: the restored state differs from that after entry %d", seed, at)
		}
		if err := restored.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
			t.Fatal(err)
		}
		wantOwners(t, restored)
		if !expiring {
			wantNewCluster(t, restored, entries[at-1].ID(), keys)
		}
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// The file format rejects any change of the file; see package backup. This test damages
// the data before it is written, so that only its own checksums can detect it.
func TestVerifyRejectsDamagedChunks(t *testing.T) {
	b := mustBackup(t, storeOf(leaderAt(t, randomLog(1, 100))))
	defer b.Close()
	all := chunks(t, b.reader, node.Position{})
	fileOf := func(chunks []node.Chunk) io.Reader {
		var file bytes.Buffer
		w, err := backup.NewWriter(&file, b.header)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range chunks {
			if err := w.WriteChunk(c.Data); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Finish(); err != nil {
			t.Fatal(err)
		}
		return &file
	}
	if _, err := VerifyBackup(fileOf(all)); err != nil {
		t.Fatal(err)
	}
	for i := range all {
		data := all[i].Data
		at := (i * 37) % len(data)
		data[at] ^= 1
		if _, err := VerifyBackup(fileOf(all)); !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("byte %d of chunk %d was changed: %v", at, i, err)
		}
		data[at] ^= 1
		if all[i].Last {
			break // Backup.Write does not end before it
		}
		without := append(all[:i:i], all[i+1:]...)
		if _, err := VerifyBackup(fileOf(without)); !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("chunk %d is missing: %v", i, err)
		}
	}
}

// A later version may have new types of records, or give them another meaning. This version
// cannot restore them.
func TestVerifyRejectsNewerBackups(t *testing.T) {
	for _, key := range []string{"munknown", "x12345678key", string(versionKey)} {
		s := leaderAt(t, randomLog(1, 100))
		record := make([]byte, checksumSize+1)
		appendChecksum([]byte(key), record)
		if key == string(versionKey) {
			record = encodeVersion(NewestVersion + 1)
		}
		if err := s.db.Set([]byte(key), record, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
		_, err := VerifyBackup(bytes.NewReader(writeBackup(t, mustBackup(t, storeOf(s)))))
		wantError(t, err, ErrNewerBackup)
	}
}

func TestBackupContentsListLargestPrefixes(t *testing.T) {
	l := logBuilder{term: 1}
	l.configuration(1)
	for i := range 12 {
		l.command(put(fmt.Sprintf("dir%02d/a", i), strings.Repeat("x", i)))
		l.command(put(fmt.Sprintf("dir%02d/b/c", i), ""))
		l.command(put(fmt.Sprintf("plain%d", i), "value"))
	}
	contents := mustVerify(t, writeBackup(t, mustBackup(t, storeOf(leaderAt(t, l.entries)))))
	if contents.Keys != 36 || len(contents.Prefixes) != maxPrefixes {
		t.Fatalf("%+v", contents)
	}
	if p := contents.Prefixes[0]; len(p.Prefix) > 0 || p.Keys != 12 || p.Bytes != 12*11+2 {
		t.Errorf("the keys without a slash: %+v", p)
	}
	for i, p := range contents.Prefixes[1:] {
		if n := 11 - i; string(p.Prefix) != fmt.Sprintf("dir%02d/", n) || p.Keys != 2 || p.Bytes != uint64(7+9+n) {
			t.Errorf("group %d: %+v", i+1, p)
		}
	}
}

func TestOnlyOneBackupAtATime(t *testing.T) {
	s := storeOf(leaderAt(t, randomLog(1, 100)))
	first := mustBackup(t, s)
	_, err := s.Backup(t.Context(), "")
	wantError(t, err, raft.ErrBusy)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	confirms := s.proposer.(*fakeNode).readIndex
	s.proposer.(*fakeNode).readIndex = func(context.Context) (raft.Index, error) { return 0, node.ErrNoQuorum }
	_, err = s.Backup(t.Context(), "")
	wantError(t, err, node.ErrNoQuorum)
	s.proposer.(*fakeNode).readIndex = confirms
	if err := mustBackup(t, s).Close(); err != nil { // the failed one does not count
		t.Fatal(err)
	}
}

// The disk is full at every possible moment of a restore. The state must stay empty, and
// another attempt must succeed.
func TestRestoreFailsCleanlyOnFullDisk(t *testing.T) {
	s := leaderAt(t, randomLog(1, 150))
	file, hash := writeBackup(t, mustBackup(t, storeOf(s))), contentHash(t, s)
	contents := mustVerify(t, file)
	failures := 0
	for n := 0; ; n++ {
		inj, struck := nthWrite("received", n, syscall.ENOSPC)
		s := mustOpen(t, testOptions(t, errorfs.Wrap(vfs.NewMem(), inj)))
		if err := s.Restore(bytes.NewReader(file), contents); err != nil {
			failures++
			wantError(t, err, syscall.ENOSPC)
			if last := appliedID(t, s); last.Index != 0 || len(received(t, s)) > 0 {
				t.Errorf("operation %d failed: the state ends with entry %s, and %q remain", n, last, received(t, s))
			}
			if err := s.Restore(bytes.NewReader(file), contents); err != nil {
				t.Errorf("again after operation %d failed: %v", n, err)
			}
		}
		if contentHash(t, s) != hash {
			t.Errorf("operation %d failed: the restored state differs", n)
		}
		if !struck() {
			break
		}
	}
	if failures < 5 {
		t.Errorf("%d operations failed: the test proves little", failures)
	}
}

// A backup of a million keys is verified while it is being written. It never exists as a
// whole, and only a few chunks may be in memory.
func TestVerifyNeedsLittleMemory(t *testing.T) {
	level.Alone(t)
	const keys = 1_000_000
	in, out := io.Pipe()
	go func() { out.CloseWithError(writeLargeBackup(out, keys)) }()
	var before, now runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	var peak, read uint64
	contents, err := VerifyBackup(readerFunc(func(p []byte) (int, error) {
		n, err := in.Read(p)
		if read += uint64(n); read > 8<<20 {
			read = 0
			runtime.GC()
			runtime.ReadMemStats(&now)
			peak = max(peak, now.HeapAlloc)
		}
		return n, err
	}))
	if err != nil || contents.Keys != keys || contents.Bytes < 100*keys {
		t.Fatalf("%+v, %v", contents, err)
	}
	if grown := int64(peak) - int64(before.HeapAlloc); grown > int64(contents.Bytes/10) {
		t.Errorf("the heap grew by %d MiB for a backup of %d MiB", grown>>20, contents.Bytes>>20)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// writeLargeBackup writes a backup with random values of 100 bytes, without a state.
func writeLargeBackup(w io.Writer, keys int) error {
	file, err := backup.NewWriter(w, backup.Header{})
	if err != nil {
		return err
	}
	chunk, offset := beginChunk(nil), uint64(0)
	finish := func() error {
		finishChunk(chunk, offset)
		offset += uint64(len(chunk))
		err := file.WriteChunk(chunk)
		chunk = beginChunk(chunk)
		return err
	}
	record := make([]byte, valueHeader+100)
	random := rand.NewChaCha8([32]byte{})
	for i := range keys {
		key := fmt.Appendf(nil, "kgroup%06d/%09d", i/10, i)
		_, _ = random.Read(record[valueHeader:]) // never fails
		encodeValue(record, key, keyVersion{revision: raft.Index(i + 1)}, record[valueHeader:])
		if chunk = appendRecord(chunk, key, record); len(chunk) > node.ChunkSize {
			if err := finish(); err != nil {
				return err
			}
		}
	}
	applied := make([]byte, entryIDSize)
	encodeEntryID(applied, appliedKey, raft.EntryID{Term: 1, Index: raft.Index(keys + 1)})
	configuration := raft.Configuration{Members: []raft.Member{{ID: 1, Voter: true}}}
	chunk = appendRecord(chunk, appliedKey, applied)
	chunk = appendRecord(chunk, configurationKey, encodeConfiguration(1, configuration.Encode()))
	return errors.Join(finish(), file.Finish())
}
