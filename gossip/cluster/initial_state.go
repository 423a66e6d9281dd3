package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"balsa/gossip"
	"balsa/gossip/cluster/internal/inmemory"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
	"balsa/raft/platform"
)

// The initial state of a replica is in no log entry: see raft/node/preloaded.go. So a founder saves it as
// a snapshot first, and only then writes the log that makes it a member. After a crash, it either has
// both, or it has founded nothing.
//
// Several founders may have different initial states, for example because each has drawn a random secret. So only
// the one with the lowest ID writes the first entry. The others join with empty logs: they vote, but cannot lead
// until they have received its snapshot.

// saveInitialState stores the state as the effect of the first entry of a cluster.
type saveInitialState func(cluster gossip.UUID, first raft.Entry) error

// marshalInitialState returns nil if this node belongs to a cluster.
func (r *Replica) marshalInitialState(ctx context.Context) (saveInitialState, error) {
	if !r.log.Empty() {
		return nil, nil
	}
	_, state, err := r.state.Marshal(ctx) // it begins with the place for the ID of the cluster
	if err != nil {
		return nil, fmt.Errorf("no cluster was created, because the initial state cannot be saved: %w", err)
	}
	return func(cluster gossip.UUID, first raft.Entry) error {
		if _, err := r.state.Apply([]raft.Entry{first}); err != nil {
			return err
		}
		copy(state, cluster[:])
		r.machine.marshaled.Store(&state)
		defer r.machine.marshaled.Store(nil)
		return r.disk.changeSnapshot(r.state.Flush)
	}, nil
}

// explainMissingState rewords a "no leader" or "no quorum" error if this node has received nothing of its cluster.
// In a new cluster, a running majority does not help then, because only the founder with the lowest ID can lead.
func (r *Replica) explainMissingState(err error) error {
	_, configuration := r.node.Configuration()
	lacksLeader := errors.Is(err, raft.ErrNoLeader) || errors.Is(err, node.ErrNoQuorum)
	if !lacksLeader || len(configuration.Members) > 0 || r.node.Leader() != raft.None {
		return err
	}
	return describedError{err, "there is no leader, and this node waits for the cluster's state: " +
		"check that the members run, above all the one that Init was called on. If that one has lost its data, " +
		"ask each of the others. If all of them wait for the state, nothing was committed. " +
		"Only then, stop all nodes, empty all data directories and start again"}
}

// sharedFile records that this node has sent its state to another node. If this node later loses its snapshot, it
// must not replay its log on a newly constructed machine, whose initial state could differ from the cluster's.
const sharedFile = "state-shared"

// sharedState creates sharedFile.
type sharedState struct {
	guardedState
	dir string
}

func (s sharedState) Snapshot() (node.SnapshotSource, error) {
	if flushed, _ := s.FlushedIndex(); flushed > 0 && !hasSharedState(s.dir) {
		// Send the snapshot even after an error: if this disk is failing, the follower's copy matters all the more.
		_ = s.disk.changeSnapshot(func() error {
			return errors.Join(os.WriteFile(filepath.Join(s.dir, sharedFile), nil, 0o600), platform.SyncDirectory(s.dir))
		})
	}
	return s.guardedState.Snapshot()
}

func hasSharedState(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, sharedFile))
	return err == nil
}

// discardInitialState deletes the snapshot of a run that ended before it had founded its cluster. Such a
// snapshot lists the instance ID of the empty log. If the log was deleted, the new one has another ID.
func discardInitialState(dir string, log *logstore.Store) error {
	if !log.Empty() {
		return nil
	}
	file := filepath.Join(dir, "snapshot")
	state, err := inmemory.Open(file, unread{})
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
