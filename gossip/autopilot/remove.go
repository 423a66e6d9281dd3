package autopilot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"balsa/raft"
)

// Removing a member at the request of an operator.
//
// Operators replace nodes one by one: they start a new node, wait until it serves, and remove an old
// one. But a learner serves long before it votes. If each removal took effect at once, a cluster of
// three would be down to one voter before the first learner is promoted.

// Remove removes a member, if this node leads. If the member is a voter that still answers, and a
// learner is waiting for a vote, Remove promotes that learner in the same change. Until the learner
// is ready, it changes nothing and returns [raft.ErrChangePending]: call it again. If that learner
// has failed by then, the error is [raft.ErrNoLiveMajority], until it returns or is removed.
//
// Its other errors are those of [Raft].ChangeMembers.
func (a *Autopilot) Remove(ctx context.Context, id raft.NodeID) error {
	removal, err := a.planRemoval(ctx, id)
	if err != nil {
		return err
	}
	return a.executeRemoval(ctx, id, removal)
}

func (a *Autopilot) executeRemoval(ctx context.Context, id raft.NodeID, removal *action) error {
	err := a.config.Raft.ChangeMembers(ctx, removal.change)
	switch {
	case errors.Is(err, raft.ErrNotCaughtUp):
		return removalError{raft.ErrChangePending, fmt.Sprintf("node %d was not removed yet, because its successor has fallen behind: try again", id)}
	case err == nil && len(removal.parts) > 0:
		a.config.Logger.Info("autopilot: " + removal.String())
	}
	return err
}

// HandOver makes another node the leader, so that it can remove this one, whose ID is self. A leader that
// removed itself would lose its connections while clients wait for it.
//
// If a learner is waiting for a vote, HandOver waits for it as [Autopilot.Remove] does, with the same errors.
// It must not leave that to the next leader, which would begin to wait anew, and may be leaving, too. It
// then exchanges votes with the learner, which ends its leadership (§6).
func (a *Autopilot) HandOver(ctx context.Context, self raft.NodeID) error {
	removal, err := a.planRemoval(ctx, self)
	switch {
	case err != nil:
		return err
	case len(removal.parts) == 0:
		// A new leader lets its predecessor be removed first. Otherwise the two could take turns for long.
		if !wait(ctx, a.config.Interval-a.leadsFor(), nil, nil) {
			return errOthersFirst
		}
		return a.config.Raft.TransferLeadership(ctx, raft.None)
	}
	leader, successor := removal.parts[0].server, removal.parts[1].server
	// The others go first, because the next leader does not know for how long the learners have kept up.
	if successor.healthyFor < a.config.StabilizationTime+leaderGoesLast*a.config.Interval {
		return errOthersFirst
	}
	removal.change.Remove, removal.change.Set = nil, append(removal.change.Set, leader.setVote(false))
	removal.parts[0].outcome = "demoted before its removal"
	return a.executeRemoval(ctx, self, removal)
}

// leaderGoesLast is a number of checks. It is enough for the other callers of Remove to try again.
const leaderGoesLast = 2

var errOthersFirst = removalError{raft.ErrChangePending, "the node was not removed yet, because it leads, and other removals go first: try again"}

// leadsFor returns for how long the autopilot has seen this node lead in its current term.
func (a *Autopilot) leadsFor() time.Duration {
	a.observing.Lock()
	defer a.observing.Unlock()
	if a.memory == nil {
		return 0
	}
	return time.Since(a.memory.began)
}

func (a *Autopilot) planRemoval(ctx context.Context, id raft.NodeID) (*action, error) {
	a.observing.Lock()
	defer a.observing.Unlock()
	w, servers, err := a.observe(ctx)
	if err != nil {
		return nil, err
	}
	d := &planner{cfg: a.config, now: w.time, status: w.status, memory: a.memory, servers: servers}
	return d.remove(id)
}

// remove returns the action that removes a member, or the reason to wait.
func (d *planner) remove(id raft.NodeID) (*action, error) {
	removal := &action{change: raft.Change{BaseIndex: d.status.ConfigurationIndex, Remove: []raft.NodeID{id}}}
	answering := d.filter(func(s *server) bool { return s.id == id && s.votes() && s.silent <= d.cfg.Silence })
	if len(answering) == 0 || !d.cfg.Enabled || len(d.voters()) > d.cfg.MaxVoters {
		return removal, nil
	}
	if ready := d.ready(); len(ready) > 0 {
		removal.change.Set = []raft.Member{ready[0].setVote(true)}
		removal.parts = []part{{answering[0], "removed"}, {ready[0], "promoted to voter in its place"}}
		return removal, nil
	}
	d.describe()
	d.admit()
	if waiting := d.filter(d.waitsForVote); len(waiting) > 0 {
		next := waiting[0]
		state := next.note.message
		if next.member == nil {
			state = "not added yet"
		}
		d.memory.servers[next.identity].awaited = true
		return nil, removalError{raft.ErrChangePending, fmt.Sprintf("node %d was not removed yet, because node %d is not ready to take over its vote (%s): "+
			"try again later or, to continue with fewer voters, stop and remove node %[2]d", id, next.id, state)}
	}
	// A caller that has waited wants a replacement, and must not get a smaller cluster instead.
	if failed := d.filter(d.wasAwaited); len(failed) > 0 {
		return nil, removalError{raft.ErrNoLiveMajority, fmt.Sprintf("node %d was not removed, because node %d, which was to take over its vote, has failed: "+
			"start node %[2]d again or, to continue with fewer voters, remove it first", id, failed[0].id)}
	}
	return removal, nil
}

// waitsForVote reports whether a node can be expected to become ready for a promotion.
func (d *planner) waitsForVote(s *server) bool {
	switch {
	case s.votes() || s.duplicateID || s.hasLeft():
		return false
	case s.member == nil:
		return s.note.topic != "refused" // see admit
	}
	// A short pause of the learner must not cost the cluster a voter. So it counts as dead only
	// if gossip agrees, or after a long silence.
	return !s.member.StayLearner && (s.silent <= d.cfg.Silence || s.alive() && s.silent < d.cfg.StabilizationTime)
}

// wasAwaited reports whether a node is a learner that a removal has waited for.
func (d *planner) wasAwaited(s *server) bool {
	return s.member != nil && !s.member.StayLearner && d.memory.servers[s.identity].awaited
}

// removalError explains why a member was not removed. Its kind is an error that the callers of all
// versions know.
type removalError struct {
	kind    error
	message string
}

func (e removalError) Error() string { return e.message }
func (e removalError) Unwrap() error { return e.kind }
