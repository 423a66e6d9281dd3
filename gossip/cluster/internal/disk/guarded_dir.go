package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// A large store has thousands of files, so a sync cannot look at each. It looks at their directory, whose time
// of modification changes when a file is created or removed. The stores do that many times a second. So the
// guard notes the time after each of their own changes, and looks at all files only after another change.
//
// That misses a deletion during a change of the stores, or within the resolution of the time after it, which
// is usually a few milliseconds. [Disk.Missing] finds it, and a node calls that every second. A sync never
// misses the deletion of its own file.

// guardedDir is a directory with listed files.
type guardedDir struct {
	files map[string]*guardedFile // by path; protected by guard.mu
	stat  func() (fs.FileInfo, error)

	// mu is held during stat, so that the results are compared in the order in which they were read.
	mu sync.Mutex
	// seen is the last result of stat, or nil.
	seen fs.FileInfo
	// changing is the number of the stores' own changes that are in progress.
	changing int
	// doubts counts the signs that a file may be missing. The first cleared of them were followed by
	// a scan that found all files.
	doubts, cleared uint64
}

func (g *guard) newDir(path string) *guardedDir {
	return &guardedDir{
		files: map[string]*guardedFile{},
		stat:  func() (fs.FileInfo, error) { return g.stat(path) },
	}
}

// look notes whether somebody else has changed the directory since the last look, and then adds to the
// number of changes in progress. It returns the doubts so far, and whether all of them are cleared.
func (dir *guardedDir) look(changing int) (doubts uint64, isComplete bool) {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	now, err := dir.stat()
	if err != nil || !os.SameFile(dir.seen, now) || dir.changing == 0 && !dir.seen.ModTime().Equal(now.ModTime()) {
		dir.doubts++
	}
	dir.seen = now
	dir.changing += changing
	return dir.doubts, dir.doubts == dir.cleared
}

// scanned notes the result of a scan of all files, which began after this many doubts.
func (dir *guardedDir) scanned(doubts uint64, isComplete bool) {
	dir.mu.Lock()
	defer dir.mu.Unlock()
	if isComplete {
		dir.cleared = max(dir.cleared, doubts)
	} else {
		dir.doubts++
	}
}

// ownChange runs an operation of a store that creates or removes these files.
func (g *guard) ownChange(operation func() error, names ...string) error {
	for _, name := range names {
		if dir := g.allDirs()[filepath.Dir(name)]; name != "" && dir != nil {
			dir.look(+1)
			defer dir.look(-1)
		}
	}
	return operation()
}
