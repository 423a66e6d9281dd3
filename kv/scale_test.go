package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// BenchmarkKeys measures how the cost of operations grows with the number of keys. Values have
// 128 bytes. The metric cpu-µs is the CPU time of one restart, read, page of 100 keys, counted
// key, begun snapshot or put, with the flushes and compactions in the background.
func BenchmarkKeys(b *testing.B) {
	for keys := 10_000; keys <= level.Pick(1_000_000, 1_000_000, 10_000_000); keys *= 10 {
		b.Run(fmt.Sprint(keys), func(b *testing.B) { benchmarkKeys(b, keys) })
	}
}

func benchmarkKeys(b *testing.B, keys int) {
	const valueSize = 128
	dir := b.TempDir()
	open := func() *State {
		s, err := OpenState(dir, Options{Identity: testIdentity, Fatal: func(err error) { b.Error(err) }})
		if err != nil {
			b.Fatal(err)
		}
		return s
	}
	s := open()
	fill(b, s, keys*valueSize, valueSize)
	// Otherwise, compactions would continue during the first measurements.
	if err := s.db.Compact(context.Background(), replicatedKeys.Start, replicatedKeys.End, true); err != nil {
		b.Fatal(err)
	}
	size, err := s.db.EstimateDiskUsage(replicatedKeys.Start, replicatedKeys.End)
	if err := errors.Join(err, s.Close()); err != nil {
		b.Fatal(err)
	}
	measure := func(name string, perCall int, operation func() error) {
		b.Run(name, func(b *testing.B) {
			before := cpuTime(b)
			for b.Loop() {
				if err := operation(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(b.N*perCall), "cpu-µs")
			b.ReportMetric(float64(size)/float64(keys), "disk-B/key")
		})
	}
	measure("restart", 1, func() error { return open().Close() })
	s = open()
	defer s.Close()
	randomKey := func() []byte { return fmt.Appendf(nil, "key%010d", rand.IntN(keys)) }
	measure("get", 1, func() error {
		_, _, err := s.Get(randomKey())
		return err
	})
	measure("page", 1, func() error {
		_, err := s.list(Query{After: randomKey(), Limit: 100})
		return err
	})
	measure("count", MaxPageKeys, func() error {
		_, _, err := s.countKeys(randomKey(), MaxPageKeys)
		return err
	})
	measure("snapshot", 1, func() error {
		src, err := s.Snapshot()
		if err != nil {
			return err
		}
		defer src.Close()
		_, err = src.Next()
		return err
	})
	value := randomBytes(valueSize)
	measure("put", 64, func() error {
		entries := make([]raft.Entry, 64)
		next := s.applied.Index
		for i := range entries {
			next++
			c := command{kind: commandPut, key: randomKey(), value: value}
			entries[i] = raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, c.encode())
		}
		_, err := s.Apply(entries)
		return err
	})
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return b
}

// cpuTime returns the CPU time that the process has used, to 10 ms.
func cpuTime(b *testing.B) time.Duration {
	stat, err := os.ReadFile("/proc/self/stat")
	if err != nil {
		b.Skip("the CPU time of the process can be read on Linux only")
	}
	_, rest, _ := bytes.Cut(stat, []byte(") ")) // the name of the program may contain spaces
	fields := bytes.Fields(rest)
	var user, system time.Duration
	if _, err := fmt.Sscan(string(fields[11])+" "+string(fields[12]), &user, &system); err != nil {
		b.Fatal(err)
	}
	return (user + system) * 10 * time.Millisecond
}
