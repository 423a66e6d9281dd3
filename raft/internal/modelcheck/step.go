package modelcheck

import (
	"slices"

	"balsa/raft"
)

// step computes a transition from one state to the next.
type step struct {
	c    *checker
	next world
	// history is the history of the next state. shared is true while other states use it,
	// too.
	history *history
	shared  bool
	// sent are the messages sent in this step. touched is the set of affected servers, as
	// a bit mask of their indexes.
	sent      []messageRef
	touched   uint
	violation *violation
}

// take performs a choice in a state. It returns false if that is impossible or has no
// effect.
func (x *step) take(w *world, o choice) bool {
	c := x.c
	net := append(x.next.net[:0], w.net...)
	x.next = *w
	x.next.net = net
	x.history, x.shared = c.histories.things[w.history], true
	x.sent, x.touched, x.violation = x.sent[:0], 0, nil

	i := int(o.server)
	if o.kind == actionReadIndex {
		x.recordRead(uint64(o.argument), i)
	}
	changed := false
	switch {
	case o.kind == actionTimeout && !c.scope.preVotes:
		changed = x.campaign(i, o)
	default:
		done := x.run(i, o)
		changed = done.possible && done.changes(w.servers[i])
	}
	if x.violation != nil {
		return true
	}
	if !changed {
		return false
	}
	if o.kind == actionDeliver {
		x.next.remove(messageRef(o.argument))
	}
	if b := o.kind.budget(); b >= 0 {
		x.next.used[b]++
	}
	if o.crash != noCrash {
		x.next.used[crashes]++
	}
	if o.kind == actionCrash || o.kind == actionLose || o.crash != noCrash {
		x.forgetReads(i)
	}
	if x.violation == nil {
		x.finish()
	}
	return true
}

// run performs an action on a server and checks the result.
func (x *step) run(i int, o choice) *outcome {
	before := x.next.servers[i]
	done := x.c.run(before, o)
	switch {
	case !done.possible:
	case done.violation != nil:
		x.violation = done.violation
	default:
		x.next.servers[i] = done.after
		x.touched |= 1 << i
		x.sent = append(x.sent, done.sent...)
		x.check(i, before, done)
	}
	return done
}

// campaign lets the election timeout of a server elapse. The server asks the others for a
// PreVote, and receives the granted ones at once. Without a majority, the timeout has no
// effect.
//
// This loses almost nothing: a PreVote changes only the server that asks for it, so it
// does not matter what else happens between the request and the reply. The exception is a
// server that would have granted the PreVote earlier, but does not any more.
// scope.preVotes covers that.
func (x *step) campaign(i int, o choice) bool {
	c := x.c
	if !x.run(i, choice{kind: actionTimeout, server: o.server}).possible || x.violation != nil {
		return false
	}
	asked := slices.Clone(x.sent)
	x.sent = x.sent[:0]
	for _, question := range asked {
		if !c.isPreVote(question) {
			x.sent = append(x.sent, question) // from a server that needs no other votes
			continue
		}
		answer, granted := c.preVote(question, &x.next)
		if !granted || c.views[x.next.servers[i]].role != raft.PreCandidate {
			continue
		}
		deliver := choice{kind: actionDeliver, server: o.server, argument: uint32(answer), crash: o.crash}
		if x.run(i, deliver).possible || x.violation != nil {
			if o.crash != noCrash {
				return true
			}
			continue
		}
		deliver.crash = noCrash // there was nothing to write yet
		x.run(i, deliver)
	}
	return o.crash == noCrash && c.views[x.next.servers[i]].role != raft.PreCandidate
}

func (c *checker) isPreVote(m messageRef) bool {
	body, ok := c.messages.things[m].Body.(*raft.RequestVote)
	return ok && body.PreVote
}

// preVote asks a server for a PreVote. A rejection is treated like a lost request.
func (c *checker) preVote(question messageRef, w *world) (answer messageRef, granted bool) {
	to := uint8(c.messages.things[question].To) - 1
	o := c.run(w.servers[to], choice{kind: actionDeliver, server: to, argument: uint32(question)})
	if !o.possible || o.after != w.servers[to] || len(o.sent) != 1 {
		return 0, false
	}
	body, ok := c.messages.things[o.sent[0]].Body.(*raft.RequestVoteReply)
	return o.sent[0], ok && body.PreVote && body.Granted
}

// finish completes the next state: its network and its history.
func (x *step) finish() {
	for _, m := range x.sent {
		if x.next.insert(m) {
			x.touched |= 1 << (x.c.messages.things[m].To - 1)
		}
	}
	if !x.c.scope.unreduced.deadMessages {
		x.next.net = slices.DeleteFunc(x.next.net, func(m messageRef) bool { return x.isDead(m) })
	}
	x.trimHistory()
	if !x.shared {
		x.next.history = x.c.addHistory(x.history)
	}
}

// mutableHistory returns the history for modification.
func (x *step) mutableHistory() *history {
	if x.shared {
		x.history, x.shared = x.history.clone(), false
	}
	return x.history
}

// recordRead records a read and the highest committed index at its request.
func (x *step) recordRead(id uint64, i int) {
	y := x.mutableHistory()
	y.reads = append(y.reads, pendingRead{id, raft.NodeID(i + 1), y.committed.Last()})
}

// forgetReads removes the pending reads of a server that has crashed.
func (x *step) forgetReads(i int) {
	mine := func(r pendingRead) bool { return r.from == raft.NodeID(i+1) }
	if slices.ContainsFunc(x.history.reads, mine) {
		y := x.mutableHistory()
		y.reads = slices.DeleteFunc(slices.Clone(y.reads), mine)
	}
}

// trimHistory removes events from the history that can no longer be contradicted: the leaders
// of terms that are over on all disks, and votes in terms that are over on the voter's
// disk.
func (x *step) trimHistory() {
	c, y := x.c, x.history
	if len(y.leaders) > 0 {
		oldest := ^raft.Term(0)
		for _, s := range x.next.servers[:c.scope.servers()] {
			oldest = min(oldest, c.views[s].durable)
		}
		if y.leaders[0].term < oldest {
			y = x.mutableHistory()
			y.leaders = slices.DeleteFunc(slices.Clone(y.leaders), func(l termLeader) bool { return l.term < oldest })
		}
	}
	if len(y.votes) > 0 {
		y = x.mutableHistory()
		y.votes = slices.DeleteFunc(slices.Clone(y.votes), func(l termLeader) bool {
			return l.term < c.views[x.next.servers[l.voter-1]].durable
		})
	}
}
