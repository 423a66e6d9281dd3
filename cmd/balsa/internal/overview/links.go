package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"balsa/api/wire"
	"balsa/raft/view"
)

// While the leader runs, followers send each other nothing, so a firewall between them does no harm until
// the next election. Then even one blocked direction can stop the cluster: the follower with the longer
// log cannot request votes, and it refuses its vote to the other one (§5.4.1).

// connectTime is how long the voters may take to connect after one of them has started or been promoted.
// They must find it in gossip, and may have to wait for an earlier attempt to time out.
const connectTime = 10 * time.Second

// link is the state of one voter's connection to another.
type link int

const (
	linkWorks      link = iota // as far as the reports show
	linkConnecting             // too early for a warning, but also for the next restart
	linkBroken
)

// link judges only connections between healthy voters. The others have a problem that is reported anyway.
func (c *cluster) link(from, to *node) link {
	switch {
	case !isHealthyVoter(from) || !isHealthyVoter(to) || !from.responds:
		return linkWorks
	case from == c.self && from != c.leader && !to.responds && to.failure == Unreachable:
		return linkBroken // TCP takes half a minute to notice that on an idle connection
	case !slices.Contains(from.report.UnconnectedVoters, to.ID):
		return linkWorks
	case c.isNewVoter(from) || c.isNewVoter(to):
		return linkConnecting
	case from == c.self && to.responds:
		return linkConnecting // this node has just connected to get the report, so the voter may have stopped since
	}
	return linkBroken
}

func isHealthyVoter(n *node) bool { return n.votes() && n.condition == healthy }

// isNewVoter reports whether a voter has started or been promoted within connectTime.
func (c *cluster) isNewVoter(n *node) bool {
	if !n.responds {
		return false
	}
	since := c.now
	for _, p := range slices.Backward(n.report.Past) {
		if p.Member != view.Voter {
			break
		}
		since = p.Since
	}
	return c.now-since < connectTime.Milliseconds()
}

// withLink returns the nodes whose connection from or to n is in the given state.
func (c *cluster) withLink(state link, n *node, nodes []*node) []*node {
	return only(nodes, func(other *node) bool { return c.link(n, other) == state || c.link(other, n) == state })
}

// tolerated returns how many more voters can fail without stopping writes. It counts only a group of
// healthy voters that all reach each other, because any majority within that group can elect a leader.
// If several links are broken, the cluster may survive more failures than that.
func (c *cluster) tolerated() int {
	if c.Unready != (Unready{}) {
		return 0
	}
	group := c.filter(isHealthyVoter)
	broken := func(n *node) int { return len(c.withLink(linkBroken, n, group)) }
	for len(group) > 0 {
		worst := slices.MaxFunc(group, func(a, b *node) int { return cmp.Compare(broken(a), broken(b)) })
		if broken(worst) == 0 {
			break
		}
		group = only(group, func(n *node) bool { return n != worst })
	}
	return max(0, c.spare(func(n *node) bool { return slices.Contains(group, n) }))
}

// blockedVoters describes which voters cannot connect to which others, and what to do.
func (c *cluster) blockedVoters() (reasons []string, advice []wire.Advice) {
	voters := c.voters()
	for _, from := range voters {
		if blocked := only(voters, func(to *node) bool { return c.isBlocked(from, to) }); len(blocked) > 0 {
			reasons = append(reasons, fmt.Sprintf("%s cannot connect to %s", name(from.ID), or(blocked)))
			advice = append(advice, checkConnections(from, blocked)...)
		}
	}
	return reasons, advice
}

func (c *cluster) isBlocked(from, to *node) bool {
	if c.leader == nil { // the voters of every release keep dialling, to request votes
		return from.responds && to.responds && slices.Contains(from.report.Unreachable, to.ID)
	}
	return c.link(from, to) == linkBroken
}
