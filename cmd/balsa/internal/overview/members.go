package overview

import (
	"slices"
	"strings"

	"balsa/api/wire"
)

// members returns the table of the members and other nodes in gossip.
func (c *cluster) members() []wire.MemberReport {
	var all []wire.MemberReport
	awaiting, differing := c.awaitingVotes(), c.withOtherClients()
	for _, n := range c.nodes {
		condition, _ := c.status(n)
		m := wire.MemberReport{Member: n.Member, Voter: n.voter, Condition: condition, Responds: n.responds}
		m.AwaitsVote = slices.Contains(awaiting, n)
		m.ClientsDiffer = slices.Contains(differing, n) || n.responds && n.report.ReloadsClients
		if r := n.report; n.responds {
			m.Version = r.Version
			m.Term, m.FirstIndex, m.LastIndex = r.Term, r.FirstIndex, r.LastIndex
			m.CommitIndex, m.AppliedIndex = r.CommitIndex, r.AppliedIndex
			m.ConfigurationIndex, m.Receiving = r.ConfigurationIndex, r.Receiving
			m.State, m.Message = r.State, r.Message
			m.ReloadError = strings.Join(r.ReloadErrors, "; ")
		}
		if lag, known := c.lag(n); known {
			m.Lag = &lag
		}
		all = append(all, m)
	}
	return all
}

// lag returns how many of the leader's entries a member lacks. It does not use an outdated report
// from the leader or the member, because that node's log may have grown since.
func (c *cluster) lag(n *node) (entries uint64, known bool) {
	if c.leader == nil || !c.leader.responds || !n.isMember() || n.condition == diverged || !n.responds && !n.hasAcknowledged() {
		return 0, false
	}
	last, _ := n.lastIndex()
	return c.leader.report.LastIndex - min(last, c.leader.report.LastIndex), true
}

// lastIndex returns the last known entry of the node's log. The leader knows only the entries
// that the node has acknowledged.
func (n *node) lastIndex() (last uint64, known bool) {
	switch {
	case !n.responds && n.hasAcknowledged():
		return *n.MatchIndex, true
	case n.report != nil && !n.outdated:
		return n.report.LastIndex, true
	}
	return 0, false
}
