package server

import (
	"errors"
	"fmt"
	"time"

	"balsa/cmd/internal/shell"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/logstore"
)

// openState opens the state store, which must belong to this node and the given cluster, or be
// empty. The log must be open.
func (s *server) openState(store *logstore.Store, cluster [16]byte) (*kv.State, error) {
	opened, err := describeLog(store)
	if err != nil {
		return nil, err
	}
	state, err := kv.OpenState(s.stateDir(), kv.Options{
		Identity: kv.Identity{Cluster: cluster, Node: s.cfg.ID},
		Instance: store.Identity().InstanceID,
		LogStart: opened.FirstIndex - 1,
		FS:       s.disk,
		Logger:   s.log,
		Fatal: func(err error) {
			status := s.lastStatus.Load()
			if status == nil || status.FirstIndex == 0 {
				status = opened
			}
			s.cfg.Log.Fatal(s.explainDamage(err, status).Error())
		},
		OnSnapshotDamage: func(err error) { _ = s.foundDamage(err, store) },
		CacheBytes:       int64(s.budget.stateCache),
		MemTableBytes:    s.budget.stateMemTable,
		HistoryBytes:     s.budget.history,
		MaxReads:         s.budget.reads,
		MaxOpenFiles:     s.descriptors.stateFiles,
		NewestVersion:    s.cfg.StateVersion,
	})
	return state, s.explainDamage(err, opened)
}

// describeLog returns what explainDamage needs to know about a log.
func describeLog(store *logstore.Store) (*raft.Status, error) {
	_, log, err := store.State()
	if err != nil {
		return nil, err
	}
	status := &raft.Status{FirstIndex: log.Start.Index + 1}
	if n := len(log.Configurations); n > 0 {
		status.Configuration = log.Configurations[n-1].Configuration
	}
	return status, nil
}

// explainLateDamage is like explainDamage, for an error of a state that has opened without one.
func (s *server) explainLateDamage(err error, store *logstore.Store) error {
	if !errors.Is(err, kv.ErrCorrupt) {
		return err
	}
	log, logErr := describeLog(store)
	if logErr != nil {
		return errors.Join(err, logErr)
	}
	return s.explainDamage(err, log)
}

// explainDamage adds a remedy to an error of the state store if its data is damaged. The
// status describes the log.
func (s *server) explainDamage(err error, log *raft.Status) error {
	switch {
	case !errors.Is(err, kv.ErrCorrupt):
		return err
	case log.FirstIndex == 1:
		aside := s.stateDir() + time.Now().UTC().Format(asideSuffix)
		return fmt.Errorf("%w. The log still has every write: run `%s`, and start the node again", err, shell.Command("mv", s.stateDir(), aside))
	case s.hasOtherVoters(log.Configuration):
		return fmt.Errorf("%w. %s. Otherwise run balsa status on another node, and follow its advice", err, s.replaceRemedy())
	case len(log.Configuration.Learners()) > 0:
		return fmt.Errorf("%w. No other voter has this state: run balsa status on a learner, and follow its advice", err)
	}
	return fmt.Errorf("%w. No other node has this state: keep %q, and start the node with a copy of it from before the damage, "+
		"or create a new cluster from a backup with balsa restore", err, s.cfg.DataDir)
}

// asideSuffix is a layout of the time. It is appended to the name of a damaged file that the operator
// sets aside, so that no earlier one is replaced.
const asideSuffix = ".20060102-150405.000"

// replaceRemedy tells how this node gets its data from the others. It deletes nothing: the removal
// succeeds only if they work without this node.
func (s *server) replaceRemedy() string {
	return fmt.Sprintf("If a majority of the voters runs without this node, run `balsa remove %d` there, "+
		"and then start this node with %s", s.cfg.ID, s.cfg.Wording.NewDirectory())
}
