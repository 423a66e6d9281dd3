//go:build unix && !aix && !solaris

package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestLockExcludesThisProcessUnderAnyPath(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	s, err := Open(filepath.Join(dir, "log"), Options{NodeID: 1})
	if err = errors.Join(err, os.Symlink(dir, link)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(filepath.Join(link, "log"), Options{NodeID: 1}); !errors.Is(err, ErrInUse) {
		t.Fatalf("while the store is open, the error is %v", err)
	}
	if err = s.Close(); err == nil {
		s, err = Open(filepath.Join(link, "log"), Options{NodeID: 1})
	}
	if err != nil || s.Close() != nil {
		t.Fatalf("after Close, the error is %v", err)
	}
}
