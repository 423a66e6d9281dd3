package disk

import (
	"errors"
	"io"
	"math/rand/v2"
	"runtime"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// preallocates reports whether Preallocate has an effect. On other systems, Pebble does nothing and
// reports success. Tests change it.
var preallocates = runtime.GOOS == "linux"

// allocate creates a file of the reserve.
func (d *Disk) allocate(name string) error {
	if err := d.FS.MkdirAll(d.reserveDir(), 0o700); err != nil {
		return err
	}
	f, err := d.FS.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err = errors.Join(occupy(f), f.Close()); err != nil {
		_ = d.FS.Remove(name)
	}
	return err
}

// occupy makes a file take up disk space. If the system or the file system cannot preallocate, it
// writes random bytes, which no file system can compress.
func occupy(f vfs.File) error {
	if preallocates {
		if err := f.Preallocate(0, part); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	var seed [32]byte
	for i := range seed { // or a file system could store equal files only once
		seed[i] = byte(rand.Uint32())
	}
	if _, err := io.CopyN(f, rand.NewChaCha8(seed), part); err != nil {
		return err
	}
	return f.Sync()
}

// isAllocated reports whether a file of the reserve is complete. A preallocated file has size 0.
func (d *Disk) isAllocated(name string) bool {
	info, err := d.FS.Stat(name)
	return err == nil && (info.Size() == part || preallocates && info.Size() == 0)
}
