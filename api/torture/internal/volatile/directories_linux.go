package volatile

import (
	"context"
	"path"
	"path/filepath"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// pathOf returns the path of a file or directory in the mount, or of the given name in it.
func pathOf(file *fs.Inode, name string) string {
	return path.Join(".", file.Path(file.Root()), name)
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child, errno := n.LoopbackNode.Mkdir(ctx, name, mode, out)
	if errno == 0 {
		n.names.create(pathOf(n.EmbeddedInode(), name))
	}
	return child, errno
}

func (n *node) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child, errno := n.LoopbackNode.Link(ctx, target, name, out)
	if errno == 0 {
		n.names.link(pathOf(target.EmbeddedInode(), ""), pathOf(n.EmbeddedInode(), name))
	}
	return child, errno
}

func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	errno := n.LoopbackNode.Unlink(ctx, name)
	if errno == 0 {
		n.names.remove(pathOf(n.EmbeddedInode(), name))
	}
	return errno
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno {
	errno := n.LoopbackNode.Rmdir(ctx, name)
	if errno == 0 {
		n.names.remove(pathOf(n.EmbeddedInode(), name))
	}
	return errno
}

func (n *node) Rename(ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) (errno syscall.Errno) {
	rename := func() syscall.Errno { return n.LoopbackNode.Rename(ctx, name, parent, newName, flags) }
	file, replaced := n.GetChild(name), parent.EmbeddedInode().GetChild(newName)
	if file == nil {
		return rename()
	}
	from, to := pathOf(n.EmbeddedInode(), name), pathOf(parent.EmbeddedInode(), newName)
	lacksData := n.log.wasNeverSynced(file.StableAttr().Ino)
	if replaced != nil && replaced.Mode() == syscall.S_IFREG {
		errno = n.log.rename(file.StableAttr().Ino, replaced.StableAttr().Ino, filepath.Join(n.RootData.Path, to), rename)
	} else {
		errno = rename()
	}
	if errno == 0 {
		n.names.rename(from, to, lacksData)
	}
	if errno == 0 && file.IsDir() && flags&unix.RENAME_EXCHANGE == 0 {
		n.names.moveContents(from, to)
	}
	return errno
}

type backingDirectory interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileFsyncdirer
	fs.FileReleasedirer
}

// directory is an open directory.
type directory struct {
	backingDirectory
	node *node
}

func (n *node) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	opened, fuseFlags, errno := n.LoopbackNode.OpendirHandle(ctx, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	return &directory{opened.(backingDirectory), n}, fuseFlags, 0
}

func (d *directory) Fsyncdir(ctx context.Context, flags uint32) syscall.Errno {
	name := pathOf(d.node.EmbeddedInode(), "")
	d.node.names.beginSync(name, true)
	if errno := d.backingDirectory.Fsyncdir(ctx, flags); errno != 0 {
		return errno
	}
	d.node.names.endSync(name)
	return d.node.log.syncRenames()
}
