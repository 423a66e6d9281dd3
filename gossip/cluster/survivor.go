package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"balsa/gossip"
	"balsa/gossip/cluster/internal/inmemory"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

// loadSurvivor gives m the state of a stopped node: its snapshot, and then all entries in its log. The
// node cannot know which of the last ones were committed, and a client may have been told so.
func loadSurvivor(ctx context.Context, cfg Config, m node.Machine, dir string) (origin, error) {
	if !isReplicaDir(dir) {
		return origin{}, errors.New(`it is not the data directory of a replica, which has a file named "state": pass such a directory, or a backup`)
	}
	logDir := filepath.Join(dir, "log")
	log, err := openSurvivorLog(cfg, logDir)
	if errors.Is(err, logstore.ErrInUse) {
		return origin{}, fmt.Errorf("its node is running, so stop it first: %w", logstore.ErrInUse)
	}
	if err != nil {
		return origin{}, cfg.Wording.ExplainUnusableLog(logDir, err)
	}
	if log != nil {
		defer log.Close() // no write is pending
	}
	machine := &survivorMachine{Machine: m}
	state, err := inmemory.Open(filepath.Join(dir, "snapshot"), machine)
	if err != nil {
		return origin{}, fmt.Errorf("%w. Use another node or a backup, or move the snapshot away: the log may still have every command", err)
	}
	from := origin{cluster: machine.cluster}
	if log == nil {
		cfg.Logger.Warn("the directory has no log, so the commands after its snapshot are lost", "source", dir)
	} else {
		from.cluster = log.Identity().ClusterID
		if machine.cluster != (gossip.UUID{}) && machine.cluster != from.cluster {
			return origin{}, errors.New("its snapshot belongs to another cluster than its log: use another node or a backup")
		}
		if from.term, err = applyLog(ctx, cfg, log, state); err != nil {
			return origin{}, cfg.Wording.ExplainUnusableLog(logDir, err)
		}
	}
	applied, _, err := state.AppliedState()
	if err == nil && applied.Last.Index == 0 {
		err = errors.New("this node has no data of a cluster: use another node or a backup")
	}
	from.term, from.index = max(from.term, applied.Last.Term), applied.Last.Index
	return from, err
}

// openSurvivorLog opens the log of any node. It returns nil if there is none.
func openSurvivorLog(cfg Config, dir string) (*logstore.Store, error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	options := cfg.Log
	options.ForRecovery = true
	log, err := logstore.Open(dir, options)
	if other, ok := errors.AsType[*logstore.WrongNodeError](err); ok {
		options.NodeID = other.Stored
		return logstore.Open(dir, options)
	}
	return log, err
}

// applyLog applies the entries that the state lacks, and returns the current term of the log.
func applyLog(ctx context.Context, cfg Config, log *logstore.Store, state *inmemory.State) (raft.Term, error) {
	_, stored, err := log.State()
	if err != nil {
		return 0, err
	}
	if flushed, _ := state.FlushedIndex(); flushed < stored.Start.Index { // it never fails
		return 0, damagedError(fmt.Sprintf("its snapshot is missing or too old, because its log begins after entry %d: use another node or a backup", stored.Start.Index))
	}
	status, err := ReplayLog(ctx, log, state)
	if lost := status.RecoverTo; lost.Index != 0 {
		cfg.Logger.Warn("the disk has lost the end of this log; another node may still have it", "last_index", uint64(status.LastIndex), "lost_index", uint64(lost.Index))
	}
	return status.CurrentTerm, err
}

// ReplayLog applies all entries that the state of a stopped node lacks, even those that may not have been
// committed. Use it only to recover a cluster that has lost its majority. It returns the status with
// which the node would have restarted.
func ReplayLog(ctx context.Context, log *logstore.Store, state node.StateMachine) (raft.Status, error) {
	hard, stored, err := log.State()
	if err != nil {
		return raft.Status{}, err
	}
	applied, installed, err := state.AppliedState()
	if err != nil {
		return raft.Status{}, err
	}
	// The core has the rules for a restart: it discards a log that is older than the state, for example.
	core, err := raft.New(raft.Config{ID: log.Identity().NodeID, Random: rand.IntN},
		raft.InitialState{HardState: hard, Log: stored, State: applied, Installed: installed})
	if err != nil {
		return raft.Status{}, err
	}
	status := core.Status()
	for next := applied.Last.Index + 1; next <= status.LastIndex && ctx.Err() == nil; {
		entries, err := log.Entries(next, status.LastIndex, 1<<20)
		if err == nil && len(entries) == 0 {
			err = fmt.Errorf("%w: entry %d is missing", raft.ErrStateBeyondLog, next)
		}
		if err == nil {
			_, err = state.Apply(entries)
		}
		if err != nil {
			return status, err
		}
		next += raft.Index(len(entries))
	}
	return status, ctx.Err()
}

// survivorMachine reads the snapshot of a [clusterMachine] of any cluster.
type survivorMachine struct {
	node.Machine
	cluster gossip.UUID
}

func (m *survivorMachine) UnmarshalBinary(b []byte) error {
	return m.Machine.UnmarshalBinary(b[copy(m.cluster[:], b):])
}
