package node

import (
	"context"
	"math/rand/v2"

	"balsa/raft"
)

// readWaiter is a linearizable read that waits until it can be served.
type readWaiter struct {
	ctx  context.Context
	done chan readOutcome // receives exactly one outcome
}

type readOutcome struct {
	index raft.Index
	err   error
}

// reads tracks the linearizable reads of this node's clients. All reads that arrive in
// one turn of the loop share one ReadIndex request to the core.
type reads struct {
	max     int
	waiting int // the number of readWaiters in the next three fields
	nextID  uint64

	// queued reads wait until a leader is known.
	queued []*readWaiter
	// requested reads wait for the core's result, by the ID of the request.
	requested map[uint64][]*readWaiter
	// confirmed reads wait until the state machine has applied their index.
	confirmed []confirmedReads

	lastApplied raft.Index
	// behind is the number of ticks for which this node has lacked entries; see failed_requests.go.
	behind int
}

type confirmedReads struct {
	index   raft.Index
	waiters []*readWaiter
}

// newReads starts the request IDs at a random number, so that they differ from those of
// an earlier run of this node (see raft.Core.ReadIndex).
func newReads(limit int, lastApplied raft.Index) reads {
	return reads{
		max: limit, nextID: rand.Uint64(), lastApplied: lastApplied,
		requested: map[uint64][]*readWaiter{},
	}
}

// request adds new reads.
func (r *reads) request(core *raft.Core, arrived []*readWaiter) {
	for _, w := range arrived {
		r.waiting++
		if r.waiting > r.max {
			r.finish(w, readOutcome{err: raft.ErrBusy})
			continue
		}
		r.queued = append(r.queued, w)
	}
	if len(arrived) > 0 {
		r.ask(core)
	}
}

// ask sends one ReadIndex request to the core for all queued reads. The loop also calls it
// in each tick, for the reads that failed because there was no leader or it changed.
func (r *reads) ask(core *raft.Core) {
	if core.Leader() == raft.None || len(r.queued) == 0 {
		return
	}
	r.nextID++
	r.requested[r.nextID] = r.queued
	r.queued = nil
	core.ReadIndex(r.nextID)
}

// noteReadIndexes processes the core's results.
//
// Pitfall 68 cannot happen here: each read has one outcome and one channel for it, and
// the core reports results in the order in which they occurred.
func (r *reads) noteReadIndexes(results []raft.ReadResult) {
	for _, result := range results {
		waiters := r.requested[result.ID]
		delete(r.requested, result.ID)
		if result.Failed {
			r.queued = append(r.queued, waiters...)
			continue
		}
		r.confirmed = append(r.confirmed, confirmedReads{result.Index, waiters})
	}
	if len(results) > 0 {
		r.finishReads(r.lastApplied)
	}
}

// finishReads completes the reads whose index the state machine has applied.
func (r *reads) finishReads(i raft.Index) {
	r.lastApplied = i
	kept := r.confirmed[:0]
	for _, c := range r.confirmed {
		if c.index > i { // rule:read.wait thesis 6.4
			kept = append(kept, c)
			continue
		}
		for _, w := range c.waiters {
			r.finish(w, readOutcome{index: c.index})
		}
	}
	clear(r.confirmed[len(kept):])
	r.confirmed = kept
}

// finish ends one of the waiting reads. The caller removes it from its list.
func (r *reads) finish(w *readWaiter, o readOutcome) {
	r.waiting--
	w.done <- o
}
