package disk

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A file that is deleted while it is open still accepts writes and syncs, but the data is gone when
// the process ends. So a Disk keeps a list of the files of the stores, and a sync completes only if
// all of them are still in place.
//
// If one is not, operations wait instead of failing. After an error the node would exit, although
// its open files may be the only copy of the data. To the stores and to the cluster, this looks
// like a disk that has stopped. If the files return, because a directory was only moved, the node
// continues.

// guardInterval is how often a waiting operation looks for the missing files.
const guardInterval = 100 * time.Millisecond

// guard is the list of files. A file leaves it before a store removes it, and enters it after
// a store has created it, so that mu is not held while the disk works.
type guard struct {
	mu sync.Mutex
	// dirs are the data directory and those of the open stores. Each sync reads the map without
	// mu, so it is replaced and never changed.
	dirs map[string]*guardedDir
	// kept counts the files that the guard holds open, up to maxKept.
	kept, maxKept int
	// onMissing is nil while files are listed but not checked.
	onMissing func(path string)
	// stat is [os.Stat], and hasInode the function of that name. Tests count their calls.
	stat     func(path string) (fs.FileInfo, error)
	hasInode func(path string, info fs.FileInfo) bool
}

type guardedFile struct {
	// info is nil if any file with this name will do.
	info fs.FileInfo
	// kept is set for tables. A store opens them only when it needs them, which would be too
	// late after their deletion.
	kept vfs.File
}

// KeepOpen sets how many tables may be held open, so that they can be read after their deletion.
// Call it before the stores are opened.
func (d *Disk) KeepOpen(tables int) {
	if runtime.GOOS != "windows" { // it would prevent the removal of their other links
		d.guard.maxKept = tables
	}
}

// Guard makes all further changes and syncs wait while a file of the stores is missing. Waiting
// operations call f repeatedly. A node that is told to stop then gives up closing its stores.
func (d *Disk) Guard(f func(path string)) {
	d.guard.mu.Lock()
	defer d.guard.mu.Unlock()
	d.guard.onMissing = f
}

// Missing returns the path of a file of the stores that was deleted, moved or replaced, or "".
func (d *Disk) Missing() string { return d.guard.missing(true) }

// missing implements [Disk.Missing]. Unless thorough is set, it skips the directories that nobody but
// the stores has changed: see guarded_dir.go.
func (g *guard) missing(thorough bool) string {
	var first string
	for _, dir := range g.allDirs() {
		if name := g.missingIn(dir, thorough); name != "" && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

func (g *guard) allDirs() map[string]*guardedDir {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.dirs
}

func (g *guard) missingIn(dir *guardedDir, thorough bool) (first string) {
	doubts, isComplete := dir.look(0)
	if isComplete && !thorough {
		return ""
	}
	g.mu.Lock()
	files := maps.Clone(dir.files)
	g.mu.Unlock()

	maps.DeleteFunc(files, func(name string, f *guardedFile) bool { return !g.isMissing(name, f) })

	g.mu.Lock()
	for name, f := range files {
		if dir.files[name] == f && (first == "" || name < first) { // otherwise a store has just removed it
			first = name
		}
	}
	g.mu.Unlock()
	dir.scanned(doubts, first == "")
	return first
}

// isMissing ignores other errors, such as those of a failing disk. The stores report these. A file that
// is not listed, whose f is nil, is never missing.
func (g *guard) isMissing(name string, f *guardedFile) bool {
	if f == nil || f.info != nil && g.hasInode(name, f.info) {
		return false
	}
	now, err := g.stat(name)
	return isGone(err) || err == nil && f.info != nil && !os.SameFile(f.info, now)
}

func isGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) }

// wait returns when no file is missing, and reports whether one was.
func (g *guard) wait(thorough bool) (waited bool) {
	for ; ; waited = true {
		g.mu.Lock()
		onMissing := g.onMissing
		g.mu.Unlock()
		if onMissing == nil {
			return false
		}
		name := g.missing(thorough)
		if name == "" {
			return waited
		}
		onMissing(name)
		time.Sleep(guardInterval)
	}
}

// byPath runs an operation that uses a path. It must not change another directory that has taken
// the place of the node's own.
func (g *guard) byPath(operation func() error) error {
	g.wait(false)
	err := operation()
	for err != nil && g.wait(isGone(err)) {
		err = operation()
	}
	return err
}

