package raft

// Rounds with fewer messages, for reads. Waking up an idle follower takes more CPU time than many
// reads, and the replies of a quorum are enough. So a round that only confirms reads goes to the
// quorum that was the first to reply to the latest round. With beginRound in its place, reads would
// be just as correct.

// beginReadRound begins a round with these servers. No other server has progress.round at the
// latest round, because noteRound ignores later replies.
func (c *Core) beginReadRound() {
	if c.confirmedRound() < c.round {
		c.beginRound()
		return
	}
	for _, p := range c.peers {
		p.heartbeatDue = p.heartbeatDue || p.round == c.round
	}
	c.nextRound()
}

// repeatSlowReadRound begins a round with every member if the latest round is one of
// beginReadRound, and has not been confirmed for a whole tick.
func (c *Core) repeatSlowReadRound() {
	if len(c.reads.confirming) > 0 && c.reads.round == c.round && c.now > c.reads.began+1 {
		c.beginRound()
	}
}
