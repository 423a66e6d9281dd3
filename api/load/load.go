// Package load generates load on a cluster: it runs many concurrent clients and counts their results and
// latencies. The command balsa bench, package torture and the tests in linearizability_test use it with
// operations of their own. It is public because users reach its types through package torture.
//
//	var g load.Generator
//	g.Start(ctx, 16, func(int) {
//		_ = g.Do(ctx, load.Write, func() error { _, err := c.Put(ctx, key, value); return err })
//	})
//	g.Wait() // until ctx ends
//
// The load is a closed loop: each client starts an operation only when its last one has
// ended. A cluster that slows down therefore gets fewer requests, and the latencies of
// an overloaded cluster look better than independent clients would see them.
package load

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Kind is the kind of an operation. Each kind has its own latency histogram.
type Kind int

// The kinds of operations.
const (
	Read Kind = iota
	Write
)

// Generator runs clients and counts their operations. The zero value is ready to use.
type Generator struct {
	// PerSecond limits the rate of all clients together. 0 means no limit.
	PerSecond int

	working context.Context // the context of Start
	clients sync.WaitGroup

	mu        sync.Mutex
	next      time.Time // when the rate allows the next operation
	stats     Stats
	lastWrite time.Time // when the last successful write ended
	latencies [2]*hdrhistogram.Histogram
}

// Start runs the clients until ctx ends. Each client calls turn in a loop, with its
// number, starting at 0. Call Start only once.
func (g *Generator) Start(ctx context.Context, clients int, turn func(client int)) {
	g.working, g.lastWrite, g.stats.Errors = ctx, time.Now(), map[string]int{}
	g.latencies = [...]*hdrhistogram.Histogram{Read: newHistogram(), Write: newHistogram()}
	for i := range clients {
		g.clients.Go(func() {
			for ctx.Err() == nil {
				turn(i)
			}
		})
	}
}

// Wait waits until all clients have ended.
func (g *Generator) Wait() { g.clients.Wait() }

// failurePause is the pause after a failure. The cause, such as a dead node or a
// missing leader, lasts for a while, and immediate retries would only count more
// failures.
const failurePause = 20 * time.Millisecond

// Do waits until the rate limit allows another operation, runs the operation, counts
// it, and returns its error. The end of ctx cuts the pause after a failure short.
func (g *Generator) Do(ctx context.Context, kind Kind, operation func() error) error {
	if g.PerSecond > 0 {
		Pause(g.working, g.reserve())
	}
	began := g.begin()
	err := operation()
	if g.end(kind, began, err) {
		Pause(ctx, failurePause)
	}
	return err
}

// reserve takes the next slot in an evenly spaced sequence of operations, and returns
// the time until then.
func (g *Generator) reserve() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); g.next.Before(now) {
		g.next = now
	}
	left := time.Until(g.next)
	g.next = g.next.Add(time.Second / time.Duration(g.PerSecond))
	return left
}

func (g *Generator) begin() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stats.InFlight++
	return time.Now()
}

func (g *Generator) end(kind Kind, began time.Time, err error) (failed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stats.InFlight--
	if failed = g.stats.add(err); err != nil {
		return failed
	}
	now := time.Now()
	_ = g.latencies[kind].RecordValue(min(now.Sub(began), maxLatency).Microseconds())
	if kind == Write {
		g.stats.Writes++
		g.stats.LongestGap, g.lastWrite = max(g.stats.LongestGap, now.Sub(g.lastWrite)), now
	}
	return false
}

// Stats returns the current counts.
func (g *Generator) Stats() Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	stats := g.stats
	stats.Errors = maps.Clone(stats.Errors)
	stats.LongestGap = max(stats.LongestGap, time.Since(g.lastWrite))
	return stats
}

// RestartGap resets Stats.LongestGap.
func (g *Generator) RestartGap() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stats.LongestGap, g.lastWrite = 0, time.Now()
}

// maxLatency is the longest latency that is recorded exactly; longer ones count as this
// one.
const maxLatency = time.Minute

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, maxLatency.Microseconds(), 3)
}

// Latencies returns the latencies of the successful operations, in microseconds. Call
// it only after Wait has returned.
func (g *Generator) Latencies(kind Kind) *hdrhistogram.Histogram { return g.latencies[kind] }

// Pause waits for d, or until ctx ends.
func Pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
