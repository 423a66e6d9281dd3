package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"balsa/raft/platform"
)

// removeAccess removes the access of other users to the data of this node, which contains all
// values. Earlier versions created it with the usual permissions. The files inside the
// directories need no change, because the directories protect them.
func (s *server) removeAccess() {
	if !platform.HasFileModes {
		return
	}
	for _, path := range s.nodeFiles() {
		info, err := os.Stat(path)
		if err == nil && info.Mode().Perm()&0o077 == 0 || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = os.Chmod(path, info.Mode().Perm()&^0o077)
		}
		if err != nil {
			s.log.Warn(fmt.Sprintf("other users may be able to read the data of this node: run chmod -R go= %s", s.cfg.DataDir), "error", err)
			return
		}
		s.log.Warn("other users could read the data of this node: removed their permissions", "path", path)
	}
}
