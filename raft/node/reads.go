package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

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
	// behind is the number of ticks for which this node has lacked entries; see refuse.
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

// finish ends one of the waiting reads. The caller removes it from its list.
func (r *reads) finish(w *readWaiter, o readOutcome) {
	r.waiting--
	w.done <- o
}

// endIfDone finishes the reads whose contexts have ended. waitsFor describes why an entry is not applied.
func (r *reads) endIfDone(waitsFor func(raft.Index) string) {
	r.deleteFunc(func(w *readWaiter, confirmed raft.Index) bool {
		switch err := w.ctx.Err(); {
		case err == nil:
			return false
		case confirmed == 0:
			r.finish(w, readOutcome{err: fmt.Errorf("%w (%w)", ErrNoQuorum, err)})
		default:
			r.finish(w, readOutcome{err: lateRead{fmt.Errorf("%w: %s (%w)", ErrNotApplied, waitsFor(confirmed), err)}})
		}
		return true
	})
}

// lateRead adds ErrNoQuorum to an error but not to its text: [Proposer] promises that error whenever the
// context of a read ends.
type lateRead struct{ error }

func (e lateRead) Is(target error) bool { return target == ErrNoQuorum }
func (e lateRead) Unwrap() error        { return e.error }

// stop finishes all reads, because the node stops.
func (r *reads) stop() {
	r.deleteFunc(func(w *readWaiter, _ raft.Index) bool {
		r.finish(w, readOutcome{err: ErrStopped})
		return true
	})
}

// deleteFunc removes the reads that it reports as finished. It passes their read index, or zero if they
// have none yet.
func (r *reads) deleteFunc(finished func(w *readWaiter, confirmed raft.Index) bool) {
	unconfirmed := func(w *readWaiter) bool { return finished(w, 0) }
	r.queued = slices.DeleteFunc(r.queued, unconfirmed)
	for id, waiters := range r.requested {
		r.requested[id] = slices.DeleteFunc(waiters, unconfirmed)
	}
	for i, c := range r.confirmed {
		r.confirmed[i].waiters = slices.DeleteFunc(c.waiters, func(w *readWaiter) bool { return finished(w, c.index) })
	}
}

// ticksBehind is how long a node must lack committed entries before it refuses reads: two
// heartbeat intervals.
const ticksBehind = 2 * raft.DefaultHeartbeatTicks

// refuse fails the confirmed reads that wait for an entry which the leader does not send,
// because the disk of this node is full. Their callers can then ask another node. The loop
// calls it in each tick.
func (r *reads) refuse(core *raft.Core) {
	last, behind := core.LeftBehindAt()
	if r.behind++; !behind {
		r.behind = 0
	}
	if r.behind < ticksBehind {
		return
	}
	kept := r.confirmed[:0]
	for _, c := range r.confirmed {
		if c.index <= last {
			kept = append(kept, c)
			continue
		}
		for _, w := range c.waiters {
			r.finish(w, readOutcome{err: ErrLeftBehind})
		}
	}
	clear(r.confirmed[len(kept):])
	r.confirmed = kept
}

// results processes the core's results.
//
// Pitfall 68 cannot happen here: each read has one outcome and one channel for it, and
// the core reports results in the order in which they occurred.
func (r *reads) results(results []raft.ReadResult) {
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
		r.applied(r.lastApplied)
	}
}

// applied completes the reads whose index the state machine has applied.
func (r *reads) applied(i raft.Index) {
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
