package logstore

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

// The timer depends on nothing else that the store does, and further writes do not delay it.
func TestLazyMarkerIsSyncedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewCrashableMem()
		s := openWithMarker(t, fs, true)
		mustSave(t, s, write(command(1, 1, "")))
		before := s.Stats().MarkerSyncs
		for i := raft.Index(2); i <= 10; i++ {
			mustSave(t, s, write(command(1, i, "")))
			time.Sleep(lazyDelay / 10)
		}
		if got := markerAfterPowerFailure(t, fs).last; got.Index != 1 {
			t.Fatalf("entry %s was synced early", got)
		}
		s.writing.Lock() // as during a Save, or while space is freed
		s.reading.Lock()
		time.Sleep(lazyDelay / 10)
		synctest.Wait()
		got := markerAfterPowerFailure(t, fs).last
		s.reading.Unlock()
		s.writing.Unlock()
		if got.Index != 10 {
			t.Errorf("after %v, the synced marker has entry %s", lazyDelay, got)
		}
		time.Sleep(time.Hour)
		if n := s.Stats().MarkerSyncs - before; n != 1 {
			t.Errorf("%d syncs for 9 writes within %v, and an hour without writes", n, lazyDelay)
		}
	})
}

// While the disk syncs one slot, writes continue in another one. The slot that was synced before
// stays as it is, because a crash can damage both of these.
func TestSlowSyncOfLazyMarkerDelaysNoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		var slow atomic.Bool
		s := openWithMarker(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Path == testMarker && op.Kind == errorfs.OpFileSyncData && slow.CompareAndSwap(true, false) {
				time.Sleep(time.Minute)
			}
			return nil
		})), true)
		mustSave(t, s, write(command(1, 1, "")))
		synced := slotOnDisk(t, disk)
		slow.Store(true)
		began := time.Now()
		for i := raft.Index(2); i <= 9; i++ {
			mustSave(t, s, write(command(1, i, "")))
			time.Sleep(time.Second)
		}
		if took := time.Since(began); took != 8*time.Second {
			t.Errorf("the writes took %v", took)
		}
		if kept, _ := decodeSlot(imageOf(t, disk)[testMarker][synced.offset():]); kept != synced {
			t.Errorf("the only synced slot %+v was overwritten with %+v", synced, kept)
		}
		time.Sleep(time.Minute)
	})
}

func TestSavesFailAfterFailedSyncOfLazyMarker(t *testing.T) {
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Path == testMarker && op.Kind == errorfs.OpFileSyncData {
			return syscall.EIO
		}
		return nil
	}))
	fatal := make(chan string, 10)
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, LazyMarker: true, Fatal: func(message string) { fatal <- message }})
	if err != nil {
		t.Fatal(err)
	}
	mustSave(t, s, write(command(1, 1, "")))
	broken.Store(true)
	_ = saveAndSyncMarker(s, write(command(1, 2, ""))) // on a slow machine, it already reports the failure
	<-fatal
	if err := s.Save([]raft.Write{write(command(1, 3, ""))}); !errors.Is(err, syscall.EIO) {
		t.Errorf("after a failed sync in the background: %v", err)
	}
	if err := s.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Close: %v", err)
	}
}
