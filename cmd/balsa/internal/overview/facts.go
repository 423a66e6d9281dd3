package overview

import (
	"fmt"
	"slices"

	"balsa/api/wire"
)

// facts returns the lines below the heading.
func (c *cluster) facts(r conclusion) []wire.Fact {
	if r.writes == "" {
		return nil // this node knows nothing about a cluster
	}
	last := wire.Fact{Name: "Failures tolerated", Text: "none", Severity: r.severity}
	if n := c.tolerated(); n > 0 {
		last.Text, last.Severity = fmt.Sprintf("%d of %d voters", n, len(c.voters())), wire.SeverityOK
	}
	if r.needed != "" {
		last = wire.Fact{Name: "Needed to recover", Text: r.needed, Severity: r.severity}
	}
	return []wire.Fact{c.writesFact(r), c.readsFact(r), last, c.leaderFact(r)}
}

func (c *cluster) writesFact(r conclusion) wire.Fact {
	f := wire.Fact{Name: "Writes", Text: r.writes, Severity: r.severity, Since: r.since}
	if writes := c.writes(); r.writes == writesWork {
		f.Severity = wire.SeverityOK
		if rate := writes[len(writes)-1]; rate >= 1 {
			f.Text += fmt.Sprintf(", %s per second", digits(uint64(rate)))
		}
	}
	return f
}

// maxListed is how many names of nodes fit into the line of a fact.
const maxListed = 6

func (c *cluster) readsFact(r conclusion) wire.Fact {
	f := wire.Fact{Name: "Reads", Text: "stale data only", Severity: r.severity}
	if c.leader == nil || c.leader.condition == diskStalled || c.spare(canStore) < 0 || c.Unready != (Unready{}) {
		return f
	}
	f.Text, f.Severity = "working", wire.SeverityOK
	members := c.filter((*node).isMember)
	working := c.filter(func(n *node) bool { return n.isMember() && c.isCurrent(n) })
	switch {
	case len(working) < len(members) && len(working) > max(maxListed, len(members)/2):
		f.Text += " on all nodes except " + and(only(members, func(n *node) bool { return !c.isCurrent(n) }))
	case len(working) < len(members):
		f.Text += " on " + and(working)
	case len(members) > 1:
		f.Text += " on all nodes"
	}
	return f
}

// isCurrent reports whether a node has the latest writes. A full node gets them only if the others
// are too few for a majority.
func (c *cluster) isCurrent(n *node) bool {
	return n.condition == healthy || n.condition == recovering || n.condition == full && (n == c.leader || c.spare(hasRoom) < 0)
}

func (c *cluster) leaderFact(r conclusion) wire.Fact {
	if c.leader == nil {
		return wire.Fact{Name: "Leader", Text: "none", Severity: r.severity}
	}
	f := wire.Fact{Name: "Leader", Text: name(c.leader.ID), Severity: wire.SeverityOK}
	if since := c.leadsSince(); since != 0 {
		f.Text += ", for " + duration(c.now-since)
	}
	return f
}

// leadsSince returns when the leader was elected, as far as any node remembers.
func (c *cluster) leadsSince() int64 {
	var since int64
	for _, r := range c.currentReports() {
		for _, p := range slices.Backward(r.Past) {
			if p.Leader != c.leader.ID || p.Term != c.source.Term {
				break
			}
			if since == 0 || p.Since < since {
				since = p.Since
			}
		}
	}
	return since
}

// writes returns the clients' writes per second in each interval of the past. Every node that
// is up to date measures the same; the highest number wins, because a node that was behind for a
// moment measures too little.
func (c *cluster) writes() []float64 {
	all := make([]float64, PastTime/WriteInterval)
	for i := range all {
		all[i] = -1
	}
	for _, r := range c.allReports() {
		end := len(all) - int((c.now-r.Time)/WriteInterval.Milliseconds())
		for i, rate := range slices.Backward(r.Writes) {
			if at := end - len(r.Writes) + i; at >= 0 && at < len(all) {
				all[at] = max(all[at], rate)
			}
		}
	}
	return all
}

// allReports returns the current reports, and then the last ones of the nodes that do not respond.
func (c *cluster) allReports() []*Report {
	all := c.currentReports()
	for _, a := range c.Others {
		if a.Report != nil && !a.current(c.now) {
			all = append(all, a.Report)
		}
	}
	return all
}
