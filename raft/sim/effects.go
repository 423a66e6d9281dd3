package sim

import "balsa/raft"

// The oracle's checks of client requests (thesis 6.3). A request that is sent again can
// be committed again. It must take effect exactly once, on every server and with every
// snapshot, and the client must receive the result of that execution.

// effect is the result of a request.
type effect struct {
	// entry is the entry that executes the request: its first copy in the log. It is zero
	// if the client had made a newer request before that, so that no copy is executed.
	entry raft.Index
	reply reply
}

// execute applies the next committed entry to the replayed state. It reports whether the
// entry repeats an earlier request.
func (l *committedLog) execute(e raft.Entry) (again bool) {
	r := l.replay.apply(e)
	if e.Kind != raft.EntryCommand {
		return false
	}
	c := decodeCommand(e.Data)
	switch _, again := l.effects[c.serial]; {
	case again:
		return true
	case c.client > 0 && c.serial < l.newest[c.client]:
		l.effects[c.serial] = effect{}
	default:
		l.newest[c.client] = c.serial
		l.effects[c.serial] = effect{e.Index, r}
	}
	return false
}

// checkExactlyOnce checks a command that a state machine has just applied: it must change
// the state if and only if this is the entry that executes the request.
func (o *oracle) checkExactlyOnce(n *node, e raft.Entry) {
	if e.Kind != raft.EntryCommand {
		return
	}
	c := decodeCommand(e.Data)
	l := o.holding(e.Index, n.machine.chain)
	effect := l.effects[c.serial]
	changed := n.machine.items[c.key].written == e.Index
	switch first := effect.entry == e.Index; {
	case changed && effect.entry == 0:
		o.violated("Exactly Once", "%s executes request %d of client %d at %s, after a newer request of that client",
			n.id, c.serial, c.client, e.ID())
	case changed && !first:
		report := o.harms(ExactlyOnce, "A request takes effect twice.", subject{}, l.committedAt(effect.entry))
		report("Exactly Once", "%s executes request %d of client %d at %s, but it already took effect at entry %d",
			n.id, c.serial, c.client, e.ID(), effect.entry)
	case !changed && first && effect.reply.outcome == Done:
		report := o.harms(ExactlyOnce, "A committed request has no effect.", subject{}, 0)
		report("Exactly Once", "%s does not execute request %d of client %d at %s, and no earlier entry did",
			n.id, c.serial, c.client, e.ID())
	}
}

// checkWriteReply checks that the reply to a request is that of its execution.
func (o *oracle) checkWriteReply(n *node, e raft.Entry, r reply) {
	serial := decodeCommand(e.Data).serial
	effect := o.holding(e.Index, n.machine.chain).effects[serial]
	if effect.entry != e.Index {
		o.w.stats.Clients.Remembered++
	}
	if effect.reply != r {
		o.violated("Exactly Once", "%s answers request %d with %s at revision %d; the result was %s at revision %d",
			n.id, serial, r.outcome, r.revision, effect.reply.outcome, effect.reply.revision)
	}
}
