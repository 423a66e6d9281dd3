package node

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"balsa/raft"
)

// proposal is a command and the channel for its result. Its caller waits only for that
// channel. So the node must send an outcome even if the caller's context ends or the node
// stops.
type proposal struct {
	ctx     context.Context
	command []byte
	done    chan Outcome // receives exactly one outcome
}

func (p *proposal) finish(o Outcome) { p.done <- o }

// proposalPool reuses proposals and their channels.
type proposalPool struct{ pool sync.Pool }

func (pp *proposalPool) get(ctx context.Context, command []byte) *proposal {
	p, ok := pp.pool.Get().(*proposal)
	if !ok {
		p = &proposal{done: make(chan Outcome, 1)}
	}
	p.ctx, p.command = ctx, command
	return p
}

// await returns the outcome of a proposal and puts the proposal back into the pool. No
// other goroutine uses it any more.
func (pp *proposalPool) await(p *proposal) Outcome {
	o := <-p.done
	p.ctx, p.command = nil, nil
	pp.pool.Put(p)
	return o
}

// waiter is a proposal that waits for the entry with this index and term. If an entry
// of another term is committed at the index, the proposal is lost: after a change of
// leader, the new leader may reuse the index for another command.
type waiter struct {
	id       raft.EntryID
	proposal *proposal
}

// waiters are the proposals whose entries are not applied yet, in the order in which
// that is expected.
type waiters struct {
	max int
	// current are the proposals of the term in which this node leads now, or led last,
	// in ascending order of index.
	current []waiter
	// earlier are the proposals of terms before that. This node was deposed since, but
	// its successors may still commit the entries.
	earlier []waiter
	// applying are the proposals whose entries are being applied.
	applying applying
}

// add registers proposals whose entries were appended from first on.
func (w *waiters) add(first raft.EntryID, proposals []*proposal) {
	if n := len(w.current); n > 0 && w.current[n-1].id.Term != first.Term {
		w.earlier = append(w.earlier, w.current...)
		w.current = nil
	}
	for i, p := range proposals {
		id := raft.EntryID{Term: first.Term, Index: first.Index + raft.Index(i)}
		w.current = append(w.current, waiter{id, p})
	}
}

// drop fails the proposals whose entries can no longer be committed.
func (w *waiters) drop(core *raft.Core) {
	if len(w.earlier) == 0 && (len(w.current) == 0 || w.current[0].id.Term == core.Term()) {
		return // the usual case: no other leader has appended entries since
	}
	dropped := func(waiting waiter) bool {
		if core.CanCommit(waiting.id) {
			return false
		}
		waiting.proposal.finish(Outcome{Err: ErrDropped})
		return true
	}
	w.current = slices.DeleteFunc(w.current, dropped)
	w.earlier = slices.DeleteFunc(w.earlier, dropped)
}

// apply hands the proposals that wait for an index up to last over to the applier. Their
// entries are committed, because drop has removed the others.
func (w *waiters) apply(last raft.Index) {
	w.applying.mu.Lock()
	defer w.applying.mu.Unlock()
	n := 0
	for n < len(w.current) && w.current[n].id.Index <= last {
		n++
	}
	w.applying.waiting = append(w.applying.waiting, w.current[:n]...)
	clear(w.current[:n])
	w.current = w.current[n:]
	w.earlier = slices.DeleteFunc(w.earlier, func(waiting waiter) bool {
		if waiting.id.Index > last {
			return false
		}
		w.applying.waiting = append(w.applying.waiting, waiting)
		return true
	})
}

// applying are the proposals whose entries are being applied. The applier and the loop share
// them: if the state machine is slow, the loop must still end those that are due. The one
// that removes a proposal finishes it.
type applying struct {
	mu      sync.Mutex
	waiting []waiter
}

// finishWrites passes the results of entries, beginning with index first, to their proposals.
func (a *applying) finishWrites(first raft.Index, results []any) {
	a.deleteFunc(func(w waiter) bool {
		if w.id.Index < first || w.id.Index >= first+raft.Index(len(results)) {
			return false
		}
		w.proposal.finish(Outcome{Result: results[w.id.Index-first]}) // rule:client.applied §5.3
		return true
	})
}

// capacity returns how many more proposals can be added.
func (w *waiters) capacity() int { return w.max - len(w.current) - len(w.earlier) }

// any reports whether a proposal waits.
func (w *waiters) any() bool { return w.capacity() < w.max || w.applying.any() }

// covered removes the proposals that wait for an index up to i, after a snapshot has
// replaced those entries. The snapshot does not show whether it contains the effect of
// a proposal or of another entry at its index, so the outcome is unknown.
func (w *waiters) covered(i raft.Index) {
	covered := func(waiting waiter) bool {
		if waiting.id.Index > i {
			return false
		}
		waiting.proposal.finish(Outcome{Err: fmt.Errorf("%w: a snapshot has replaced the log", ErrOutcomeUnknown)})
		return true
	}
	w.current = slices.DeleteFunc(w.current, covered)
	w.earlier = slices.DeleteFunc(w.earlier, covered)
}

func (a *applying) any() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.waiting) > 0
}

func (a *applying) deleteFunc(finished func(waiter) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = slices.DeleteFunc(a.waiting, finished)
}
