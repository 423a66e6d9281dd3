package judge

import (
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// The cases lose and repeat messages with these methods. They expect no particular message, because
// a leader may send at once or with its next heartbeat, and may send entries or a snapshot.

// between returns the messages in flight on a link that are not late.
func (c *cluster) between(from, to raft.NodeID) []*flight {
	return slices.DeleteFunc(slices.Clone(c.flights), func(f *flight) bool { return f.From != from || f.To != to || f.late })
}

// outgoing returns a leader's messages to a follower, after a heartbeat if there are none yet.
func (c *cluster) outgoing(leader, follower raft.NodeID) []*flight {
	if len(c.between(leader, follower)) == 0 {
		c.heartbeat(leader)
	}
	return c.between(leader, follower)
}

// ask delivers a leader's messages to a follower, and returns the replies, which are still in flight.
func (c *cluster) ask(leader, follower raft.NodeID) []*flight {
	c.handle(sim.Deliver, c.outgoing(leader, follower)...)
	return c.between(follower, leader)
}

func (c *cluster) deliverTwice(messages ...*flight) {
	c.handle(sim.Copy, messages...)
	c.handle(sim.Deliver, messages...)
}

// repeatReplies lets a leader hear only from one follower, which replies to several messages. Each
// reply arrives twice.
func (c *cluster) repeatReplies(leader, follower raft.NodeID) {
	for range 2 {
		c.deliverTwice(c.ask(leader, follower)...)
	}
}

// fault disturbs the messages between a leader and a follower.
type fault func(c *cluster, leader, follower raft.NodeID)

func loseRequests(c *cluster, leader, follower raft.NodeID) {
	c.handle(sim.Lose, c.outgoing(leader, follower)...)
}

func loseReplies(c *cluster, leader, follower raft.NodeID) {
	c.handle(sim.Lose, c.ask(leader, follower)...)
}
