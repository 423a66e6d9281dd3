package cluster

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"balsa/raft/platform"
)

// removeAccess removes the access of other users to the data of this node, which contains all
// values. Earlier versions created it with the usual permissions, and so does a copy. The files inside
// the directories need no change, because the directories protect them. The log store replaces log.marker
// with a private file at each start.
func (s *Server) removeAccess() {
	if !platform.HasFileModes {
		return
	}
	for _, name := range []string{"state", "snapshot", "log"} {
		path := filepath.Join(s.cfg.DataDir, name)
		info, err := os.Stat(path)
		if err == nil && info.Mode().Perm()&0o077 == 0 || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = os.Chmod(path, info.Mode().Perm()&^0o077)
		}
		if err != nil {
			s.log.Warn("other users may be able to read the data of this node: run chmod -R go= "+platform.ShellWord(s.cfg.DataDir), "error", err)
			return
		}
		s.log.Warn("other users could read the data of this node: removed their permissions", "path", path)
	}
}
