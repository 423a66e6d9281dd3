package raft

import (
	"errors"
	"fmt"
	"slices"
)

// Membership changes (§6, thesis ch. 4).
//
// A server uses a new configuration as soon as the entry is in its log. If the voters
// changed in a single step, some servers would still use the old voters while others
// use the new ones. A majority of the old voters and a majority of the new ones could
// then make different decisions, for example elect two leaders.
//
// So a change of the voters takes two steps. First, a joint configuration is appended,
// in which every decision needs a majority of the old voters and a majority of the new
// ones. Once it is committed, the old voters can no longer decide alone, and the leader
// appends the new configuration:
//
//	Cold ----> Cold,new ----------------------> Cnew
//	    append         committed: append Cnew       committed: done
//
// If the leader dies after the first step, the next leader takes the second.
//
// Learners take no part in decisions, so adding or removing one takes a single step.

// Change describes a membership change.
type Change struct {
	// BaseIndex is the index of the configuration that this change was computed from.
	// If another configuration is in force, the change fails with
	// ErrConfigurationChanged. Zero disables the check.
	BaseIndex Index
	// Set lists servers to add or update. A server that is not yet a member is added.
	// For a member, Voter, StayLearner and Address are updated; its Instance must not
	// change. A server must be a learner that has caught up before it can become a
	// voter.
	Set []Member
	// Remove lists members to remove.
	Remove []NodeID
}

// Errors of [Core.ChangeMembers], in addition to ErrNoLeader. After each of them,
// nothing has changed.
var (
	// ErrChangePending means that another change is in progress.
	ErrChangePending = errors.New("another membership change is in progress: try again when it is done")
	// ErrLeaderNotReady means that the leader has not committed an entry of its own
	// term yet, which takes a moment after an election.
	ErrLeaderNotReady = errors.New("the leader has not committed an entry of its own term yet: try again in a moment")
	// ErrConfigurationChanged means that the configuration in force is not the one at
	// the change's BaseIndex.
	ErrConfigurationChanged = errors.New("the configuration has changed since this change was prepared: read it again and retry")
	// ErrNotCaughtUp means that a new voter is not a learner that has caught up. It is
	// wrapped with the server's progress.
	ErrNotCaughtUp = errors.New("a server must catch up as a learner before it can vote")
	// ErrNoLiveMajority means that too few voters of the new configuration respond, so
	// it could not decide anything. It is wrapped with the silent ones.
	ErrNoLiveMajority = errors.New("the change would leave no majority of responding voters")
	// ErrInvalidChange means that the change is never possible. It is wrapped with the
	// reason.
	ErrInvalidChange = errors.New("invalid membership change")
)

// ChangeMembers appends the configuration that results from the change, and returns the
// ID of its entry. If the voters change, this is a joint configuration, and the final
// one follows automatically. The change is complete when [Status].Configuration is
// committed and not joint.
//
// Pitfall 51 cannot happen here: a change is checked once, against the configuration in
// force, and the entry contains the complete resulting configuration.
func (c *Core) ChangeMembers(change Change) (EntryID, error) {
	switch {
	case c.role != Leader:
		return EntryID{}, &NotLeaderError{c.leader}
	case c.transfer.to != None:
		return EntryID{}, ErrTransferring
	}
	latest := c.log.latestConfiguration()
	if latest.Index > c.commitIndex || latest.Configuration.Joint() { // rule:member.one thesis 4.1
		return EntryID{}, ErrChangePending
	}
	if term, _ := c.log.term(c.commitIndex); term != c.currentTerm { // rule:member.ownterm raft-dev
		return EntryID{}, ErrLeaderNotReady
	}
	if change.BaseIndex != 0 && change.BaseIndex != latest.Index {
		return EntryID{}, fmt.Errorf("%w (it is entry %d now, not %d)", ErrConfigurationChanged, latest.Index, change.BaseIndex)
	}
	next, err := latest.Configuration.after(change)
	if err != nil {
		return EntryID{}, fmt.Errorf("%w: %w", ErrInvalidChange, err)
	}
	if err := c.checkNewVoters(latest.Configuration, next); err != nil {
		return EntryID{}, err
	}
	return c.appendConfiguration(next), nil
}

// appendConfiguration appends a configuration, which is in force at once. It also
// begins a round of messages, so that new members hear from the leader immediately.
func (c *Core) appendConfiguration(configuration Configuration) EntryID {
	e := NewEntry(EntryID{c.currentTerm, c.log.last + 1}, EntryConfiguration, configuration.Encode())
	c.appendToLog(e)
	c.beginRound()
	return e.ID()
}

// after returns the configuration that results from applying a change to c, which must
// not be joint. If the voters change, the result is joint.
func (c Configuration) after(change Change) (Configuration, error) {
	next := Configuration{Members: slices.Clone(c.Members), Removed: slices.Clone(c.Removed)}
	var named []NodeID
	for _, m := range change.Set {
		if err := next.set(m); err != nil {
			return Configuration{}, err
		}
		named = append(named, m.ID)
	}
	for _, id := range change.Remove {
		m, ok := c.Member(id)
		if !ok {
			return Configuration{}, fmt.Errorf("%s is not a member", id)
		}
		next.Members = slices.DeleteFunc(next.Members, func(m Member) bool { return m.ID == id })
		next.addRemoved(RemovedMember{m.ID, m.Instance})
		named = append(named, id)
	}
	slices.Sort(named)
	if len(slices.Compact(named)) != len(change.Set)+len(change.Remove) {
		return Configuration{}, errors.New("a server is listed twice")
	}
	if n := len(next.Members) + len(change.Remove); n > MaxMembers { // the joint configuration has all of them
		return Configuration{}, fmt.Errorf("%d members during the change, the maximum is %d: remove servers before you add others", n, MaxMembers)
	}
	if slices.Equal(next.Members, c.Members) {
		return Configuration{}, errors.New("the configuration would stay the same")
	}
	if err := next.validate(); err != nil {
		return Configuration{}, err
	}
	if slices.Equal(c.Voters(), next.Voters()) {
		return next, nil
	}
	return next.enterJoint(c), nil // rule:member.joint §6
}

