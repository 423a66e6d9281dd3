package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft/logstore/pebblefs"
	"balsa/raft/platform"
)

// directoryLock keeps a second store from opening a directory.
//
// Pebble's lock is not enough. It does not exclude this process if that uses another path, and it ends
// as soon as this process closes the file LOCK anywhere, for example after it has copied the directory.
type directoryLock struct {
	ofPebble *pebble.Lock
	unlock   func()
}

func (l *directoryLock) Close() error {
	defer l.unlock()
	return l.ofPebble.Close()
}

// lockDirectory creates the directory if necessary, and locks it.
func lockDirectory(dir string, files vfs.FS) (*directoryLock, error) {
	if err := makeDirectory(dir, files); err != nil {
		return nil, fmt.Errorf("creating %q: %w", dir, err)
	}
	unlock, inUse := func() {}, false
	if vfs.Root(files) == vfs.Default {
		unlock, inUse = lockOpenDirectory(dir)
	}
	if inUse {
		return nil, fmt.Errorf("%q: %w", dir, ErrInUse)
	}
	lock, err := pebble.LockDirectory(dir, files)
	if err == nil {
		return &directoryLock{lock, unlock}, nil
	}
	unlock()
	// A PathError means that the lock file could not be created, an unexpected error
	// number that the system cannot lock files. Any other failure means that the lock
	// is taken: by another process if there is an error number, by this one if there is
	// none.
	_, noFile := errors.AsType[*fs.PathError](err)
	errno, ok := errors.AsType[syscall.Errno](err)
	if noFile || ok && !platform.IsErrno(errno, syscall.EAGAIN) && errno != syscall.EACCES {
		return nil, fmt.Errorf("locking %q: %w", dir, err)
	}
	return nil, fmt.Errorf("%q: %w", dir, ErrInUse)
}

// makeDirectory creates a directory and its parents if they do not exist. It syncs the
// parent of each new directory. Otherwise a power failure could remove the new
// directory, with all files that were synced inside it. An existing directory is also new
// if it is empty: the process that created it may have been killed before the sync.
func makeDirectory(dir string, files vfs.FS) error {
	parent := files.PathDir(dir)
	content, missing := files.List(dir)
	switch {
	case len(content) > 0 || parent == dir:
		return nil
	case missing != nil && !errors.Is(missing, fs.ErrNotExist):
		return missing
	}
	err := makeDirectory(parent, files)
	if err == nil {
		err = files.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = pebblefs.SyncDirectory(files, parent)
	}
	if missing == nil && errors.Is(err, fs.ErrPermission) {
		return nil // another user has created it, in a directory that this process may not read
	}
	return err
}
