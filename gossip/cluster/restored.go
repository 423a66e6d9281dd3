package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"balsa/gossip"
	"balsa/gossip/cluster/internal/bootstrap"
	"balsa/raft"
	"balsa/raft/node"
)

// A restore or a recovery only prepares a directory. Its node cannot tell whether the old cluster is gone or only
// unreachable, and two clusters would grant the same locks. So it waits for Init, as an empty node does.

// WithOrigin returns the ID for a cluster that is restored or recovered from another one. origin is the text of that
// cluster's ID. Its hash replaces the last group of id, by which the old nodes and their clients recognize the new one.
func WithOrigin(id gossip.UUID, origin string) gossip.UUID {
	hash := sha256.Sum256([]byte(origin))
	copy(id[10:], hash[:])
	return id
}

// isAsRestored reports whether the log is as restore or recover have left it: it ends with a configuration that begins
// a term, whereas a leader begins its term with a no-op. The log of a joining follower can end with the same entry, so
// that configuration must have only this node.
func (s *Server) isAsRestored() bool {
	// Entry 1 looks the same, but bootstraps a cluster. After an error, join reports it.
	_, log, err := s.logStore.State()
	if err != nil || len(log.Spans) == 0 || len(log.Configurations) == 0 || log.Last == 1 {
		return false
	}
	term, last := log.Spans[len(log.Spans)-1], log.Configurations[len(log.Configurations)-1]
	members := last.Configuration.Members
	return term.First == log.Last && term.Term > log.Start.Term && last.Index == log.Last &&
		len(members) == 1 && members[0].Instance == s.logStore.Identity().InstanceID
}

// waitsAsRestored reports whether this server has restored data, and Init has not started it yet.
func (s *Server) waitsAsRestored() bool { return s.restored && !s.joined.Load() }

// callWait is how long a restored node runs before it answers Init. Without seeds, it learns of its old cluster only
// from a call, and a leader pauses for up to half of this time between two attempts.
const callWait = 2 * time.Second

// awaitFirstTerm waits until a restored node that Init has started leads. After a crash before that, it waits again.
func (s *Server) awaitFirstTerm(ctx context.Context) error {
	node.Retry(ctx, func() bool { return s.running.Err() == nil && s.isAsRestored() })
	return cmp.Or(ctx.Err(), s.running.Err())
}

// InitRefusal returns the reason why Init would refuse the nodes that wait, as far as this one knows without asking
// others. It returns nil if there is none, or if this server belongs to a cluster.
func (s *Server) InitRefusal() error {
	if s.joined.Load() {
		return nil
	}
	a := s.describe()
	restored := s.restoredNodes()
	for _, id := range restored {
		a.Seeds = append(a.Seeds, bootstrap.Seed{ID: id})
	}
	return a.CheckSeeds(cmp.Or(restored...), gossip.UUID{})
}

// restoredNodes returns the IDs of the live nodes that are restored and wait, beginning with this one.
func (s *Server) restoredNodes() (ids []uint64) {
	if s.waitsAsRestored() {
		ids = append(ids, uint64(s.cfg.ID))
	}
	for _, m := range s.Gossip.Members() {
		if m.Restored && m.Status == gossip.StatusAlive && m.ID != uint64(s.cfg.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// stopIfReplaced stops a node that returns after its cluster was restored or recovered. Together with other such
// nodes, it would revive the old cluster.
//
// That restore may be a mistake, and must not stop a healthy cluster. So only a seed counts, only until this node has
// had a leader, and nothing is stored.
func (s *Server) stopIfReplaced(ctx context.Context) {
	changed, stop := s.Gossip.Watch()
	defer stop()
	own := gossip.UUID(s.clusterID()).String()
	for raft.NodeID(s.lastLeader.Load()) == raft.None {
		for _, c := range s.Gossip.Conflicts() {
			if c.IsSeed && WithOrigin(c.Cluster, own) == c.Cluster {
				s.fail(fmt.Errorf("this node must not run: its seed, node %d at %s, belongs to cluster %s, which was "+
					"restored or recovered from this node's cluster. If that restore was a mistake, stop that node, "+
					"and start this one again. Otherwise, keep its data directory, and start this node with %s",
					c.ID, c.Addr, c.Cluster, s.cfg.Wording.NewDirectory()))
				return
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
