package volatile

import (
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
)

// nameLog finds the changes to directories that a real loss of power could undo. It only observes:
// the disk keeps them all. Paths are relative to the mount, whose own path is ".".
//
// Programs create and delete many files that need not survive, such as logs and locks. So a
// creation or deletion counts only if the program has synced that file, or one in that directory.
type nameLog struct {
	mu     sync.Mutex
	synced map[string]bool
	// changes contains the paths of each kind of omission, also of files that were never synced.
	changes [omissionKinds]map[string]bool
	// isOff is set from the loss of power on. Later changes do not count.
	isOff bool
}

func newNameLog() *nameLog {
	l := &nameLog{synced: map[string]bool{}}
	for kind := range l.changes {
		l.changes[kind] = map[string]bool{}
	}
	return l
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
func (l *nameLog) create(name string) {
	l.whileOn(func() { l.changes[Created][name] = true })
}

// link notes another name for a file.
func (l *nameLog) link(old, name string) {
	l.whileOn(func() {
		if l.changes[Created][name] = true; l.synced[old] {
			l.synced[name] = true
		}
	})
}

// remove notes the deletion of a file or of an empty directory.
func (l *nameLog) remove(name string, isDirectory bool) {
	l.whileOn(func() {
		if l.synced[name] && !l.changes[Created][name] {
			l.changes[Deleted][name] = true
		}
		if l.forget(name); isDirectory {
			maps.DeleteFunc(l.changes[Deleted], func(file string, _ bool) bool { return strings.HasPrefix(file, name+"/") })
		}
	})
}

func (l *nameLog) forget(name string) {
	for _, set := range []map[string]bool{l.synced, l.changes[Created], l.changes[Renamed], l.changes[NeverSynced]} {
		delete(set, name)
	}
}

// rename notes that a file has a new name. lacksData means that its contents were never synced.
func (l *nameLog) rename(old, name string, lacksData bool) {
	l.whileOn(func() {
		wasSynced, lackedData := l.synced[old], l.changes[NeverSynced][old]
		l.forget(old)
		l.forget(name)
		if l.changes[Renamed][name] = true; wasSynced {
			l.markSynced(name)
		}
		if lacksData || lackedData {
			l.changes[NeverSynced][name] = true
		}
	})
}

// moveContents follows the files of a directory that was renamed.
func (l *nameLog) moveContents(old, name string) {
	l.whileOn(func() {
		for _, set := range append(l.changes[:], l.synced) {
			for _, file := range slices.Collect(maps.Keys(set)) {
				if rest, isInside := strings.CutPrefix(file, old+"/"); isInside {
					delete(set, file)
					set[name+"/"+rest] = true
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
	if !isDirectory {
		delete(l.changes[NeverSynced], name)
		return
	}
	for _, kind := range []OmissionKind{Created, Renamed, Deleted} {
		maps.DeleteFunc(l.changes[kind], func(file string, _ bool) bool { return path.Dir(file) == name })
	}
}

// endSync notes that a file or directory was synced.
func (l *nameLog) endSync(name string) { l.whileOn(func() { l.markSynced(name) }) }

func (l *nameLog) markSynced(name string) {
	for ; name != "."; name = path.Dir(name) {
		l.synced[name] = true
	}
}

// forgive drops the omissions of an installation script. Its files still count as new, because a
// store that creates its log at the start must sync the directory, too.
func (l *nameLog) forgive() {
	l.whileOn(func() {
		maps.Copy(l.changes[Created], l.changes[Renamed])
		for _, kind := range []OmissionKind{Renamed, Deleted, NeverSynced} {
			clear(l.changes[kind])
		}
	})
}

func (l *nameLog) powerOff() { l.whileOn(func() { l.isOff = true }) }

func (l *nameLog) omissions() (all []Omission) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for kind, names := range l.changes {
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if OmissionKind(kind) != Created || l.synced[name] {
				all = append(all, Omission{OmissionKind(kind), name})
			}
		}
	}
	return all
}
