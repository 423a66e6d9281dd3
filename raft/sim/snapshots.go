package sim

import "balsa/raft"

// How a snapshot is transferred (§7). A leader's core requests a snapshot for a follower.
// Its node copies the state machine and offers the copy. The receiver replies with the
// number of the first chunk that it lacks. The sender then sends chunks, and each reply
// tells it which chunk is wanted next.
//
// All of this uses the same network as Raft messages: anything can be lost, delayed,
// duplicated or reordered, and both ends can crash at any time. Chunks of two snapshots
// cannot be mixed up, because each carries the number of its snapshot.

// snapshotCopy is a copy of a state machine that is sent to other nodes.
type snapshotCopy struct {
	number uint64
	// from offers it, as the leader of term.
	from     *node
	term     raft.Term
	snapshot raft.Snapshot
	state    state
	chunks   int
}

// snapshotAnswer is the receiver's reply to an offer or a chunk.
type snapshotAnswer uint8

const (
	wantsMore snapshotAnswer = iota // send chunks from a given one on
	hasAll                          // complete, and the core has been told
	refuses                         // rejects this snapshot
	diskFull                        // no disk space; try again
)

// transmission is the transfer of a snapshot to a node, as the sender sees it.
type transmission struct {
	*snapshotCopy
	to *node
	// wanted reports whether the sender's core waits for the end of the transfer.
	wanted bool
	// answers counts the replies of the receiver. attempts counts the unanswered tries
	// since the last reply.
	answers, attempts int
	over              bool
}

const (
	maxChunks = 4
	// transmissionWindow is the number of chunks in flight.
	transmissionWindow = 2
	// transmissionTries is how often a sender retries before it gives up.
	transmissionTries = 6
)

// sendSnapshot sends a snapshot that the core has requested for a follower.
func (n *node) sendSnapshot(to *node) {
	n.w.stats.Snapshots.Needed++
	n.transmit(&transmission{to: to, wanted: true})
}

// sendExtraSnapshot sends a snapshot that was not requested. The receiver must detect
// whether it needs it.
func (n *node) sendExtraSnapshot(to *node) {
	n.w.stats.Snapshots.Extra++
	n.transmit(&transmission{to: to})
}

func (n *node) transmit(t *transmission) {
	term := n.core.Term()
	n.later(n.hostDelay(choiceSnapshot, n.w.faults.loadTicks), func() {
		if n.crashPoint(crashBeforeSnapshot) {
			return
		}
		// The snapshot may only contain entries that were committed up to the term of the
		// offer (see raft.Output). So it is useless if the node has lost leadership.
		if n.core.Role() != raft.Leader || n.core.Term() != term || n.machine.applied.Index == 0 {
			t.end(n)
			return
		}
		n.w.snapshots++
		t.snapshotCopy = &snapshotCopy{
			number: n.w.snapshots, from: n, term: term,
			snapshot: n.machine.snapshot(), state: n.machine.clone(),
			chunks: n.number(choiceChunks, 1, maxChunks, 1, func() int { return 1 + n.random.IntN(maxChunks) }),
		}
		n.w.oracle.checkSnapshot(n, t.snapshotCopy)
		n.w.note(n, "offers snapshot #%d (%s, %d chunks) to %s", t.number, t.snapshot, t.chunks, t.to.id)
		t.offer()
	})
}

// offer offers the snapshot, and retries until there is a reply.
func (t *transmission) offer() {
	t.carry(func() {
		a, chunk := t.to.offered(t.snapshotCopy)
		t.reply(a, chunk)
	})
	t.retryOrStop(t.offer)
}

// send sends some chunks. If no reply comes, it starts again with an offer.
func (t *transmission) send(chunk int) {
	for i := chunk; i < min(chunk+transmissionWindow, t.chunks); i++ {
		t.carry(func() {
			a, next := t.to.received(t.snapshotCopy, i)
			t.reply(a, next)
		})
	}
	t.retryOrStop(t.offer)
}

// carry sends something to the receiver.
func (t *transmission) carry(arrives func()) {
	t.from.w.network.carry(t.from, t.to, messageSnapshot, 0, func() { t.to.later(0, arrives) })
}

// reply sends the receiver's reply back.
func (t *transmission) reply(a snapshotAnswer, chunk int) {
	incarnation := t.from.incarnation
	t.from.w.network.carry(t.to, t.from, messageSnapshotAnswer, 0, func() {
		if t.from.incarnation == incarnation {
			t.from.later(0, func() { t.answered(a, chunk) })
		}
	})
}

func (t *transmission) answered(a snapshotAnswer, chunk int) {
	if t.over {
		return
	}
	t.answers++
	t.attempts = 0
	switch {
	case a == wantsMore && chunk < t.chunks:
		t.send(chunk)
	case a == diskFull:
		t.retryOrStop(t.offer)
	default:
		t.end(t.from)
	}
}

// retryOrStop calls again if no reply arrives in time, and ends the transfer after too
// many attempts.
func (t *transmission) retryOrStop(again func()) {
	answers := t.answers
	n := t.from
	n.later(n.time(choiceTimeout, ticks(3), func() Time { return ticks(2 + n.random.IntN(3)) }), func() {
		switch {
		case t.over || t.answers != answers:
		case t.attempts >= transmissionTries:
			t.from.w.stats.Snapshots.TimedOut++
			t.end(t.from)
		default:
			t.attempts++
			again()
		}
	})
}

// end ends the transfer and reports that to the core after a delay.
func (t *transmission) end(n *node) {
	t.over = true
	if !t.wanted {
		return
	}
	n.later(n.hostDelay(choiceReport, n.w.faults.reportTicks), func() {
		n.receive(func() { n.full.SnapshotSent(t.to.id) })
	})
}