// add lists a file if it is in a guarded directory and the stores need it to start.
func (d *Disk) add(name string) {
	name = filepath.Clean(name)
	base := filepath.Base(name)
	if base == "LOCK" || strings.HasPrefix(base, "OPTIONS-") {
		return
	}
	info, err := d.guard.stat(name)
	if err != nil || info.IsDir() {
		return
	}
	d.remove(name)
	f := &guardedFile{info: info}
	if ext := filepath.Ext(name); ext == ".sst" || ext == ".blob" {
		f.kept, _ = d.FS.Open(name) // nil after an error
	}
	g := &d.guard
	g.mu.Lock()
	dir, surplus := g.dirs[filepath.Dir(name)], f.kept
	if dir != nil && f.kept != nil && g.kept < g.maxKept {
		g.kept, surplus = g.kept+1, nil
	} else {
		f.kept = nil
	}
	if dir != nil {
		dir.files[name] = f
	}
	g.mu.Unlock()
	if surplus != nil {
		_ = surplus.Close()
	}
}

// Require lists a file of the data directory that is written without this Disk, if it exists. It may
// be replaced, but not deleted.
func (d *Disk) Require(name string) {
	name = filepath.Clean(name)
	if _, err := d.guard.stat(name); err == nil {
		d.guard.mu.Lock()
		defer d.guard.mu.Unlock()
		d.guard.dirs[filepath.Dir(name)].files[name] = new(guardedFile)
	}
}

// remove takes a file off the list.
func (d *Disk) remove(name string) {
	name = filepath.Clean(name)
	g := &d.guard
	g.mu.Lock()
	f := g.find(name)
	if f != nil {
		delete(g.dirs[filepath.Dir(name)].files, name)
		if f.kept != nil {
			g.kept--
		}
	}
	g.mu.Unlock()
	if f != nil && f.kept != nil {
		_ = f.kept.Close()
	}
}

// find returns a listed file, or nil. The caller holds mu.
func (g *guard) find(name string) *guardedFile {
	if dir := g.dirs[filepath.Dir(name)]; dir != nil {
		return dir.files[name]
	}
	return nil
}

// listed is like find, but takes any form of the path, and locks mu itself.
func (g *guard) listed(name string) *guardedFile {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.find(filepath.Clean(name))
}

// pebbleFile matches the names of Pebble's files. Other programs leave files in its directory, too, and
// delete them again.
var pebbleFile = regexp.MustCompile(`^(\d+\.(log|sst|blob)|MANIFEST-\d+|marker\.[a-z-]+\.\d+\.(MANIFEST-)?\d+)$`)

// Lock implements [vfs.FS]. A store locks its directory while it is open, so its files there are
// listed for that time.
func (d *Disk) Lock(name string) (io.Closer, error) {
	lock, err := d.FS.Lock(name)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(name)
	names, err := d.FS.List(dir)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	d.guard.mu.Lock()
	d.guard.dirs = maps.Clone(d.guard.dirs)
	d.guard.dirs[dir] = d.guard.newDir(dir)
	d.guard.mu.Unlock()
	for _, name := range names {
		if pebbleFile.MatchString(name) {
			d.add(filepath.Join(dir, name))
		}
	}
	return directoryLock{lock, d, dir}, nil
}

type directoryLock struct {
	io.Closer
	disk *Disk
	dir  string
}

func (l directoryLock) Close() error {
	g := &l.disk.guard
	g.mu.Lock()
	files := maps.Clone(g.dirs[l.dir].files)
	g.mu.Unlock()
	for name := range files {
		l.disk.remove(name)
	}
	return l.Closer.Close()
}

// Open implements [vfs.FS]. It can read a table that is missing, if it was held open.
func (d *Disk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f := d.guard.listed(name)
	for {
		opened, err := d.FS.Open(name, opts...)
		if !d.guard.isMissing(name, f) {
			return opened, err
		}
		if err == nil {
			_ = opened.Close()
		}
		if f.kept != nil {
			return keptFile{f.kept}, nil
		}
		if !d.guard.wait(true) {
			return d.FS.Open(name, opts...)
		}
	}
}

// keptFile is a table that the guard holds open. The stores read tables only with ReadAt.
type keptFile struct{ vfs.File }

func (keptFile) Close() error { return nil }
