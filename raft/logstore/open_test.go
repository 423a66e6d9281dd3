package logstore

import (
	"bufio"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

func TestOpenOnRealDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "not", "there", "yet")
	entries := commands(1, 1, 100)
	for round := range 2 {
		s, err := Open(dir, Options{NodeID: 1})
		if err != nil {
			t.Fatal(err)
		}
		if round == 0 {
			mustSave(t, s, write(entries...))
		}
		mustContain(t, s, inTerm(1), entries)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A process can be killed after it has created a directory, and before it has synced the parent.
// If the next one did not do that, a power failure could remove the directory with the log.
func TestDirectoryOfKilledProcessIsSynced(t *testing.T) {
	for _, dir := range []string{"data", "data/n1", testDir} {
		disk := vfs.NewCrashableMem()
		if err := errors.Join(makeDirectory(disk.PathDir(dir), disk), disk.MkdirAll(dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		mustSave(t, openForTest(t, disk), write(command(1, 1, "")))
		after := openForTest(t, disk.CrashClone(vfs.CrashCloneCfg{}))
		mustContain(t, after, inTerm(1), []raft.Entry{command(1, 1, "")})
	}
}

// An administrator can create the data directory for a user who may not read the parent.
func TestParentOfExistingDirectoryNeedNotBeReadable(t *testing.T) {
	disk := unreadableDirectory{vfs.NewMem(), "parent"}
	for dir, want := range map[string]error{"parent/existing": nil, "parent/new": fs.ErrPermission} {
		if want == nil {
			if err := disk.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := makeDirectory(dir, disk); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", dir, err, want)
		}
	}
}

// unreadableDirectory is a disk with a directory that may not be read.
type unreadableDirectory struct {
	vfs.FS
	name string
}

func (d unreadableDirectory) List(name string) ([]string, error) {
	if name == d.name {
		return nil, fs.ErrPermission
	}
	return d.FS.List(name)
}

func (d unreadableDirectory) OpenDir(name string) (vfs.File, error) {
	if name == d.name {
		return nil, fs.ErrPermission
	}
	return d.FS.OpenDir(name)
}

func TestSecondOpenInProcessIsRejected(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"memory": vfs.NewMem(), "disk": nil} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			s, err := Open(dir, Options{NodeID: 1, FS: fs})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := Open(dir, Options{NodeID: 1, FS: fs}); !errors.Is(err, ErrInUse) || !strings.Contains(err.Error(), dir) {
				t.Fatalf("second Open: %v", err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s, err = Open(dir, Options{NodeID: 1, FS: fs})
			if err != nil {
				t.Fatalf("Open after Close: %v", err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestDirectoryInUseIsRejected(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	other := exec.Command(os.Args[0])
	other.Env = append(os.Environ(), holdDirVariable+"="+dir)
	in, err := other.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := other.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "open\n" {
		t.Fatalf("the other process prints %q, %v", line, err)
	}

	if _, err := Open(dir, Options{NodeID: 1}); !errors.Is(err, ErrInUse) {
		t.Errorf("Open of a directory that another process uses: %v", err)
	}
	if err := in.Close(); err != nil {
		t.Fatal(err)
	}
	if err := other.Wait(); err != nil {
		t.Fatal(err)
	}
	s, err := Open(dir, Options{NodeID: 1})
	if err != nil {
		t.Fatalf("Open after the other process ended: %v", err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDirectoryThatCannotBeCreated(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Open(filepath.Join(file, "log"), Options{NodeID: 1})
	if err == nil || errors.Is(err, ErrInUse) || !errors.Is(err, syscall.ENOTDIR) {
		t.Fatalf("Open below a file: %v", err)
	}
}

func TestStoreOfOtherNodeIsRejected(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(commands(1, 1, 3)...))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := Open(testDir, Options{NodeID: 2, FS: fs})
	wrong, ok := errors.AsType[*WrongNodeError](err)
	if !ok || wrong.Stored != 1 || wrong.Given != 2 || !strings.Contains(err.Error(), "start it as node 1") {
		t.Fatalf("Open as node 2: %v", err)
	}
	mustContain(t, openForTest(t, fs), inTerm(1), commands(1, 1, 3))
}

func TestNodeIDIsRequired(t *testing.T) {
	fs := vfs.NewMem()
	if _, err := Open(testDir, Options{FS: fs}); err == nil {
		t.Fatal("opened a store without a node ID")
	}
	if _, err := fs.Stat("data"); err == nil {
		t.Fatal("the rejected Open has created the directory")
	}
}

// tamper changes the database of a closed store.
func tamper(t testing.TB, fs vfs.FS, change func(db *pebble.DB) error) {
	t.Helper()
	db, err := pebble.Open(testDir, &pebble.Options{
		FS: fs, FormatMajorVersion: pebble.FormatNewest,
		Logger: logger{slog.New(slog.DiscardHandler), newFailure(testDir)},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(change(db), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// storeWith returns a file system with a closed store that holds the entries.
func storeWith(t testing.TB, entries ...raft.Entry) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	mustSave(t, s, write(entries...))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return fs
}

func TestUnknownFormatIsRejected(t *testing.T) {
	fs := storeWith(t, commands(1, 1, 3)...)
	tamper(t, fs, func(db *pebble.DB) error {
		return db.Set(formatKey, appendChecksum(formatKey, encodeFormat(7)), pebble.Sync)
	})
	_, err := Open(testDir, Options{NodeID: 1, FS: fs})
	format, ok := errors.AsType[*formatError](err)
	if !ok || format.stored != 7 || format.known != formatVersion || !strings.Contains(err.Error(), "newer version") {
		t.Fatalf("Open of layout version 7: %v", err)
	}
}

func TestNewerPebbleFormatIsNotCalledDamaged(t *testing.T) {
	m := imageOf(t, storeWith(t, commands(1, 1, 3)...))
	_, _, err := openImage(t, m.with(testDir+"/marker.format-version.000099.099", []byte{}), false)
	if format, ok := errors.AsType[*formatError](err); !ok || format.stored != 99 || !strings.Contains(err.Error(), "newer version") {
		t.Fatalf("Open: %v", err)
	}
}

func TestStoreUsesChecksummedWALFormat(t *testing.T) {
	s := openForTest(t, vfs.NewMem())
	if got := s.db.FormatMajorVersion(); got != pebble.FormatValueSeparation || got < pebble.FormatWALSyncChunks {
		t.Fatalf("Pebble's format is %s", got)
	}
}

// This test lets all writing operations fail from the nth one on, for every n that Open
// reaches. It opens a new store, and one with a write-ahead log to replay and flush.
// Without our checks, Pebble would retry this flush forever.
func TestOpenOnFailingDisk(t *testing.T) {
	for name, test := range map[string]struct {
		image *vfs.MemFS
		fault syscall.Errno
	}{
		"full, new store":      {vfs.NewCrashableMem(), syscall.ENOSPC},
		"full, after a crash":  {crashedStore(t), syscall.ENOSPC},
		"error, new store":     {vfs.NewCrashableMem(), syscall.EIO},
		"error, after a crash": {crashedStore(t), syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			var disks []*failingDisk
			for n := int64(1); ; n++ {
				disk := &failingDisk{from: n, fault: test.fault}
				if !openOn(t, disk, test.image.CrashClone(vfs.CrashCloneCfg{})) {
					break
				}
				disks = append(disks, disk)
			}
			if len(disks) < 10 {
				t.Fatalf("only %d operations of Open write", len(disks))
			}
			t.Logf("%d operations failed in turn", len(disks))
			// Endless retries would have created many tables by now. (A compaction
			// after Open may create its table twice, because it retries once on a full
			// disk.)
			for _, disk := range disks {
				if tables := disk.tables.Load(); tables > 2 {
					t.Errorf("disk failing from operation %d: %d attempts to write a table", disk.from, tables)
				}
			}
		})
	}
}

// failingDisk makes all writing operations fail, from the given one on.
type failingDisk struct {
	from  int64
	fault syscall.Errno

	operations, tables atomic.Int64
	repaired           atomic.Bool
	// hasMarker lets the writes that fill a new marker count as one operation.
	hasMarker atomic.Bool
}

func (d *failingDisk) MaybeError(op errorfs.Op) error {
	if fillsMarker(op) && d.hasMarker.Swap(true) {
		return nil
	}
	if d.repaired.Load() || !writes(op) || d.operations.Add(1) < d.from {
		return nil
	}
	if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
		d.tables.Add(1)
	}
	return d.fault
}

func (d *failingDisk) String() string { return "failing disk" }

// writes reports whether the operation can fail on a full disk.
func writes(op errorfs.Op) bool {
	switch op.Kind {
	case errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpMkdirAll, errorfs.OpRename, errorfs.OpFileSync, errorfs.OpFileSyncData:
		return true
	}
	return false
}

// openOn opens the store on a failing disk and checks the result. It reports whether
// Open reached the failing operation.
func openOn(t *testing.T, disk *failingDisk, image vfs.FS) bool {
	t.Helper()
	fatal := make(chan string, 100)
	opened := make(chan error, 1)
	var s *Store
	go func() {
		var err error
		s, err = Open(testDir, Options{
			NodeID: 1, FS: errorfs.Wrap(image, disk), Fatal: func(message string) { fatal <- message },
		})
		opened <- err
	}()
	select {
	case <-time.After(time.Minute):
		t.Fatalf("disk failing from operation %d: Open does not return", disk.from)
	case err := <-opened:
		if err != nil {
			if !strings.Contains(err.Error(), disk.fault.Error()) || !strings.Contains(err.Error(), testDir) {
				t.Fatalf("disk failing from operation %d: %v", disk.from, err)
			}
			return true
		}
	}
	if disk.operations.Load() >= disk.from {
		// A compaction has failed after Open had returned.
		if message := <-fatal; !strings.Contains(message, disk.fault.Error()) {
			t.Fatalf("disk failing from operation %d: %s", disk.from, message)
		}
		return true
	}
	disk.repaired.Store(true)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return false
}

// crashedStore returns the disk of a store after a power failure. The entries are only
// in the write-ahead log.
func crashedStore(t *testing.T) *vfs.MemFS {
	fs := vfs.NewCrashableMem()
	s := openForTest(t, fs)
	mustSave(t, s, write(commands(1, 1, 50)...))
	return fs.CrashClone(vfs.CrashCloneCfg{})
}
