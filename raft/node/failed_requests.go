package node

import (
	"context"
	"fmt"
	"slices"

	"balsa/raft"
)

// Proposals and reads that end without a result, because too many wait, their caller has given up, the disk is
// full, or the node stops.

// acceptable returns the proposals that may enter the log, and fails the others. It reuses the slice.
func (l *loop) acceptable(proposals []*proposal) []*proposal {
	accepted := proposals[:0]
	room := l.waiters.capacity()
	for _, p := range proposals {
		tooLarge := raft.CheckSize("the command", len(p.command), raft.MaxEntryData)
		switch {
		case p.endIfDone():
		case tooLarge != nil: // it would fail the whole batch
			p.finish(Outcome{Err: tooLarge})
		case len(accepted) >= room:
			p.finish(Outcome{Err: raft.ErrBusy})
		default:
			accepted = append(accepted, p)
		}
	}
	return accepted
}

// endIfDone finishes the proposal if its context has ended, and reports whether it has.
func (p *proposal) endIfDone() bool {
	if p.ctx.Err() == nil {
		return false
	}
	p.finish(Outcome{Err: abandoned(p.ctx)})
	return true
}

// abandoned returns the error of an accepted request whose context has ended. It does not wrap the
// cause of the context, which can be any error, also one that means that nothing was done.
func abandoned(ctx context.Context) error { return fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err()) }

// endIfDone finishes the proposals whose contexts have ended, and records their entries. waitsFor
// describes why an entry is not applied.
func (w *waiters) endIfDone(entries *abandonedEntries, waitsFor func(raft.Index) string) {
	ended := func(waiting waiter) bool {
		if waiting.proposal.ctx.Err() == nil {
			return false
		}
		entries.add(waiting.id.Index, len(waiting.proposal.command)) // before its caller can send the next one
		waiting.proposal.finish(Outcome{Err: fmt.Errorf("%w, because %s", abandoned(waiting.proposal.ctx), waitsFor(waiting.id.Index))})
		return true
	}
	w.current = slices.DeleteFunc(w.current, ended)
	w.earlier = slices.DeleteFunc(w.earlier, ended)
	w.applying.deleteFunc(ended)
}

// stop finishes the proposal because the node stops.
func (p *proposal) stop() {
	p.finish(Outcome{Err: fmt.Errorf("%w: the node stopped", ErrOutcomeUnknown)})
}

// stop finishes all proposals, because the node stops.
func (w *waiters) stop() {
	for _, waiting := range slices.Concat(w.current, w.earlier) {
		waiting.proposal.stop()
	}
	w.applying.deleteFunc(func(waiting waiter) bool {
		waiting.proposal.stop()
		return true
	})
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
