package raft

// Rounds of messages, with which a leader confirms that it still leads.
//
// The leader numbers its rounds. Every AppendEntries carries the number of the latest
// round, and every reply repeats it. When a quorum has replied to round r, no other leader
// had been elected when round r began. So the reads that arrived before can be answered
// (thesis 6.4).
//
// It is not enough to count all replies that arrive after a read. A reply may belong to a
// message that was sent before the read arrived, and another leader may have been elected
// in between. Round numbers are unique within a term, and [Core.Step] drops replies of
// other terms, so a late reply confirms only its own round.

// beginRound begins a new round: the next TakeOutput sends every member an AppendEntries,
// with or without entries.
func (c *Core) beginRound() {
	for _, p := range c.peers {
		p.heartbeatDue = true
	}
	c.nextRound()
}

// nextRound numbers the messages from now on.
func (c *Core) nextRound() {
	c.round++
	c.finishReads() // a leader that is the only voter needs no replies
}

// noteRound records that a follower has replied to a round. Replies to a round that is already
// confirmed change nothing.
func (c *Core) noteRound(p *progress, round uint64) {
	if round > c.confirmedRound() {
		p.round = max(p.round, round)
		c.finishReads()
	}
}

// confirmedRound returns the latest round to which a quorum has replied.
func (c *Core) confirmedRound() uint64 {
	return c.quorum.quorumValue(func(id NodeID) uint64 {
		if id == c.id {
			return c.round
		}
		if p := c.peers[id]; p != nil {
			return p.round
		}
		return 0
	})
}

// lastContact returns the latest tick since which a quorum has replied to this leader
// (CheckQuorum, thesis 6.2). Unlike for reads, every reply of this term counts: it proves
// that its sender follows this leader, or did so until a moment ago.
func (c *Core) lastContact() uint64 {
	return c.quorum.quorumValue(func(id NodeID) uint64 {
		if id == c.id {
			return c.now
		}
		if p := c.peers[id]; p != nil {
			return p.lastReply
		}
		return 0
	})
}
