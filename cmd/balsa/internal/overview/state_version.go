package overview

import (
	"fmt"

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
