package raft

import "slices"

// Hints of the host about its connections. They only change when elections start; Raft's
// guarantees do not depend on them.

// ConnectionLost tells the core that the connection to a server broke. It is a hint. If
// it is wrong, an election may start too early or entries may be sent twice, but Raft's
// guarantees hold.
func (c *Core) ConnectionLost(id NodeID) {
	switch {
	case c.role == Leader && c.peers[id] != nil:
		c.peers[id].connectionLost()
	case c.role == Follower && c.leader == id && c.mayCampaign():
		c.leaderLost("connection to the leader lost")
		c.electionTimeout = min(c.electionTimeout, c.electionElapsed+1+c.turn(id)*c.turnTicks())
	}
}

// turnTicks returns the time between two followers' turns. The earlier follower needs a head
// start of up to one round trip, and an election timeout lasts about ten round trips (§5.6).
func (c *Core) turnTicks() int { return max(2, c.cfg.ElectionTicks/8) }

// turn returns the number of followers that start an election before this one when all
// of them lose the connection to the leader. The leader's process has probably died, so
// they need not wait for the rest of the election timeout. But all of them notice it at
// the same moment, and would split the vote if they started together (§5.2). So they
// take turns, in the order of their IDs.
func (c *Core) turn(leader NodeID) int {
	followers := slices.DeleteFunc(c.otherVoters(), func(id NodeID) bool { return id == leader })
	before, _ := slices.BinarySearch(followers, c.id)
	return before
}

// Receiving tells the core that a part of a message from a server has arrived, and the
// rest has not. If that server is the leader, it is alive, and the election timer is
// reset. Otherwise a large AppendEntries on a slow connection, together with the heartbeats
// behind it, would take longer than an election timeout.
//
// The follower cannot reply to the message before it is complete. Without any reply, the
// leader would step down. So it gets an empty one, which neither accepts nor rejects
// entries.
//
// The leader's replies to forwarded reads also wait behind the message. Their timeouts restart, too.
func (c *Core) Receiving(from NodeID) {
	if c.role == Follower && c.leader == from {
		c.resetElectionTimer()
		for i := range c.forwardedReads.waiting {
			c.forwardedReads.waiting[i].since = c.now
		}
		c.send(from, &AppendEntriesReply{Round: c.leaderRound, Room: c.room})
	}
}
