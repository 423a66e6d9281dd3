package volatile

import (
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
)

// nameLog finds the changes to directories that a real loss of power could undo. It only observes:
// the disk keeps them all.
//
// Programs create and delete many files that need not survive, such as logs and locks. So a
// creation or deletion counts only if the program has synced that file, or one in that directory.
type nameLog struct {
	mu     sync.Mutex
	synced paths
	// The changes that no sync has followed. created also has the files that were never synced.
	created, renamed, deleted, neverSynced paths
	// isOff is set from the loss of power on. Later changes do not count.
	isOff bool
	// isBlocked is set if a process waits for a sync that will never return.
	isBlocked bool
}

// paths is a set with the time when each path was first added. They are relative to the mount,
// whose own path is ".".
type paths map[string]time.Time

func (p paths) has(name string) bool { return !p[name].IsZero() }

func (p paths) add(name string) {
	if !p.has(name) {
		p[name] = time.Now()
	}
}

func (p paths) removeFilesOf(dir string) {
	maps.DeleteFunc(p, func(name string, _ time.Time) bool { return path.Dir(name) == dir })
}

func newNameLog() *nameLog {
	return &nameLog{synced: paths{}, created: paths{}, renamed: paths{}, deleted: paths{}, neverSynced: paths{}}
}

// whileOn calls note, unless the power is off.
func (l *nameLog) whileOn(note func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isOff {
		note()
	}
}

// create notes a new file or directory.
func (l *nameLog) create(name string) { l.whileOn(func() { l.created.add(name) }) }

// link notes another name for a file.
func (l *nameLog) link(old, name string) {
	l.whileOn(func() {
		if l.created.add(name); l.synced.has(old) {
			l.markSynced(name)
		}
	})
}

// remove notes the deletion of a file or of an empty directory.
func (l *nameLog) remove(name string) {
	wasNew := l.dropCreation(name)
	l.whileOn(func() {
		if l.synced.has(name) && !wasNew {
			l.deleted[name] = time.Now()
		}
		l.forget(name)
		l.deleted.removeFilesOf(name)
	})
}

// dropCreation is for a name that has ended. Even after the loss of power, that shows that it was
// only temporary.
func (l *nameLog) dropCreation(name string) (wasNew bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasNew = l.created.has(name)
	delete(l.created, name)
	return wasNew
}

func (l *nameLog) forget(name string) {
	delete(l.synced, name)
	delete(l.renamed, name)
	delete(l.neverSynced, name)
}

// rename notes that a file has a new name. lacksData means that its contents were never synced.
func (l *nameLog) rename(old, name string, lacksData bool) {
	l.dropCreation(old)
	l.whileOn(func() {
		delete(l.created, name)
		delete(l.synced, name)
		if l.renamed.add(name); l.synced.has(old) {
			l.markSynced(name)
		}
		if lacksData || l.neverSynced.has(old) {
			l.neverSynced.add(name)
		} else {
			delete(l.neverSynced, name)
		}
		l.forget(old)
	})
}

// moveContents follows the files of a directory that was renamed.
func (l *nameLog) moveContents(old, name string) {
	l.whileOn(func() {
		for _, set := range []paths{l.synced, l.created, l.renamed, l.deleted, l.neverSynced} {
			for file, added := range maps.Clone(set) {
				if rest, isInside := strings.CutPrefix(file, old+"/"); isInside {
					delete(set, file)
					set[name+"/"+rest] = added
				}
			}
		}
	})
}

// beginSync notes the request to sync a file or directory. It counts even if the power fails
// first, because the program has not omitted it.
func (l *nameLog) beginSync(name string, isDirectory bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isBlocked = l.isOff; !isDirectory {
		delete(l.neverSynced, name)
		return
	}
	for _, set := range []paths{l.created, l.renamed, l.deleted} {
		set.removeFilesOf(name)
	}
}

// endSync notes that a file or directory has reached the backing disk.
func (l *nameLog) endSync(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isBlocked = l.isOff; !l.isOff {
		l.markSynced(name)
	}
}

func (l *nameLog) markSynced(name string) {
	for ; name != "."; name = path.Dir(name) {
		l.synced.add(name)
	}
}

// forgive drops the omissions of an installation script. Its files still count as new, because a
// store that creates its log at the start must sync the directory, too.
func (l *nameLog) forgive() {
	l.whileOn(func() {
		maps.Copy(l.created, l.renamed)
		clear(l.renamed)
		clear(l.neverSynced)
	})
}

func (l *nameLog) powerOff() { l.whileOn(func() { l.isOff = true }) }

// omissions is described at [Disk.Omissions].
func (l *nameLog) omissions(since time.Time) (all []Omission) {
	l.mu.Lock()
	defer l.mu.Unlock()
	add := func(kind OmissionKind, set paths, counts func(name string) bool) {
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if counts(name) {
				all = append(all, Omission{kind, name})
			}
		}
	}
	// A blocked process may have meant to sync several files first, and then their directory.
	isDue := func(set paths, name string) bool {
		return set.has(name) && (!l.isBlocked || since.Sub(set[name]) > SyncRequestTime)
	}
	add(Created, l.created, func(name string) bool { return isDue(l.created, name) && isDue(l.synced, name) })
	add(Renamed, l.renamed, func(name string) bool { return isDue(l.renamed, name) })
	add(Deleted, l.deleted, func(name string) bool { return l.deleted[name].After(since) })
	add(NeverSynced, l.neverSynced, func(name string) bool { return isDue(l.neverSynced, name) })
	return all
}
