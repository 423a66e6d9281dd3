package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"
	"uuid"

	"balsa/gossip"
	"balsa/gossip/cluster/internal/inmemory"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
	"balsa/raft/platform"
)

// Restore creates the data directory of a node that is the only member of a new cluster. Start that node
// with [Replicate] and the same cfg and m, and the others with empty directories. The cluster begins when you call
// [Replica.Init] on that node. m must be in its initial state, and after an error it is in an unknown one.
//
// source is a file that [Replica.Backup] has written, or the data directory of a stopped node whose
// cluster has lost its majority. Restore applies all commands in the log of that node, even those that
// may not have been committed. The source remains usable. A source directory must be writable.
//
// The new cluster has a new ID, so the nodes of the old one cannot join it with their data. Its terms
// continue from the current time in microseconds, so that they exceed those that the old cluster has
// reached after the backup.
//
// If Config.DataDir is not empty, the error is [fs.ErrExist]. For a damaged source, and for a file that
// is no backup, it is [raft.ErrCorrupt]. A failed call leaves no data behind. If ctx ends during a method of m,
// that method continues, and a source directory stays locked until it returns.
func Restore(ctx context.Context, cfg Config, m node.Machine, source string) (err error) {
	defer func() { err = ExplainOwner(cfg.DataDir, err) }()
	if m == nil {
		return errors.New("the state machine is nil")
	}
	if err := cmp.Or(ctx.Err(), InvalidConfig(cfg.checkSettings()), checkEmpty(cfg.DataDir)); err != nil {
		return err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Log.NodeID, cfg.Log.Logger = cfg.ID, cfg.Logger
	load := loadBackup
	if info, err := os.Stat(source); err == nil && info.IsDir() {
		load = loadSurvivor
	}
	from, err := within(ctx, "the source to be read, and for UnmarshalBinary or Apply of the state machine", func() (origin, error) {
		return load(ctx, cfg, m, source)
	})
	if err != nil {
		return fmt.Errorf("cannot restore from %q: %w", source, ExplainOwner(source, err))
	}
	state, err := marshalWithin(ctx, m)
	if err == nil {
		err = createRestored(cfg, state, from)
	}
	if err != nil {
		return fmt.Errorf("cannot restore into Config.DataDir %q: %w", cfg.DataDir, err)
	}
	cfg.Logger.Info("restored the state: start this node, and call Replica.Init on it", "node", uint64(cfg.ID),
		"source", source, "old_cluster", from.cluster.String(), "last_index", uint64(from.index), "data", cfg.DataDir)
	return nil
}

// origin describes where a restored state comes from.
type origin struct {
	cluster gossip.UUID
	// term is the highest known term of that cluster, and index is that of the last applied entry.
	term  raft.Term
	index raft.Index
}

func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("Config.DataDir: %w", err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && !platform.IsStray(e.Name()) { // the directory may be the root of a file system
			return fmt.Errorf("Config.DataDir %q is not empty (%q: %w): restore into a new directory", dir, e.Name(), fs.ErrExist)
		}
	}
	return nil
}

// loadBackup gives m the state in a backup.
func loadBackup(_ context.Context, cfg Config, m node.Machine, file string) (origin, error) {
	b, err := readBackup(file)
	if err != nil {
		return origin{}, err
	}
	// UnmarshalBinary may not notice the state of another program: JSON, for example, ignores unknown fields.
	if name := cmp.Or(cfg.Gossip.Cluster, defaultName); b.name != name {
		return origin{}, fmt.Errorf("it is a backup of the cluster %q, but Config.Gossip.Cluster is %q. "+
			"If it is the right file, restore it under its own name: Replicate may use another one", b.name, name)
	}
	return origin{b.Cluster, b.Last.Term, b.Last.Index}, callMachine("UnmarshalBinary", func() error { return m.UnmarshalBinary(b.state) })
}

// callMachine names the method in the error of a call, and turns a panic into an error.
func callMachine(method string, call func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%s of the state machine panicked: %v", method, reason)
		}
	}()
	if err := call(); err != nil {
		return fmt.Errorf("%s of the state machine failed: %w", method, err)
	}
	return nil
}

// createRestored writes the data directory. The file that marks a replica comes last, so that
// Replicate rejects what a crash leaves behind.
func createRestored(cfg Config, marshaled []byte, from origin) (err error) {
	logDir := filepath.Join(cfg.DataDir, "log")
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return err
	}
	if err := os.Mkdir(logDir, 0o700); err != nil { // fails if another process was faster
		return err
	}
	defer func() {
		if err != nil {
			for _, name := range []string{"state", "snapshot", "log.marker", "log"} {
				err = errors.Join(err, os.RemoveAll(filepath.Join(cfg.DataDir, name)))
			}
		}
	}()
	log, err := logstore.Open(logDir, cfg.Log)
	if err != nil {
		return err
	}
	if err := errors.Join(beginCluster(cfg.DataDir, log, marshaled, from), log.Close()); err != nil {
		return err
	}
	return markDataDir(cfg.DataDir)
}

// beginCluster stores the result of MarshalBinary as the snapshot after which the log of a new cluster begins.
func beginCluster(dir string, log *logstore.Store, marshaled []byte, from origin) error {
	cluster := gossip.UUID(uuid.NewV4())
	cluster[6] = cluster[6]&0x0f | 0x80 // RFC 9562: version 8, a custom format
	cluster = WithOrigin(cluster, from.cluster.String())

	// An election takes longer than a microsecond, so the terms of no cluster overtake the clock.
	last := raft.EntryID{Term: max(from.term, raft.Term(max(time.Now().UnixMicro(), 0))), Index: from.index}
	self := log.Identity()
	alone := raft.Configuration{Members: []raft.Member{{ID: self.NodeID, Instance: self.InstanceID, Voter: true}}}
	machine := &clusterMachine{}
	machine.marshaled.Store(new(append(cluster[:], marshaled...)))
	state, err := inmemory.Open(filepath.Join(dir, "snapshot"), machine)
	if err != nil {
		return err
	}
	if _, err := state.Apply([]raft.Entry{raft.NewEntry(last, raft.EntryConfiguration, alone.Encode())}); err != nil {
		return err
	}
	snapshot := raft.Snapshot{Last: last, Configuration: raft.IndexedConfiguration{Index: last.Index, Configuration: alone}}
	if err := log.Recover(cluster, snapshot, true); err != nil {
		return err
	}
	return state.Flush()
}
