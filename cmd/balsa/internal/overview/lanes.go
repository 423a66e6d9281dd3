package overview

import (
	"fmt"
	"slices"
	"time"

	"balsa/api/wire"
	"balsa/raft/view"
)

// view returns the data of the diagram: a lane for each member, and for each live node that is
// not one.
func (c *cluster) view() view.View {
	shown := c.shownPast()
	v := view.View{Live: true, Time: c.now, Start: c.now - shown.Milliseconds(), Writes: c.writes()}
	v.Writes = v.Writes[len(v.Writes)-int(shown/WriteInterval):]
	for _, n := range c.nodes {
		if n.isMember() || n.Status == wire.StatusAlive {
			v.Servers = append(v.Servers, c.lane(n, v.Start))
		}
	}
	return v
}

// shownPast returns how much of the past the diagram shows: PastTime, or less if the first
// node started later. It is a whole number of minutes.
func (c *cluster) shownPast() time.Duration {
	began := c.now
	for _, r := range c.allReports() {
		began = min(began, r.Started)
	}
	minutes := time.Duration(c.now-began)*time.Millisecond/time.Minute + 1
	return min(minutes*time.Minute, PastTime)
}

func (c *cluster) lane(n *node, start int64) view.Server {
	s := view.Server{ID: n.ID, Up: n.condition != unreachable, Percent: n.percent()}
	// Other nodes have had no role here. One may also share a member's ID, by which the diagram finds the lane.
	if n.isMember() || n == c.self {
		s.Past = c.past(n, start)
	}
	switch {
	case n.votes():
		s.Member = view.Voter
	case n.isMember():
		s.Member = view.Learner
	}
	switch r := n.report; {
	case s.Up && !n.responds && n.isMember(): // only other nodes hear from it
		s.Role, s.Term, s.Leader = wire.RoleFollower, c.source.Term, c.source.LeaderID
		if n == c.leader {
			s.Role = wire.RoleLeader
		}
	case r != nil && !n.outdated:
		s.Role, s.Term, s.Leader = r.Role, r.Term, r.LeaderID
		s.First, s.Last, s.Commit, s.Applied = r.FirstIndex, r.LastIndex, r.CommitIndex, r.AppliedIndex
		s.Terms = r.Terms
	}
	if last, known := n.lastIndex(); known && !n.responds {
		s.Last, s.Terms = last, cut(c.source.Terms, last)
	}
	if n == c.leader {
		for _, m := range c.source.Members {
			if m.ID != n.ID && m.MatchIndex != nil {
				s.Peers = append(s.Peers, view.Peer{ID: m.ID, Match: *m.MatchIndex})
			}
		}
	}
	if !n.responds && n.since != 0 {
		s.AgeMS = c.now - n.since
	}
	for i, p := range s.Past {
		if p.Role == wire.RoleLeader && i > 0 && (s.Past[i-1].Role != p.Role || s.Past[i-1].Term != p.Term) {
			s.Marks = append(s.Marks, view.Mark{Time: p.Since, Text: fmt.Sprintf("leads term %d", p.Term)})
		}
	}
	s.Status, s.Detail = c.status(n)
	s.Bad = n.condition == unreachable || n.condition == separated || n.condition == diskStalled || n.condition == full || n.condition == diverged ||
		n != c.leader && len(c.withLink(linkBroken, n, c.nodes)) > 0
	return s
}

// cut returns the part of the runs up to the entry with index last.
func cut(runs []view.Run, last uint64) []view.Run {
	var kept []view.Run
	for _, r := range runs {
		if r.First <= last {
			r.Last = min(r.Last, last)
			kept = append(kept, r)
		}
	}
	return kept
}

