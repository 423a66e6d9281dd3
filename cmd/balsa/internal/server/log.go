package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"balsa/raft/logstore"
	"balsa/raft/platform"
)

// openLog opens the log and locks the data directory until the log is closed.
func (s *server) openLog() error {
	if err := s.checkNotReplica(); err != nil {
		return err
	}
	store, err := logstore.Open(s.logDir(), logstore.Options{
		NodeID:        s.cfg.ID,
		LazyMarker:    s.cfg.LazyLossDetection,
		MemTableBytes: s.budget.logMemTable,
		FS:            s.disk,
		Logger:        s.log,
		Fatal:         s.cfg.Fatal,
		OnSync:        func(took time.Duration) { s.metrics.syncs.Observe(took.Seconds()) },
	})
	if err != nil {
		return err
	}
	s.logStore = store
	if store.Empty() {
		return s.checkLogExists()
	}
	return nil
}

// checkNotReplica rejects the data directory of a [cluster.Replica], which has a file in the place of
// the state store. The commands in its log are not those of a store.
func (s *server) checkNotReplica() error {
	if info, err := os.Stat(s.stateDir()); err == nil && info.Mode().IsRegular() {
		return fmt.Errorf("--data-dir %s: %q is a file, so this directory belongs to a program that embeds balsa, and not to a store: "+
			"choose another directory", s.cfg.DataDir, s.stateDir())
	}
	return nil
}

// checkLogExists rejects a data directory that contains a state but no log. Either the log was
// deleted, and with it the votes and the entries that this node had acknowledged, or a restore
// was interrupted.
func (s *server) checkLogExists() error {
	files, err := os.ReadDir(s.stateDir())
	files = slices.DeleteFunc(files, func(f fs.DirEntry) bool {
		return f.Name() == "lost+found" || platform.IsStray(f.Name()) // a file system's root may have lost+found
	})
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(files) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("--data-dir %s: %q holds the state of a cluster member, but its log in %q is empty or gone. "+
		"If the log and its marker were moved, put them in place of the empty ones. "+
		"Or, if balsa restore was interrupted, repeat it with a new --data-dir. %s. Otherwise run `%s`, which shows what can be saved",
		s.cfg.DataDir, s.stateDir(), s.logDir(), s.replaceRemedy(), s.recoverCommand())
}
