package simulation

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// disk is a server's disk as seen by one process. When the process ends, the next one
// gets a new disk with the remaining contents.
type disk struct {
	mem *vfs.MemFS
	// fs is mem with injected faults.
	fs vfs.FS
	// ignoresSync makes the disk report syncs without performing them.
	ignoresSync bool

	// cloning is held while the disk is copied and while a file is linked: MemFS would
	// deadlock.
	cloning sync.Mutex
	rng     *rand.Rand // guarded by cloning

	// yields makes each sync of a write-ahead log let other goroutines run first. It cannot sleep: see logOf.
	yields atomic.Bool

	// repaired disables all faults.
	repaired     atomic.Bool
	mu           sync.Mutex
	faultTrigger *faultTrigger
}

// faultTrigger injects a fault into one of the next operations that change the disk.
type faultTrigger struct {
	// part selects operations whose path contains it.
	part string
	// matches, unless it is nil, restricts the selection further.
	matches func(errorfs.Op) bool
	// after is the number of selected operations before the fault.
	after int
	// fire returns the error for the operation, or nil. It is called without locks.
	fire func(errorfs.Op) error
}

func newDisk(mem *vfs.MemFS, rng *rand.Rand, ignoresSync bool) *disk {
	d := &disk{mem: mem, rng: rng, ignoresSync: ignoresSync}
	var files vfs.FS = serializedFS{mem, &d.cloning}
	if ignoresSync {
		files = unsyncedFS{files}
	}
	d.fs = errorfs.Wrap(files, errorfs.InjectorFunc(d.operation))
	return d
}

// clone returns the contents of the disk after a power failure. The given percentage of
// unsynced blocks and names survives.
func (d *disk) clone(unsyncedPercent int) *vfs.MemFS {
	d.cloning.Lock()
	defer d.cloning.Unlock()
	return d.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercent, RNG: d.rng})
}

func (d *disk) set(t *faultTrigger) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faultTrigger = t
}

// repair permanently disables all faults of the disk.
func (d *disk) repair() { d.repaired.Store(true) }

// operation is called before every operation on the disk and returns its error.
func (d *disk) operation(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() != errorfs.OpIsWrite || d.repaired.Load() {
		return nil
	}
	if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".marker.new") {
		return nil // there are so many that the rest of a start would get no faults
	}
	if d.yields.Load() && op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") {
		for range 1000 {
			runtime.Gosched()
		}
	}
	d.mu.Lock()
	t := d.faultTrigger
	if t == nil || !strings.Contains(op.Path, t.part) || t.matches != nil && !t.matches(op) {
		d.mu.Unlock()
		return nil
	}
	if t.after > 0 {
		t.after--
		d.mu.Unlock()
		return nil
	}
	d.faultTrigger = nil
	d.mu.Unlock()
	return t.fire(op)
}

// mayFail reports whether Pebble survives an error of this operation in a process that
// continues for a moment. A real process would exit; here, that would end all other
// servers, too. (The packages of the two stores test the other operations, each in a
// separate process.)
func mayFail(op errorfs.Op) bool {
	table := strings.HasSuffix(op.Path, ".sst")
	switch op.Kind {
	case errorfs.OpFileSync, errorfs.OpFileSyncData:
		return table || strings.HasSuffix(op.Path, ".log") && !closesLog()
	case errorfs.OpFileWrite, errorfs.OpCreate:
		return table
	}
	return false
}

// closesLog reports whether Pebble is closing a write-ahead log, because it begins the next one.
// After an error it panics and unlocks a mutex that is not locked, which nothing can recover from.
func closesLog() bool { return bytes.Contains(debug.Stack(), []byte(".(*LogWriter).Close")) }

// serializedFS serializes the operations that MemFS cannot perform during a clone.
type serializedFS struct {
	vfs.FS
	cloning *sync.Mutex
}

func (a serializedFS) Link(oldname, newname string) error {
	a.cloning.Lock()
	defer a.cloning.Unlock()
	return a.FS.Link(oldname, newname)
}

func (a serializedFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	a.cloning.Lock()
	defer a.cloning.Unlock()
	return a.FS.ReuseForWrite(oldname, newname, category)
}

// unsyncedFS is a disk that reports syncs without performing them: a planted bug.
type unsyncedFS struct{ vfs.FS }

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error                       { return nil }
func (unsyncedFile) SyncData() error                   { return nil }
func (unsyncedFile) SyncTo(length int64) (bool, error) { return false, nil }

func (l unsyncedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := l.FS.Create(name, category)
	return l.wrap(name, f), err
}

func (l unsyncedFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := l.FS.ReuseForWrite(oldname, newname, category)
	return l.wrap(newname, f), err
}

// wrap affects only write-ahead logs. If nothing were synced, the stores could not even
// be opened again.
func (unsyncedFS) wrap(name string, f vfs.File) vfs.File {
	if f == nil || !strings.HasSuffix(name, ".log") {
		return f
	}
	return unsyncedFile{f}
}
