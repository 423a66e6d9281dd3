//go:build unix

package disk

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// strayFiles are in the directory of the store when it is opened.
var strayFiles = []string{".DS_Store", "._000002.log", "notes.log", "000001.sst.bak", "MANIFEST-000001 copy"}

// guardedStore returns a guarded disk with an open store that has a table from an earlier run, and
// its open write-ahead log.
func guardedStore(t *testing.T) (d *Disk, dir string, wal vfs.File) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "data")
	must(t, os.MkdirAll(dir+"/log", 0o700), os.WriteFile(dir+"/log/1.sst", []byte("table"), 0o600), os.WriteFile(dir+"/log/OPTIONS-1", nil, 0o600))
	for _, name := range strayFiles {
		must(t, os.WriteFile(filepath.Join(dir, "log", name), nil, 0o600))
	}
	d = newDisk(vfs.Default, dir, slog.New(slog.DiscardHandler))
	d.KeepOpen(1)
	lock, err := d.Lock(dir + "/log/LOCK")
	must(t, err)
	marker, err := d.OpenReadWrite(dir+"/log.marker", vfs.WriteCategoryUnspecified)
	must(t, err)
	wal, err = d.Create(dir+"/log/2.log", vfs.WriteCategoryUnspecified)
	must(t, err)
	t.Cleanup(func() { must(t, wal.Close(), marker.Close(), lock.Close()) })
	past := time.Unix(1, 0) // so that a change is visible, however coarse the times of the file system are
	must(t, os.Chtimes(dir, past, past), os.Chtimes(dir+"/log", past, past))
	d.Guard(func(string) {})
	must(t, wal.Sync())
	return d, dir, wal
}

func TestNothingIsSyncedWhileFilesAreMissing(t *testing.T) {
	for _, name := range []string{".", "log", "log.marker", "log/1.sst", "log/2.log"} {
		for _, replaced := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				d, dir, wal := guardedStore(t)
				path, aside := filepath.Join(dir, name), filepath.Join(t.TempDir(), "aside")
				must(t, os.Rename(path, aside))
				if content, err := os.ReadFile(aside); replaced && err == nil {
					must(t, os.WriteFile(path, content, 0o600))
				} else if replaced {
					must(t, os.CopyFS(path, os.DirFS(aside)))
				}
				done := make(chan error, 3)
				go func() { done <- wal.Sync() }()
				go func() { done <- wal.SyncData() }()
				go func() { done <- d.MkdirAll(dir+"/log/new", 0o700) }()
				time.Sleep(time.Second + guardInterval/2)
				if len(done) > 0 || d.Missing() == "" {
					t.Errorf("%s, replaced: %t: %d operations are complete, and %q is missing", name, replaced, len(done), d.Missing())
				}
				table, err := d.Open(dir + "/log/1.sst")
				must(t, err)
				content := make([]byte, 5)
				if _, err := table.ReadAt(content, 0); err != nil || string(content) != "table" {
					t.Errorf("%s: the table has %q, %v", name, content, err)
				}
				must(t, table.Close(), os.RemoveAll(path), os.Rename(aside, path), <-done, <-done, <-done)
			})
		}
	}
}

// fullSyncFile is a file on a file system that cannot sync a range.
type fullSyncFile struct{ vfs.File }

func (f fullSyncFile) SyncTo(int64) (bool, error) { return true, f.SyncData() }

func TestFullSyncOfRangeWaitsForMissingFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, dir, wal := guardedStore(t)
		must(t, os.Rename(dir, dir+"-aside"))
		done := make(chan error, 1)
		go func() {
			_, err := file{fullSyncFile{wal.(file).File}, d, wal.(file).name}.SyncTo(0)
			done <- err
		}()
		synctest.Wait()
		if len(done) > 0 {
			t.Error("the sync is complete")
		}
		must(t, os.Rename(dir+"-aside", dir), <-done)
	})
}

func TestFilesThatStoresRemoveOrDoNotNeedAreNotMissing(t *testing.T) {
	d, dir, wal := guardedStore(t)
	d.Guard(func(path string) { t.Fatalf("%s is missing", path) })
	for _, name := range strayFiles {
		must(t, os.Remove(filepath.Join(dir, "log", name)))
	}
	must(t, os.Remove(dir+"/log/OPTIONS-1"), d.Link(dir+"/log/1.sst", dir+"/log/3.sst"), d.Remove(dir+"/log/1.sst"),
		d.Rename(dir+"/log/3.sst", dir+"/log/4.sst"), wal.Sync())
	if name := d.Missing(); name != "" {
		t.Errorf("%s is missing", name)
	}
	must(t, os.Remove(dir+"/log/4.sst"))
	if name := d.Missing(); name != dir+"/log/4.sst" {
		t.Errorf("the renamed table was deleted, and %q is missing", name)
	}
}

// lingeringFS leaves removed names visible, as Windows can while the file is open. Each removal returns err.
type lingeringFS struct {
	vfs.FS
	err error
}

func (l lingeringFS) Remove(string) error      { return l.err }
func (l lingeringFS) RemoveAll(string) error   { return l.err }
func (l lingeringFS) Rename(_, _ string) error { return l.err }
func (l lingeringFS) ReuseForWrite(_, _ string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, l.err
}

func TestFileStaysGuardedOnlyIfItsRemovalFails(t *testing.T) {
	for operation, remove := range map[string]func(d *Disk, name string) error{
		"Remove":    (*Disk).Remove,
		"RemoveAll": (*Disk).RemoveAll,
		"Rename":    func(d *Disk, name string) error { return d.Rename(name, name+".new") },
		"ReuseForWrite": func(d *Disk, name string) error {
			_, err := d.ReuseForWrite(name, name+".new", vfs.WriteCategoryUnspecified)
			return err
		},
	} {
		for _, result := range []error{nil, os.ErrPermission} {
			d, dir, _ := guardedStore(t)
			d.FS = lingeringFS{d.FS, result}
			table := dir + "/log/1.sst"
			if err := remove(d, table); !errors.Is(err, result) {
				t.Errorf("%s returned %v, want %v", operation, err, result)
			}
			must(t, os.Remove(table))
			if name := d.Missing(); (name == table) != (result != nil) {
				t.Errorf("%s returned %v, and %q is missing", operation, result, name)
			}
		}
	}
}

// The names come from Pebble itself, because they may change with its version.
func TestFilesOfPebbleFromEarlierRunAreGuarded(t *testing.T) {
	dir := t.TempDir()
	db, err := pebble.Open(dir, &pebble.Options{FormatMajorVersion: pebble.FormatNewest})
	must(t, err)
	must(t, db.Set([]byte("a"), nil, pebble.NoSync), db.Flush(), db.Close())
	names, err := vfs.Default.List(dir)
	must(t, err)
	for _, name := range names {
		if name != "LOCK" && !strings.HasPrefix(name, "OPTIONS-") && !pebbleFile.MatchString(name) {
			t.Errorf("%s is not guarded", name)
		}
	}
}
