package logstore

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft/logstore/pebblefs"
)

// slowDisk is the duration after which a file system operation is logged as slow. At
// that point the default election timeout has already passed.
const slowDisk = time.Second

// watchDisk returns the file system for Pebble: fs, or the operating system's if fs is
// nil. All writes and syncs are monitored. Close the closer after Pebble is closed.
func watchDisk(fs vfs.FS, memTableBytes int, log *slog.Logger, f *failure) (vfs.FS, io.Closer) {
	var closer io.Closer = io.NopCloser(nil)
	if fs == nil {
		fs, closer = vfs.WithDiskHealthChecks(vfs.Default, slowDisk, nil, func(info vfs.DiskSlowInfo) {
			log.Warn("the disk of the log is slow", "operation", info.String())
		})
	}
	return watchedFS{walFS{pebblefs.New(fs), memTableBytes}, f}, closer
}

// watchedFS raises a failure at the first write or sync that fails, before Pebble sees
// the error. Pebble returns some of these errors and retries others forever. Some end
// the process, with a panic in a background goroutine or even with an unlock of an
// unlocked mutex. None of this tells the operator that the disk is full.
type watchedFS struct {
	vfs.FS
	failure *failure
}

// watchedFile is a file of a watchedFS.
type watchedFile struct {
	vfs.File
	name    string
	failure *failure
}

// checkDisk raises a failure if the operation failed, and returns err.
func checkDisk(f *failure, operation, name string, err error) error {
	if err == nil {
		return nil
	}
	remedy := "check the disk, then start the node again"
	switch {
	case vfs.IsNoSpaceError(err):
		remedy = "free some space on the disk, or some inodes if df -i shows none, then start the node again"
	case errors.Is(err, syscall.EDQUOT):
		remedy = "raise the quota of the file system, or free some space within it, then start the node again"
	}
	f.raise(fmt.Errorf("%s %q: %w (%s)", operation, name, err, remedy))
	return err
}

func (w watchedFS) Unwrap() vfs.FS { return w.FS }

func (w watchedFS) watch(f vfs.File, operation, name string, err error) (vfs.File, error) {
	if err := checkDisk(w.failure, operation, name, err); err != nil {
		return nil, err
	}
	return watchedFile{f, name, w.failure}, nil
}

func (w watchedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.Create(name, category)
	return w.watch(f, "creating", name, err)
}

func (w watchedFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.ReuseForWrite(old, name, category)
	return w.watch(f, "reusing a file as", name, err)
}

func (w watchedFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := w.FS.OpenReadWrite(name, category, opts...)
	return w.watch(f, "opening", name, err)
}

func (w watchedFS) OpenDir(name string) (vfs.File, error) {
	f, err := w.FS.OpenDir(name)
	return w.watch(f, "opening directory", name, err)
}

func (w watchedFS) Rename(old, name string) error {
	return checkDisk(w.failure, "renaming a file to", name, w.FS.Rename(old, name))
}

func (f watchedFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, checkDisk(f.failure, "writing", f.name, err)
}

func (f watchedFile) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(p, offset)
	return n, checkDisk(f.failure, "writing", f.name, err)
}

func (f watchedFile) Sync() error {
	return checkDisk(f.failure, "syncing", f.name, f.File.Sync())
}

func (f watchedFile) SyncData() error {
	return checkDisk(f.failure, "syncing", f.name, f.File.SyncData())
}

func (f watchedFile) SyncTo(length int64) (bool, error) {
	full, err := f.File.SyncTo(length)
	return full, checkDisk(f.failure, "syncing", f.name, err)
}
