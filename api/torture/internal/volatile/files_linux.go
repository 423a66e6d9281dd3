package volatile

import (
	"context"
	"math"
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node is a file or directory. It passes requests on to the backing directory.
type node struct {
	*fs.LoopbackNode
	log   *undoLog
	names *nameLog
	users *sync.Map // the process groups that have opened a file
}

func (n *node) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{child.(*fs.LoopbackNode), n.log, n.names, n.users}
}

// backingFlags returns the flags for the real file. The undo log must be able to read it, and to
// write at any offset.
func backingFlags(flags uint32) uint32 {
	if flags&syscall.O_ACCMODE == syscall.O_WRONLY {
		flags = flags&^syscall.O_ACCMODE | syscall.O_RDWR
	}
	return flags&^(syscall.O_DIRECT|syscall.O_APPEND|syscall.O_SYNC) | syscall.O_CLOEXEC
}

// Open never gets O_TRUNC, for which the kernel calls Setattr.
func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	file, _, errno := n.LoopbackNode.Open(ctx, backingFlags(flags))
	if errno != 0 {
		return nil, 0, errno
	}
	return n.newHandle(ctx, file, n.EmbeddedInode()), 0, 0
}

func (n *node) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	child, file, _, errno := n.LoopbackNode.Create(ctx, name, backingFlags(flags), mode, out)
	if errno != 0 {
		return nil, nil, 0, errno
	}
	n.names.create(pathOf(n.EmbeddedInode(), name))
	return child, n.newHandle(ctx, file, child), 0, 0
}

// Tmpfile is not supported, as in many file systems.
func (n *node) Tmpfile(context.Context, uint32, uint32, *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.ENOTSUP
}

// CopyFileRange lets the kernel copy with reads and writes.
func (n *node) CopyFileRange(context.Context, fs.FileHandle, uint64, *fs.Inode, fs.FileHandle, uint64, uint64, uint64) (uint32, syscall.Errno) {
	return 0, syscall.ENOTSUP
}

func (n *node) Setattr(ctx context.Context, file fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	size, truncates := in.GetSize()
	if !truncates {
		return n.LoopbackNode.Setattr(ctx, file, in, out)
	}
	h, isOpen := file.(*handle)
	if !isOpen {
		opened, _, errno := n.Open(ctx, syscall.O_RDWR)
		if errno != 0 {
			return errno
		}
		h = opened.(*handle)
		defer h.Release(ctx)
	}
	return n.log.change(h.inode, h.fd, int64(size), math.MaxInt64, func() syscall.Errno { return n.LoopbackNode.Setattr(ctx, h, in, out) })
}

// backingFile lacks the methods with which writes would miss the undo log, such as PassthroughFd.
type backingFile interface {
	fs.FileReader
	fs.FileWriter
	fs.FileFsyncer
	fs.FileAllocater
	fs.FileReleaser
	fs.FileGetattrer
	fs.FileSetattrer
	fs.FileStatxer
	fs.FileLseeker
}

// handle is an open file.
type handle struct {
	backingFile
	log   *undoLog
	names *nameLog
	fd    int
	file  *fs.Inode
	inode uint64
}

func (n *node) newHandle(ctx context.Context, file fs.FileHandle, of *fs.Inode) *handle {
	if caller, ok := fuse.FromContext(ctx); ok && caller.Pid != 0 {
		group, _ := unix.Getpgid(int(caller.Pid)) // fails only if the caller was killed
		n.users.Store(group, true)
	}
	fd, _ := file.(fs.FilePassthroughFder).PassthroughFd()
	return &handle{file.(backingFile), n.log, n.names, fd, of, of.StableAttr().Ino}
}

func (h *handle) Write(ctx context.Context, data []byte, offset int64) (n uint32, errno syscall.Errno) {
	errno = h.log.change(h.inode, h.fd, offset, offset+int64(len(data)), func() syscall.Errno {
		n, errno = h.backingFile.Write(ctx, data, offset)
		return errno
	})
	return n, errno
}

func (h *handle) Allocate(ctx context.Context, offset, length uint64, mode uint32) syscall.Errno {
	end := offset // at most the size changes
	if mode&^unix.FALLOC_FL_KEEP_SIZE != 0 {
		end += length
	}
	return h.log.change(h.inode, h.fd, int64(offset), int64(end), func() syscall.Errno { return h.backingFile.Allocate(ctx, offset, length, mode) })
}

// Fsync also serves fdatasync and msync. It really syncs, so that it takes as long as usual: a store
// that answers before the sync has returned loses data only in this time.
func (h *handle) Fsync(ctx context.Context, flags uint32) syscall.Errno {
	name := pathOf(h.file, "")
	h.names.beginSync(name, false)
	if errno := h.backingFile.Fsync(ctx, flags); errno != 0 {
		return errno
	}
	if _, parent := h.file.Parent(); parent != nil { // otherwise it was deleted
		h.names.endSync(name)
	}
	return h.log.syncFile(h.inode)
}

// syncs handles the syncs that a handle does not see.
type syncs struct{ fuse.RawFileSystem }

// Writev lets the server call Write instead, also that of a wrapper.
func (syncs) Writev(<-chan struct{}, *fuse.WriteIn, [][]byte) (uint32, fuse.Status) {
	return 0, fuse.ENOSYS
}

// Write syncs after a direct write. The kernel does that for other synchronous writes, but not
// for all direct ones. And O_DIRECT alone is enough on a disk without a volatile cache.
func (s syncs) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	n, status := s.RawFileSystem.Write(cancel, in, data)
	if status.Ok() && in.Flags&syscall.O_DIRECT != 0 {
		status = s.Fsync(cancel, &fuse.FsyncIn{InHeader: in.InHeader, Fh: in.Fh})
	}
	return n, status
}
