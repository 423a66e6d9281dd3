//go:build unix

package e2e

import (
	"io/fs"
	"path/filepath"
	"testing"

	"balsa/linearizability_test/level"
)

// readable returns the files in a directory that other users can read.
func readable(t *testing.T, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil || info.Mode().Perm()&0o077 == 0 {
			return err
		}
		names = append(names, path)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestOtherUsersCannotReadData(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := stoppedNode(t)
	if names := readable(t, n.dir); len(names) > 0 {
		t.Errorf("other users can read %q", names)
	}
}
