package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

// hasRecords reports whether the file contains keys or values.
func hasRecords(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

// failingDisk is a disk on which selected operations fail once toggle is on.
type failingDisk struct {
	vfs.FS
	toggle *errorfs.Toggle
}

func newFailingDisk(disk vfs.FS, kind errorfs.OpReadWrite, cause error) failingDisk {
	toggle := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == kind && hasRecords(op.Path) && op.Kind != errorfs.OpFileClose {
			return &os.PathError{Op: "inject", Path: op.Path, Err: cause}
		}
		return nil
	})}
	return failingDisk{FS: errorfs.Wrap(disk, toggle), toggle: toggle}
}

// expectFailure makes the test expect a disk failure, and returns the channel that
// receives it.
func expectFailure(opts *Options) <-chan error {
	reported := make(chan error, 100)
	opts.Fatal = func(err error) { reported <- err }
	return reported
}

func TestFailedFlushStopsStore(t *testing.T) {
	mem := vfs.NewCrashableMem()
	disk := newFailingDisk(mem, errorfs.OpIsWrite, syscall.EIO)
	opts := testOptions(t, disk)
	reported := expectFailure(&opts)
	l := logOf(put("a", "1"), put("a", "2"), put("a", "3"))
	s := mustOpen(t, opts)
	mustApply(t, s, l[:1])
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, l[1:2])

	disk.toggle.On()
	err := s.Flush() // must return although Pebble keeps retrying
	wantError(t, err, ErrFailed)
	wantError(t, err, syscall.EIO)
	wantError(t, <-reported, syscall.EIO)

	if results, err := s.Apply(l[2:]); !errors.Is(err, ErrFailed) || results != nil {
		t.Errorf("Apply on a failed disk returns %v, %v", results, err)
	}
	_, _, err = s.Get([]byte("a"))
	wantError(t, err, ErrFailed)
	crashed := mem.CrashClone(vfs.CrashCloneCfg{})
	disk.toggle.Off() // too late: the disk may have lost data
	_, err = s.Apply(l[2:])
	wantError(t, err, ErrFailed)
	wantError(t, s.Close(), ErrFailed)
	if n := len(reported); n != 0 {
		t.Errorf("the failure was reported %d more times", n)
	}

	s = mustOpen(t, testOptions(t, crashed))
	if got := appliedID(t, s); got != l[0].ID() {
		t.Errorf("applied is %s after the restart, want %s", got, l[0].ID())
	}
}

// A second background job can fail while Fatal is still ending the process.
func TestLaterFailureWaitsForFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := make(chan struct{})
		f := newFailure(func(error) { <-end })
		var returned atomic.Int32
		for range 2 {
			go func() {
				f.report(syscall.EIO)
				returned.Add(1)
			}()
		}
		synctest.Wait()
		if returned.Load() != 0 {
			t.Error("Pebble continues before Fatal has returned")
		}
		close(end)
		synctest.Wait()
		if n := returned.Load(); n != 2 {
			t.Errorf("%d reports have returned after Fatal, want 2", n)
		}
	})
}

func TestCancelledFlushIsNoFailure(t *testing.T) {
	f := newFailure(func(err error) { t.Error(err) })
	eventListener(f, slog.New(slog.DiscardHandler)).BackgroundError(fmt.Errorf("flush: %w", pebble.ErrCancelledCompaction))
	if err := f.err(); err != nil {
		t.Error(err)
	}
}

// Pebble turns a commit error into success if its Logger returns from Fatalf. Without a
// write-ahead log, no disk error makes a commit fail, so the test calls the Logger
// directly.
//
// Pitfall 74.
func TestApplyFailsAfterFailedCommit(t *testing.T) {
	opts := testOptions(t, vfs.NewMem())
	reported := expectFailure(&opts)
	s := mustOpen(t, opts)
	pebbleLogger{failure: s.failure}.Fatalf("fatal commit error: %v", syscall.EIO)
	wantError(t, <-reported, ErrFailed)
	results, err := s.Apply(logOf(put("a", "1")))
	wantError(t, err, ErrFailed)
	if results != nil {
		t.Errorf("acknowledged with %v", results)
	}
}

// The disk hangs and then fails once, while Apply waits in the middle of a commit. When
// Pebble recovers and the commit continues, Apply must not return success.
func TestApplyFailsIfDiskFailsMeanwhile(t *testing.T) {
	stalled, release, once := make(chan struct{}), make(chan struct{}), sync.Once{}
	disk := failingDisk{toggle: &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) (err error) {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			once.Do(func() { <-release; err = syscall.EIO })
		}
		return err
	})}}
	disk.FS = errorfs.Wrap(vfs.NewMem(), disk.toggle)
	opts := testOptions(t, disk)
	reported := expectFailure(&opts)
	opts.Logger = slog.New(onMessage{"state store is slower", sync.OnceFunc(func() { close(stalled) })})
	s := mustOpen(t, opts)
	disk.toggle.On()

	failed := make(chan error)
	go func() {
		for index := raft.Index(1); ; index++ {
			c := put("a", strings.Repeat("x", 10<<10))
			id := raft.EntryID{Term: 1, Index: index}
			if _, err := s.Apply([]raft.Entry{raft.NewEntry(id, raft.EntryCommand, c.encode())}); err != nil {
				failed <- err
				return
			}
		}
	}()
	<-stalled
	before := appliedID(t, s)
	close(release)
	err := <-failed
	wantError(t, err, ErrFailed)
	wantError(t, err, syscall.EIO)
	wantError(t, <-reported, syscall.EIO)
	if got := appliedID(t, s); got != before {
		t.Errorf("applied is %s, want %s as before the failure", got, before)
	}
}

