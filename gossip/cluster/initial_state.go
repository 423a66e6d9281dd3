package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"balsa/gossip"
	"balsa/gossip/bootstrap"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
	"balsa/raft/platform"
)

// The initial state of a replica is in no log entry: see raft/node/preloaded.go. So a founder saves it as
// a snapshot first, and only then writes the log that makes it a member. After a crash, it either has
// both, or it has founded nothing.
//
// In the second case, the program may well start again without its initial state, although the other
// founders still have theirs. So such a founder lets the others go first, and gets a snapshot from them.

// founder is the part of a server that only a replica has.
type founder struct {
	// save stores the initial state as the effect of the first entry of a cluster.
	save   func(ctx context.Context, cluster gossip.UUID, first raft.Entry) error
	saving atomic.Bool
	// restarted reports whether an earlier run has used the data directory.
	restarted bool
	// yieldsSince is when a restarted founder first could have bootstrapped. Only the coordinator uses it.
	yieldsSince time.Time
}

// yieldTime is enough for the other founders to make another attempt. If none of them bootstraps, all have restarted.
const yieldTime = 3 * time.Second

var errYields = errors.New("this node has restarted, so it lets the others go first, and receives their initial state")

// bootstrapWithOthers makes this server a member of the cluster on which all its founders have agreed.
func (s *Server) bootstrapWithOthers(ctx context.Context, plan bootstrap.Plan) error {
	f := s.founder
	if f == nil || !f.restarted || len(plan.Servers) == 1 {
		return s.bootstrap(ctx, plan)
	}
	if s.exists(ctx, plan) {
		if err := s.logStore.Join(plan.ClusterID()); err != nil {
			return err
		}
		return s.join()
	}
	if f.yieldsSince.IsZero() {
		f.yieldsSince = time.Now()
	}
	if time.Since(f.yieldsSince) < yieldTime {
		return errYields
	}
	return s.bootstrap(ctx, plan)
}

// exists reports whether another founder has bootstrapped the cluster. Gossip may not show that yet.
func (s *Server) exists(ctx context.Context, plan bootstrap.Plan) bool {
	return slices.ContainsFunc(plan.Servers, func(other bootstrap.Server) bool {
		if other.ID == uint64(s.cfg.ID) {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
		defer cancel()
		_, peer, _ := s.Transport.AskAdmission(ctx, other.RPCAddr)
		return peer.Cluster == plan.ClusterID()
	})
}

// saveInitialState stops a replica that cannot save its initial state. It does nothing for other servers.
func (s *Server) saveInitialState(ctx context.Context, cluster gossip.UUID, first raft.Entry) error {
	if s.founder == nil {
		return nil
	}
	s.founder.saving.Store(true)
	err := s.founder.save(ctx, cluster, first)
	if err != nil {
		err = fmt.Errorf("no cluster was created, because the initial state was not saved: %w", err)
		s.fail(err)
	}
	return err
}

// isSavingInitialState reports whether this server is about to bootstrap a cluster. A restarted founder
// must not overtake it, however long that takes.
func (s *Server) isSavingInitialState() bool {
	return s.founder != nil && s.founder.saving.Load() && !s.joined.Load()
}

// saveInitialState implements [founder].save. It calls MarshalBinary in a step of its own, because it
// stops waiting for that when ctx ends, and no file may be written afterwards.
func (r *Replica) saveInitialState(ctx context.Context, cluster gossip.UUID, first raft.Entry) error {
	if _, err := r.state.Apply([]raft.Entry{first}); err != nil {
		return err
	}
	_, state, err := r.state.Marshal(ctx)
	if err != nil {
		return err
	}
	copy(state, cluster[:]) // the log has no cluster ID yet
	r.machine.marshaled = state
	defer func() { r.machine.marshaled = nil }()
	return r.disk.changeSnapshot(r.state.Flush)
}

// discardInitialState deletes the snapshot of a run that ended before it had founded its cluster. Such a
// snapshot lists the instance ID of the empty log. If the log was deleted, the new one has another ID.
func discardInitialState(dir string, log *logstore.Store) error {
	if !log.Empty() {
		return nil
	}
	file := filepath.Join(dir, "snapshot")
	state, err := node.OpenInMemory(file, unread{})
	if err != nil {
		return nil // openState explains it
	}
	saved, _, err := state.AppliedState()
	self, _ := saved.Configuration.Configuration.Member(log.Identity().NodeID)
	if err != nil || saved.Last.Index != 1 || self.Instance != log.Identity().InstanceID {
		return err
	}
	return errors.Join(os.Remove(file), platform.SyncDirectory(dir))
}

// unread is a machine that ignores the state in a snapshot.
type unread struct{ node.Machine }

func (unread) UnmarshalBinary([]byte) error { return nil }
