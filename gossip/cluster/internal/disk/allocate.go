package disk

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
	if err := f.Preallocate(0, part); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if isAllocated(f.Stat()) { // on some systems, Preallocate does nothing and reports success
		return nil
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

// countReserve returns the number of files in the reserve that hold their space.
func (d *Disk) countReserve() (files int) {
	for isAllocated(d.FS.Stat(d.part(files))) {
		files++
	}
	return files
}

// isAllocated reports whether the result of Stat describes a complete reserve file. A preallocated file has
// size 0, so copying the data directory turns it into an empty file. Only the block count tells the two apart.
func isAllocated(info fs.FileInfo, err error) bool {
	return err == nil && (info.Size() == part || allocatedBytes(info) >= part)
}
