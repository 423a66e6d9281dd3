package judge

import (
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// A leader may step down if it has not heard from a majority for an election timeout (CheckQuorum, thesis 6.2).
// Some cases keep a majority from it for that long, and must go on without it.

// heartbeatsPerTimeout is the number of heartbeats that take at least an election timeout.
const heartbeatsPerTimeout = (electionTicks + heartbeatTicks - 1) / heartbeatTicks

// longTime is a number of heartbeats. A server does not know its host, so its timeout may be that of package node,
// which has up to 100 heartbeats.
const longTime = 105

var (
	keepsLeading = &rule{2, "A leader steps down only for a newer term, or if no majority has replied for an " +
		"election timeout (CheckQuorum, chapter 8). In this check, that is at least 4 calls of HeartbeatTimeout. " +
		"A rejection is a reply, too, and each new leader counts from 0."}
	leadsOnce = &rule{2, "A leader that steps down becomes a follower. It can lead again only " +
		"in a new term, because the votes of the old one have been used."}
	heedsCandidates = &rule{2, "A server adopts the newer term of a RequestVote, even if it leads or has just " +
		"heard from a leader. Chapter 8 shows that it is safe to ignore such a request, but the course leaves that " +
		"rule out, as it does PreVote."}
)

// contact is what a leader has heard in its term.
type contact struct {
	term raft.Term
	// again is set if the server has led this term before.
	again bool
	// heartbeats counts its heartbeats, and replied has that count at each follower's latest reply.
	heartbeats int
	replied    map[raft.NodeID]int
	// stepDown is the step in which it has stepped down without seeing a newer term, or 0.
	stepDown int
}

// trackContact brings c.contacts up to date after a step.
func (s step) trackContact() {
	if s.now == nil {
		return
	}
	leader, leads := s.c.contacts[s.now.ID], s.now.Role == raft.Leader
	if leader != nil && s.move.verb == sim.Ticks {
		leader.heartbeats++
	}
	switch led := s.before.Role == raft.Leader; {
	case leads && !led:
		s.c.contacts[s.now.ID] = &contact{
			term:    s.now.CurrentTerm,
			again:   leader != nil && leader.term == s.now.CurrentTerm,
			replied: map[raft.NodeID]int{},
		}
	case leads && s.move.kind == appendReply && s.received.Term == s.now.CurrentTerm:
		leader.replied[s.received.From] = leader.heartbeats
	case led && !leads && s.received.Term <= s.before.CurrentTerm:
		leader.stepDown = len(s.c.moves)
	case !leads && s.now.CurrentTerm > s.before.CurrentTerm:
		delete(s.c.contacts, s.now.ID)
	}
}

// stepDownOf returns the step in which a leader has stepped down without seeing a newer term, or 0.
// silence is the number of its heartbeats since it had last heard from a majority.
func (c *cluster) stepDownOf(id raft.NodeID) (step, silence int) {
	leader := c.contacts[id]
	if leader == nil || leader.stepDown == 0 {
		return 0, 0
	}
	silences := []int{0} // its own
	for _, peer := range c.nodes {
		if peer != id {
			silences = append(silences, leader.heartbeats-leader.replied[peer])
		}
	}
	slices.Sort(silences)
	return leader.stepDown, silences[len(silences)/2]
}

// hasLostMajority reports whether a leader has stepped down as CheckQuorum allows.
func (c *cluster) hasLostMajority(id raft.NodeID) bool {
	_, silence := c.stepDownOf(id)
	return silence >= heartbeatsPerTimeout
}

// checkStepDown finds a leader that steps down sooner than CheckQuorum allows.
func (s step) checkStepDown() *failure {
	if s.now == nil {
		return nil
	}
	step, silence := s.c.stepDownOf(s.now.ID)
	if step != len(s.c.moves) || silence >= heartbeatsPerTimeout {
		return nil
	}
	return s.here(keepsLeading.broken("%s steps down, although it has seen no newer term, and it last heard from a "+
		"majority only %d heartbeat(s) ago", s.now.ID, silence), changes(role))
}

// reelect lets a leader that has lost its majority win a new term, with the votes of some servers.
func (c *cluster) reelect(id raft.NodeID, group ...raft.NodeID) {
	if c.hasLostMajority(id) {
		c.act(sim.Timeout, id)
		c.settle(group...)
		c.expect(c.leads(id), wins, "%s has stepped down, and does not win the next election", id)
	}
}

// cutOff lets a leader hear nothing until it steps down, or for so long that it never will.
func (c *cluster) cutOff(leader raft.NodeID) {
	for range longTime {
		c.heartbeat(leader)
	}
	c.delay()
}

// leadsForLong checks that a leader stays while the smallest majority replies.
func leadsForLong(c *cluster) {
	c.elect(n1, n2)
	c.commit(n1, n2)
	for range longTime {
		c.heartbeat(n1)
		c.settle(n1, n2)
	}
}

// sticksToLeader reports whether a server has ignored a RequestVote, perhaps because it knows a leader.
func (s step) sticksToLeader() bool {
	before, now := &s.before, s.now
	hasHeard := slices.ContainsFunc(s.c.moves, func(m move) bool { return m.kind == appendEntries && m.to == now.ID })
	return s.move.kind == requestVote && (before.Role == raft.Leader || before.Role == raft.Follower && hasHeard) &&
		now.CurrentTerm == before.CurrentTerm && now.Role == before.Role && !s.grants()
}
