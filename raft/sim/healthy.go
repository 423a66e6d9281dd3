package sim

import (
	"slices"

	"balsa/raft"
)

// What a recovered cluster must be able to do: ignore false notifications, transfer
// leadership, survive a failed transfer, and change its members.

// checkFalseHints checks that false notifications of a lost connection do not depose a leader
// that the others can hear.
func (w *world) checkFalseHints(group []*node) {
	leaders, pause := w.stats.Leaders, 2*w.timeout()
	for range 3 {
		if w.failure != nil {
			return
		}
		n, leader := group[w.choose(len(group))], w.leader()
		if n != leader {
			n.receive(func() { n.full.ConnectionLost(leader.id) })
		}
		w.until(w.now+pause, nil)
	}
	if w.stats.Leaders > leaders {
		w.violated(liveness, "a server that only believed the leader to be dead has deposed it")
	}
}

// checkTransfer checks that a leader transfers leadership to another voter within an
// election timeout, and that the cluster then follows it.
func (w *world) checkTransfer(group []*node) {
	if w.failure != nil {
		return
	}
	leader := agreedLeader(group)
	if leader == nil { // checkQuiet cannot detect this if, for example, the others are learners
		w.notLiveViolation("some members no longer follow the leader", w.noRemainingFaults())
		return
	}
	var others []*node
	for _, n := range group {
		if m, _ := leader.view.log.InForce().Configuration.Member(n.id); m.Voter && n != leader {
			others = append(others, n)
		}
	}
	if len(others) == 0 {
		return
	}
	to := others[w.choose(len(others))]
	leader.receive(func() { leader.transferLeadership(to.id) })
	if !w.until(w.now+w.timeout(), func() bool { return agreedLeader(group) == to }) {
		w.notLiveViolation("leadership was not transferred from "+leader.id.String()+" to "+to.id.String(), w.noRemainingFaults())
	}
}

// checkTransferToDownNode requests a transfer to a voter that is down. The leader must give
// up after an election timeout and continue.
func (w *world) checkTransferToDownNode(remaining remainingFaults) {
	leader := w.leader()
	if w.failure != nil || leader == nil {
		return
	}
	lost := slices.DeleteFunc(w.voters(), func(n *node) bool { return !slices.Contains(remaining.down, n) })
	if len(lost) == 0 {
		return
	}
	leader.receive(func() { leader.transferLeadership(lost[0].id) })
	w.until(w.now+w.timeout()+3*oneTick, nil)
	w.checkProgress(remaining)
}

// checkChange checks that a healthy cluster can change its members: it removes a member
// whose disk is gone, adds a server, or demotes a voter. After that, the cluster must
// work as before.
func (w *world) checkChange(remaining remainingFaults) {
	if w.failure != nil {
		return
	}
	leader := w.leader()
	c := leader.view.log.InForce()
	change := raft.Change{BaseIndex: c.Index}
	gone := slices.IndexFunc(c.Configuration.Members, func(m raft.Member) bool { return !w.node(m.ID).is(m) })
	newNode := slices.IndexFunc(w.nodes, func(n *node) bool {
		_, known := c.Configuration.Member(n.id)
		return !known && !c.Configuration.WasRemoved(n.id, n.instance)
	})
	voters := c.Configuration.Voters()
	switch {
	case gone >= 0:
		change.Remove = []raft.NodeID{c.Configuration.Members[gone].ID}
	case newNode >= 0:
		change.Set = []raft.Member{w.nodes[newNode].member(false)}
	case len(voters) > 1:
		m, _ := c.Configuration.Member(voters[w.choose(len(voters))])
		change.Set = []raft.Member{withVote(m, false)}
	default:
		return
	}
	done := func() bool {
		newest := w.oracle.newestConfiguration()
		return newest.Index > c.Index && !newest.Configuration.Joint()
	}
	// A leader that was just elected rejects the first attempt.
	for deadline := w.now + 4*w.timeout(); !w.until(min(deadline, w.now+2*oneTick), done) && w.failure == nil; {
		if w.now >= deadline {
			w.notLiveViolation("a membership change did not complete", remaining)
			return
		}
		if leader.view.log.InForce().Index == c.Index {
			leader.receive(func() { leader.changeMembers(change) })
		}
	}
	w.checkProgress(remaining)
}
