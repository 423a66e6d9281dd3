package server

import (
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"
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
		planCollection(collection{})
	}
}

// The heap may grow by minGarbage bytes between two collections, or by what the node allocates in
// collectionInterval.
const (
	minGarbage         = 16 << 20
	collectionInterval = 200 * time.Millisecond
)

// collection is the end of a garbage collection.
type collection struct {
	at        time.Time
	allocated uint64 // since the start of the process
}

// planCollection sets the growth of the heap that starts the next collection, and repeats that after each one.
//
// By default, Go collects when the heap has doubled. That is too often for an empty node, and too
// seldom for full caches: they have few pointers, so they hardly add to the cost of a collection.
// A heap with many pointers may grow by as much as a collection must scan.
func planCollection(previous collection) {
	heap := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	runtimemetrics.Read(heap)
	live, scanned := max(heap[0].Value.Uint64(), 4*mib), heap[1].Value.Uint64()
	latest := collection{time.Now(), heap[2].Value.Uint64()}
	intervals := float64(max(latest.at.Sub(previous.at), time.Millisecond)) / float64(collectionInterval)
	perInterval := uint64(float64(latest.allocated-previous.allocated) / intervals)
	garbage := max(minGarbage, scanned, min(perInterval, live))
	debug.SetGCPercent(int(max(100*garbage/live, 10)))
	runtime.AddCleanup(new(*byte), planCollection, latest)
}
