package overview

import (
	"cmp"
	"slices"
	"time"

	"balsa/api/wire"
)

// cluster combines what the reports show. Only newCluster changes it.
type cluster struct {
	Input
	now int64
	// source is the report that lists the members: that of the leader or, if there is none, of
	// the node with the highest term.
	source *Report
	// nodes are all members, and other nodes in gossip, in ascending order of ID.
	nodes []*node
	self  *node
	// leader is nil if no node that responds follows one.
	leader *node
}

// node combines what is known about one node.
type node struct {
	wire.Member
	// voter reports whether it is a voter, and oldVoter whether it is one of the old voters while
	// the voters change.
	voter, oldVoter bool
	// report is the last report of the node itself, or nil. It is current if responds is set.
	report   *Report
	responds bool
	outdated bool // see Answer
	failure  Failure
	refusal  string
	// skipped is set for a learner that was not asked for its report, as happens in a large cluster.
	skipped bool
	// successor is a running node with the ID of this member and another data directory, or nil.
	successor *node

	condition condition
	// since is when the condition began, or 0 if unknown.
	since int64
}

// condition is what keeps a node from doing its part.
type condition int

const (
	healthy     condition = iota
	behind                // its log lacks many entries
	receiving             // it is receiving a snapshot
	full                  // it has no room for more data
	recovering            // its disk has lost log entries, which it receives again
	separated             // it responds, but the leader does not hear from it
	diskStalled           // its disk does not complete a write
	diverged              // its log conflicts with the leader's, so it has stopped working
	unreachable           // it does not respond
)

const (
	// stalledWrite is the duration from which a disk write counts as stalled. It is well above
	// that of a slow write on a busy machine.
	stalledWrite = 2 * time.Second
	// GraceTime is how long a node may miss requests without being reported: a busy machine may
	// take longer than the timeout of a request.
	GraceTime = 3 * time.Second
	// detectionTime is how long gossip may take to notice that a node is dead.
	detectionTime = time.Minute
)

func newCluster(in Input) *cluster {
	c := &cluster{Input: in, now: in.Self.Time}
	follower := c.bestFollower()
	c.source = c.newestTerm()
	if follower != nil {
		switch r := c.currentReport(follower.LeaderID); {
		case r != nil && r.Role == wire.RoleLeader:
			c.source = r
		case r != nil || c.isDown(follower.LeaderID):
			follower = nil // the leader has just stepped down or stopped
		default:
			c.source = follower
		}
	}
	for _, m := range c.source.Members {
		n := c.newNode(m)
		c.nodes = append(c.nodes, n)
		if n.report == &c.Self {
			c.self = n
		}
		if follower != nil && m.ID == follower.LeaderID && m.Role != wire.RoleNone {
			c.leader = n
		}
	}
	if c.self == nil {
		c.self = c.newNode(wire.Member{ID: in.Self.NodeID, InstanceID: in.Self.InstanceID, Status: wire.StatusAlive, Role: wire.RoleNone})
		c.nodes = append(c.nodes, c.self)
		slices.SortStableFunc(c.nodes, func(a, b *node) int { return cmp.Compare(a.ID, b.ID) })
	}
	for _, n := range c.nodes {
		n.useOwnAddresses()
		n.condition, n.since = c.diagnose(n)
		if (n.condition == unreachable || n.condition == separated) && !n.hasAcknowledged() && n.Snapshot == nil {
			// These are only a new leader's initial values: a matchIndex of 0, and the time since its election.
			n.MatchIndex, n.LastContactMS, n.CaughtUp = nil, nil, nil
		}
		for _, other := range c.nodes {
			if other.ID == n.ID && n.isMember() && !other.isMember() && other.Status == wire.StatusAlive {
				n.successor = other
			}
		}
	}
	return c
}

// currentReports returns the reports of the nodes that respond, beginning with this one.
func (c *cluster) currentReports() []*Report {
	reports := []*Report{&c.Self}
	for _, a := range c.Others {
		if a.current(c.now) {
			reports = append(reports, a.Report)
		}
	}
	return reports
}

// conflicts returns the problems that any node has reported.
func (c *cluster) conflicts() []string {
	return c.collect(func(r *Report) []string { return r.Conflicts })
}

// otherCluster returns the gossip addresses of another cluster with the same name. Gossip remembers
// one for a while, even if a member has taken its address, as after balsa recover.
func (c *cluster) otherCluster() []string {
	return slices.DeleteFunc(c.collect(func(r *Report) []string { return r.OtherCluster }), func(addr string) bool {
		return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.isMember() && n.isRunning() && n.GossipAddr == addr })
	})
}

// collect returns the texts that the current reports contain, without duplicates.
func (c *cluster) collect(textsOf func(*Report) []string) []string {
	var all []string
	for _, r := range c.currentReports() {
		for _, text := range textsOf(r) {
			if !slices.Contains(all, text) {
				all = append(all, text)
			}
		}
	}
	return all
}

