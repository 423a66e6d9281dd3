package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// RemovedError means that the cluster has removed this node. Its data directory cannot be used again.
type RemovedError struct{ Message string }

func (e *RemovedError) Error() string { return e.Message }

// ErrHandedOver means that the leader was asked to remove itself, and has only made another node the
// leader. Repeat the request there. It wraps [raft.ErrTransferring].
var ErrHandedOver error = describedError{raft.ErrTransferring, "the node was not removed yet, but has handed over to the next leader: try again"}

// Remove removes a member, if this server leads. Its errors are [ErrHandedOver], and those
// of [autopilot.Autopilot.Remove] and [node.Node.TransferLeadership].
func (s *Server) Remove(ctx context.Context, id raft.NodeID) error {
	m := s.member.Load()
	if m == nil || m.node.Leader() != s.cfg.ID {
		return raft.ErrNoLeader
	}
	_, configuration := m.node.Configuration()
	if _, known := configuration.Member(id); !known {
		return fmt.Errorf("%w: node %d is not a member", raft.ErrInvalidChange, id)
	}
	if id != s.cfg.ID {
		return m.autopilot.Remove(ctx, id)
	}
	err := m.autopilot.HandOver(ctx, id)
	switch {
	case errors.Is(err, raft.ErrNoTransferTarget) && len(configuration.Voters()) == 1:
		return fmt.Errorf("%w: node %d is the last voter: promote a learner, or start its successor first", raft.ErrInvalidChange, id)
	case err == nil, errors.Is(err, node.ErrOutcomeUnknown): // it is still a member in any case
		return ErrHandedOver
	}
	return err
}

// confirmTimeout is how long ConfirmRemoval waits, unless elections take longer.
const confirmTimeout = 10 * time.Second

// ConfirmRemoval waits until this node knows that the removal of another member is committed, and reports
// whether it does. That settles an unknown outcome, for example if the leader's reply was lost.
func (s *Server) ConfirmRemoval(ctx context.Context, m raft.Member) (removed bool) {
	if m.ID == raft.None {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, max(confirmTimeout, 4*s.cfg.Node.Election))
	defer cancel()
	node.Retry(ctx, func() bool {
		configuration, committed := s.configuration()
		removed = committed && configuration.Excludes(m.ID, m.Instance)
		return !removed && s.running.Err() == nil
	})
	return removed
}

// Leave calls remove, which must ask the leader to remove this server, and returns nil once it was
// removed. The caller must then close the server.
//
// The response may be lost: as soon as the change is committed, the members close their
// connections to this server, including the one for the response. If remove fails with
// [node.ErrOutcomeUnknown], Leave therefore asks the members whether this server was removed.
func (s *Server) Leave(ctx context.Context, remove func() error) error {
	s.leaving.Add(1)
	if err := remove(); err != nil && (!errors.Is(err, node.ErrOutcomeUnknown) || s.waitForRemoval(ctx) == "") {
		s.leaving.Add(-1)
		if s.removed.Err() == nil { // otherwise another request has removed it meanwhile
			return err
		}
	}
	s.markRemoved()
	return nil
}

// StepDown makes another node the leader, if this one leads. Call it before Close. Otherwise the
// cluster would have no leader until the election timeout of the other nodes.
func (s *Server) StepDown() {
	m := s.member.Load()
	if m == nil || m.node.Leader() != s.cfg.ID {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.cfg.Node.Election)
	defer cancel()
	began := time.Now()
	err := m.node.TransferLeadership(ctx, raft.None)
	switch {
	case err == nil:
		s.log.Info(fmt.Sprintf("transferred leadership to node %d in %v", m.node.Leader(), time.Since(began).Round(time.Millisecond)))
	case errors.Is(err, raft.ErrNoTransferTarget):
		// No other voter is up.
	default:
		s.log.Info("could not transfer leadership; the other nodes elect a leader after their election timeout", "error", err)
	}
}
