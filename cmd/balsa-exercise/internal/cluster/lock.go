package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
)

// lockDir creates a directory, and keeps other commands out of it. The system releases the lock
// if this process is killed.
func lockDir(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock := flock.New(filepath.Join(dir, "lock"))
	// An error should not stop a student, because some file systems have no locks.
	if locked, err := lock.TryLock(); err == nil && !locked {
		return nil, fmt.Errorf("this command is already running, and uses the folder %s: stop it first, with Ctrl-C in its terminal", dir)
	}
	return func() { _ = lock.Close() }, nil // nothing was written
}
