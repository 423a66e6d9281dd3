package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"balsa/gossip/cluster/internal/inmemory"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
	"balsa/raft/platform"
)

// isReplicaDir tells the data directory of a replica from that of a store: each would take the other's commands for
// its own. A replica has the file "state" where a store has a directory, so no version of balsa serve can use its data.
func isReplicaDir(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, "state"))
	return err == nil && !info.IsDir()
}

// CheckNotReplica returns an error if DataDir belongs to a [Replica]. [Prepare] calls it.
func (c Config) CheckNotReplica() error {
	if !isReplicaDir(c.DataDir) {
		return nil
	}
	return fmt.Errorf("%s %s: %q is a file, so this directory belongs to a program that embeds balsa, "+
		"and not to a store: choose another directory",
		c.Wording.setting("DataDir"), c.DataDir, filepath.Join(c.DataDir, "state"))
}

// claimDataDir creates the data directory of a replica, and rejects that of a store.
func (c Config) claimDataDir() error {
	if isReplicaDir(c.DataDir) {
		return nil
	}
	marker := filepath.Join(c.DataDir, "state")
	_, err := os.Stat(marker)
	if _, logErr := os.Stat(filepath.Join(c.DataDir, "log")); err == nil || logErr == nil {
		return fmt.Errorf("%s %q has a log or a state, but not the file %q that marks a replica. "+
			"It probably belongs to balsa serve, or Restore was interrupted: choose another directory",
			c.Wording.setting("DataDir"), c.DataDir, marker)
	}
	return markDataDir(c.DataDir)
}

// markDataDir creates the directory and the file that marks it as a replica's.
func markDataDir(dir string) (err error) {
	if err = os.MkdirAll(dir, 0o700); err == nil {
		err = os.WriteFile(filepath.Join(dir, "state"), []byte("This directory belongs to a program that embeds balsa. Do not delete this file.\n"), 0o600)
	}
	if err != nil {
		return fmt.Errorf("Config.DataDir: %w", err)
	}
	return errors.Join(platform.SyncDirectory(dir), platform.SyncDirectory(filepath.Dir(filepath.Clean(dir))))
}

// openState restores the machine from the snapshot in the data directory.
func openState(cfg Config, log *logstore.Store, m node.Machine) (*inmemory.State, error) {
	_, stored, err := log.State()
	if err != nil {
		return nil, err
	}
	file := filepath.Join(cfg.DataDir, "snapshot")
	needed := stored.Start.Index
	if !log.Empty() && hasSharedState(cfg.DataDir) {
		needed = max(needed, 1) // only a snapshot has the initial state: see sharedFile
	}
	state, err := inmemory.Open(file, m)
	if err == nil {
		var flushed raft.Index
		if flushed, err = state.FlushedIndex(); err != nil || flushed >= needed {
			return state, err
		}
		err = fmt.Errorf("the snapshot %q is missing or too old: the log cannot rebuild the state up to entry %d", file, needed)
	}
	remedy := "If this is the wrong file or program, start the node with the right one. Otherwise "
	if !log.Empty() && needed == 0 {
		return nil, fmt.Errorf("%w. %smove the file away, and start the node again with the initial state of the cluster: "+
			"the log still has every command", err, remedy)
	}
	remedy += "keep the directory, " + cfg.Wording.replace()
	if stored.Start.Index == 0 && stored.Last > 0 {
		remedy += ". If no node has its snapshot, this log can rebuild the state, because it begins with entry 1: call Restore with this " +
			`directory, and a machine that has the cluster's initial state. See "A lost majority" in docs/use/embedding.md`
	}
	return nil, fmt.Errorf("%w. %s", err, remedy)
}

// clusterMachine puts the ID of the cluster before the state in each snapshot. Terms and indexes are
// similar in all clusters, so they do not reveal the snapshot of another one.
type clusterMachine struct {
	node.Machine
	log *logstore.Store
	// marshaled, if set, is the result of MarshalBinary. Then no code of the user runs while files are written.
	marshaled atomic.Pointer[[]byte]
	// hasData is false if the log was empty at the start, and the machine has got no command or snapshot since.
	hasData atomic.Bool
}

func (m *clusterMachine) Apply(command []byte) []byte {
	m.hasData.Store(true)
	return m.Machine.Apply(command)
}

func (m *clusterMachine) MarshalBinary() ([]byte, error) { return m.AppendMarshaled(nil) }

// AppendMarshaled lets [inmemory.State] build a snapshot with one copy of the state.
func (m *clusterMachine) AppendMarshaled(b []byte) ([]byte, error) {
	if marshaled := m.marshaled.Load(); marshaled != nil {
		return append(b, *marshaled...), nil
	}
	id := m.log.Identity().ClusterID
	state, err := m.Machine.MarshalBinary()
	return append(append(b, id[:]...), state...), err
}

func (m *clusterMachine) UnmarshalBinary(b []byte) error {
	id := m.log.Identity().ClusterID
	state, ok := bytes.CutPrefix(b, id[:])
	if !ok {
		return errors.New("the snapshot belongs to another cluster than the log, or the log was deleted")
	}
	m.hasData.Store(true)
	return m.Machine.UnmarshalBinary(state)
}
