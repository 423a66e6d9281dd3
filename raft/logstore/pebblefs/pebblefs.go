// Package pebblefs contains what the Pebble stores of the log and of the state machine share: their use of
// the file system and of batches, the scheduler of their compactions, and the log of stalls. It is public
// because kv imports it.
package pebblefs

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// BytesPerSync is how much of a table file Pebble passes to the disk at a time. A sync of the Raft
// log waits for the writes that the disk already has. With Pebble's default of 512 KiB, the
// slowest syncs during a flush take about twice as long.
const BytesPerSync = 128 << 10

// New returns the file system for a Pebble store whose files are in fs. It writes tables in larger
// parts than Pebble, and also syncs the directory when Pebble creates a manifest, the list of its
// files, or the marker that names the newest manifest. Pebble syncs the directory only after it has
// created both and removed the previous marker. If a power failure then kept the marker but not the
// manifest, Pebble could not open.
func New(fs vfs.FS) vfs.FS { return pebbleFS{fs} }

type pebbleFS struct{ vfs.FS }

func (p pebbleFS) Unwrap() vfs.FS { return p.FS }

func (p pebbleFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := p.FS.Create(name, category)
	switch {
	case err != nil:
		return nil, err
	case isTable(name):
		return newTableFile(file), nil
	case !strings.Contains(p.PathBase(name), "MANIFEST-"):
		return file, nil
	}
	if err := SyncDirectory(p.FS, p.PathDir(name)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// SyncDirectory makes the creation and removal of files in a directory durable.
func SyncDirectory(fs vfs.FS, name string) error {
	dir, err := fs.OpenDir(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
