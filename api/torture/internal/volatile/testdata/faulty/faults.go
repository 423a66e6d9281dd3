//go:build linux

package main

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// The states of a disk, which are also the commands.
const (
	healthy      = "healthy"
	broken       = "broken"        // every read and write fails
	readOnly     = "read-only"     // every write fails
	full         = "full"          // only the space of deleted files is free
	hanging      = "hanging"       // writes and syncs wait
	stalledSyncs = "stalled syncs" // syncs wait
	slowSyncs    = "slow syncs"    // each sync takes syncDelay longer
	failingSync  = "failing sync"  // the next sync fails, but later ones succeed
)

const (
	syncDelay = 500 * time.Millisecond
	diskSize  = 1 << 30
	blockSize = 4096
)

type access int

const (
	reading access = iota
	writing
	syncing
)

type faults struct {
	backing string

	mu       sync.Mutex
	state    string
	changed  chan struct{} // closed when the state ends
	capacity int64
}

func newFaults() *faults {
	return &faults{state: healthy, changed: make(chan struct{}), capacity: diskSize}
}

func (f *faults) set(state string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch state {
	case full:
		f.capacity = f.used()
	case healthy, broken, readOnly, hanging, stalledSyncs, slowSyncs, failingSync:
		f.capacity = diskSize
	default:
		return fmt.Errorf("unknown command %q", state)
	}
	close(f.changed)
	f.state, f.changed = state, make(chan struct{})
	return nil
}

// admit delays a request, or returns its error.
func (f *faults) admit(a access) fuse.Status {
	f.mu.Lock()
	state, changed := f.state, f.changed
	if state == failingSync && a == syncing {
		f.state = healthy
	}
	f.mu.Unlock()
	switch {
	case state == broken, state == failingSync && a == syncing:
		return fuse.EIO
	case state == readOnly && a != reading:
		return fuse.EROFS
	case state == hanging && a != reading, state == stalledSyncs && a == syncing:
		<-changed
	case state == slowSyncs && a == syncing:
		select {
		case <-changed:
		case <-time.After(syncDelay):
		}
	}
	return fuse.OK
}

func (f *faults) do(a access, request func() fuse.Status) fuse.Status {
	if status := f.admit(a); !status.Ok() {
		return status
	}
	return request()
}

func (f *faults) used() (bytes int64) {
	_ = filepath.Walk(f.backing, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() { // a file may be deleted meanwhile
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

// files injects the faults into the requests.
type files struct {
	fuse.RawFileSystem
	*faults
}

// grow executes a request that writes a file up to an offset, if there is room for that.
func (f files) grow(file fuse.InHeader, end uint64, request func() fuse.Status) fuse.Status {
	if status := f.admit(writing); !status.Ok() {
		return status
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	var now fuse.AttrOut
	if f.state == full && f.GetAttr(nil, &fuse.GetAttrIn{InHeader: file}, &now).Ok() {
		if int64(end)-int64(now.Blocks)*512 > max(0, f.capacity-f.used()) {
			return fuse.Status(syscall.ENOSPC)
		}
	}
	return request()
}

func (f files) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	free := uint64(max(0, f.capacity-f.used())) / blockSize
	*out = fuse.StatfsOut{Bsize: blockSize, Frsize: blockSize, Blocks: diskSize / blockSize, Bfree: free, Bavail: free, NameLen: 255}
	return fuse.OK
}

func (f files) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (n uint32, status fuse.Status) {
	status = f.grow(in.InHeader, in.Offset+uint64(len(data)), func() fuse.Status {
		n, status = f.RawFileSystem.Write(cancel, in, data)
		return status
	})
	return n, status
}

func (f files) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	return f.grow(in.InHeader, in.Offset+in.Length, func() fuse.Status { return f.RawFileSystem.Fallocate(cancel, in) })
}

func (f files) Read(cancel <-chan struct{}, in *fuse.ReadIn, buffer []byte) (fuse.ReadResult, fuse.Status) {
	if status := f.admit(reading); !status.Ok() {
		return nil, status
	}
	return f.RawFileSystem.Read(cancel, in, buffer)
}

func (f files) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	a := writing
	if in.Flags&syscall.O_ACCMODE == syscall.O_RDONLY {
		a = reading
	}
	return f.do(a, func() fuse.Status { return f.RawFileSystem.Open(cancel, in, out) })
}

func (f files) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	return f.do(writing, func() fuse.Status { return f.RawFileSystem.Create(cancel, in, name, out) })
}

func (f files) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return f.do(writing, func() fuse.Status { return f.RawFileSystem.Mkdir(cancel, in, name, out) })
}

func (f files) Rename(cancel <-chan struct{}, in *fuse.RenameIn, from, to string) fuse.Status {
	return f.do(writing, func() fuse.Status { return f.RawFileSystem.Rename(cancel, in, from, to) })
}

func (f files) Unlink(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return f.do(writing, func() fuse.Status { return f.RawFileSystem.Unlink(cancel, in, name) })
}

func (f files) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	return f.do(writing, func() fuse.Status { return f.RawFileSystem.SetAttr(cancel, in, out) })
}

func (f files) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return f.do(syncing, func() fuse.Status { return f.RawFileSystem.Fsync(cancel, in) })
}

func (f files) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return f.do(syncing, func() fuse.Status { return f.RawFileSystem.FsyncDir(cancel, in) })
}
