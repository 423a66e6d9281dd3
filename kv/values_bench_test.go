package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// BenchmarkBlobFiles compares a store with blob files to one that keeps all values in its tables.
// Each is filled in random order. Then its keys are overwritten at random, and then read. Run it
// with CGO_ENABLED=0, as balsa is released, and with -benchtime 1x. The metrics are:
//
//   - put-cpu-µs: the CPU time of an overwrite, with the flushes and compactions that follow
//   - written: the bytes that those write to disk for each byte of a value
//   - space: the bytes on disk afterwards for each byte of a value
//   - get-cpu-µs: the CPU time to read a random key that is not among the recent changes
//   - list-cpu-µs: the CPU time for each key of a page with values
func BenchmarkBlobFiles(b *testing.B) {
	for _, w := range []overwrites{
		{size: 128, keys: 10_000, puts: 300_000},
		{size: 128, keys: 300_000, puts: 300_000},
		{size: 4 << 10, keys: 10_000, puts: 50_000},
		{size: 4 << 10, keys: 50_000, puts: 50_000},
		{size: 32 << 10, keys: 1_000, puts: 6_000},
		{size: 32 << 10, keys: 10_000, puts: 10_000},
		{size: 1 << 20, keys: 40, puts: 200},
		{size: 1 << 20, keys: 200, puts: 200},
	} {
		for _, memTable := range []int{8, 4} {
			for _, blobs := range []bool{true, false} {
				b.Run(fmt.Sprintf("size=%d/keys=%d/memtable=%dMiB/blobs=%t", w.size, w.keys, memTable, blobs), func(b *testing.B) {
					for b.Loop() {
						disk := countingFS{vfs.Default, new(atomic.Int64)}
						w.measure(b, openToCompare(b, disk, memTable<<20, blobs), disk.written)
					}
				})
			}
		}
	}
}

// BenchmarkRareWrites measures how much a store with 200,000 keys writes to disk if it gets one write a minute,
// so that each is flushed alone. Run it with -benchtime 1x.
func BenchmarkRareWrites(b *testing.B) {
	const minutes = 120
	w := overwrites{size: 128, keys: 200_000}
	for b.Loop() {
		disk := countingFS{vfs.NewMem(), new(atomic.Int64)}
		s := openToCompare(b, disk, defaultMemTableBytes, true)
		r := rand.New(rand.NewPCG(1, 2))
		order := r.Perm(w.keys)
		w.put(b, s, w.keys, func(i int) int { return order[i] })
		disk.written.Store(0)
		for range minutes {
			w.put(b, s, 1, func(int) int { return r.IntN(w.keys) })
		}
		b.ReportMetric(float64(disk.written.Load())/minutes*24*60/1e9, "GB/day")
		b.ReportMetric(0, "ns/op")
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// openToCompare opens a new store like OpenState, but can turn blob files off.
func openToCompare(b *testing.B, disk vfs.FS, memTable int, blobs bool) *State {
	opts := Options{Identity: testIdentity, FS: disk, MemTableBytes: memTable, Fatal: func(err error) { b.Error(err) }}
	s, err := OpenState(b.TempDir(), opts)
	if err != nil {
		b.Fatal(err)
	}
	if !blobs {
		po := pebbleOptions(opts, slog.New(slog.DiscardHandler), s.failure) // without the policy
		if err := errors.Join(s.db.Close(), s.open(po, 0)); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

// overwrites is a workload: the size of the values, and the numbers of keys and overwrites.
type overwrites struct{ size, keys, puts int }

func (w overwrites) measure(b *testing.B, s *State, written *atomic.Int64) {
	defer s.Close()
	r := rand.New(rand.NewPCG(1, 2))
	order := r.Perm(w.keys)
	w.put(b, s, w.keys, func(i int) int { return order[i] })
	cpu := func(unit string, n int, f func()) {
		before := cpuTime(b)
		f()
		b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(n), unit)
	}
	written.Store(0)
	cpu("put-cpu-µs", w.puts, func() { w.put(b, s, w.puts, func(int) int { return r.IntN(w.keys) }) })
	b.ReportMetric(float64(written.Load())/float64(w.puts*w.size), "written")
	m := s.db.Metrics() // Size would include the files that Pebble is about to delete
	b.ReportMetric(float64(uint64(m.Total().TablesSize)+m.BlobFiles.LiveSize)/float64(w.keys*w.size), "space")

	reads := min(20_000, w.puts)
	cpu("get-cpu-µs", reads, func() {
		for range reads {
			if _, found, err := s.getStored(key(r.IntN(w.keys)), 0); err != nil || !found {
				b.Fatal(found, err)
			}
		}
	})
	cpu("list-cpu-µs", w.puts, func() {
		for listed := 0; listed < w.puts; {
			page, err := s.list(Query{After: key(r.IntN(w.keys)), Limit: 100})
			if err != nil {
				b.Fatal(err)
			}
			listed += len(page.Items)
		}
	})
	b.ReportMetric(0, "ns/op")
}

// put writes n values that cannot be compressed, and waits until the store is at rest.
func (w overwrites) put(b *testing.B, s *State, n int, number func(i int) int) {
	random := randomBytes(w.size + 1<<20)
	var entries []raft.Entry
	for i := range n {
		c := command{kind: commandPut, key: key(number(i)), value: random[i*w.size%(1<<20-1):][:w.size]}
		id := raft.EntryID{Term: 1, Index: s.applied.Index + raft.Index(len(entries)+1)}
		entries = append(entries, raft.NewEntry(id, raft.EntryCommand, c.encode()))
		if len(entries) == 64 || len(entries)*w.size >= 1<<20 || i == n-1 {
			mustApply(b, s, entries)
			entries = entries[:0]
		}
	}
	if err := s.Flush(); err != nil {
		b.Fatal(err)
	}
	for idle := 0; idle < 2; idle++ { // twice, because there is a gap between two compactions
		time.Sleep(20 * time.Millisecond)
		if s.db.Metrics().Compact.NumInProgress > 0 {
			idle = -1
		}
	}
}

// countingFS counts the bytes that are written. Pebble's metrics leave out those that it copies
// out of blob files with much garbage.
type countingFS struct {
	vfs.FS
	written *atomic.Int64
}

func (c countingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := c.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	return countedFile{file, c.written}, nil
}

type countedFile struct {
	vfs.File
	written *atomic.Int64
}

func (f countedFile) Write(p []byte) (int, error) {
	f.written.Add(int64(len(p)))
	return f.File.Write(p)
}
