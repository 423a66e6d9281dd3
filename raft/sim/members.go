package sim

import (
	"errors"
	"slices"

	"balsa/raft"
)

// Operators change the membership of the cluster. They send their requests to the node
// that they believe to be the leader, and usually see the configuration that it has in
// force. Sometimes their information is out of date or wrong: an old configuration, a
// server that is dead, a disk that was replaced. The core must reject harmful changes,
// and survive those that it accepts.

// changeMembers makes an operator request a membership change.
func (w *world) changeMembers() {
	n := w.believedLeader()
	if !n.up {
		return
	}
	basis := n.full.Configuration()
	mistaken := w.operatorRandom.chance(w.faults.wrongStatus)
	if mistaken && w.operatorRandom.IntN(2) == 0 {
		basis = pick(w.operatorRandom, w.oracle.configurations...).IndexedConfiguration
	}
	if len(basis.Configuration.Members) == 0 {
		return // the node does not belong to any cluster yet
	}
	change, ok := w.randomChange(basis.Configuration, mistaken)
	if !ok {
		return
	}
	if w.operatorRandom.IntN(2) == 0 {
		change.BaseIndex = basis.Index
	}
	w.act(Action{Verb: Change, node: n.id, change: w.described(change)})
}

// ifFaultsContinue wraps an operator's request so that the node drops it if the faults
// have ended in the meantime. At their end, the simulator decides whether the cluster
// must recover without some of its servers. A later change must not make these servers
// necessary.
func (w *world) ifFaultsContinue(do func()) func() {
	return func() {
		if w.faultsActive {
			do()
		}
	}
}

// believedLeader picks a node that an operator believes to be the leader.
func (w *world) believedLeader() *node {
	if leaders := w.leaders(); len(leaders) > 0 && w.operatorRandom.chance(0.95) {
		return pick(w.operatorRandom, leaders...)
	}
	return pick(w.operatorRandom, w.nodes...)
}

// changeMembers requests a change from the core.
func (n *node) changeMembers(change raft.Change) {
	n.w.moved(Action{Verb: Change, node: n.id, change: n.w.described(change)})
	stats := &n.w.stats.Members
	before := n.full.Configuration().Configuration
	id, err := n.full.ChangeMembers(change)
	if err != nil {
		n.tells("refuses: %s", err)
	}
	n.w.note(n, "gets a membership change, set %s, remove %v: %s, %v", describe(change.Set), change.Remove, id, err)
	switch {
	case err == nil:
		n.w.oracle.checkAcceptedChange(n)
		stats.count(before, n.full.Configuration().Configuration, n.id)
	case errors.Is(err, raft.ErrNoLeader):
		stats.RefusedWrongServer++
	case errors.Is(err, raft.ErrChangePending):
		stats.RefusedPending++
	case errors.Is(err, raft.ErrLeaderNotReady):
		stats.RefusedTooNew++
	case errors.Is(err, raft.ErrConfigurationChanged):
		stats.RefusedOther++
	case errors.Is(err, raft.ErrNotCaughtUp):
		stats.RefusedNotCaughtUp++
	case errors.Is(err, raft.ErrNoLiveMajority):
		stats.RefusedNoMajority++
	case errors.Is(err, raft.ErrInvalidChange):
		stats.RefusedInvalid++
	}
}

func describe(members []raft.Member) string {
	return raft.Configuration{Members: members}.String()
}

// count counts the effects of a change that a leader has accepted.
func (s *MemberStatistics) count(before, after raft.Configuration, leader raft.NodeID) {
	changed := 0
	for _, m := range after.Members {
		old, known := before.Member(m.ID)
		switch {
		case !known:
			s.Added++
			changed++
			if slices.ContainsFunc(before.Removed, func(r raft.RemovedMember) bool { return r.ID == m.ID }) {
				s.Readded++
			}
		case m.Removing:
			s.Removed++
			changed++
			if m.ID == leader {
				s.LeaderRemoved++
			}
		case m.Voter && !old.Voter:
			s.Promoted++
			changed++
		case !m.Voter && old.Voter:
			s.Demoted++
			changed++
			if m.ID == leader {
				s.LeaderDemoted++
			}
		}
	}
	for _, m := range before.Members {
		if _, stays := after.Member(m.ID); !stays {
			s.Removed++
			changed++
		}
	}
	if changed > 1 {
		s.MultiServer++
	}
}

// randomChange draws a change of a configuration. Normally, an operator first removes
// members whose disks are gone and then adjusts the number of voters to a target. With
// wrong information, any change is possible.
func (w *world) randomChange(c raft.Configuration, mistaken bool) (raft.Change, bool) {
	r := w.operatorRandom
	var voters, learners, gone []raft.Member
	for _, m := range c.Members {
		switch {
		case !w.node(m.ID).is(m):
			gone = append(gone, m)
		case m.Voter:
			voters = append(voters, m)
		default:
			learners = append(learners, m)
		}
	}
	var outsiders []*node
	for _, n := range w.nodes {
		if _, known := c.Member(n.id); !known && !c.WasRemoved(n.id, n.instance) {
			outsiders = append(outsiders, n)
		}
	}
	if r.IntN(8) == 0 {
		w.targetVoters = 1 + r.IntN(min(7, len(w.nodes)))
	}
	switch {
	case mistaken:
		return w.mistakenChange(c, outsiders)
	case len(gone) > 0 && r.IntN(4) > 0:
		return raft.Change{Remove: []raft.NodeID{pick(r, gone...).ID}}, true
	case r.IntN(5) == 0:
		return w.changeOfSeveral(voters, learners, outsiders)
	case len(voters) < w.targetVoters && len(learners) > 0 && r.IntN(4) > 0:
		return raft.Change{Set: []raft.Member{withVote(pick(r, learners...), true)}}, true
	case len(voters) < w.targetVoters && len(outsiders) > 0:
		return raft.Change{Set: []raft.Member{pick(r, outsiders...).member(false)}}, true
	case len(voters) > w.targetVoters && r.IntN(2) == 0:
		return raft.Change{Set: []raft.Member{withVote(pick(r, voters...), false)}}, true
	case len(voters) > w.targetVoters:
		return raft.Change{Remove: []raft.NodeID{pick(r, voters...).ID}}, true
	case len(learners) > 0 && r.IntN(2) == 0:
		return raft.Change{Remove: []raft.NodeID{pick(r, learners...).ID}}, true
	}
	return raft.Change{}, false
}

