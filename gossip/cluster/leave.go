package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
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
// whether it does. That settles an unknown outcome: the leader of an older release passes on the request
// to remove itself, and then often cannot reply.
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
	s.left.Store(true)
	return nil
}

// leaderlessInterval is the time between two calls of askIfLeaderless.
const leaderlessInterval = 2 * time.Second

// stopIfRemoved stops this server when a member confirms that it was removed. A rejected connection
// alone is not enough evidence.
func (s *Server) stopIfRemoved(ctx context.Context) {
	for {
		var reason string
		select {
		case <-s.rejected:
			reason = s.waitForRemoval(ctx)
		case <-afterAbout(leaderlessInterval):
			reason = s.askIfLeaderless(ctx)
		case <-ctx.Done():
			return
		}
		if reason != "" {
			s.markRemoved()
			if s.leaving.Load() == 0 { // a server that leaves at its own request ends without an error
				s.fail(&RemovedError{reason})
			}
		}
	}
}

// askIfLeaderless asks one random member whether this server was removed, unless the server has a leader.
// It returns the member's confirmation, or "". A learner that was removed while it was away would not find
// out otherwise: no leader calls it, and it starts no election, so no connection is ever rejected.
func (s *Server) askIfLeaderless(ctx context.Context) string {
	if m := s.member.Load(); m == nil || m.node.Leader() != raft.None {
		return ""
	}
	// Use both sources: the configuration may be outdated, and gossip finds nobody without a working seed.
	members := slices.DeleteFunc(s.Gossip.Members(), func(m gossip.Member) bool { return m.Status != gossip.StatusAlive })
	configuration, _ := s.configuration()
	for _, m := range configuration.Members {
		if m.Voter {
			members = append(members, gossip.Member{ID: uint64(m.ID), InstanceID: gossip.UUID(m.Instance), ClusterID: s.clusterID(), RPCAddr: m.Address})
		}
	}
	members = slices.DeleteFunc(members, func(m gossip.Member) bool { return m.ClusterID != s.clusterID() || m.ID == uint64(s.cfg.ID) })
	if len(members) == 0 {
		return ""
	}
	if answer, err := s.requestJoin(ctx, members[rand.IntN(len(members))]); err == nil && answer.Status == rpc.AdmissionRemoved {
		return answer.Message
	}
	return ""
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
