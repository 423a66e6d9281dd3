package logstore

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Until a directory is synced, a power failure may undo some of the changes to it and keep
// others. In this test, the files that were removed stay removed, and of the new ones only
// Pebble's markers remain, which name other files. After such a failure at any moment while
// the store is being created or opened, it must open with its entries.
func TestOpensAfterPowerFailureDuringOpen(t *testing.T) {
	var mu sync.Mutex
	disk, saved := vfs.NewCrashableMem(), expected(inTerm(0), nil)
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !isCrashPoint(op) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		after := disk.CrashClone(vfs.CrashCloneCfg{})
		synced, err := after.List(testDir)
		if err != nil {
			return nil // the directory does not exist yet
		}
		names, err := disk.List(testDir)
		for _, name := range synced {
			if !slices.Contains(names, name) {
				err = errors.Join(err, after.Remove(after.PathJoin(testDir, name)))
			}
		}
		for _, name := range names {
			if strings.HasPrefix(name, "marker.") && !slices.Contains(synced, name) {
				f, createErr := after.Create(after.PathJoin(testDir, name), vfs.WriteCategoryUnspecified)
				err = errors.Join(err, createErr, f.Close())
			}
		}
		s, openErr := Open(testDir, Options{NodeID: 1, FS: after, Fatal: func(message string) { panic(message) }})
		if err := errors.Join(err, openErr); err != nil {
			t.Errorf("power failure before %v of %s: %v", op.Kind, op.Path, err)
			return nil
		}
		if got, err := read(s); err != nil || !got.equal(saved) {
			t.Errorf("power failure before %v of %s: the store holds %s, %v; want %s", op.Kind, op.Path, got, err, saved)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		return nil
	}))
	if err := mustOpen(t, fs).Close(); err != nil {
		t.Fatal(err)
	}
	s := openForTest(t, disk)
	mustSave(t, s, write(commands(1, 1, 3)...))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	saved = expected(inTerm(1), commands(1, 1, 3))
	if err := mustOpen(t, fs).Close(); err != nil {
		t.Fatal(err)
	}
}
