package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"balsa/raft/platform"
)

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
		"Or, if balsa restore was interrupted, repeat it with a new --data-dir. %s. Otherwise %s",
		s.cfg.DataDir, s.stateDir(), s.logDir(), s.replaceRemedy(), s.cfg.Wording.Recover)
}
