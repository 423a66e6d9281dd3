package client

import (
	"time"

	"balsa/api/wire"
)

// A queue usually has one request in flight, because the operations that wait for it form a larger batch.
// If the nodes are far away, or far apart, that wait would add half a round trip to the average operation.
// So if even the fastest requests are slow, each lets the next begin before it has ended.

const (
	// slowRequest is the latency from which requests overlap.
	slowRequest = 20 * time.Millisecond
	// maxOverlapping limits the additional requests in flight. A large one counts as several, so that
	// together they are no larger than one full batch.
	maxOverlapping = 16
)

// begin records that a request of the given size is being sent. Call the result when it has ended.
func (c *Client) begin(at int, q *queue, operations, bytes int) (ended func(served bool)) {
	weight := 1 + max(operations*maxOverlapping/wire.MaxBatchOperations, bytes*maxOverlapping/wire.MaxBatchBytes)
	began := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	var early *time.Timer
	if q.fastest >= slowRequest && q.overlapping+weight <= maxOverlapping {
		q.overlapping += weight
		early = time.AfterFunc(q.fastest/maxOverlapping, func() { c.next(at, q) })
	}
	return func(served bool) {
		q.mu.Lock()
		if took := time.Since(began); served && weight == 1 {
			// Raise the estimate gradually. It must adapt to a more distant leader, but not to one or two outliers.
			q.fastest = min(took, 2*q.fastest+slowRequest/4)
		}
		if early != nil {
			q.overlapping -= weight
		}
		q.mu.Unlock()
		if early == nil || early.Stop() {
			c.next(at, q)
		}
	}
}
