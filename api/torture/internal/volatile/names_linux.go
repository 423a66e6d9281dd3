package volatile

import (
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
)

// nameLog finds the changes to directories that a real loss of power could undo. It only observes:
// the disk keeps them all. Paths are relative to the mount, whose own path is ".".
//
// Programs create and delete many files that need not survive, such as logs and locks. So a
// creation or deletion counts only if the program has synced that file, or one in that directory.
type nameLog struct {
	mu     sync.Mutex
	synced map[string]bool
	// The changes that no sync has followed. created also has the files that were never synced.
	created, renamed, neverSynced map[string]bool
	deleted                       map[string]time.Time
	// isOff is set from the loss of power on. Later changes do not count.
	isOff bool
}

func newNameLog() *nameLog {
	return &nameLog{
		synced: map[string]bool{}, created: map[string]bool{}, renamed: map[string]bool{}, neverSynced: map[string]bool{},
		deleted: map[string]time.Time{},
	}
}

// sets returns what is known of the files that exist.
func (l *nameLog) sets() []map[string]bool {
	return []map[string]bool{l.synced, l.created, l.renamed, l.neverSynced}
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
	l.whileOn(func() { l.created[name] = true })
}

// link notes another name for a file.
func (l *nameLog) link(old, name string) {
	l.whileOn(func() {
		if l.created[name] = true; l.synced[old] {
			l.synced[name] = true
		}
	})
}

// remove notes the deletion of a file or of an empty directory.
func (l *nameLog) remove(name string, isDirectory bool) {
	l.whileOn(func() {
		if l.synced[name] && !l.created[name] {
			l.deleted[name] = time.Now()
		}
		if l.forget(name); isDirectory {
			l.forgetDeletionsIn(name)
		}
	})
}

func (l *nameLog) forgetDeletionsIn(dir string) {
	maps.DeleteFunc(l.deleted, func(file string, _ time.Time) bool { return path.Dir(file) == dir })
}

func (l *nameLog) forget(name string) {
	for _, set := range l.sets() {
		delete(set, name)
	}
}

// rename notes that a file has a new name. lacksData means that its contents were never synced.
func (l *nameLog) rename(old, name string, lacksData bool) {
	l.whileOn(func() {
		wasSynced, lackedData := l.synced[old], l.neverSynced[old]
		l.forget(old)
		l.forget(name)
		if l.renamed[name] = true; wasSynced {
			l.markSynced(name)
		}
		if lacksData || lackedData {
			l.neverSynced[name] = true
		}
	})
}

// moveContents follows the files of a directory that was renamed.
func (l *nameLog) moveContents(old, name string) {
	l.whileOn(func() {
		for _, set := range l.sets() {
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
		delete(l.neverSynced, name)
		return
	}
	isInside := func(file string, _ bool) bool { return path.Dir(file) == name }
	maps.DeleteFunc(l.created, isInside)
	maps.DeleteFunc(l.renamed, isInside)
	l.forgetDeletionsIn(name)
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
		maps.Copy(l.created, l.renamed)
		clear(l.renamed)
		clear(l.neverSynced)
	})
}

func (l *nameLog) powerOff() { l.whileOn(func() { l.isOff = true }) }

func (l *nameLog) omissions(since time.Time) (all []Omission) {
	l.mu.Lock()
	defer l.mu.Unlock()
	add := func(kind OmissionKind, names iter.Seq[string], counts func(name string) bool) {
		for _, name := range slices.Sorted(names) {
			if counts(name) {
				all = append(all, Omission{kind, name})
			}
		}
	}
	always := func(string) bool { return true }
	add(Created, maps.Keys(l.created), func(name string) bool { return l.synced[name] })
	add(Renamed, maps.Keys(l.renamed), always)
	add(Deleted, maps.Keys(l.deleted), func(name string) bool { return l.deleted[name].After(since) })
	add(NeverSynced, maps.Keys(l.neverSynced), always)
	return all
}
