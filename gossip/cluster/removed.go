package cluster

import (
	"context"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/rpc"
)

// A removed server may never receive the log entry that removes it, so it asks the members. One confirmation
// is enough: it refers to a committed change, and a removed data directory is never admitted again. A denial
// proves nothing, because that member may not know of the change yet.

const (
	// removalPause is the time between two rounds of waitForRemoval.
	removalPause = 200 * time.Millisecond
	// leaderlessInterval is the time between two calls of askIfLeaderless.
	leaderlessInterval = 2 * time.Second
)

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

// waitForRemoval repeats askRemoved for about ten seconds, or until a member confirms.
func (s *Server) waitForRemoval(ctx context.Context) string {
	for range 50 {
		if reason := s.askRemoved(ctx, pickRandom(s.liveMembers(), askedMembers)); reason != "" {
			return reason
		}
		select {
		case <-ctx.Done():
			return ""
		case <-time.After(removalPause):
		}
	}
	return ""
}

// askIfLeaderless asks one member, unless this server has a leader. A learner that was removed while it was away
// would not find out otherwise: no leader calls it, and it starts no election, so no connection is ever rejected.
func (s *Server) askIfLeaderless(ctx context.Context) string {
	if m := s.member.Load(); m == nil || m.node.Leader() != raft.None {
		return ""
	}
	// Use both sources: the configuration may be outdated, and gossip finds nobody without a working seed.
	members := s.liveMembers()
	configuration, _ := s.configuration()
	for _, m := range configuration.Members {
		if m.Voter && m.ID != s.cfg.ID {
			members = append(members, gossip.Member{ID: uint64(m.ID), InstanceID: gossip.UUID(m.Instance), ClusterID: s.clusterID(), RPCAddr: m.Address})
		}
	}
	return s.askRemoved(ctx, pickRandom(members, 1))
}

// askRemoved returns the message of the first member that confirms this server's removal, or "".
func (s *Server) askRemoved(ctx context.Context, members []gossip.Member) string {
	for _, m := range members {
		if answer, err := s.requestJoin(ctx, m); err == nil && answer.Status == rpc.AdmissionRemoved {
			return answer.Message
		}
	}
	return ""
}
