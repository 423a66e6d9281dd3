package disk

import (
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The operations that need disk space, or change the files that the guard lists. A failed sync is not repeated: the operating system may
// have dropped the data, so that the next one would succeed without it.

// Unwrap implements [vfs.FS].
func (d *Disk) Unwrap() vfs.FS { return d.FS }

// effect names the file that an operation removes, and the one that it creates or replaces. Either may
// be "", which the guard never lists.
type effect struct{ removes, creates string }

// change runs an operation that creates or removes files, and updates the guard's list.
func (d *Disk) change(operation func() error, e effect) error {
	return d.guard.byPath(func() error {
		d.remove(e.removes)
		d.remove(e.creates)
		err := d.guard.ownChange(func() error { return d.retry(operation) }, e.removes, e.creates)
		if err != nil { // after a success, Windows may still show the removed file until it is closed
			d.add(e.removes)
		}
		d.add(e.creates)
		return err
	})
}

// open calls a function that opens a file for writing.
func (d *Disk) open(do func() (vfs.File, error), e effect) (vfs.File, error) {
	var f vfs.File
	err := d.change(func() (err error) {
		f, err = do()
		return err
	}, e)
	if err != nil {
		return nil, err
	}
	return file{f, d, e.creates}, nil
}

// Create implements [vfs.FS].
func (d *Disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.open(func() (vfs.File, error) { return d.FS.Create(name, category) }, effect{creates: name})
}

// ReuseForWrite implements [vfs.FS].
func (d *Disk) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.open(func() (vfs.File, error) { return d.FS.ReuseForWrite(old, name, category) }, effect{removes: old, creates: name})
}

// OpenReadWrite implements [vfs.FS].
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return d.open(func() (vfs.File, error) { return d.FS.OpenReadWrite(name, category, opts...) }, effect{creates: name})
}

// Link implements [vfs.FS].
func (d *Disk) Link(old, name string) error {
	return d.change(func() error { return d.FS.Link(old, name) }, effect{creates: name})
}

// Rename implements [vfs.FS].
func (d *Disk) Rename(old, name string) error {
	return d.change(func() error { return d.FS.Rename(old, name) }, effect{removes: old, creates: name})
}

// MkdirAll implements [vfs.FS].
func (d *Disk) MkdirAll(dir string, mode os.FileMode) error {
	return d.change(func() error { return d.FS.MkdirAll(dir, mode) }, effect{creates: dir})
}

// Remove implements [vfs.FS].
func (d *Disk) Remove(name string) error {
	return d.change(func() error { return d.FS.Remove(name) }, effect{removes: name})
}

// RemoveAll implements [vfs.FS].
func (d *Disk) RemoveAll(name string) error {
	return d.change(func() error { return d.FS.RemoveAll(name) }, effect{removes: name})
}

// OpenDir implements [vfs.FS].
func (d *Disk) OpenDir(name string) (dir vfs.File, err error) {
	err = d.guard.byPath(func() error {
		dir, err = d.FS.OpenDir(name)
		return err
	})
	return dir, err
}

// file is a file of a Disk.
type file struct {
	vfs.File
	disk *Disk
	name string
}

// Sync implements [vfs.File].
func (f file) Sync() error { return f.synced(f.File.Sync()) }

// SyncData implements [vfs.File].
func (f file) SyncData() error { return f.synced(f.File.SyncData()) }

// SyncTo implements [vfs.File]. On some file systems, it is a full sync.
func (f file) SyncTo(length int64) (full bool, err error) {
	if full, err = f.File.SyncTo(length); full {
		err = f.synced(err)
	}
	return full, err
}

// synced waits until a restart would find the synced data. It checks after the sync, because the
// files can be deleted during it.
func (f file) synced(err error) error {
	g := &f.disk.guard
	g.wait(g.isMissing(f.name, g.listed(f.name)))
	return err
}

// Write implements [vfs.File]. A full disk can end a write in the middle.
func (f file) Write(p []byte) (written int, err error) {
	defer f.disk.use(len(p))
	err = f.disk.retry(func() error {
		n, err := f.File.Write(p[written:])
		written += n
		return err
	})
	return written, err
}

// WriteAt implements [vfs.File].
func (f file) WriteAt(p []byte, offset int64) (n int, err error) {
	err = f.disk.retry(func() error {
		n, err = f.File.WriteAt(p, offset)
		return err
	})
	return n, err
}