func (a Answer) current(now int64) bool {
	return a.Report != nil && (a.Failure == "" || a.Failure != Refused && now-a.Report.Time < GraceTime.Milliseconds())
}

func (c *cluster) currentReport(id uint64) *Report {
	for _, r := range c.currentReports() {
		if r.NodeID == id {
			return r
		}
	}
	return nil
}

// isDown reports whether no process listens at the address of a node.
func (c *cluster) isDown(id uint64) bool {
	return slices.ContainsFunc(c.Others, func(a Answer) bool { return a.ID == id && a.Failure == Refused })
}

// bestFollower returns the report of the highest term that names a leader, or nil.
func (c *cluster) bestFollower() *Report {
	var best *Report
	for _, r := range c.currentReports() {
		if r.LeaderID != 0 && (best == nil || r.Term > best.Term) {
			best = r
		}
	}
	return best
}

func (c *cluster) newestTerm() *Report {
	return slices.MaxFunc(c.currentReports(), func(a, b *Report) int {
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.ConfigurationIndex, b.ConfigurationIndex))
	})
}

func (c *cluster) newNode(m wire.Member) *node {
	n := &node{Member: m}
	if m.Role != wire.RoleNone {
		n.voter = slices.Contains(c.source.Voters, m.ID)
		n.oldVoter = c.source.Change != nil && slices.Contains(c.source.Change.OldVoters, m.ID)
	}
	if m.ID == c.Self.NodeID && m.InstanceID == c.Self.InstanceID {
		n.report, n.responds = &c.Self, true
		return n
	}
	n.skipped = n.isMember() && !n.votes() && !slices.ContainsFunc(c.Others, func(a Answer) bool { return a.ID == m.ID })
	for _, a := range c.Others {
		if a.ID == m.ID && (a.Report == nil || a.Report.InstanceID == m.InstanceID) {
			n.report, n.responds, n.failure, n.refusal = a.Report, a.current(c.now), a.Failure, a.Refusal
			n.outdated = a.Outdated && !n.responds
		}
	}
	return n
}

// useOwnAddresses takes the addresses from the node's own report. Gossip may not have told the source yet.
func (n *node) useOwnAddresses() {
	if !n.responds {
		return
	}
	for _, m := range n.report.Members {
		if m.ID == n.ID && m.InstanceID == n.InstanceID {
			n.APIAddr = m.APIAddr
			n.GossipAddr = m.GossipAddr
		}
	}
}

// diagnose returns the condition of a node, and since when it has it.
func (c *cluster) diagnose(n *node) (condition, int64) {
	contact := int64(-1) // the time since the leader heard from the node, if that is known
	if n.LastContactMS != nil {
		contact = *n.LastContactMS
	}
	if !n.isMember() { // it is not asked
		if n.Status == wire.StatusAlive {
			return healthy, 0
		}
		return unreachable, n.StatusSince
	}
	heard := n == c.leader || contact >= 0 && contact < c.silence().Milliseconds() && n.hasAcknowledged()
	silent := contact >= c.silence().Milliseconds()
	if n.skipped && !silent && n.Status == wire.StatusAlive {
		heard = true // without a leader, or before the first reply to a new one, only gossip knows
	}
	switch {
	case n.Restored: // it responds, but no longer as a member
		return unreachable, 0
	case n.responds && n.report.State == StateDiverged:
		return diverged, 0
	case !n.responds && (!heard || n.failure == Refused) || n.failure != "" && silent:
		return unreachable, c.lastSeen(n)
	case missesFiles(n):
		return diskStalled, 0
	case n.responds && n.report.DiskWriteMS >= stalledWrite.Milliseconds():
		return diskStalled, c.now - n.report.DiskWriteMS
	case n.responds && n.report.RecoveryTargetIndex != 0:
		return recovering, 0
	case n != c.leader && silent:
		return separated, c.now - contact
	case n.responds && n.report.Full != "":
		return full, 0
	case n.Snapshot != nil || n.responds && n.report.Receiving != nil:
		return receiving, 0
	case n.CaughtUp != nil && !c.hasRecentLog(n):
		return behind, 0
	}
	return healthy, 0
}

// hasRecentLog reports whether the node itself reports a log that is up to date. A new leader does
// not know that before the node has responded to it.
func (c *cluster) hasRecentLog(n *node) bool {
	return n.responds && n.report.LastIndex+CatchUpThreshold >= c.source.LastIndex
}

