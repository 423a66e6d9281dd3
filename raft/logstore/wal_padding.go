package logstore

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// If a file has grown, a sync must also store its new size. On a file system with a journal, such as ext4, that
// is one more flush of the disk. Pebble preallocates a WAL, but without setting its size. So a WAL that grows is
// extended with zeros to the end of its last page, and most syncs find the size unchanged.
//
// Pebble ends a WAL with a trailer before it begins the next one, and reads nothing behind the trailer. In the
// newest WAL, it takes the zeros for the end, like the old content of a reused file.

const walPage = 4 << 10

// paddedWAL is a WAL whose size is a multiple of walPage after each sync. Pebble writes it in order, from one
// goroutine at a time.
type paddedWAL struct {
	vfs.File
	// written is the end of Pebble's data, and size that of the file at the last sync.
	written, size int64
}

// padWAL wraps a new or reused WAL.
func padWAL(file vfs.File) (vfs.File, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &paddedWAL{File: file, size: info.Size()}, nil
}

func (w *paddedWAL) Write(p []byte) (int, error) {
	n, err := w.File.Write(p)
	w.written += int64(n)
	return n, err
}

// SyncData is the call with which Pebble syncs a WAL.
func (w *paddedWAL) SyncData() error {
	if w.written > w.size {
		w.size = (w.written + walPage - 1) / walPage * walPage
		if _, err := w.WriteAt(make([]byte, w.size-w.written), w.written); err != nil {
			return err
		}
	}
	return w.File.SyncData()
}
