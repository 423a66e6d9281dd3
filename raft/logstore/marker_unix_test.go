//go:build unix

package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The marker has users' values. An earlier release, or a crash, may have left files that others can read.
func TestMarkerIsPrivate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	name := markerName(dir)
	for _, files := range []vfs.FS{nil, struct{ vfs.FS }{vfs.Default}} {
		s, err := Open(dir, Options{NodeID: 1, FS: files})
		if err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(name)
		if err := errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm() != 0o600 {
			t.Errorf("the marker has the mode %v", info.Mode())
		}
		err = errors.Join(os.Chmod(name, 0o644), os.WriteFile(name+".new", nil, 0o644), os.Chmod(name+".new", 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
}
