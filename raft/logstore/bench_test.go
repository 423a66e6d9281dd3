package logstore

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// entrySize is the size in bytes of the commands that the benchmarks write.
const entrySize = 128

// openForBenchmark opens a store on a real disk.
func openForBenchmark(b *testing.B, dir string) *Store {
	b.Helper()
	s, err := Open(dir, Options{NodeID: 1})
	if err != nil {
		b.Fatal(err)
	}
	return s
}

// BenchmarkSave saves batches one after the other.
func BenchmarkSave(b *testing.B) {
	for _, batch := range []int{1, 64, 1024, 16384} {
		b.Run(fmt.Sprintf("entries=%d", batch), func(b *testing.B) {
			s := openForBenchmark(b, filepath.Join(b.TempDir(), "log"))
			defer s.Close()
			benchmarkSave(b, s, batch)
		})
	}
}

func benchmarkSave(b *testing.B, s *Store, batch int) {
	data := []byte(strings.Repeat("x", entrySize))
	before := s.Stats()
	next := raft.Index(1)
	entries := make([]raft.Entry, batch)
	b.SetBytes(int64(batch * entrySize))
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		for i := range entries {
			entries[i] = raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, data)
			next++
		}
		writes := []raft.Write{write(entries...)}
		b.StartTimer()
		if err := s.Save(writes); err != nil {
			b.Fatal(err)
		}
	}
	after := s.Stats()
	b.ReportMetric(float64(after.Syncs-before.Syncs)/float64(b.N), "fsyncs/op")
	b.ReportMetric(float64(after.MarkerSyncs-before.MarkerSyncs)/float64(b.N), "marker-fsyncs/op")
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(after.Entries-before.Entries), "ns/entry")
}

// BenchmarkEntries reads ranges of entries from all over the log: after a flush, as for
// a follower that is far behind, and before it.
func BenchmarkEntries(b *testing.B) {
	const length, run = 100_000, 64
	for _, flushed := range []bool{false, true} {
		b.Run(fmt.Sprintf("flushed=%t", flushed), func(b *testing.B) {
			s := openForBenchmark(b, filepath.Join(b.TempDir(), "log"))
			defer s.Close()
			data := []byte(strings.Repeat("x", entrySize))
			for next := raft.Index(1); next <= length; {
				var entries []raft.Entry
				for ; len(entries) < 1000; next++ {
					entries = append(entries, raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, data))
				}
				mustSave(b, s, write(entries...))
			}
			if flushed {
				if err := s.db.Flush(); err != nil {
					b.Fatal(err)
				}
			}
			b.SetBytes(run * entrySize)
			b.ReportAllocs()
			first := raft.Index(1)
			for b.Loop() {
				first = 1 + (first+7919)%(length-run)
				got, err := s.Entries(first, first+run-1, 1<<20)
				if err != nil || len(got) != run {
					b.Fatal(len(got), err)
				}
			}
		})
	}
}

// fillForBenchmark saves a configuration and entries up to last.
func fillForBenchmark(b *testing.B, s *Store, next, last raft.Index) {
	b.Helper()
	if next == 1 {
		mustSave(b, s, write(configurationEntry(1, 1, 1)))
		next = 2
	}
	data := []byte(strings.Repeat("x", entrySize))
	for next <= last {
		var entries []raft.Entry
		for ; len(entries) < 1000 && next <= last; next++ {
			entries = append(entries, raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, data))
		}
		mustSave(b, s, write(entries...))
	}
}

// BenchmarkCompact compacts the given number of entries at a time. Writing a million
// entries takes about a second, which is not timed: use -benchtime=10x.
func BenchmarkCompact(b *testing.B) {
	for _, count := range []raft.Index{1000, 1_000_000} {
		b.Run(fmt.Sprintf("entries=%d", count), func(b *testing.B) {
			s := openForBenchmark(b, filepath.Join(b.TempDir(), "log"))
			defer s.Close()
			last := raft.Index(0)
			for b.Loop() {
				b.StopTimer()
				fillForBenchmark(b, s, last+1, last+count)
				last += count
				b.StartTimer()
				mustCompact(b, s, 1, last)
			}
		})
	}
}

// BenchmarkSaveDuringCompaction saves single entries, with and without a compaction of
// a million entries at the same time.
func BenchmarkSaveDuringCompaction(b *testing.B) {
	const length = 1_000_000
	for _, compacting := range []bool{false, true} {
		b.Run(fmt.Sprintf("compacting=%t", compacting), func(b *testing.B) {
			dir := filepath.Join(b.TempDir(), "log")
			s := openForBenchmark(b, dir)
			defer s.Close()
			fillForBenchmark(b, s, 1, length)
			data := []byte(strings.Repeat("x", entrySize))
			before := tableBytes(b, vfs.Default, dir)
			if compacting {
				mustCompact(b, s, 1, length-1000)
			}
			next := raft.Index(length + 1)
			latencies := make([]time.Duration, 0, 100_000)
			for b.Loop() {
				e := raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, data)
				start := time.Now()
				mustSave(b, s, write(e))
				latencies = append(latencies, time.Since(start))
				next++
			}
			slices.Sort(latencies)
			n := len(latencies)
			for name, latency := range map[string]time.Duration{
				"p50-us": latencies[n/2], "p99-us": latencies[n*99/100], "max-us": latencies[n-1],
			} {
				b.ReportMetric(float64(latency.Microseconds()), name)
			}
			b.ReportMetric(float64(before>>20), "MiB-before")
			b.ReportMetric(float64(tableBytes(b, vfs.Default, dir)>>20), "MiB-after")
		})
	}
}

// BenchmarkOpen opens a log of a million entries and calls State.
func BenchmarkOpen(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "log")
	s := openForBenchmark(b, dir)
	data := []byte(strings.Repeat("x", entrySize))
	for next := raft.Index(1); next <= 1_000_000; {
		var entries []raft.Entry
		for ; len(entries) < 10_000; next++ {
			id := raft.EntryID{Term: 1 + raft.Term(next/100_000), Index: next}
			entries = append(entries, raft.NewEntry(id, raft.EntryCommand, data))
		}
		mustSave(b, s, write(entries...))
	}
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		s := openForBenchmark(b, dir)
		_, log, err := s.State()
		if err != nil || log.Last != 1_000_000 || len(log.Spans) != 11 {
			b.Fatal(log.Last, len(log.Spans), err)
		}
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
