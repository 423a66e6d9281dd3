package rpc

import "balsa/raft"

// If connections are scarce, voters come first, because the cluster stops without them. Learners come
// next, and then strangers: nodes that want to join, and any other process that passes the handshake.

// maxStrangers limits the connections of strangers, however many the members may have.
const maxStrangers = 128

// tooManyMembers is the remedy if members have used up a limit.
const tooManyMembers = "remove learners, or allow that node more open files (ulimit -n, or rpc.Limits.Connections in your own program)"

// makePlace closes another connection if in would exceed a limit, or else refuses in. A stranger
// replaces the oldest stranger, so that idle processes cannot keep out a node that wants to join.
// Roles change, so they are looked up each time. The caller must hold a.mu.
func (a *inboundConnections) makePlace(in *inbound) *Refusal {
	t := in.t
	member, _ := t.config.IsMember(in.peer)
	full := len(a.known) >= t.limits.Connections
	if member && !full {
		return nil
	}
	var strangers, learners []*inbound
	for _, other := range a.known {
		if member, _ := t.config.IsMember(other.peer); !member {
			strangers = append(strangers, other)
		} else if !t.config.IsVoter(other.peer.Node) {
			learners = append(learners, other)
		}
	}
	if !full && len(strangers) < maxStrangers {
		return nil
	}
	if len(strangers) > 0 {
		a.evict(strangers[0], refuse(TooManyConnections,
			"node %s can keep only %d connections from nodes that are not members; check which processes connect to it", t.config.Node, len(strangers)))
		return nil
	}
	refusal := refuse(TooManyConnections, "node %s already has the maximum of %d connections from members; %s",
		t.config.Node, t.limits.Connections, tooManyMembers)
	if !member || !t.config.IsVoter(in.peer.Node) || len(learners) == 0 {
		return refusal
	}
	a.evict(learners[0], refusal)
	return nil
}

func (a *inboundConnections) evict(victim *inbound, reason *Refusal) {
	a.delete(victim)
	victim.disconnectReason.CompareAndSwap(nil, reason)
	victim.fail(reason)
}

// reserveOutgoing counts a connection for Raft messages to a peer until release is called. It refuses
// too many to learners, because a leader without file descriptors could reach neither voters nor its files.
func (t *Transport) reserveOutgoing(to raft.NodeID) (release func(), err error) {
	if t.config.IsVoter(to) {
		return func() {}, nil
	}
	release = func() { t.toLearners.Add(-1) }
	if limit := t.limits.Connections / 2; t.toLearners.Add(1) > int64(limit) {
		release()
		return nil, refuse(TooManyConnections, "node %s already has the maximum of %d connections to learners; %s", t.config.Node, limit, tooManyMembers)
	}
	return release, nil
}