func withVote(m raft.Member, votes bool) raft.Member {
	return raft.Member{ID: m.ID, Instance: m.Instance, Voter: votes}
}

// changeOfSeveral changes several members at once.
func (w *world) changeOfSeveral(voters, learners []raft.Member, outsiders []*node) (raft.Change, bool) {
	var change raft.Change
	r := w.operatorRandom
	for _, m := range voters {
		switch r.IntN(6) {
		case 0:
			change.Set = append(change.Set, withVote(m, false))
		case 1:
			change.Remove = append(change.Remove, m.ID)
		}
	}
	for _, m := range learners {
		switch r.IntN(6) {
		case 0, 1, 2:
			change.Set = append(change.Set, withVote(m, true))
		case 3:
			change.Remove = append(change.Remove, m.ID)
		}
	}
	for _, n := range outsiders {
		if r.IntN(4) == 0 {
			change.Set = append(change.Set, n.member(false))
		}
	}
	return change, len(change.Set)+len(change.Remove) > 0
}

// unknownDisk is the number of a disk that no node ever has.
const unknownDisk = 9999

// mistakenChange returns a change that is based on wrong information: it removes a
// healthy server, keeps a dead one, or adds one that was removed.
func (w *world) mistakenChange(c raft.Configuration, outsiders []*node) (raft.Change, bool) {
	r := w.operatorRandom
	chosen := pick(r, w.nodes...)
	switch r.IntN(7) {
	case 0: // one that is believed to be dead
		return raft.Change{Remove: []raft.NodeID{pick(r, c.Members...).ID}}, true
	case 1: // a voter that was not a learner first
		return raft.Change{Set: []raft.Member{chosen.member(true)}}, true
	case 2: // with a disk that it no longer has, or never had
		m := chosen.member(r.IntN(2) == 0)
		m.Instance = diskName(m.ID, max(1, chosen.disks-1))
		if chosen.disks == 1 {
			m.Instance = diskName(m.ID, unknownDisk)
		}
		return raft.Change{Set: []raft.Member{m}}, true
	case 3: // all new servers
		change := raft.Change{}
		for _, n := range outsiders {
			change.Set = append(change.Set, n.member(false))
		}
		return change, len(outsiders) > 0
	case 4, 5: // all but the leader and a voter that is down or gone
		kept := slices.IndexFunc(c.Members, func(m raft.Member) bool {
			return m.Voter && (!w.node(m.ID).up || !w.node(m.ID).is(m))
		})
		if kept < 0 {
			return raft.Change{}, false
		}
		var change raft.Change
		leader := w.leader()
		for i, m := range c.Members {
			if i != kept && (leader == nil || m.ID != leader.id) {
				change.Remove = append(change.Remove, m.ID)
			}
		}
		return change, len(change.Remove) > 0
	default: // a member that may have been removed since
		return raft.Change{Set: []raft.Member{withVote(pick(r, c.Members...), true)}}, true
	}
}

// transferLeadership makes an operator request a transfer of leadership. The target may
// be down, not a voter, or the leader itself.
func (w *world) transferLeadership() {
	n := w.believedLeader()
	if !n.up {
		return
	}
	to := raft.None
	if w.operatorRandom.IntN(4) > 0 {
		to = pick(w.operatorRandom, w.voters()...).id
	}
	if w.operatorRandom.IntN(8) == 0 {
		to = pick(w.operatorRandom, w.nodes...).id
	}
	w.act(Action{Verb: Transfer, node: n.id, peer: to})
}

func (n *node) transferLeadership(to raft.NodeID) {
	err := n.full.TransferLeadership(to)
	n.w.note(n, "gets a request to transfer leadership to %s: %v", to, err)
	if err != nil {
		n.tells("%v", err)
		n.w.stats.Transfers.Refused++
	}
}

// wipe makes a node lose its disk. It restarts with an empty one, as a new server with
// the old ID. This happens only if the cluster can recover from the loss: a lost majority
// needs manual repair.
func (w *world) wipe(n *node) {
	rest := slices.DeleteFunc(slices.Clone(w.nodes), func(other *node) bool { return other == n })
	if !w.oracle.canRecover(rest) {
		return
	}
	if n.up {
		n.crash("loses its disk")
	} else {
		w.note(n, "loses its disk")
	}
	w.stats.Members.Wipes++
	w.oracle.recordWipe(n)
	n.newDisk()
}
