package volatile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"golang.org/x/sys/unix"
)

// Like Linux, a disk writes files back without a sync if their changes are old, or too many.
const (
	maxAge   = 30 * time.Second // the default of vm.dirty_expire_centisecs
	maxBytes = 32 << 20         // of former contents; during one change, there can be twice as many
	maxFiles = 256              // each needs a file descriptor
)

const pageSize = 4096

// undoLog can undo the changes to the files of one mount since their last sync.
type undoLog struct {
	ended chan struct{} // closed by rollBack

	mu      sync.Mutex       // also orders the changes
	files   map[uint64]*undo // by inode number, which rename and link keep; nil after rollBack
	bytes   int64            // in all pages
	written bool
	isOff   bool
}

// undo describes a file as it was at its last sync. An append needs no pages.
type undo struct {
	file  *os.File
	since time.Time
	size  int64
	pages map[int64][]byte // by offset
	// replaces reports that these are the contents of another file: see [undoLog.rename].
	replaces bool
}

func newUndoLog() *undoLog {
	return &undoLog{files: map[uint64]*undo{}, ended: make(chan struct{})}
}

// change saves the bytes of a file from one offset to another, and then calls do to change them.
// The descriptor must be open for reading and writing.
func (l *undoLog) change(inode uint64, fd int, from, to int64, do func() syscall.Errno) syscall.Errno {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files == nil {
		return syscall.EIO
	}
	l.written = true
	if u := l.files[inode]; u == nil || u.isOld() {
		l.keep(inode)
		if err := l.begin(inode, fd); err != nil {
			return fs.ToErrno(err)
		}
	}
	u := l.files[inode]
	if to = min(to, u.size); to-from > maxBytes {
		l.keep(inode)
	} else if err := l.save(u, u.file, from, to); err != nil {
		return fs.ToErrno(err)
	}
	l.trim()
	return do()
}

func (u *undo) isOld() bool { return time.Since(u.since) > maxAge }

// begin adds a file that has no unsynced changes yet.
func (l *undoLog) begin(inode uint64, fd int) error {
	var stat syscall.Stat_t
	if err := syscall.Fstat(fd, &stat); err != nil {
		return err
	}
	own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err == nil {
		l.files[inode] = &undo{file: os.NewFile(uintptr(own), "a file with unsynced changes"), since: time.Now(), size: stat.Size, pages: map[int64][]byte{}}
	}
	return err
}

// save reads the pages between two offsets that u does not have yet.
func (l *undoLog) save(u *undo, file *os.File, from, to int64) error {
	for at := from - from%pageSize; from < to && at < to; at += pageSize {
		if u.pages[at] != nil {
			continue
		}
		page := make([]byte, pageSize)
		if _, err := file.ReadAt(page, at); err != nil && err != io.EOF {
			return err
		}
		u.pages[at], l.bytes = page, l.bytes+pageSize
	}
	return nil
}

// trim keeps the files with the oldest changes until the log is within its limits.
func (l *undoLog) trim() {
	for l.bytes > maxBytes || len(l.files) > maxFiles {
		var oldest uint64
		for inode, u := range l.files {
			if l.files[oldest] == nil || u.since.Before(l.files[oldest].since) {
				oldest = inode
			}
		}
		l.keep(oldest)
	}
}

// keep makes the present contents of a file durable. The caller holds mu.
func (l *undoLog) keep(inode uint64) {
	if u := l.files[inode]; u != nil {
		u.file.Close()
		l.bytes -= int64(len(u.pages)) * pageSize
		delete(l.files, inode)
	}
}

func (l *undoLog) keepAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for inode := range l.files {
		l.keep(inode)
	}
	l.written = false
}

// rename calls do to let one file replace another, which is at the given path.
//
// If the new file was never synced, a loss of power would leave it empty. But ext4 writes its data
// before the rename, and many programs rely on that. So the file gets the contents of the one that
// it has replaced, as if the rename had been lost.
func (l *undoLog) rename(inode, replaced uint64, path string, do func() syscall.Errno) syscall.Errno {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files == nil {
		return syscall.EIO
	}
	u := l.files[inode]
	if u == nil || u.size > 0 {
		return do()
	}
	old, err := os.Open(path)
	if err == nil {
		defer old.Close()
	}
	if errno := do(); errno != 0 {
		return errno
	}
	if err != nil || !l.inherit(u, l.files[replaced], old) {
		l.keep(inode)
	}
	l.trim()
	return 0
}

// wasNeverSynced reports whether a file has contents, none of which were synced.
func (l *undoLog) wasNeverSynced(inode uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.files[inode] != nil && l.files[inode].size == 0
}

// inherit gives u the durable contents of another file, whose unsynced changes may be nil. It
// reports whether that was possible.
func (l *undoLog) inherit(u, changes *undo, file *os.File) bool {
	info, err := file.Stat()
	if err != nil {
		return false
	}
	u.size, u.replaces = info.Size(), true
	if changes != nil && !changes.isOld() {
		u.size = changes.size
		for at, page := range changes.pages {
			u.pages[at], l.bytes = page, l.bytes+pageSize
		}
	}
	return u.size <= maxBytes && l.save(u, file, 0, u.size) == nil
}

// syncFile makes a file durable.
func (l *undoLog) syncFile(inode uint64) syscall.Errno {
	return l.sync(func() { l.keep(inode) })
}

// syncRenames makes the files durable that have replaced others.
func (l *undoLog) syncRenames() syscall.Errno {
	return l.sync(func() {
		for inode, u := range l.files {
			if u.replaces {
				l.keep(inode)
			}
		}
	})
}

// sync calls keep, unless the power is off. Then it fails, but only after the caller was killed: a
// real program would not see the failure either.
func (l *undoLog) sync(keep func()) syscall.Errno {
	l.mu.Lock()
	if l.isOff {
		l.mu.Unlock()
		<-l.ended
		return syscall.EIO
	}
	defer l.mu.Unlock()
	keep()
	return 0
}

func (l *undoLog) powerOff() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isOff = true
}

// rollBack restores all files, which are in dir, and lets all later changes fail.
func (l *undoLog) rollBack(dir string) (loss Loss, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	restored := map[uint64]bool{}
	for inode, u := range l.files {
		if info, statErr := u.file.Stat(); statErr == nil && statOf(info).Nlink > 0 && !u.isOld() {
			if err = errors.Join(err, u.restore()); len(u.pages) > 0 || u.size != info.Size() { // O_TRUNC may change nothing
				restored[statOf(info).Ino] = true
			}
		} else {
			err = errors.Join(err, statErr)
		}
		l.keep(inode)
	}
	loss.Written, loss.Files = l.written, findFiles(dir, restored)
	l.files, l.isOff = nil, true
	close(l.ended)
	return loss, err
}

func statOf(info os.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// findFiles returns the paths of some inodes, relative to dir.
func findFiles(dir string, inodes map[uint64]bool) (paths []string) {
	// An error can only cost a name in the report.
	_ = filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if len(inodes) == 0 {
			return filepath.SkipAll
		}
		if err == nil && inodes[statOf(info).Ino] {
			delete(inodes, statOf(info).Ino)
			paths = append(paths, strings.TrimPrefix(path, dir+"/"))
		}
		return nil
	})
	return paths
}

func (u *undo) restore() error {
	for at, page := range u.pages {
		if _, err := u.file.WriteAt(page, at); err != nil {
			return err
		}
	}
	return u.file.Truncate(u.size)
}
