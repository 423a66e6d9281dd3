package logstore

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// Pebble keeps the files of flushed write-ahead logs (WALs), and overwrites them later, because that
// makes a sync cheaper. Usually such a file is as large as a memtable. But it never shrinks, and a node
// that has stalled for a moment may save 64 MiB in one batch. Six such files would fill a small disk
// until the next restart, so oversized ones are deleted instead of reused.

// walFS is a file system that does not reuse oversized WALs, and pads growing ones: see wal_padding.go.
type walFS struct {
	vfs.FS
	memTableBytes int
}

func (w walFS) Unwrap() vfs.FS { return w.FS }

func (w walFS) isOversized(name string) bool {
	info, err := w.Stat(name)
	return err == nil && info.Size() > 2*int64(w.memTableBytes)
}

func (w walFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := w.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return file, err
	}
	return padWAL(file)
}

// ReuseForWrite creates a new file if the old one is oversized, or was deleted for that reason.
func (w walFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if w.isOversized(old) {
		_ = w.Remove(old) // if it stays, it is reused
	}
	file, err := w.FS.ReuseForWrite(old, name, category)
	if errors.Is(err, fs.ErrNotExist) {
		return w.Create(name, category)
	}
	if err != nil {
		return nil, err
	}
	return padWAL(file)
}

// removeOversizedWALs deletes the oversized files that are waiting to be reused. On a full disk, writes
// stop, so ReuseForWrite would never delete them. After an error, a file stays until the next call.
func (s *Store) removeOversizedWALs() {
	files := walFS{s.files, s.memTableBytes}
	names := s.listWALs()
	if !slices.ContainsFunc(names, files.isOversized) {
		return
	}
	// The WALs in use are the newest ones. A batch in progress may have created a WAL that is in names but not yet
	// in Pebble's count, so wait for that batch. A WAL that is created later only raises inUse, which is safe.
	if _, usable := s.settledStart(); !usable {
		return
	}
	// Pebble reports a flush just before it retires the flushed WALs, and holds its mutex for both. Metrics counts
	// the WALs before it takes that mutex, so only a second call is sure to see the result of the flush.
	s.db.Metrics()
	inUse := int(s.db.Metrics().WAL.Files)
	for _, name := range names[:max(0, len(names)-inUse)] {
		if files.isOversized(name) {
			_ = files.Remove(name)
		}
	}
}

// listWALs returns the paths of the WALs, oldest first.
func (s *Store) listWALs() (paths []string) {
	logs, _ := wal.Scan(wal.Dir{FS: s.files, Dirname: s.dir})
	for _, log := range logs {
		_, path := log.SegmentLocation(0) // a WAL has several segments only if Pebble has a failover directory
		paths = append(paths, path)
	}
	return paths
}