// onMessage is a log handler that waits for a message.
type onMessage struct {
	part string
	do   func()
}

func (onMessage) Enabled(context.Context, slog.Level) bool { return true }
func (h onMessage) WithAttrs([]slog.Attr) slog.Handler     { return h }
func (h onMessage) WithGroup(string) slog.Handler          { return h }

func (h onMessage) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, h.part) {
		h.do()
	}
	return nil
}

// Pitfall 74.
func TestReadErrorStopsApply(t *testing.T) {
	mem := vfs.NewCrashableMem()
	disk := newFailingDisk(mem, errorfs.OpIsRead, syscall.EIO)
	// The value has its own block, which opening the store does not read.
	large := strings.Repeat("x", 64<<10)
	l := logOf(put("a", large), put("b", "2"), cas("a", 1, "3"))
	s := mustOpen(t, testOptions(t, disk))
	mustApply(t, s, l[:1])
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	opts := testOptions(t, disk)
	expectFailure(&opts) // Pebble may also read in the background
	s = mustOpen(t, opts)
	disk.toggle.On()
	results, err := s.Apply(l[1:])
	wantError(t, err, syscall.EIO)
	if results != nil {
		t.Errorf("acknowledged with %v", results)
	}
	if got := appliedID(t, s); got != l[0].ID() {
		t.Errorf("applied is %s, want %s", got, l[0].ID())
	}
	s.Close() // may flush, but nothing from the failed batch
	disk.toggle.Off()
	s = mustOpen(t, testOptions(t, mem.CrashClone(vfs.CrashCloneCfg{})))
	wantAbsent(t, s, "b") // the put before the failed comparison
	wantItem(t, s, "a", large, 1)
}

func TestOpenOnFullDiskFails(t *testing.T) {
	disk := newFailingDisk(vfs.NewMem(), errorfs.OpIsWrite, syscall.ENOSPC)
	disk.toggle.On()
	opts := testOptions(t, disk)
	expectFailure(&opts)
	s, err := OpenState("state", opts)
	if err == nil {
		s.Close()
	}
	wantError(t, err, syscall.ENOSPC)
	disk.toggle.Off()
	s = mustOpen(t, testOptions(t, disk)) // after space was freed
	mustApply(t, s, logOf(put("a", "1")))
}

// By default, a failed disk ends the process. The test starts itself as a second
// process and makes the disk of that process fail.
func TestFailedDiskExitsProcessByDefault(t *testing.T) {
	if os.Getenv("KV_TEST_FAILED_DISK") != "" {
		disk := newFailingDisk(vfs.NewMem(), errorfs.OpIsWrite, syscall.EIO)
		opts := testOptions(t, disk)
		opts.Fatal, opts.Logger = nil, slog.New(slog.DiscardHandler)
		s := mustOpen(t, opts)
		mustApply(t, s, logOf(put("a", "1")))
		disk.toggle.On()
		err := s.Flush()
		fmt.Println("still alive:", err)
		os.Exit(0)
	}
	command := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), "KV_TEST_FAILED_DISK=yes")
	out, err := command.CombinedOutput()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exit.ExitCode() != 1 || bytes.Contains(out, []byte("still alive")) ||
		!bytes.Contains(out, []byte("state store has failed")) {
		t.Errorf("the process ended with %v and printed:\n%s", err, out)
	}
}

// If any byte of a table or blob file on disk changes, no read returns a wrong value or misses a
// key. To save time, the test changes only every eleventh byte.
//
// Pitfall 63.
func TestCorruptByteIsNeverServed(t *testing.T) {
	pristine := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(t, pristine))
	mustApply(t, s, logOf(put("a", "first"), put("b", strings.Repeat("second", 200))))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := pristine.List("state")
	if err != nil {
		t.Fatal(err)
	}
	if readAfterDamage(t, pristine.CrashClone(vfs.CrashCloneCfg{}), "nothing") {
		t.Fatal("undamaged data was reported as damaged")
	}
	flips, detected, files := 0, 0, map[string]bool{}
	for _, name := range names {
		if !hasRecords(name) {
			continue
		}
		files[filepath.Ext(name)] = true
		path := pristine.PathJoin("state", name)
		info, err := pristine.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < int(info.Size()); i += 11 {
			fs := pristine.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 0})
			flip(t, fs, path, i)
			flips++
			if readAfterDamage(t, fs, fmt.Sprintf("byte %d of %s", i, name)) {
				detected++
			}
		}
	}
	if flips < 100 || detected < flips/4 || len(files) != 2 {
		t.Errorf("%d flips, %d detected, in files %v: the test proves little", flips, detected, files)
	}
}

