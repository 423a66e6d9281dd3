package sim

import (
	"cmp"
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// The oracle's checks of reads (thesis 6.4).

// confirmations records the replies that a leader has received in its term. Once a quorum
// has replied to a message that was sent after a read arrived, no later leader can have
// committed anything before the read arrived.
type confirmations struct {
	// echoed is the newest round to which each server has replied, by disk.
	echoed map[raft.InstanceID]uint64
	// begun records the step of the simulation at which each round began.
	begun []startedRound
	// arrived records the step at which the core first received each read.
	arrived map[uint64]int
}

type startedRound struct {
	round uint64
	step  int
}

func newConfirmations() confirmations {
	return confirmations{echoed: map[raft.InstanceID]uint64{}, arrived: map[uint64]int{}}
}

func (c *confirmations) begins(round uint64, step int) {
	if n := len(c.begun); n == 0 || c.begun[n-1].round < round {
		c.begun = append(c.begun, startedRound{round, step})
	}
}

func (c *confirmations) echoes(from raft.InstanceID, round uint64) {
	c.echoed[from] = max(c.echoed[from], round)
}

func (c *confirmations) arrives(read uint64, step int) {
	if _, known := c.arrived[read]; !known {
		c.arrived[read] = step
	}
}

// since reports whether a quorum has replied to a round that began at the given step or
// later. The leader itself does not have to reply.
func (c *confirmations) since(step int, leader *node, members raft.Configuration) bool {
	i, _ := slices.BinarySearchFunc(c.begun, step, func(b startedRound, step int) int {
		if b.step < step {
			return -1
		}
		return 1
	})
	return check.Quorum(members, func(m raft.Member) bool {
		return leader.is(m) || i < len(c.begun) && c.echoed[m.Instance] >= c.begun[i].round
	})
}

// checkConfirmation checks the index that a leader assigns to a read: it must be committed,
// and a quorum must have confirmed the leader since the read arrived. The quorum may be
// one of the configuration that was in force when this turn began.
func (o *oracle) checkConfirmation(n *node, id uint64, index raft.Index) {
	v := &n.view
	if last := o.followedBy(&v.log).history.Last(); index > last {
		o.violated("Linearizable Reads", "%s gives read %d the index %d, but no leader has committed an entry after %d", n.id, id, index, last)
	}
	if v.leads == 0 {
		return
	}
	step, known := v.confirmations.arrived[id]
	now, before := v.log.InForce().Configuration, v.before()
	if !known || !v.confirmations.since(step, n, now) && !v.confirmations.since(step, n, before) {
		o.violated("Confirmation", "%s answers read %d, but no quorum has replied since it arrived", n.id, id)
	}
}

// recordRead records a read by a client of the node.
func (o *oracle) recordRead(n *node, id uint64) {
	if n.view.leads != 0 {
		n.view.confirmations.arrives(id, o.w.stats.Steps)
	}
}

// checkReadAnswer checks that a read is answered once, and sees everything that any
// server knew to be committed when it was requested. This is stronger than linearizability,
// which only requires it to see the writes that were acknowledged or read: see checkReadValue.
func (o *oracle) checkReadAnswer(n *node, result raft.ReadResult, r *read) {
	switch {
	case r == nil:
		o.violated("Reads", "%s answers read %d, which is not pending", n.id, result.ID)
	case result.Failed:
	case result.Index < r.floor:
		o.about(subject{number: result.ID}, o.committedAt(r.floor))("Linearizable Reads", "%s gives a read the index %d, but entry %d was known to be committed when the read began", n.id, result.Index, r.floor)
	case r.asLeader && n.full != nil: // a student may confirm a read without rounds
		o.checkConfirmation(n, result.ID, result.Index)
	}
}

// checkReadValue checks that a read does not return an old value: one that a client had seen replaced
// before the read began.
func (o *oracle) checkReadValue(n *node, r *read, found item) {
	if n.machine.applied.Index >= r.floor && len(o.logs) == 1 {
		return // the state has all committed writes, and the search is too slow for every read
	}
	history, key := o.w.history, keyName(r.request.key)
	// If servers have committed different logs, a higher revision need not be a later one. So the
	// times must show, too, which write came first.
	var old Operation
	if 0 < found.value && found.value <= uint64(len(history)) {
		old = history[found.value-1]
	}
	for _, op := range history {
		replaced := op.Key == key && op.Outcome == Done && op.Revision > found.written && op.Return >= old.Return
		if replaced && op.Return < history[r.request.place].Call {
			what := subject{number: r.request.serial()}
			report := o.harms(linearizableReads, "A read returns an old value.", what, o.committedAt(op.Revision))
			report("Linearizable Reads", "%s answers a read with %s. But before the read began, a client had seen "+
				"%s written in entry %d", n.id, o.textOf(old, "an old value"), o.textOf(op, "a new one"), op.Revision)
			return
		}
	}
}

// textOf returns the text of a write that was made by hand, or else a substitute.
func (o *oracle) textOf(write Operation, substitute string) string {
	if o.w.hand == nil {
		return substitute
	}
	return cmp.Or(o.w.hand.record.texts[write.Value], substitute)
}
