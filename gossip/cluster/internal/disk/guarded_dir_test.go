//go:build unix

package disk

import (
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tickingFS gives a directory a new time after each change in it, however coarse the times of the file system are.
type tickingFS struct {
	vfs.FS
	dir   string
	ticks *atomic.Int64
	// during runs in the middle of each change, unless it is nil.
	during func()
}

func (f tickingFS) tick(err error) error {
	if f.during != nil {
		f.during()
	}
	now := time.Unix(f.ticks.Add(1), 1)
	_ = os.Chtimes(f.dir, now, now)
	return err
}

func (f tickingFS) Link(old, name string) error   { return f.tick(f.FS.Link(old, name)) }
func (f tickingFS) Remove(name string) error      { return f.tick(f.FS.Remove(name)) }
func (f tickingFS) Rename(old, name string) error { return f.tick(f.FS.Rename(old, name)) }

func (f tickingFS) MkdirAll(dir string, mode os.FileMode) error {
	return f.tick(f.FS.MkdirAll(dir, mode))
}

func (f tickingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	return file, f.tick(err)
}

// statsForWork returns how often the guard calls Stat while several goroutines change a store with this many tables.
func statsForWork(t *testing.T, tables int) int64 {
	d, dir, wal := guardedStore(t)
	d.FS = tickingFS{FS: d.FS, dir: dir + "/log", ticks: new(atomic.Int64)}
	for i := range tables {
		must(t, d.Link(dir+"/log/OPTIONS-1", fmt.Sprintf("%s/log/%d.sst", dir, 100+i)))
	}
	var calls atomic.Int64
	d.guard.stat = func(path string) (fs.FileInfo, error) {
		calls.Add(1)
		return os.Stat(path)
	}
	d.guard.hasInode = func(string, fs.FileInfo) bool { return false } // so that each look at a file is counted
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() {
			name := fmt.Sprintf("%s/log/new%d", dir, i)
			for range 3 {
				f, err := d.Create(name, vfs.WriteCategoryUnspecified)
				if err != nil {
					t.Error(err)
					return
				}
				if d.Link(name, name) == nil { // on some file systems, every link fails
					t.Error("a file is linked to itself")
				}
				must(t, f.Sync(), f.Close(), d.Rename(name, name+".sst"), wal.Sync(), d.Remove(name+".sst"),
					d.MkdirAll(name+"-dir", 0o700), wal.Sync())
			}
		})
	}
	all.Wait()
	return calls.Load()
}

func TestWorkOfGuardDoesNotGrowWithFiles(t *testing.T) {
	if few, many := statsForWork(t, 3), statsForWork(t, 3000); few != many || few == 0 {
		t.Errorf("the guard calls Stat %d times with 3 tables, and %d times with 3,000", few, many)
	}
}

// syncWaits reports whether a sync waits until a file is moved back from where it was set aside.
func syncWaits(t *testing.T, wal vfs.File, path string) bool {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- wal.Sync() }()
	time.Sleep(3 * guardInterval)
	waits := len(done) == 0
	must(t, syscall.Rename(path+"-aside", path), <-done)
	return waits
}

func TestDeletionDuringOwnChange(t *testing.T) {
	for _, test := range []struct {
		name string
		// isPeriodic says that only the periodic check finds the deletion.
		isPeriodic bool
	}{{"log", false}, {"log/2.log", false}, {"log.marker", false}, {"log/1.sst", true}} {
		synctest.Test(t, func(t *testing.T) {
			d, dir, wal := guardedStore(t)
			path := dir + "/" + test.name
			setAside := sync.OnceFunc(func() { must(t, os.Rename(path, path+"-aside")) })
			d.FS = tickingFS{FS: d.FS, dir: dir + "/log", ticks: new(atomic.Int64), during: setAside}
			must(t, d.Link(dir+"/log/1.sst", dir+"/log/3.sst"))
			if test.isPeriodic && d.Missing() != path {
				t.Errorf("%s is not missing", test.name)
			}
			if !syncWaits(t, wal, path) {
				t.Errorf("a sync is complete without %s", test.name)
			}
		})
	}
}

// The guard must not take a deletion for a part of the next change, or of one that was in progress when it was found.
func TestOwnChangeDoesNotHideEarlierDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, dir, wal := guardedStore(t)
		table := dir + "/log/1.sst"
		must(t, os.Rename(table, table+"-aside"), d.guard.ownChange(func() error { return nil }, dir+"/log/3.sst"))
		if !syncWaits(t, wal, table) {
			t.Error("a sync is complete after the next change")
		}
		must(t, d.guard.ownChange(func() error {
			must(t, os.Rename(table, table+"-aside"))
			if d.Missing() != table {
				t.Error("the table is not missing")
			}
			return nil
		}, dir+"/log/3.sst"))
		if !syncWaits(t, wal, table) {
			t.Error("a sync is complete after the change that was in progress")
		}
	})
}