// flip changes one byte of a file. It writes a modified copy, because a cloned file
// system shares file contents with the original.
func flip(t *testing.T, fs *vfs.MemFS, path string, offset int) {
	t.Helper()
	contents, err := fs.UnsafeGetFileDataBuffer(path)
	if err != nil {
		t.Fatal(err)
	}
	data := bytes.Clone(contents)
	data[offset] ^= 0x10
	writeFile(t, fs, path, data)
}

// readAfterDamage reports whether the damage was detected. It fails the test if a read
// returns a wrong result.
func readAfterDamage(t *testing.T, fs *vfs.MemFS, what string) (noticed bool) {
	t.Helper()
	opts := testOptions(t, fs)
	expectFailure(&opts)
	s, err := OpenState("state", opts)
	if err != nil {
		return true
	}
	defer s.Close()
	page, err := s.list(Query{Limit: 10})
	if noticed = errors.Is(err, ErrCorrupt); !noticed && (err != nil || len(page.Items) != 2 || string(page.Items[0].Value) != "first") {
		t.Errorf("%s flipped: the list is %+v, %v", what, page, err)
	}
	for key, want := range map[string]string{"a": "first", "b": strings.Repeat("second", 200)} {
		item, found, err := s.Get([]byte(key))
		switch {
		case err != nil:
			wantError(t, err, ErrCorrupt)
			noticed = true
		case !found || string(item.Value) != want:
			t.Errorf("%s flipped: %q reads as %q, found %v", what, key, item.Value, found)
		}
	}
	return noticed
}

// The checksums of this package catch records that are wrong although Pebble's block
// checksums match.
func TestMisplacedRecordIsCorrupt(t *testing.T) {
	damage := map[string]func(record []byte) []byte{
		"flipped checksum": func(r []byte) []byte { r[0] ^= 1; return r },
		"flipped revision": func(r []byte) []byte { r[checksumSize] ^= 1; return r },
		"flipped value":    func(r []byte) []byte { r[len(r)-1] ^= 1; return r },
		"cut short":        func(r []byte) []byte { return r[:len(r)-1] },
		"empty":            func(r []byte) []byte { return nil },
		"truncated value":  func(r []byte) []byte { r = r[:checksumSize+2]; appendChecksum([]byte("ka"), r); return r },
	}
	for name, change := range damage {
		t.Run(name, func(t *testing.T) {
			s := openMem(t)
			l := logOf(put("a", "1"), cas("a", 1, "2"))
			mustApply(t, s, l[:1])
			rewrite(t, s, "ka", "ka", change)
			s.changes.Reset(1) // otherwise, the applier would not read the record
			_, _, err := s.getStored([]byte("a"), 1)
			wantError(t, err, ErrCorrupt)
			_, err = s.Apply(l[1:])
			wantError(t, err, ErrCorrupt)
		})
	}
	t.Run("under another key", func(t *testing.T) {
		s := openMem(t)
		mustApply(t, s, logOf(put("a", "1"), put("b", "1")))
		rewrite(t, s, "ka", "kb", func(r []byte) []byte { return r })
		_, _, err := s.getStored([]byte("b"), 2)
		wantError(t, err, ErrCorrupt)
		wantItem(t, s, "a", "1", 1)
	})
	for _, key := range []string{string(identityKey), string(appliedKey)} {
		for name, change := range damage {
			t.Run(name+" in "+key, func(t *testing.T) {
				opts := testOptions(t, vfs.NewMem())
				s := mustOpen(t, opts)
				mustApply(t, s, logOf(put("a", "1")))
				rewrite(t, s, key, key, change)
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				_, err := OpenState("state", opts)
				wantError(t, err, ErrCorrupt)
			})
		}
	}
}

// rewrite replaces one record directly in Pebble.
func rewrite(t *testing.T, s *State, from, to string, change func([]byte) []byte) {
	t.Helper()
	record, err := read(s.db, []byte(from))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.db.Set([]byte(to), change(record), pebble.NoSync); err != nil {
		t.Fatal(err)
	}
}

func TestFailureNamesRemedy(t *testing.T) {
	for cause, remedy := range map[syscall.Errno]string{
		syscall.ENOSPC: "free space on the disk, or inodes", syscall.EDQUOT: "raise the quota of the file system",
		syscall.EIO: "replace it", syscall.EMFILE: "limit on open files", syscall.ENFILE: "limit on open files",
	} {
		err := describe(&os.PathError{Op: "open", Path: "1.sst", Err: cause})
		if !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%v, want %q", err, remedy)
		}
	}
}
