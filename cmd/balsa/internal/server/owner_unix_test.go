//go:build unix

package server

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"balsa/kv/backup"
	"balsa/raft/node"
)

// The service user must be able to open the files that a command has written as root.
func TestOfflineCommandsKeepOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("this needs root, to change the owner of files")
	}
	const user = 1234
	cfg := memberDir(t)
	giveTo := func(dir string) {
		if err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, user, user) }); err != nil {
			t.Fatal(err)
		}
	}
	check := func(command, dir string) {
		files := 0
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			info, _ := os.Lstat(path)
			if owner := info.Sys().(*syscall.Stat_t).Uid; owner != user {
				t.Errorf("after %s, %s belongs to user %d", command, path, owner)
			}
			files++
			return err
		})
		if err != nil || files < 5 {
			t.Errorf("%d files after %s, %v", files, command, err)
		}
	}
	giveTo(cfg.DataDir)
	var last Recovery
	for _, confirmed := range []bool{false, true} {
		var err error
		if last, err = Recover(cfg, confirmed); err != nil {
			t.Fatal(err)
		}
		check("recover", cfg.DataDir)
	}

	parent := t.TempDir()
	giveTo(parent)
	restored := offline(t, filepath.Join(parent, "new"))
	if _, _, err := Restore(restored, backupOf(t, cfg, last.NewCluster)); err != nil {
		t.Fatal(err)
	}
	check("restore", restored.DataDir)
}

// backupOf returns a backup of the state of a node that is not running.
func backupOf(t *testing.T, cfg OfflineConfig, cluster [16]byte) io.ReadSeeker {
	t.Helper()
	s := offlineServer(t, cfg)
	store := openLogStore(t, s)
	defer store.Close()
	state, err := s.openState(store, cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	source, err := state.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, backup.Header{})
	for last := false; err == nil && !last; {
		var chunk node.Chunk
		if chunk, err = source.Next(); err == nil {
			err, last = w.WriteChunk(chunk.Data), chunk.Last
		}
	}
	if err := errors.Join(err, w.Finish()); err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(file.Bytes())
}
