package history

import (
	"runtime"
	"runtime/metrics"
	"sync"
)

// heapGuard limits the memory that all searches of the process take together.
//
// A search's own budget is not enough, because it counts only sets of operations. The states may
// be much larger, as in a bank with many accounts, and Go lets garbage double the heap. The guard
// therefore measures the heap. It leaves the collector's settings alone, which belong to the program.
type heapGuard struct {
	limit int64

	mu       sync.Mutex        // held during a collection, so that the other searches wait too
	base     int64             // the heap without the current searches
	searches map[*search]int64 // with their estimated sizes
	evicted  *search           // must stop to free its memory
}

var guard = heapGuard{limit: maxMemory, searches: map[*search]int64{}}

// stepsPerMeasurement makes the cost of measuring negligible.
const stepsPerMeasurement = 512

// allows reports whether a search of this estimated size may continue. If the memory is full, the
// largest search must stop. The search must call [heapGuard.release] when it ends.
func (g *heapGuard) allows(s *search, size int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	heap := heapBytes()
	if len(g.searches) == 0 || heap < g.base {
		g.base = heap
	}
	g.searches[s] = size
	// Collect garbage at 80% of the limit, which leaves 20% for the runtime's overhead. Stop a search if more than 70% is
	// still in use afterwards. Without that gap, collections would run back to back.
	if g.evicted == nil && heap-g.base > g.limit/10*8 {
		if runtime.GC(); heapBytes()-g.base > g.limit/10*7 {
			g.evictLargest()
		}
	}
	return g.evicted != s
}

// maxUnderestimate is the factor by which a search may be larger than its estimate.
const maxUnderestimate = 4096

func (g *heapGuard) evictLargest() {
	for s, size := range g.searches {
		if size > max(g.searches[g.evicted], g.limit/maxUnderestimate) {
			g.evicted = s
		}
	}
	if g.evicted == nil {
		g.base = heapBytes() // it is the rest of the program that has grown
	}
}

func (g *heapGuard) release(s *search) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.evicted == s {
		g.evicted = nil
	}
	delete(g.searches, s)
	if len(g.searches) == 0 && heapBytes()-g.base > g.limit/32 {
		runtime.GC() // otherwise the next search would count the finished searches' garbage as part of g.base
	}
}

// heapBytes returns the size of the heap, including garbage.
func heapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