// past returns n's periods since start. For the time after n's last report, it uses another node's
// report, which shows at least when n was the leader.
func (c *cluster) past(n *node, start int64) []view.Period {
	var past []view.Period
	add := func(p view.Period) {
		p.Since = max(p.Since, start)
		if i := len(past) - 1; i >= 0 && past[i].Since == p.Since {
			past = past[:i]
		}
		last := view.Period{Since: p.Since}
		if i := len(past) - 1; i >= 0 {
			last = past[i]
			last.Since = p.Since
		}
		if last != p || len(past) == 0 {
			past = append(past, p)
		}
	}
	var reported int64
	if n.report != nil {
		reported = n.report.Time
		add(view.Period{Since: start})
		for _, p := range n.report.Past {
			add(p.Period)
		}
	}
	if n.report == nil || n.outdated {
		for _, p := range c.source.Past {
			p.Since, p.Role = max(p.Since, reported), wire.RoleFollower
			if p.Leader == n.ID {
				p.Role = wire.RoleLeader
			}
			add(p.Period)
		}
	}
	if n.condition != unreachable {
		return past
	}
	end := max(n.since, start)
	past = slices.DeleteFunc(past, func(p view.Period) bool { return p.Since >= end })
	return append(past, view.Period{Since: end})
}

// status describes a node in a few words each: its condition, and a detail.
func (c *cluster) status(n *node) (status, detail string) {
	if n.Restored {
		return "restored", "waits for balsa init"
	}
	if len(c.Self.Voters) == 0 { // this node does not know the members
		if n == c.self {
			return c.Self.State, ""
		}
		if n.Waiting {
			return "waiting", ""
		}
		return n.Status, ""
	}
	last, known := n.lastIndex()
	switch lag, _ := c.lag(n); {
	case lag == 1 && n.condition != healthy:
		detail = "1 entry behind"
	case lag > 1 && n.condition != healthy:
		detail = digits(lag) + " entries behind"
	case !known:
		detail = "last entry unknown"
	case !n.responds || n.condition == unreachable:
		detail = "last known entry " + index(last) // the node's log may have grown since
	default:
		detail = "last entry " + index(last)
	}
	switch n.condition {
	case unreachable:
		if n.hasLeft() {
			return "has left", ""
		}
		if n.since == 0 {
			return "unreachable", detail
		}
		return "unreachable for " + shortDuration(c.now-n.since), detail
	case diskStalled:
		if missesFiles(n) {
			return "files are missing", n.report.MissingFile
		}
		return "disk stalled for " + shortDuration(c.now-n.since), detail
	case diverged:
		return StateDiverged, "its log conflicts with the leader's"
	case separated:
		return "no contact with the leader", detail
	case full:
		return "no room for more data", n.report.Full
	case recovering:
		return "recovering lost entries", fmt.Sprintf("%s of %s entries", index(n.report.LastIndex), index(n.report.RecoveryTargetIndex))
	case receiving, behind:
		status = "catching up"
		if n.condition == receiving {
			status = "receiving snapshot"
		}
		if percent := n.percent(); percent != nil {
			status += fmt.Sprintf(": %d %%", *percent)
		}
		return status, detail
	}
	switch {
	case n == c.leader:
		return wire.ConditionLeader, detail
	case !n.isMember():
		return "not a member", n.Note
	case c.leader == nil && !n.votes():
		return "cannot vote", detail
	case n.skipped && !n.hasAcknowledged():
		return n.Status, detail
	case c.leader == nil && n.responds && n.report.Role != wire.RoleFollower:
		return "requesting votes", detail
	case c.leader == nil, n.votes() && n.responds && n.report.LeaderID == 0:
		return "waiting for a leader", detail
	case n.LastContactMS != nil:
		detail = fmt.Sprintf("last contact %d ms ago", *n.LastContactMS)
	}
	if others := c.withLink(linkBroken, n, c.nodes); len(others) > 0 {
		return "cut off from " + and(others), detail
	}
	if len(c.withLink(linkConnecting, n, c.nodes)) > 0 {
		return "connecting to voters", detail
	}
	return wire.ConditionUpToDate, detail
}
