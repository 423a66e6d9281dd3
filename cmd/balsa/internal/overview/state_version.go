package overview

import (
	"fmt"
	"strings"

	"balsa/api/wire"
)

// stateVersion returns the version of the replicated state. A node that is behind reports an
// older one.
func (c *cluster) stateVersion() uint32 {
	var version uint32
	for _, r := range c.currentReports() {
		version = max(version, r.StateVersion)
	}
	return version
}

// heldBack returns which members keep the state version from rising, and what to do. It returns
// "" if none does.
func (c *cluster) heldBack() (reason string, advice []wire.Advice) {
	current, newest := c.stateVersion(), uint32(0)
	for _, r := range c.currentReports() {
		newest = max(newest, r.KnownVersion)
	}
	if newest <= current {
		return "", nil
	}
	var reasons []string
	var old []*node
	for _, n := range c.nodes {
		switch {
		case !n.isMember():
		case !n.isRunning():
			reasons = append(reasons, name(n.ID)+" does not answer")
		case n.responds && n.report.KnownVersion < newest:
			reasons = append(reasons, fmt.Sprintf("%s knows only %d", name(n.ID), n.report.KnownVersion))
			old = append(old, n)
		}
	}
	if len(reasons) == 0 {
		return "", nil // the leader raises it in a moment, unless a learner that was not asked is old
	}
	if len(old) > 0 {
		advice = []wire.Advice{{
			Title: "Upgrade " + and(old),
			Text:  fmt.Sprintf("Until all nodes know state version %d, the cluster works without what that version adds.", newest),
		}}
	}
	return fmt.Sprintf("state version %d: %s", current, join(reasons, "and")), advice
}

// VersionObstacles names the members because of which the state version cannot rise at all, and says what to do
// about them. It returns "" if the reports show none.
func VersionObstacles(in Input) string {
	c := newCluster(in)
	current := c.stateVersion()
	if current >= in.Self.KnownVersion {
		return "" // it has just risen, or only other nodes can tell which programs are older
	}
	var phrases []string
	add := func(is func(*node) bool, singular, plural string) {
		if nodes := c.filter(func(n *node) bool { return n.isMember() && is(n) }); len(nodes) > 0 {
			phrases = append(phrases, and(nodes)+" "+verb(nodes, singular, plural))
		}
	}
	add(func(n *node) bool { return !n.isRunning() && n.condition == unreachable },
		"is down or unreachable: start or remove it", "are down or unreachable: start or remove them")
	add(func(n *node) bool { return n.condition == separated },
		"does not answer the leader: check its network", "do not answer the leader: check their network")
	add(func(n *node) bool { return n.responds && n.report.KnownVersion <= current },
		"runs an older version of balsa: upgrade it", "run an older version of balsa: upgrade them")
	return strings.TrimSuffix(sentences(phrases), ".")
}
