package pebblefs

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

var errDisk = errors.New("disk error")

// observedFS records the size of each write. Writes fail while broken is set.
type observedFS struct {
	vfs.FS
	writes []int
	broken bool
}

type observedFile struct {
	vfs.File
	fs *observedFS
}

func (o *observedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := o.FS.Create(name, category)
	return observedFile{f, o}, err
}

func (f observedFile) Write(p []byte) (int, error) {
	if f.fs.broken {
		return 0, errDisk
	}
	f.fs.writes = append(f.fs.writes, len(p))
	return f.File.Write(p)
}

func create(t *testing.T, files vfs.FS, name string) vfs.File {
	t.Helper()
	f, err := New(files).Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func write(t *testing.T, f vfs.File, data []byte) {
	t.Helper()
	if _, err := f.Write(data); err != nil {
		t.Fatal(err)
	}
}

func TestTablesAreWrittenInLargeParts(t *testing.T) {
	files := &observedFS{FS: vfs.NewMem()}
	part := bytes.Repeat([]byte("part "), 800)
	for name, sync := range map[string]func(vfs.File) error{
		"1.sst": vfs.File.Sync, "2.blob": vfs.File.SyncData, "3.sst": func(vfs.File) error { return nil },
	} {
		files.writes = nil
		f := create(t, files, name)
		const parts = 20
		for range parts {
			write(t, f, part)
		}
		if len(files.writes) != 1 || files.writes[0] != tableBuffer {
			t.Errorf("%s: writes of %v bytes before the sync, want one of %d", name, files.writes, tableBuffer)
		}
		if err := errors.Join(sync(f), f.Close()); err != nil {
			t.Fatal(err)
		}
		stored, err := files.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(stored); err != nil || !bytes.Equal(got, bytes.Repeat(part, parts)) {
			t.Errorf("%s has %d bytes (error %v), want %d", name, len(got), err, parts*len(part))
		}
	}
}

// The write-ahead log must be written before it is synced, and Pebble does that in large parts.
func TestLogIsWrittenAtOnce(t *testing.T) {
	files := &observedFS{FS: vfs.NewMem()}
	write(t, create(t, files, "1.log"), []byte("record"))
	if len(files.writes) != 1 {
		t.Errorf("%d writes, want 1", len(files.writes))
	}
}

func TestSyncReportsFailedWriteOfTable(t *testing.T) {
	for _, sync := range []func(vfs.File) error{vfs.File.Sync, vfs.File.SyncData, vfs.File.Close} {
		files := &observedFS{FS: vfs.NewMem(), broken: true}
		f := create(t, files, "1.sst")
		write(t, f, []byte("table"))
		if err := sync(f); !errors.Is(err, errDisk) {
			t.Errorf("error %v, want %v", err, errDisk)
		}
	}
}