// set adds a server or updates a member.
func (c *Configuration) set(m Member) error {
	m = Member{ID: m.ID, Instance: m.Instance, Address: m.Address, Voter: m.Voter, StayLearner: m.StayLearner}
	if c.WasRemoved(m.ID, m.Instance) { // rule:member.removed balsa
		return fmt.Errorf("%s was removed with this data directory and stays out; start it with a new one to bring it back", m.ID)
	}
	i, found := slices.BinarySearchFunc(c.Members, m.ID, compareMember)
	switch {
	case !found:
		c.Members = slices.Insert(c.Members, i, m)
	case c.Members[i].Instance != m.Instance:
		return fmt.Errorf("%s is a member with another data directory; remove it first, or give the new server another ID", m.ID)
	default:
		c.Members[i] = m
	}
	return nil
}

// addRemoved records a removed server.
func (c *Configuration) addRemoved(r RemovedMember) {
	c.Removed = append(c.Removed, r)
	if n := len(c.Removed) - MaxRemoved; n > 0 {
		c.Removed = slices.Delete(c.Removed, 0, n)
	}
}

// enterJoint returns the joint configuration Cold,new for Cnew = c. The old voters stay
// members until the cluster leaves the joint configuration.
func (c Configuration) enterJoint(old Configuration) Configuration {
	for _, m := range old.Members {
		if !m.Voter {
			continue
		}
		i, stays := slices.BinarySearchFunc(c.Members, m.ID, compareMember)
		if stays {
			c.Members[i].OldVoter = true
			continue
		}
		m.Voter, m.OldVoter, m.Removing = false, true, true
		c.Members = slices.Insert(c.Members, i, m)
	}
	return c
}

// leaveJoint returns the Cnew of a joint configuration.
func (c Configuration) leaveJoint() Configuration {
	next := Configuration{Removed: c.Removed}
	for _, m := range c.Members {
		if !m.Removing {
			m.OldVoter = false
			next.Members = append(next.Members, m)
		}
	}
	return next
}

// checkNewVoters checks that the new voters have caught up, and that enough voters
// respond to commit the new configuration. Raft is safe without these checks. But a
// configuration is in force as soon as it is appended, and the leader cannot withdraw
// it. With too few working voters, it could never be committed, and the cluster would be
// stuck.
func (c *Core) checkNewVoters(old, next Configuration) error {
	var silent []NodeID
	votes := map[NodeID]bool{c.id: true}
	for _, m := range next.Members {
		p := c.peers[m.ID]
		heard := m.ID == c.id || p != nil && c.now-p.lastReply <= uint64(2*c.cfg.ElectionTicks)
		if !heard && next.IsVoter(m.ID) {
			silent = append(silent, m.ID)
		}
		votes[m.ID] = heard
		if !m.Voter || old.IsVoter(m.ID) {
			continue
		}
		if !c.hasCaughtUp(p) { // rule:member.catchup thesis 4.2.1
			return fmt.Errorf("%w: %s", ErrNotCaughtUp, c.describeLag(m.ID, p))
		}
	}
	if next.quorum().tally(votes) != voteWon {
		return fmt.Errorf("%w: no response from %v", ErrNoLiveMajority, silent)
	}
	return nil
}

// hasCaughtUp reports whether a member has nearly all committed entries. It returns false
// for nil.
func (c *Core) hasCaughtUp(p *progress) bool {
	return p != nil && p.state == replicating && p.match+Index(c.cfg.MaxPromotionLag) >= c.commitIndex
}

func (c *Core) describeLag(id NodeID, p *progress) string {
	if p == nil {
		return fmt.Sprintf("%s is not a learner yet", id)
	}
	return fmt.Sprintf("%s has entry %d of %d (%s)", id, p.match, c.commitIndex, p.state)
}

// configurationCommitted takes the next step of a membership change when the leader has
// committed the configuration in force.
func (c *Core) configurationCommitted() {
	latest := c.log.latestConfiguration()
	switch {
	case latest.Index > c.commitIndex:
	case latest.Configuration.Joint():
		c.appendConfiguration(latest.Configuration.leaveJoint()) // rule:member.leave §6
	case !c.isVoter:
		c.stepDownAndTransfer() // rule:member.self §6
	}
}

// stepDownAndTransfer ends the leadership of a server that is no longer a voter. It
// asks another server to start an election at once, so that the cluster need not wait
// for an election timeout.
func (c *Core) stepDownAndTransfer() {
	if successor := c.bestTransferTarget(); successor != None {
		c.send(successor, &TimeoutNow{})
	}
	c.becomeFollower(c.currentTerm, None)
}
