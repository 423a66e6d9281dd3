package raft

// QuietTicks returns how many of the next calls of [Core.Tick] would only advance the time,
// if the host calls nothing else in between. A host can sleep for one tick more than that,
// and then pass all of these ticks at once. So a cluster at rest needs little CPU time.
//
// The result may be too low. If the core waits for anything but a timeout, it is 0.
func (c *Core) QuietTicks() int {
	if c.hardStateDirty || c.log.needsWrite() || c.room != RoomForAll {
		return 0
	}
	next := c.now + uint64(max(c.electionTimeout-c.electionElapsed, 1))
	if c.role == Leader {
		if !c.atRest() {
			return 0
		}
		// The shortest election timeout is early enough, whichever one tickLeader waits for.
		next = min(c.now+uint64(c.cfg.HeartbeatTicks-c.heartbeatElapsed), c.lastContact()+uint64(c.cfg.ElectionTicks))
	}
	if len(c.forwardedReads.waiting) > 0 {
		next = min(next, c.expiryOf(c.forwardedReads.waiting[0]))
	}
	return int(max(next, c.now+1) - c.now - 1)
}

// atRest reports whether a leader only has to send heartbeats, as far as it knows.
func (c *Core) atRest() bool {
	if c.transfer.to != None || len(c.reads.confirming) > 0 || c.diskCheck.entry > c.log.durable {
		return false
	}
	for _, p := range c.peers {
		if p.state == needsSnapshot || p.room != RoomForAll || p.flow.commitSent < c.commitIndex || p.flow.sentIn(c.now) {
			return false
		}
	}
	return true
}
