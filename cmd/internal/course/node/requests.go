package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"balsa/api/wire"
	"balsa/raft"
)

// request is a command on the leader.
type request struct {
	command
	// client ends when nobody waits for the result any more.
	client context.Context
	// entry must be applied first. That of a read has no term.
	entry raft.EntryID
	done  chan result
}

// submit lets the loop run a function, unless the context ends first.
func (n *node) submit(ctx context.Context, event func()) {
	select {
	case n.events <- event:
	case <-ctx.Done():
	}
}

// execute executes a command on the leader. It tries again only while the command certainly has
// had no effect.
func (n *node) execute(ctx context.Context, c command) result {
	for {
		r := n.executeHere(ctx, c)
		if l, known := n.links[r.Leader]; known {
			r = forward(ctx, l, c)
		}
		deadline, _ := ctx.Deadline()
		const pause = 50 * time.Millisecond
		// An attempt that is cut short would turn a certain failure into an unknown outcome.
		if r.Problem == nil || r.Problem.Type != wire.NoLeader || ctx.Err() != nil || time.Until(deadline) < 4*pause {
			return r
		}
		time.Sleep(pause)
	}
}

func forward(ctx context.Context, leader link, c command) (r result) {
	err := leader.post(ctx, forwardPath, c, &r)
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" || err != nil && c.Op == opGet && ctx.Err() == nil {
		return failure(wire.NoLeader, "the leader is down, and no other node has been elected yet; are two nodes running?")
	}
	if err != nil {
		return timedOut(c)
	}
	return r
}

func timedOut(c command) result {
	if c.Op == opGet {
		return failure(wire.NoQuorum, "the leader has not called AnswerRead in time; are two nodes running, and does your server pass stage 5?")
	}
	return failure(wire.OutcomeUnknown, "the leader has not committed the write in time, but may still do so; are two nodes running?")
}

// executeHere executes a command if this node leads.
func (n *node) executeHere(ctx context.Context, c command) result {
	r := &request{command: c, client: ctx, done: make(chan result, 1)}
	n.submit(ctx, func() { n.begin(r) })
	select {
	case result := <-r.done:
		return result
	case <-ctx.Done():
		return timedOut(c)
	}
}

func (n *node) begin(r *request) {
	switch {
	case n.state.Role != raft.Leader:
		refusal := failure(wire.NoLeader, "no leader is known; are two nodes running?")
		refusal.Leader = n.leader
		r.done <- refusal
	case r.Op == opGet:
		n.lastRead++
		n.reads[n.lastRead] = r
		n.call("Read", func() { n.server.Read(n.lastRead) })
	default:
		data, _ := json.Marshal(r.command) // it has only texts and numbers
		n.call("Propose", func() { r.entry = n.propose(data) })
		n.waiting = append(n.waiting, r)
	}
}

// propose returns the entry that the server has appended for a command.
func (n *node) propose(data []byte) raft.EntryID {
	before := len(n.state.Log)
	n.server.Propose(slices.Clone(data))
	for i := before; i < len(n.state.Log); i++ {
		if e := n.state.Log[i]; bytes.Equal(e.Data, data) && e.Term == n.state.CurrentTerm && e.Kind != raft.EntryNoop {
			return raft.EntryID{Index: raft.Index(i), Term: e.Term}
		}
	}
	panic("it must append the command to Log, unchanged, in an entry of the current term")
}

func (n *node) failReads() {
	for _, r := range n.reads {
		r.done <- failure(wire.NoLeader, "the leader has stepped down")
	}
	clear(n.reads)
}

// apply applies the committed entries, and answers the requests that have waited for them.
func (n *node) apply() {
	type outcome struct {
		term raft.Term
		result
	}
	outcomes := map[raft.Index]outcome{}
	for n.store.applied < n.state.CommitIndex && int(n.store.applied)+1 < len(n.state.Log) {
		e := n.state.Log[n.store.applied+1]
		r := n.store.apply(e)
		outcomes[n.store.applied] = outcome{e.Term, r}
	}
	n.waiting = slices.DeleteFunc(n.waiting, func(r *request) bool {
		switch o := outcomes[r.entry.Index]; {
		case r.entry.Index > n.store.applied:
			return r.client.Err() != nil
		case r.Op == opGet:
			r.done <- n.store.get(r.Key)
		case o.term == r.entry.Term:
			r.done <- o.result
		default:
			r.done <- failure(wire.NoLeader, "another leader has replaced the entry of this write")
		}
		return true
	})
	maps.DeleteFunc(n.reads, func(_ uint64, r *request) bool { return r.client.Err() != nil })
}
