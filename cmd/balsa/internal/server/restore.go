package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"balsa/gossip"
	"balsa/gossip/cluster"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/logstore"
)

// Restore creates the data directory of a node from which a new cluster can begin with the
// contents of a backup. It returns a description of the backup and the ID of the new cluster.
//
// It verifies the whole backup before it writes anything. If it fails, it deletes what it has
// written. If it is interrupted, a state without a log remains, which no node starts with.
func Restore(cfg OfflineConfig, file io.ReadSeeker) (_ kv.BackupContents, _ gossip.UUID, err error) {
	defer func() { err = cluster.ExplainOwner(cfg.DataDir, err) }()
	s := cfg.server()
	defer s.closeDisk()
	if err := s.checkUnused(); err != nil {
		return kv.BackupContents{}, gossip.UUID{}, err
	}
	contents, err := kv.VerifyBackup(file)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return contents, gossip.UUID{}, err
	}
	now := cfg.revisionTime(time.Now(), "the backup", contents.Time, raft.Index(contents.Revision))
	giveBack := s.keepOwner()
	id, err := s.restore(file, contents, now, cfg.MinRevision)
	if err != nil {
		for _, path := range s.nodeFiles() {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return contents, id, err
	}
	return contents, id, giveBack()
}

// nodeFiles returns the paths in the data directory that contain the data of a node.
func (s *server) nodeFiles() []string {
	return []string{s.stateDir(), s.logDir(), s.markerFile()}
}

// checkUnused returns an error if the data directory contains the data of a node.
func (s *server) checkUnused() error {
	for _, path := range s.nodeFiles() {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("--data-dir %s: there is already %q: choose an empty directory", s.cfg.DataDir, path)
		}
	}
	return nil
}

// restore writes the state first, and then the log in one atomic operation.
func (s *server) restore(file io.Reader, contents kv.BackupContents, now time.Time, above raft.Index) (id gossip.UUID, err error) {
	store, err := logstore.Open(s.logDir(), logstore.Options{NodeID: s.cfg.ID, Logger: s.log, Fatal: s.cfg.Log.Fatal})
	if err != nil {
		return id, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	_, log, err := store.State()
	if err != nil {
		return id, err
	}
	id = cluster.WithOrigin(recoveredClusterID(store.Identity(), log), contents.Cluster)
	state, err := s.openState(store, id)
	if err != nil {
		return id, err
	}
	err = state.Restore(file, contents)
	if err == nil {
		err = state.BeginClusterAbove(id, now, above)
	}
	if err == nil {
		err = beginCluster(store, state, id)
	}
	return id, errors.Join(err, state.Close())
}
