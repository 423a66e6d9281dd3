package volatile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// Disk is a mounted directory. Its methods must not be called concurrently.
//
// The process that serves it must not use its files. If that process were killed during such a
// call, it would wait for its own answer forever.
type Disk struct {
	dir   string
	wrap  func(fuse.RawFileSystem) fuse.RawFileSystem
	log   *undoLog // of the current mount; nil if there is none
	names *nameLog
	users sync.Map // the process groups that have opened a file, in any mount
	// isMounted stays true if the directory cannot be unmounted, so that Close tries again.
	isMounted bool
}

// Available returns what this machine lacks to mount a disk, or nil.
func Available() error {
	if _, err := exec.LookPath("fusermount3"); err != nil {
		return errors.New("it needs the program fusermount3: install FUSE 3 (in Debian and Ubuntu: apt-get install fuse3)")
	}
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return errors.New("it needs /dev/fuse: run modprobe fuse, or start the container with --device /dev/fuse --cap-add SYS_ADMIN")
	} else if err != nil {
		return fmt.Errorf("it needs FUSE: %w; let this user read and write the device, whose usual mode is 0666", err)
	}
	return device.Close()
}

// Mount serves the empty directory dir. The data is in a new directory, dir+".disk".
//
// If this process is killed, another one must run "fusermount3 -uz" for dir.
func Mount(dir string) (*Disk, error) {
	return MountWrapped(dir, func(files fuse.RawFileSystem) fuse.RawFileSystem { return files })
}

// MountWrapped is like [Mount], but passes all requests through a wrapper, which can add other faults.
func MountWrapped(dir string, wrap func(fuse.RawFileSystem) fuse.RawFileSystem) (*Disk, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	d := &Disk{dir: dir, wrap: wrap}
	if err := os.Mkdir(d.Backing(), 0o700); err != nil {
		return nil, err
	}
	if err := d.mount(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Backing returns the directory that contains the data.
func (d *Disk) Backing() string { return d.dir + ".disk" }

func (d *Disk) mount() error {
	root, err := fs.NewLoopbackRoot(d.Backing())
	if err != nil {
		return err
	}
	changes, names, timeout := newUndoLog(), newNameLog(), time.Minute // nothing else changes the files while they are mounted
	quiet := log.New(io.Discard, "", 0)
	options := &fs.Options{
		AttrTimeout: &timeout, EntryTimeout: &timeout, NullPermissions: true, Logger: quiet,
		// Without EnableLocks, the kernel itself implements flock and fcntl locks. With extended
		// attributes, it would ask for one before each write.
		MountOptions: fuse.MountOptions{Name: "balsa", FsName: "balsa", DisableXAttrs: true, Logger: quiet},
	}
	files := syncs{fs.NewNodeFS(&node{root.(*fs.LoopbackNode), changes, names, &d.users}, options)}
	server, err := fuse.NewServer(d.wrap(files), d.dir, &options.MountOptions)
	if err != nil {
		return fmt.Errorf("cannot mount %s with FUSE (a container needs --cap-add SYS_ADMIN): %w", d.dir, err)
	}
	// The mount works now. WaitMount would open a file in it, which new processes could inherit.
	go server.Serve() // ends when the directory is unmounted, and its last file is closed
	d.log, d.names, d.isMounted = changes, names, true
	return nil
}

// unmount detaches the directory even if a process still uses it.
func (d *Disk) unmount() error {
	d.log = nil
	if out, err := exec.Command("fusermount3", "-uz", d.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot unmount %s: %w: %s", d.dir, err, bytes.TrimSpace(out))
	}
	d.isMounted = false
	return nil
}

// Sync makes all files durable.
func (d *Disk) Sync() {
	d.log.keepAll()
	d.names.forgive()
}

// WasUsedBy reports whether a process of this group has opened a file.
func (d *Disk) WasUsedBy(group int) bool {
	_, ok := d.users.Load(group)
	return ok
}

// PowerOff keeps all syncs from returning, even those that have begun. Kill the processes that use
// the disk next, and then call PowerOn. One that waits for a sync cannot end before that.
func (d *Disk) PowerOff() {
	d.names.powerOff()
	d.log.powerOff()
}

// Omissions returns the syncs that no process has requested for the changes before the loss of
// power. A process that still runs may be about to request one.
//
// since is the time when the last requests to the store began. Earlier deletions are left out,
// because most stores delete obsolete files without a sync, and do not mind if they return. A deletion
// matters if it is part of a request, as when SQLite commits by deleting its journal.
func (d *Disk) Omissions(since time.Time) []Omission { return d.names.omissions(since) }

// PowerOn discards what was not synced. Files that are still open can no longer be changed.
func (d *Disk) PowerOn() (Loss, error) {
	loss, err := d.log.rollBack(d.Backing())
	// A new mount has nothing in the caches of the kernel.
	if err := errors.Join(err, d.unmount()); err != nil {
		return loss, err
	}
	return loss, d.mount()
}

// Close unmounts the directory, and removes the data.
func (d *Disk) Close() error {
	if d.log != nil {
		_, _ = d.log.rollBack(d.Backing()) // only to close its files
	}
	if d.isMounted {
		if err := d.unmount(); err != nil {
			return err
		}
	}
	return os.RemoveAll(d.Backing())
}
