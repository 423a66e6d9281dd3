package server

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/gossip/cluster"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/logstore"
)

// OfflineConfig selects the data directory of a node that is not running.
type OfflineConfig struct {
	ID      raft.NodeID
	DataDir string
	Logger  *slog.Logger
	// MinRevision is lower than all revisions that the new cluster assigns. It must not exceed
	// [MaxMinRevision].
	MinRevision raft.Index
	// Fatal is called when the disk has failed. It must end the process and not return.
	Fatal func(message string)
}

func (cfg OfflineConfig) server() *server {
	s := &server{log: cfg.Logger, disk: cluster.NewFS(cfg.DataDir, 0, nil, cfg.Logger)}
	s.cfg.Config = cluster.Config{ID: cfg.ID, DataDir: cfg.DataDir, Logger: cfg.Logger}
	s.cfg.Log.Fatal = cfg.Fatal
	s.cfg.Wording = s.cfg.wording()
	return s
}

// closeDisk ends the goroutine that watches an offline server for slow operations. The stores must be closed.
func (s *server) closeDisk() { s.logWarning(s.disk.(io.Closer).Close()) }

// Recovery describes the data that a cluster can be recovered from, and the new cluster.
type Recovery struct {
	// Cluster is the ID of the cluster that has lost its majority, and NewCluster the ID of
	// the cluster that replaces it.
	Cluster, NewCluster gossip.UUID
	// Last is the last entry of the log. Later writes are lost.
	Last raft.EntryID
	// Lost is the entry that the log once ended with, if the disk has lost the end of the
	// log; otherwise it is zero. Another node may still have this entry.
	Lost raft.EntryID
	// WithoutLog reports whether the whole log is lost. Last then describes the state.
	WithoutLog bool
	// Term is the node's current term.
	Term raft.Term
	// Voters are the voters of the last configuration in the log.
	Voters []raft.NodeID
}

