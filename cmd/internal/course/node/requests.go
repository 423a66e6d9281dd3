package node

import (
	"context"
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
	for ; ; time.Sleep(retryPause) {
		if r := n.attempt(ctx, c); !r.is(wire.NoLeader) || !hasTime(ctx) {
			return r
		}
	}
}

const retryPause = 50 * time.Millisecond

// hasTime reports whether another attempt is worthwhile. One that is cut short would turn a certain
// failure into an unknown outcome.
func hasTime(ctx context.Context) bool {
	deadline, _ := ctx.Deadline()
	return ctx.Err() == nil && time.Until(deadline) >= 4*retryPause
}

func (n *node) attempt(ctx context.Context, c command) result {
	r := n.executeHere(ctx, c)
	if l, known := n.links[r.Leader]; known {
		return forward(ctx, l, c)
	}
	return r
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
		n.machine.write(r)
	}
}

func (n *node) failReads() {
	for _, r := range n.reads {
		r.done <- failure(wire.NoLeader, "the leader has stepped down")
	}
	clear(n.reads)
}

// answerReads answers the confirmed reads whose entry is applied.
func (n *node) answerReads() {
	n.confirmed = slices.DeleteFunc(n.confirmed, func(r *request) bool {
		if r.entry.Index > n.machine.lastApplied() {
			return r.client.Err() != nil
		}
		r.done <- n.machine.get(r.Key)
		return true
	})
	maps.DeleteFunc(n.reads, func(_ uint64, r *request) bool { return r.client.Err() != nil })
}
