package raft

import "slices"

// Linearizable reads without a log entry (§8, thesis 6.4). A read takes four steps:
//
//  1. The leader waits until an entry of its own term is committed. Only then is its
//     commitIndex at least as high as that of all earlier leaders.
//  2. It takes its commitIndex as the read index.
//  3. It confirms that it was still the leader at that time, with a round of messages
//     that begins after the read has arrived.
//  4. The server that serves the read waits until its state machine has applied the
//     entry at the read index. This step is the host's: see ReadResult.
//
// Any server can serve reads: a follower asks the leader for the read index, and then
// reads from its own state machine.
//
// Pitfall 69 cannot happen here: there are no leases, so no read depends on a clock.
// docs/architecture.md gives the reasons.

// leaderReads are the reads that a leader has accepted and not answered.
type leaderReads struct {
	// waiting are the reads without a read index.
	waiting []read
	// confirming are the reads that wait for the replies to their round, oldest round
	// first.
	confirming []readBatch
}

// read is a read of this server's own clients, or of a follower.
type read struct {
	id   uint64
	from NodeID
}

// readBatch is a group of reads with the same read index and round.
type readBatch struct {
	round uint64
	index Index
	reads []read
	began uint64 // the tick in which the round began
}

// forwardedRead is a read that a follower has sent to its leader.
type forwardedRead struct {
	id      uint64
	expires uint64 // the tick at which it fails
	// committed is the commitIndex when the read arrived. The read index cannot be lower.
	committed Index
}

// ReadIndex requests an index at which a read that arrives now can be served. The
// result appears in a later [Output].Reads with the same id. The read fails if no
// leader is known, if the leader changes, or if the leader does not reply in time.
// Every id must be unique in the cluster, even across restarts. Otherwise a late reply
// to an earlier read could be taken for the reply to this one.
func (c *Core) ReadIndex(id uint64) {
	switch {
	case c.role == Leader:
		c.reads.waiting = append(c.reads.waiting, read{id, c.id})
	case c.leader != None:
		c.forwardRead(&ReadIndex{ID: id})
	default:
		c.readFailed(id)
	}
}

// forwardRead sends a read to the leader.
func (c *Core) forwardRead(request *ReadIndex) {
	c.forwardedReads = append(c.forwardedReads, forwardedRead{request.ID, c.now + uint64(c.cfg.ElectionTicks), c.commitIndex})
	c.send(c.leader, request)
}

// handleReadIndex accepts a read from a follower.
func (c *Core) handleReadIndex(m Message, request *ReadIndex) {
	if c.role != Leader {
		c.ignore(m, "not leading")
		return
	}
	c.reads.waiting = append(c.reads.waiting, read{request.ID, m.From})
}

// startReads assigns a read index and a new round to the waiting reads. It does nothing
// while an earlier round is in progress: reads that arrive in the meantime share the
// next round.
func (c *Core) startReads() {
	if len(c.reads.waiting) == 0 || len(c.reads.confirming) > 0 {
		return
	}
	if term, _ := c.log.term(c.commitIndex); term != c.currentTerm { // rule:read.ownterm thesis 6.4
		return
	}
	c.reads.confirming = append(c.reads.confirming, readBatch{
		round: c.round + 1,   // rule:read.quorum thesis 6.4
		index: c.commitIndex, // rule:read.index thesis 6.4
		reads: c.reads.waiting,
		began: c.now,
	})
	c.reads.waiting = nil
	c.beginReadRound()
}

// readsConfirmed answers the reads whose round a quorum has replied to.
func (c *Core) readsConfirmed(echoed uint64) {
	n := 0
	for ; n < len(c.reads.confirming) && c.reads.confirming[n].round <= echoed; n++ {
		batch := c.reads.confirming[n]
		c.trace(Event{Kind: EventReadConfirmed, Last: batch.index})
		for _, r := range batch.reads {
			c.answerRead(r, batch.index)
		}
	}
	c.reads.confirming = slices.Delete(c.reads.confirming, 0, n)
}

func (c *Core) answerRead(r read, index Index) {
	if r.from == c.id {
		c.out.Reads = append(c.out.Reads, ReadResult{ID: r.id, Index: index})
	} else {
		c.send(r.from, &ReadIndexReply{ID: r.id, Index: index})
	}
}

// handleReadIndexReply handles the leader's answer to a forwarded read.
func (c *Core) handleReadIndexReply(m Message, reply *ReadIndexReply) {
	i := slices.IndexFunc(c.forwardedReads, func(f forwardedRead) bool { return f.id == reply.ID })
	if i < 0 {
		c.ignore(m, "no such read in progress")
		return
	}
	c.forwardedReads = slices.Delete(c.forwardedReads, i, i+1)
	// The read index is committed, so commitIndex can advance to it, as far as this log
	// is known to equal the leader's. The read then need not wait for the next
	// AppendEntries.
	c.commitTo(min(reply.Index, c.verifiedIndex))
	// The read waits until its index is applied, and commitIndex advances only over verified
	// entries. But those committed earlier may differ from this leader's: see diverged.go.
	if c.verifiedIndex < reply.Index && reply.Index <= c.commitIndex { // rule:read.verified balsa
		c.readFailed(reply.ID)
		return
	}
	c.out.Reads = append(c.out.Reads, ReadResult{ID: reply.ID, Index: reply.Index})
}

// expireForwardedReads fails the reads that the leader has not answered in time. The
// request or the reply was probably lost.
func (c *Core) expireForwardedReads() {
	n := 0
	for ; n < len(c.forwardedReads) && c.forwardedReads[n].expires <= c.now; n++ {
		c.readFailed(c.forwardedReads[n].id)
	}
	c.forwardedReads = slices.Delete(c.forwardedReads, 0, n)
}

// failReads fails all reads in progress, because the leader that would have confirmed
// them no longer leads.
func (c *Core) failReads() {
	for _, f := range c.forwardedReads {
		c.readFailed(f.id)
	}
	for _, batch := range c.reads.confirming {
		c.failOwnReads(batch.reads)
	}
	c.failOwnReads(c.reads.waiting)
	c.forwardedReads, c.reads = nil, leaderReads{}
}

// failOwnReads fails the reads of this server's own clients. Followers fail theirs
// themselves when they learn that the leader has changed.
func (c *Core) failOwnReads(reads []read) {
	for _, r := range reads {
		if r.from == c.id {
			c.readFailed(r.id)
		}
	}
}

func (c *Core) readFailed(id uint64) {
	c.out.Reads = append(c.out.Reads, ReadResult{ID: id, Failed: true})
}