// Recover turns the data directory of a node whose cluster has permanently lost its majority
// into the first one of a new cluster. Unless confirmed is set, it changes no data and only returns
// what it found. The node must not be running. If Recover is interrupted, call it again.
func Recover(cfg OfflineConfig, confirmed bool) (_ Recovery, err error) {
	defer func() { err = cluster.ExplainOwner(cfg.DataDir, err) }()
	s := cfg.server()
	defer s.closeDisk()
	if err := s.cfg.CheckNotReplica(); err != nil {
		return Recovery{}, err
	}
	written := s.lastWritten()
	if written.IsZero() {
		return Recovery{}, fmt.Errorf("--data-dir %s: there is no log in %q: set --data-dir to the data directory of the node", cfg.DataDir, s.logDir())
	}
	absent := slices.DeleteFunc([]string{s.logDir(), s.markerFile()}, func(path string) bool {
		_, err := os.Lstat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
	defer func() {
		// Opening a log that is gone creates an empty one.
		if slices.Contains(absent, s.logDir()) && (err != nil || !confirmed) && !errors.Is(err, logstore.ErrInUse) {
			for _, path := range absent {
				err = errors.Join(err, os.RemoveAll(path))
			}
		}
	}()
	giveBack := s.keepOwner()
	store, err := logstore.Open(s.logDir(), logstore.Options{
		NodeID: cfg.ID, ForRecovery: true, Logger: cfg.Logger, Fatal: cfg.Fatal,
	})
	if err != nil {
		return Recovery{}, errors.Join(s.cfg.Wording.ExplainUnusableLog(s.logDir(), err), giveBack())
	}
	r, err := describeRecovery(s, store)
	if err == nil {
		now := cfg.revisionTime(time.Now(), "the data directory", written, r.Last.Index)
		if confirmed {
			err = recoverFrom(s, store, &r, now, cfg.MinRevision)
		}
	}
	closeErr := store.Close()
	if confirmed && err == nil && closeErr == nil {
		err = s.checkLogOpens()
	}
	return r, errors.Join(s.cfg.Wording.ExplainUnusableLog(s.logDir(), err), closeErr, giveBack())
}

// checkLogOpens opens the log as a start would. That also finds damage in files that the recovery has not needed,
// and would then only advise another recovery.
func (s *server) checkLogOpens() error {
	store, err := logstore.Open(s.logDir(), logstore.Options{
		NodeID: s.cfg.ID,
		Logger: s.cfg.Logger,
		Fatal:  s.cfg.Log.Fatal,
	})
	if err != nil {
		return err
	}
	return store.Close()
}

// lastWritten returns when the data of the node was last changed, or zero if there is none.
func (s *server) lastWritten() (last time.Time) {
	for _, path := range s.nodeFiles() {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

func describeRecovery(s *server, store *logstore.Store) (Recovery, error) {
	hs, log, err := store.State()
	if err != nil {
		return Recovery{}, err
	}
	identity := store.Identity()
	r := Recovery{Cluster: identity.ClusterID, Last: lastEntryOf(log), Term: hs.CurrentTerm}
	if store.Empty() {
		r, err = describeStoredState(s, store, r)
	}
	r.NewCluster = cluster.WithOrigin(recoveredClusterID(identity, log), r.Cluster.String())
	if store.Empty() {
		return r, err
	}
	if log.Marker != r.Last {
		r.Lost = log.Marker // Open has brought an older marker up to date, so this one is ahead of the log
	}
	if n := len(log.Configurations); n > 0 {
		r.Voters = log.Configurations[n-1].Configuration.Voters()
	}
	return r, nil
}

// describeStoredState completes the description for a node that has lost its whole log.
func describeStoredState(s *server, store *logstore.Store, r Recovery) (_ Recovery, err error) {
	if s.checkLogExists() == nil { // there is no state either
		return r, logstore.ErrNothingToRecover
	}
	if r.Cluster, err = kv.StoredCluster(s.stateDir(), kv.Options{Logger: s.log}); err != nil {
		return r, s.explainDamage(err, &raft.Status{})
	}
	state, err := s.openState(store, r.Cluster)
	if err != nil {
		return r, err
	}
	held, _, err := state.AppliedState()
	if err == nil && held.Last.Index == 0 {
		err = errors.New("the log is gone, and the state contains nothing: use another node, or create a new cluster from a backup with balsa restore")
	}
	r.WithoutLog, r.Last, r.Term, r.Voters = true, held.Last, held.Last.Term, held.Configuration.Configuration.Voters()
	return r, errors.Join(s.explainDamage(err, &raft.Status{}), state.Close())
}

// recoverFrom applies all entries of the log, and makes the result the first state of the new
// cluster. If an earlier call of Recover was interrupted after that step, the state belongs to the
// new cluster already: the ID is the same, because the log is unchanged.
func recoverFrom(s *server, store *logstore.Store, r *Recovery, now time.Time, above raft.Index) error {
	state, err := s.openState(store, r.Cluster)
	begun := false
	if errors.Is(err, kv.ErrWrongIdentity) {
		// Earlier programs did not end the ID with its origin.
		stored, storedErr := kv.StoredCluster(s.stateDir(), kv.Options{Logger: s.log})
		if storedErr == nil && cluster.WithOrigin(stored, r.Cluster.String()) == r.NewCluster {
			r.NewCluster, begun = stored, true
			state, err = s.openState(store, stored)
		}
	}
	if err != nil {
		return err
	}
	if !begun && !r.WithoutLog {
		_, err = cluster.ReplayLog(context.Background(), store, state)
	}
	if applied, _ := state.Applied(); err == nil && (!begun || applied.Index < above) {
		err = state.BeginClusterAbove(r.NewCluster, now, above)
	}
	if err == nil {
		err = beginCluster(store, state, r.NewCluster)
	}
	return errors.Join(s.explainLateDamage(err, store), state.Close())
}

// beginCluster makes this node the only member of a new cluster, whose log begins after the
// state.
func beginCluster(store *logstore.Store, state *kv.State, cluster gossip.UUID) error {
	held, installed, err := state.AppliedState()
	if err != nil {
		return err
	}
	return store.Recover(cluster, held, installed)
}

func lastEntryOf(log raft.LogState) raft.EntryID {
	last := raft.EntryID{Term: log.Start.Term, Index: log.Last}
	if n := len(log.Spans); n > 0 {
		last.Term = log.Spans[n-1].Term
	}
	return last
}

// recoveredClusterID computes the ID of the recovered cluster. It is a hash of the log's last
// entry, so that a repeated call after an interruption gets the same ID. The hash includes the
// ID of the data directory, so that recovering two nodes of the same lost cluster creates two
// clusters with different IDs, which cannot mix.
func recoveredClusterID(identity logstore.Identity, log raft.LogState) gossip.UUID {
	h := sha256.New()
	h.Write([]byte("balsa recover"))
	h.Write(identity.ClusterID[:])
	h.Write(identity.InstanceID[:])
	last := lastEntryOf(log)
	for _, n := range []uint64{uint64(identity.NodeID), uint64(last.Term), uint64(last.Index)} {
		h.Write(binary.LittleEndian.AppendUint64(nil, n))
	}
	var id gossip.UUID
	copy(id[:], h.Sum(nil))
	id[6] = id[6]&0x0f | 0x80 // RFC 9562: version 8, a custom format
	id[8] = id[8]&0x3f | 0x80
	return id
}
