package disk

import (
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasInode reports whether path certainly still names the file that info describes. If not, the caller must
// ask [os.Stat], because old kernels and some sandboxes reject statx.
//
// Unlike os.Stat, it does not read the file's times. Since Linux 6.13, reading them makes the next write set a
// new, precise time. On a disk without a journal, each sync would then write the inode as well as the data.
func hasInode(path string, info fs.FileInfo) bool {
	was, ok := info.Sys().(*syscall.Stat_t)
	var now unix.Statx_t
	return ok && unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, &now) == nil && now.Mask&unix.STATX_INO != 0 &&
		now.Ino == was.Ino && unix.Mkdev(now.Dev_major, now.Dev_minor) == uint64(was.Dev)
}
