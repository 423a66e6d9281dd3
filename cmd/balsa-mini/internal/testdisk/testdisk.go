// Package testdisk lets a test count, hold and fail the syncs of a reader's copy of the small server. The
// test links this package into the copy, where it replaces vfs.Default, Pebble's default file system.
//
// Before each sync of a write-ahead log, the server asks the test for permission. Until then, the bytes
// stay in the server's memory, so killing the process loses them, as a power failure would.
package testdisk

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Variable names the environment variable with the test's URL. Without it, the package does nothing.
const Variable = "BALSA_MINI_TEST_DISK"

func init() {
	if os.Getenv(Variable) != "" {
		vfs.Default = fileSystem{vfs.Default}
	}
}

type fileSystem struct{ vfs.FS }

func (fs fileSystem) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return file, err
	}
	return &writeAheadLog{File: file}, nil
}

// ReuseForWrite is how Pebble recycles an old write-ahead log.
func (fs fileSystem) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.Remove(old); err != nil {
		return nil, err
	}
	return fs.Create(name, category)
}

// writeAheadLog needs no lock, because Pebble writes and syncs it from one goroutine at a time.
type writeAheadLog struct {
	vfs.File
	unsynced bytes.Buffer
}

func (f *writeAheadLog) Write(p []byte) (int, error) { return f.unsynced.Write(p) }

func (f *writeAheadLog) SyncData() error { return f.Sync() }

// Sync skips the real sync: the tests only kill processes, and should not depend on the disk's speed.
func (f *writeAheadLog) Sync() error {
	permission, err := http.Get(os.Getenv(Variable))
	if err != nil {
		return err
	}
	permission.Body.Close()
	if permission.StatusCode != http.StatusOK {
		return errors.New("the test has made this sync fail")
	}
	_, err = io.Copy(f.File, &f.unsynced)
	return err
}
