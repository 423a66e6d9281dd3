package kv

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
	"balsa/raft/node"
)

// nthWrite is an injector that fails once: at the n-th operation, counted from 0, that
// changes a file or directory whose path contains part.
func nthWrite(part string, n int, errno syscall.Errno) (inj errorfs.Injector, struck func() bool) {
	var count atomic.Int64
	inj = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, part) && count.Add(1) == int64(n+1) {
			return errno
		}
		return nil
	})
	return inj, func() bool { return count.Load() > int64(n) }
}

// In each run, a different operation on the received files fails once. The current
// state must not be affected, and the snapshot must arrive in the end.
func TestReceiveFailureDoesNotStopStore(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		entries := randomLog(1, 150)
		src := mustSnapshot(t, leaderAt(t, entries))
		src.state.chunkBytes = 300
		hashes := hashesOf(t, entries)
		failures := 0
		for n := 0; ; n++ {
			inj, struck := nthWrite("received", n, errno)
			s := smallTables(mustOpen(t, testOptions(t, errorfs.Wrap(vfs.NewMem(), inj))))
			mustApply(t, s, entries[:40])
			k, err := receiveSnapshot(s, src)
			if err != nil {
				failures++
				wantError(t, err, errno)
				mustApply(t, s, entries[40:50])
				if err := s.Flush(); err != nil {
					t.Error(err)
				}
				if contentHash(t, s) != hashes[50] {
					t.Errorf("operation %d failed, and the current state was affected", n)
				}
				if k != nil {
					if got := k.Position().Offset; got != 0 {
						t.Errorf("operation %d failed: resumes at %d", n, got)
					}
					if names := received(t, s); len(names) > 0 {
						t.Errorf("operation %d failed, and %q was not deleted", n, names)
					}
				}
				if k, err = receiveSnapshot(s, src); err != nil {
					t.Fatalf("retrying after operation %d failed: %v", n, err)
				}
			}
			if !struck() {
				break
			}
			if err := s.Install(k); err != nil {
				t.Fatal(err)
			}
			if contentHash(t, s) != hashes[150] {
				t.Errorf("operation %d failed: the state differs from the snapshot", n)
			}
		}
		if failures < 15 {
			t.Errorf("%d operations failed: the test proves little", failures)
		}
	}
}

// receiveSnapshot receives a whole snapshot. The returned sink is nil if it could not
// be created.
func receiveSnapshot(s *State, src node.SnapshotSource) (node.SnapshotSink, error) {
	k, err := s.Receive(offerOf(src, 1))
	if err != nil {
		return nil, err
	}
	if _, err := send(src, k, -1); err != nil {
		return k, err
	}
	return k, k.Finish()
}

// A transfer must leave enough disk space for the state and the log.
func TestSnapshotKeepsMinimumFreeSpace(t *testing.T) {
	fs := vfs.NewMem()
	entries := randomLog(1, 150)
	src := mustSnapshot(t, leaderAt(t, entries))
	s := smallTables(mustOpen(t, testOptions(t, fs)))
	k := mustReceive(t, s, offerOf(src, 1))
	if _, err := send(src, k, 2); err != nil {
		t.Fatal(err)
	}
	at := k.Position()
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: minFreeSpace, TotalBytes: 1 << 40})
	_, err := send(src, k, 1)
	wantError(t, err, syscall.ENOSPC)
	if got := k.Position(); got.Offset != at.Offset {
		t.Errorf("the received data is lost: the transfer resumes at %d, want %d", got.Offset, at.Offset)
	}
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: minFreeSpace + 1<<20, TotalBytes: 1 << 40})
	mustTransfer(t, src, s, offerOf(src, 1))
	if contentHash(t, s) != contentHash(t, src.state) {
		t.Error("the state differs from the snapshot")
	}
}

// In each run, a different operation on the store's files fails once during an
// installation. That ends the process. The next one must find either the old state or
// the new one.
func TestInstallFailureIsFatal(t *testing.T) {
	entries := randomLog(1, 150)
	hashes := hashesOf(t, entries)
	src := mustSnapshot(t, leaderAt(t, entries[:100]))
	failed := 0
	for n := 0; ; n++ {
		disk := vfs.NewCrashableMem()
		fault, struck := nthWrite("", n, syscall.EIO)
		toggle := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
			if strings.Contains(op.Path, "received") && op.Kind != errorfs.OpLink {
				return nil
			}
			return fault.MaybeError(op)
		})}
		opts := testOptions(t, errorfs.Wrap(disk, toggle))
		reported := expectFailure(&opts)
		s := mustOpen(t, opts)
		mustApply(t, s, entries[:40])
		// If a failed flush does not end the process, Pebble does not recover cleanly.
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		k, err := receiveSnapshot(s, src)
		if err != nil {
			t.Fatal(err)
		}
		toggle.On()
		err = s.Install(k)
		toggle.Off()
		want := raft.Index(100)
		if err != nil {
			failed++
			want = 40
			wantError(t, err, ErrFailed)
			select {
			case err := <-reported:
				wantError(t, err, ErrFailed)
			case <-time.After(20 * time.Second):
				t.Fatal("Fatal was not called")
			}
			_, err := s.Apply(entries[40:41])
			wantError(t, err, ErrFailed)
			_, _, err = s.Get([]byte("key1"))
			wantError(t, err, ErrFailed)
		}
		next := mustOpen(t, testOptions(t, disk.CrashClone(vfs.CrashCloneCfg{})))
		if from := appliedID(t, next).Index; from != want || contentHash(t, next) != hashes[from] {
			t.Errorf("operation %d failed, Install returned %v: applied is %d, want %d", n, err, from, want)
		}
		if !struck() {
			break
		}
	}
	if failed < 5 {
		t.Errorf("%d failures were detected: the test proves little", failed)
	}
}
