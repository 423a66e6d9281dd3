package sim

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// The oracle determines quorums independently, from its knowledge of every disk.

// withoutOldVoters returns the configuration that follows a joint one: without its old
// voters.
func withoutOldVoters(c raft.Configuration) raft.Configuration {
	members := slices.Clone(c.Members)
	for i := range members {
		members[i].OldVoter = false
	}
	return raft.Configuration{Members: members}
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

// holder returns a function that reports whether a member's disk holds the log up to
// index i, or has lost it while its server still votes as if it held it.
func (o *oracle) holder(i raft.Index, chain uint64) func(raft.Member) bool {
	return func(m raft.Member) bool {
		if n := o.w.node(m.ID); n.up && n.full == nil { // a student's Save counts as done when it returns
			return n.view.log.Holds(i, chain)
		}
		return o.countsOn(m, i, chain)
	}
}

// checkCommitQuorum checks that the entry that a leader commits is on the disks of a quorum of
// its configuration. Learners do not count.
func (o *oracle) checkCommitQuorum(n *node, i raft.Index, chain uint64) {
	c, before, holds := n.view.log.InForce().Configuration, n.view.before(), o.holder(i, chain)
	// When a leader commits a configuration, it may append the next one in the same turn,
	// and use that one for the rest of the turn. If the turn covers many messages, the
	// leader may even be deposed in it and lose the new configuration again.
	if !check.Quorum(c, holds) && !check.Quorum(before, holds) && !(n.view.committedBefore(i) && check.Quorum(withoutOldVoters(before), holds)) {
		o.about(subject{server: n.id, term: n.view.leads}, 0)("Durability", "%s commits %s, which is not on a quorum of the disks of %s", n.id, n.view.log.ID(i), c)
	}
}

// checkElectionQuorum checks that a leader has the votes of a quorum.
func (o *oracle) checkElectionQuorum(n *node, term raft.Term) {
	c := n.view.log.InForce().Configuration
	votes := func(m raft.Member) bool { return includes(o.votes[vote{m.Instance, term}], n.id) }
	// A server that has processed nothing for a long time may be elected and deposed in the
	// same turn. The next leader's configuration may then be in force already.
	deposed := n.view.leads != term
	if !check.Quorum(c, votes) && !(deposed && check.Quorum(n.view.before(), votes)) {
		o.violated("Election Quorum", "%s leads term %d without the votes of a quorum of %s", n.id, term, c)
	}
}

// checkCampaign checks that a server that starts an election is a voter, with its current
// disk, in the newest configuration that it knows to be committed, or in a later one
// (thesis 4.2.2).
func (o *oracle) checkCampaign(n *node) {
	v := &n.view
	// Its log may have changed in this turn, before or after the election began.
	for _, configurations := range [][]raft.IndexedConfiguration{v.log.Configurations, v.began.configurations} {
		for len(configurations) > 1 && configurations[1].Index <= v.began.commit {
			configurations = configurations[1:]
		}
		for _, c := range configurations {
			if m, _ := c.Configuration.Member(n.id); (m.Voter || m.OldVoter) && n.is(m) {
				return
			}
		}
	}
	o.violated("Campaign", "%s starts an election, but is not a voter in any configuration that may be in force: %s", n.id, v.log.InForce().Configuration)
}

// checkStepDown checks that a leader steps down when it has committed a configuration in which
// it is not a voter (§6).
func (o *oracle) checkStepDown(n *node) {
	c := n.view.log.InForce()
	if m, _ := c.Configuration.Member(n.id); c.Index <= n.view.commit && !m.Voter && !m.OldVoter {
		o.violated("Retirement", "%s still leads term %d, but is not a voter in %s (entry %d), which it has committed", n.id, n.view.leads, c.Configuration, c.Index)
	}
}

// checkCommittedHeld checks that the committed log remains on enough disks: on a quorum of the
// newest committed configuration, of the one that follows it, or, if the newest one is
// joint, of its new voters. A leader that has committed the joint configuration commits
// later entries with the new voters alone. The entry that ends the joint configuration
// may then be lost with the leader, but no server is elected without a majority of the
// new voters.
func (o *oracle) checkCommittedHeld(l *committedLog, why string) {
	i, newest := l.history.Last(), l.newestConfiguration()
	holds := o.holder(i, l.history.ChainAt(i))
	if check.Quorum(newest.Configuration, holds) || check.Quorum(withoutOldVoters(newest.Configuration), holds) {
		return
	}
	for _, n := range o.w.nodes {
		if log := n.logNow(); log.Holds(newest.Index, newest.chain) && log.InForce().Index > newest.Index && check.Quorum(log.InForce().Configuration, holds) {
			return
		}
	}
	o.about(subject{number: l.history.ChainAt(i)}, l.committedAt(i))("Durability", "a leader has committed the log up to %d, but it is not on a quorum of the disks of %s%s", i, newest.Configuration, why)
}

// logNow returns the current log of a node, whether it is up or down.
func (n *node) logNow() *check.Log {
	if n.up {
		return &n.view.log
	}
	return n.durableState().log
}
