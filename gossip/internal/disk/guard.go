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
// a store has created it, so that no lock is held while the disk works.
type guard struct {
	mu sync.Mutex
	// dirs are the data directory and those of the open stores. Each sync reads the map without
	// mu, so it is replaced and never changed.
	dirs map[string]*guardedDir
	// kept counts the files that the guard holds open, up to maxKept.
	kept, maxKept int
	// onMissing is nil while files are listed but not checked.
	onMissing func(path string)
}

type guardedDir struct {
	files map[string]*guardedFile // by path
	// checked describes the directory when it last had all files, or is nil.
	checked fs.FileInfo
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

// missing implements [Disk.Missing]. Unless thorough is set, it skips directories whose time of
// modification is unchanged. That misses a deletion within the resolution of that time, usually a
// few milliseconds, after another change.
func (g *guard) missing(thorough bool) string {
	g.mu.Lock()
	dirs := g.dirs
	g.mu.Unlock()
	var first string
	for path, dir := range dirs {
		if name := g.missingIn(path, dir, thorough); name != "" && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

func (g *guard) missingIn(path string, dir *guardedDir, thorough bool) (first string) {
	now, err := os.Stat(path)
	g.mu.Lock()
	if !thorough && err == nil && dir.checked != nil && os.SameFile(dir.checked, now) && dir.checked.ModTime().Equal(now.ModTime()) {
		g.mu.Unlock()
		return ""
	}
	files := maps.Clone(dir.files)
	g.mu.Unlock()

	maps.DeleteFunc(files, func(name string, f *guardedFile) bool { return !f.isMissing(name) })

	g.mu.Lock()
	defer g.mu.Unlock()
	dir.checked = now
	for name, f := range files {
		if dir.files[name] == f && (first == "" || name < first) { // otherwise a store has just removed it
			first, dir.checked = name, nil
		}
	}
	return first
}

// isMissing ignores other errors, such as those of a failing disk. The stores report these.
func (f *guardedFile) isMissing(name string) bool {
	now, err := os.Stat(name)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && f.info != nil && !os.SameFile(f.info, now)
}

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
	for err != nil && g.wait(true) {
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
	info, err := os.Stat(name)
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
	if _, err := os.Stat(name); err == nil {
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
	d.guard.dirs[dir] = newGuardedDir()
	d.guard.mu.Unlock()
	for _, name := range names {
		if pebbleFile.MatchString(name) {
			d.add(filepath.Join(dir, name))
		}
	}
	return directoryLock{lock, d, dir}, nil
}

func newGuardedDir() *guardedDir { return &guardedDir{files: map[string]*guardedFile{}} }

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
	d.guard.mu.Lock()
	f := d.guard.find(filepath.Clean(name))
	d.guard.mu.Unlock()
	for {
		opened, err := d.FS.Open(name, opts...)
		if f == nil || !f.isMissing(name) {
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
