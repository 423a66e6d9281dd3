package server

import (
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
)

// limitProcess makes the process stay within the budget. A lower GOMEMLIMIT, and any GOGC, still apply.
func (b budget) limitProcess() {
	limit := b.total - programMemory - b.overshoot
	if pebbleUsesMalloc {
		limit -= b.stateCache + 4*b.logMemTable
	}
	limitMalloc()
	debug.SetMemoryLimit(min(int64(limit), debug.SetMemoryLimit(-1)))
	if os.Getenv("GOGC") == "" {
		collectAfter(garbage)
	}
}

// garbage is by how many bytes the heap may grow between two collections.
const garbage = 16 << 20

// collectAfter sets the growth of the heap that starts the next collection, and repeats that after each one.
//
// By default, Go collects when the heap has doubled. That is too often for an empty node, and too
// seldom for full caches: they have few pointers, so they hardly add to the cost of a collection.
// A heap with many pointers may grow by as much as a collection must scan.
func collectAfter(bytes uint64) {
	heap := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	runtimemetrics.Read(heap)
	live, scanned := max(heap[0].Value.Uint64(), 4*mib), heap[1].Value.Uint64()
	debug.SetGCPercent(int(max(100*max(bytes, scanned)/live, 10)))
	runtime.AddCleanup(new(*byte), collectAfter, bytes)
}
