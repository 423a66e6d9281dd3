package overview

import "balsa/api/wire"

// members returns the table of the members and other nodes in gossip.
func (c *cluster) members() []wire.MemberReport {
	var all []wire.MemberReport
	for _, n := range c.nodes {
		condition, _ := c.status(n)
		m := wire.MemberReport{Member: n.Member, Voter: n.voter, Condition: condition, Responds: n.responds}
		if r := n.report; n.responds {
			m.Version = r.Version
			m.Term, m.FirstIndex, m.LastIndex = r.Term, r.FirstIndex, r.LastIndex
			m.CommitIndex, m.AppliedIndex = r.CommitIndex, r.AppliedIndex
			m.ConfigurationIndex, m.Receiving = r.ConfigurationIndex, r.Receiving
			m.State, m.Message = r.State, r.Message
		}
		if last, known := n.lastIndex(); known && c.leader != nil && c.leader.report != nil && n.isMember() && n.condition != diverged {
			m.Lag = new(c.leader.report.LastIndex - min(last, c.leader.report.LastIndex))
		}
		all = append(all, m)
	}
	return all
}

// lastIndex returns the last known entry of the node's log. The leader knows only the entries
// that the node has acknowledged.
func (n *node) lastIndex() (last uint64, known bool) {
	if n.report != nil {
		last, known = n.report.LastIndex, true
	}
	if m := n.MatchIndex; m != nil && *m > 0 && !n.responds { // 0: no response since this leader was elected
		last, known = max(last, *m), true
	}
	return last, known
}
