package cluster

import (
	"cmp"
	"context"

	"balsa/raft"
	"balsa/raft/node"
)

// WhileLeader calls work once in each term in which this node leads, and waits for it to return. By
// then, the machine has applied all commands of earlier terms. The context of work ends when this node
// learns that it no longer leads, when the replica stops, or with ctx. WhileLeader itself returns only in
// the last two cases, with [node.ErrStopped] or the error of ctx.
//
// This is no lock: a node that is paused or cut off learns late that another one leads, so work can run
// on two nodes at once. The term is a fencing token against that. Each leader has a higher one than all
// before it, so whatever work changes should reject a term below the highest that it has seen. That
// includes the machine, because Propose also works on a node that no longer leads.
func (r *Replica) WhileLeader(ctx context.Context, work func(ctx context.Context, term raft.Term)) error {
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.running, cancel)()
	select {
	case <-r.started:
		for last := raft.Term(0); running.Err() == nil; {
			if term, ok := r.awaitLeading(running, func(term raft.Term) bool { return term > last }); ok {
				r.lead(running, term, work)
				last = term
			}
		}
	case <-running.Done():
	}
	return cmp.Or(ctx.Err(), r.checkRunning())
}

// lead calls work with a context that ends when this node no longer leads the term.
func (r *Replica) lead(ctx context.Context, term raft.Term, work func(context.Context, raft.Term)) {
	leading, end := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		defer end()
		r.awaitLeading(leading, func(now raft.Term) bool { return now != term })
	}()
	defer func() { end(); <-watched }()

	// A new leader has all committed entries, but may not have applied them yet (§8).
	var err error
	node.Retry(leading, func() bool {
		_, err = r.node.ReadIndex(leading)
		return err != nil
	})
	if err == nil && r.leadingTerm(leading) == term {
		work(leading, term)
	}
}

// awaitLeading waits until the result of leadingTerm is a wanted one, and returns it. ok is false if
// ctx has ended first.
func (r *Replica) awaitLeading(ctx context.Context, wanted func(raft.Term) bool) (term raft.Term, ok bool) {
	for {
		changed := r.node.Changed() // before the status is read, so that no change is missed
		if term = r.leadingTerm(ctx); wanted(term) {
			return term, true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, false
		}
	}
}

// leadingTerm returns the term that this node leads, or else 0.
func (r *Replica) leadingTerm(ctx context.Context) raft.Term {
	if status, err := r.node.Status(ctx); err == nil && status.Role == raft.Leader {
		return status.CurrentTerm
	}
	return 0
}
