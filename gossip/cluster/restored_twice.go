package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

// Each restore creates a cluster of its own. An operator who restores one backup on three machines,
// as other stores require, would get three clusters that all grant the same lock. The same holds for
// balsa recover, and for an original that still runs. So the IDs of clusters that continue the same one
// have the same end, which names the original, and a node looks for them before it first serves. After
// that, it never stops for another cluster: clients may depend on it.

// originOffset is where the part of a cluster ID begins that names the cluster which it continues.
// It is the last group of the ID's text.
const originOffset = 10

// WithOrigin returns the ID for a cluster that is restored or recovered from another one. origin is the
// text of that cluster's ID. By the part that it replaces, a [Server] recognizes a second restore.
func WithOrigin(id gossip.UUID, origin string) gossip.UUID {
	hash := sha256.Sum256([]byte(origin))
	copy(id[originOffset:], hash[:])
	return id
}

func sameOrigin(a, b gossip.UUID) bool {
	return [6]byte(a[originOffset:]) == [6]byte(b[originOffset:])
}

// hasNeverServed reports whether a log is as restore or recover have left it: it ends with a
// configuration that begins a term. A leader begins its term with a no-op.
func hasNeverServed(log raft.LogState) bool {
	if len(log.Spans) == 0 || len(log.Configurations) == 0 || log.Last == 1 { // entry 1 bootstraps a cluster
		return false
	}
	term := log.Spans[len(log.Spans)-1]
	return term.First == log.Last && term.Term > log.Start.Term && log.Configurations[len(log.Configurations)-1].Index == log.Last
}

const (
	// seedWait is how long a node waits for seeds that do not answer. They may be starting
	// at the same moment. It must not wait forever: usually, they start only after this node.
	seedWait  = 5 * time.Second
	seedPause = 250 * time.Millisecond
	// callWait is how long a node waits for the old cluster to call it as a member. Without seeds, that is its
	// only way to find that cluster. The wait is twice the longest pause between a leader's attempts to connect.
	callWait = 2 * time.Second
)

// mayBeSecondRestore reports whether this server must look for other clusters before it serves.
func (s *Server) mayBeSecondRestore() bool {
	_, log, err := s.logStore.State()
	return err == nil && hasNeverServed(log) // StartNode reports an error
}

// joinIfOnlyRestore announces that this server has a cluster, or stops it.
func (s *Server) joinIfOnlyRestore(ctx context.Context) {
	s.log.Info("checking that neither the original cluster nor another restore or recovery of it is running")
	waited := time.After(callWait)
	err := s.checkOnlyRestore(ctx)
	if err == nil {
		err = s.checkOriginalStopped(ctx, waited)
	}
	if err != nil {
		s.fail(err)
		return
	}
	s.announceJoined()
}

// checkOnlyRestore returns an error if the seeds lead to another cluster with the same origin. Each
// node answers before it asks, so of two that start together, at least one finds the other.
func (s *Server) checkOnlyRestore(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, seedWait)
	defer cancel()
	for {
		_, unreached := s.Gossip.CallSeeds(ctx) // a lookup may take longer than seedWait
		for _, c := range s.Gossip.Conflicts() {
			if c.Kind == gossip.ConflictCluster && sameOrigin(c.Cluster, s.logStore.Identity().ClusterID) {
				err := s.refuseSecondRestore(c)
				<-waiting.Done() // other restored nodes may have this one as their only seed
				return err
			}
		}
		if len(unreached) == 0 {
			return ctx.Err()
		}
		select {
		case <-time.After(seedPause):
		case <-waiting.Done():
			if ctx.Err() == nil {
				s.log.Warn("some seeds do not answer, so this node cannot tell whether they were restored, too: "+
					"start them only with new data directories", "seeds", unreached)
			}
			return ctx.Err()
		}
	}
}

// checkOriginalStopped returns an error if, by the time that waited fires, gossip has found the original, or a cluster
// has called this node as its member. That cluster is being replaced, whatever its ID. The data directory gets no
// mark, because the next start must work once the old nodes are stopped.
func (s *Server) checkOriginalStopped(ctx context.Context, waited <-chan time.Time) error {
	select {
	case <-waited:
	case <-ctx.Done():
		return ctx.Err()
	}
	if caller := s.otherCluster.Load(); caller != nil {
		return oldNodeRunsError(uint64(caller.Node))
	}
	for _, c := range s.Gossip.Conflicts() {
		// For some seconds, gossip still reports an old node as alive, even if a new one answers at its address.
		isReplaced := slices.ContainsFunc(s.Gossip.Seeds(), func(m gossip.Member) bool {
			return m.GossipAddr == c.Addr && m.ClusterID != c.Cluster
		})
		if own := s.clusterID(); WithOrigin(own, c.Cluster.String()) == own && !isReplaced {
			return oldNodeRunsError(c.ID)
		}
	}
	return nil
}

func oldNodeRunsError(id uint64) error {
	return fmt.Errorf("this node must not run yet: it was restored or recovered, but node %d of the old cluster "+
		"still runs, and both clusters would grant the same locks. Stop all old nodes, set their data directories "+
		"aside, and start this node again. To test a backup instead, use other addresses and no seeds", id)
}

// refuseSecondRestore marks the data directory like a copy, and returns the reason. Otherwise, a
// supervisor would start this node until the other one happens to be down.
func (s *Server) refuseSecondRestore(other gossip.Conflict) error {
	conflict := fmt.Sprintf("this data directory (%s) and that of node %d at %s were restored or recovered from the same cluster, "+
		"and would be two clusters that grant the same locks. Restore on one node only: "+
		"set the directories of all others aside, and start them with that node as a seed. They receive the data from it",
		gossip.UUID(s.logStore.Identity().InstanceID), other.ID, other.Addr)
	err := fmt.Errorf("this node must not run: %s. If none of them serves, choose one, delete the file is-copy in its data directory, and start it again", conflict)
	return errors.Join(err, os.WriteFile(s.copyFile(), []byte(conflict), 0o600))
}
