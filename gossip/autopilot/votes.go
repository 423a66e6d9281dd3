package autopilot

import (
	"slices"

	"balsa/raft"
)

// The rules about voters.

// transferLeadership proposes a transfer if the leader itself has announced that it is
// leaving. Other nodes cannot forge this announcement.
func (d *planner) transferLeadership() {
	i := slices.IndexFunc(d.servers, func(s *server) bool { return s.self })
	if i < 0 || !d.servers[i].hasLeft() {
		return
	}
	self := d.servers[i]
	var best *server
	for _, s := range d.voters() {
		if !s.self && s.healthy && !s.hasLeft() && (best == nil || s.match > best.match) {
			best = s
		}
	}
	if best == nil {
		self.info("left", "is leaving, but no other voter can take over leadership; start another voter, or stop this node if the cluster is no longer needed")
		return
	}
	d.propose(action{transfer: best.id, parts: []part{{self, "replaced as leader by " + best.id.String() + ", because it is leaving"}}})
}

// isGone reports whether a member should be removed: it left, or it is dead and
// RemoveDeadAfter is set. In both cases Raft must have heard nothing from it for as
// long as gossip reports it gone. So a member that answers is never removed, whatever
// gossip reports.
func (d *planner) isGone(s *server) bool {
	if s.member == nil || s.self {
		return false
	}
	left := min(s.left, s.silent) >= d.cfg.StabilizationTime
	dead := d.cfg.RemoveDeadAfter > 0 && min(s.absentFor, s.silent) >= d.cfg.RemoveDeadAfter
	return left || dead
}

// takeVotes proposes to demote voters that are gone. A voter is never removed directly.
// First it is demoted, and in the same change a learner is promoted if one is ready.
// removeGone removes the demoted member in a later check. takeVotes reports whether it
// proposed anything.
func (d *planner) takeVotes() bool {
	voters := d.voters()
	gone := slices.DeleteFunc(slices.Clone(voters), func(s *server) bool { return !d.isGone(s) })
	ready, found := d.ready(), false
	for _, s := range gone {
		remaining := len(voters) - 1
		a := action{
			change: raft.Change{Set: []raft.Member{s.setVote(false)}},
			parts:  []part{{s, "demoted before its removal"}},
		}
		if len(ready) > 0 {
			next := ready[0]
			remaining++
			a.change.Set = append(a.change.Set, next.setVote(true))
			a.parts = append(a.parts, part{next, "promoted to voter in place of " + s.id.String()})
		}
		if !s.hasLeft() && remaining < min(len(voters), d.cfg.MinVoters) {
			s.warn("kept", "voter, seems to be dead; add a node to replace it: it is not removed before, because %s would be too few", count(remaining, "voter"))
			continue
		}
		d.propose(a)
		found = true
	}
	return found
}

// pairWaitFactor is how many stabilization times a learner that is ready waits for a
// second one if there is only one voter.
const pairWaitFactor = 3

// giveVotes proposes to promote learners that are ready.
//
// It prefers an odd number of voters. Four voters survive no more failures than three,
// but the fourth is one more to wait for and one more that can fail. So if the number
// of voters is odd, two learners are promoted together, and a single one waits for
// another.
//
// A cluster with one voter is an exception. Two voters are the worst number for
// availability, because the failure of either stops the cluster. But an entry that a
// single voter acknowledges is on one disk only, and with two voters it is on both. So
// a learner that has waited in vain for a second one is promoted alone. It does wait,
// because nodes are usually started one after the other: going from one voter directly
// to three avoids the time in which one failure stops the cluster.
func (d *planner) giveVotes() {
	ready, voters := d.ready(), len(d.voters())
	switch n := Promotions(voters, len(ready), d.cfg.MaxVoters); {
	case len(ready) == 0:
	case voters >= d.cfg.MaxVoters:
		for _, s := range ready {
			s.info("spare", "caught up; stays a learner, because there are already %s (the maximum is %d)", count(voters, "voter"), d.cfg.MaxVoters)
		}
	case n == 0:
		ready[0].info("pair", "caught up; stays a learner until there is a second one, "+
			"because %d voters survive no more failures than %d", voters+1, voters)
	case voters+n == 2 && ready[0].healthyFor < (1+pairWaitFactor)*d.cfg.StabilizationTime:
		ready[0].info("pair", "caught up; waiting up to %s for a second learner, because two voters survive no failure",
			whole((1+pairWaitFactor)*d.cfg.StabilizationTime-ready[0].healthyFor))
	default:
		d.promote(ready[:n])
	}
}

// Promotions returns how many of the learners the autopilot promotes next, once they are ready.
func Promotions(voters, learners, maxVoters int) int {
	switch {
	case voters >= maxVoters:
		return 0
	case voters%2 == 0:
		return min(learners, 1)
	case voters == 1 || learners >= 2:
		return min(learners, 2)
	}
	return 0
}

func (d *planner) promote(learners []*server) {
	var a action
	for _, s := range learners {
		a.change.Set = append(a.change.Set, s.setVote(true))
		a.parts = append(a.parts, part{s, "promoted to voter"})
	}
	d.propose(a)
}