// lastSeen estimates when an unreachable node was last alive. It returns 0 if nothing is known.
func (c *cluster) lastSeen(n *node) int64 {
	var seen, gone int64 // it was alive at seen, and probably dead at gone
	atMost := func(t int64) {
		if gone == 0 || t < gone {
			gone = t
		}
	}
	for _, r := range c.currentReports() {
		for _, m := range r.Members {
			if m.ID != n.ID || m.InstanceID != n.InstanceID {
				continue
			}
			if m.Status != wire.StatusAlive && m.StatusSince != 0 {
				atMost(m.StatusSince)
			}
			if m.LastContactMS == nil {
				continue
			}
			if contact := r.Time - *m.LastContactMS; m.MatchIndex != nil && *m.MatchIndex > 0 {
				seen = max(seen, contact)
			} else {
				atMost(contact) // no response since the election of this leader
			}
		}
	}
	for _, r := range c.currentReports() {
		seen = max(seen, r.lastFollowed(n.ID, cmp.Or(gone, c.now)))
	}
	for _, a := range c.Others {
		if a.Report != nil && a.Report == n.report && !a.Outdated {
			seen = max(seen, a.Report.Time)
		}
	}
	if seen != 0 && gone-seen < detectionTime.Milliseconds() {
		return seen
	}
	return max(seen, gone)
}

// lastFollowed returns when this node last followed the given leader. It returns 0 if a later
// leader was lost before the given one was found dead: only the later one knew whether it had returned.
func (r *Report) lastFollowed(leader uint64, foundDead int64) int64 {
	end := r.Time
	for _, p := range slices.Backward(r.Past) {
		if p.Leader == leader {
			return end
		}
		if p.Leader != 0 && end < min(foundDead, r.Time) {
			return 0
		}
		end = p.Since
	}
	return 0
}

// leaderLostAt returns when the last leader was lost, or 0 if no node remembers one.
func (c *cluster) leaderLostAt() int64 {
	var lost int64
	for _, r := range c.currentReports() {
		end := r.Time
		for _, p := range slices.Backward(r.Past) {
			if p.Leader != 0 {
				lost = max(lost, end)
				break
			}
			end = p.Since
		}
	}
	return lost
}

// filter returns the nodes for which holds is true.
func (c *cluster) filter(holds func(*node) bool) []*node { return only(c.nodes, holds) }

func only(nodes []*node, holds func(*node) bool) []*node {
	var found []*node
	for _, n := range nodes {
		if holds(n) {
			found = append(found, n)
		}
	}
	return found
}

// others returns all nodes except this one, and askedMembers those that were asked for a report.
func (c *cluster) others() []*node { return c.filter(func(n *node) bool { return n != c.self }) }

func (c *cluster) askedMembers() []*node {
	return c.filter(func(n *node) bool { return n != c.self && n.isMember() && !n.skipped })
}

// votes reports whether the node is a voter, in either configuration while the voters change.
func (n *node) votes() bool { return n.voter || n.oldVoter }

func (n *node) isMember() bool { return n.Role != wire.RoleNone }

// hasAcknowledged reports whether the node has acknowledged an entry to the current leader.
func (n *node) hasAcknowledged() bool { return n.MatchIndex != nil && *n.MatchIndex > 0 }

// isRunning reports whether the node responds, or probably would if it were asked.
func (n *node) isRunning() bool { return n.responds || n.skipped && n.condition != unreachable }

// isStopped reports whether a member certainly does not run at its address: no process listens there, or
// another one does.
func (n *node) isStopped() bool {
	return n.failure == Refused || n.successor != nil && n.successor.RPCAddr == n.RPCAddr
}

func hasSuccessor(n *node) bool { return n.condition == unreachable && n.successor != nil }

// hasLeft reports whether the node was removed after it had announced that. Gossip lists it for a day.
func (n *node) hasLeft() bool { return !n.isMember() && n.Status == wire.StatusLeft }

func (c *cluster) voters() []*node { return c.filter((*node).votes) }

// spare returns how many of the voters for which works is true could fail before there is no
// majority of them. It is negative if there is none. While the voters change, both the old and
// the new voters need a majority.
func (c *cluster) spare(works func(*node) bool) int {
	least := len(c.nodes)
	for _, voters := range [][]*node{c.filter(func(n *node) bool { return n.voter }), c.filter(func(n *node) bool { return n.oldVoter })} {
		if len(voters) == 0 {
			continue
		}
		working := 0
		for _, n := range voters {
			if works(n) {
				working++
			}
		}
		least = min(least, working-len(voters)/2-1)
	}
	return least
}

// canChange reports whether the cluster can change its members now.
func (c *cluster) canChange() bool {
	return c.leader != nil && c.leader.condition != diskStalled && c.spare(canStore) >= 0
}

// canStore reports whether the node can acknowledge new log entries now. A full node can if
// they delete keys.
func canStore(n *node) bool { return hasRoom(n) || n.condition == full }

// hasRoom reports whether the node can acknowledge all new log entries now.
func hasRoom(n *node) bool {
	return n.condition == healthy || n.condition == behind || n.condition == recovering
}

// canVote reports whether the node can take part in an election. A node cannot vote while its
// disk is stalled, because the vote must be on disk.
func canVote(n *node) bool {
	return n.condition != unreachable && n.condition != diskStalled && n.condition != diverged
}
