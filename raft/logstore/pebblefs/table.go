package pebblefs

import (
	"bufio"
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableBuffer is how much of a table or blob file is written at a time, in bytes. Pebble writes
// 4 KiB at any offset. That takes 16 times as many system calls, and most of them begin and end in
// the middle of a page.
const tableBuffer = 64 << 10

// tableFile is a new table or blob file. Pebble only writes, syncs and closes it. To read it,
// Pebble opens it again.
type tableFile struct {
	vfs.File
	buffer *bufio.Writer
}

func isTable(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

func newTableFile(f vfs.File) vfs.File {
	return tableFile{f, bufio.NewWriterSize(f, tableBuffer)}
}

// Write implements [vfs.File]. An error may concern earlier data, and later calls repeat it.
func (f tableFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

// Sync implements [vfs.File].
func (f tableFile) Sync() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.Sync()
}

// SyncData implements [vfs.File].
func (f tableFile) SyncData() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.SyncData()
}

// SyncTo implements [vfs.File]. It does not write the buffer, because Pebble leaves out the last
// MiB.
func (f tableFile) SyncTo(length int64) (bool, error) {
	all, err := f.File.SyncTo(length)
	return all && f.buffer.Buffered() == 0, err
}

// Close implements [vfs.File].
func (f tableFile) Close() error { return errors.Join(f.buffer.Flush(), f.File.Close()) }
