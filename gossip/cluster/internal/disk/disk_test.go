package disk

import (
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
)

const dataDir = "data"

// smallDisk is a disk in memory with 1 GiB. Its free space changes only through setFree and
// when a file of the reserve is created or deleted.
type smallDisk struct {
	*vfs.MemFS
	free atomic.Uint64
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free.Load(), TotalBytes: 1 << 30}, nil
}

func (d *smallDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.MemFS.Create(name, category)
	if err == nil && strings.Contains(name, "reserve") {
		d.free.Add(^uint64(part - 1))
		f = reserveFile{f}
	}
	return f, err
}

func (d *smallDisk) Stat(name string) (vfs.FileInfo, error) {
	info, err := d.MemFS.Stat(name)
	if strings.Contains(name, "reserve") {
		info = reserveInfo{info}
	}
	return info, err
}

// reserveFile and reserveInfo pretend that a file is allocated, so that no test has to fill it.
type (
	reserveFile struct{ vfs.File }
	reserveInfo struct{ vfs.FileInfo }
)

func (reserveFile) Stat() (vfs.FileInfo, error) { return reserveInfo{}, nil }
func (reserveInfo) Size() int64                 { return part }

func (d *smallDisk) Remove(name string) error {
	if strings.Contains(name, "reserve") {
		d.free.Add(part)
	}
	return d.MemFS.Remove(name)
}

// open returns a disk whose writes fail while no space is free.
func open(t *testing.T, files *smallDisk) *Disk {
	t.Helper()
	full := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if files.free.Load() == 0 && (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpCreate) {
			return syscall.ENOSPC
		}
		return nil
	})
	return newDisk(errorfs.Wrap(files, full), dataDir, slog.New(slog.DiscardHandler))
}

func check(t *testing.T, d *Disk, want raft.Room) {
	t.Helper()
	if space, err := d.Check(); err != nil || space.Room != want {
		t.Errorf("with %d MiB, there is %v (error %v), want %v", space.Free>>20, space.Room, err, want)
	}
}

func TestReserveIsUsedWhenDiskIsFull(t *testing.T) {
	files := &smallDisk{MemFS: vfs.NewMem()}
	files.free.Store(900 << 20)
	d := open(t, files)
	check(t, d, raft.RoomForAll)
	if d.held != 4 {
		t.Fatalf("the reserve has %d files, want 4", d.held)
	}
	// Another program fills the disk.
	files.free.Store(0)
	check(t, d, raft.OnlyReserve)
	for want := 3; want >= 0; want-- {
		f, err := d.Create(filepath.Join(dataDir, "file"), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(f, "text"); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if d.held != want {
			t.Errorf("%d files are left in the reserve, want %d", d.held, want)
		}
		d = open(t, files) // a restart finds the rest of the reserve
		files.free.Store(0)
	}
	check(t, d, raft.NoRoom)
	if _, err := d.Create(filepath.Join(dataDir, "file"), vfs.WriteCategoryUnspecified); !vfs.IsNoSpaceError(err) {
		t.Errorf("without a reserve, a file is created with error %v", err)
	}
	files.free.Store(900 << 20)
	check(t, d, raft.RoomForAll)
	if d.held != 4 {
		t.Errorf("the reserve has %d files again, want 4", d.held)
	}
}

// The quota is not visible in the free space, as on btrfs.
func TestReserveIsUsedWhenQuotaOfFileSystemIsReached(t *testing.T) {
	files := &smallDisk{MemFS: vfs.NewMem()}
	files.free.Store(900 << 20)
	d := open(t, files)
	check(t, d, raft.RoomForAll)
	limit, held := files.free.Load(), d.held
	d.FS = errorfs.Wrap(files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && files.free.Load() <= limit {
			return syscall.EDQUOT
		}
		return nil
	}))
	_, err := d.Create(filepath.Join(dataDir, "file"), vfs.WriteCategoryUnspecified)
	if err != nil || d.held != held-1 {
		t.Errorf("the error is %v, and %d of %d files are left in the reserve", err, d.held, held)
	}
}

func TestRoomDoesNotAlternate(t *testing.T) {
	const reserve = 100
	room := raft.RoomForAll
	for _, step := range []struct {
		free uint64
		want raft.Room
	}{{200, raft.RoomForAll}, {199, raft.OnlyReserve}, {220, raft.OnlyReserve}, {225, raft.RoomForAll}, {49, raft.NoRoom}, {50, raft.OnlyReserve}} {
		if room = roomFor(step.free, reserve, room); room != step.want {
			t.Errorf("with %d free: %v, want %v", step.free, room, step.want)
		}
	}
}

func TestReserveIsCreatedOnlyOnNearlyFullDisk(t *testing.T) {
	if roomFor(20*maxReserve, maxReserve, raft.RoomForAll) != raft.RoomForAll {
		t.Error("a disk with much free space is full")
	}
	files := &smallDisk{MemFS: vfs.NewMem()}
	files.free.Store(20 * maxReserve)
	d := open(t, files)
	check(t, d, raft.RoomForAll)
	if d.held != 0 {
		t.Errorf("the reserve has %d files, want none", d.held)
	}
}

// fixedDisk has 64 MiB, which is too small for files in the reserve.
type fixedDisk struct {
	vfs.FS
	free uint64
}

func (d fixedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free, TotalBytes: 64 << 20}, nil
}

func TestClaimLeavesSpaceForLog(t *testing.T) {
	for _, test := range []struct {
		freeMiB, claimMiB int
		fits              bool
		room              raft.Room
	}{
		{40, 20, true, raft.RoomForAll},
		{40, 32, true, raft.OnlyReserve},
		{40, 33, false, raft.OnlyReserve},
		{40, 100, false, raft.OnlyReserve},
		{3, 1, true, raft.NoRoom},
		{3, 2, false, raft.NoRoom},
	} {
		d := newDisk(fixedDisk{vfs.NewMem(), uint64(test.freeMiB) << 20}, dataDir, slog.New(slog.DiscardHandler))
		if err := d.Claim(test.claimMiB << 20); (err == nil) != test.fits {
			t.Errorf("%+v: the error is %v", test, err)
		}
		check(t, d, test.room)
	}
}

func TestCheckIsDueAfterManyBytes(t *testing.T) {
	d := newDisk(fixedDisk{vfs.NewMem(), 40 << 20}, dataDir, slog.New(slog.DiscardHandler))
	check(t, d, raft.RoomForAll)
	f, err := d.Create("file", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for want := range 2 {
		if _, err := f.Write(make([]byte, 1<<20)); err != nil || len(d.CheckDue()) != want {
			t.Errorf("after %d MiB, %d checks are due (error %v)", want+1, len(d.CheckDue()), err)
		}
	}
}

// On btrfs, even the marker's writes need space, so it fails together with the log.
func TestWritesThatFailTogetherShareOneFileOfReserve(t *testing.T) {
	files := &smallDisk{MemFS: vfs.NewMem()}
	files.free.Store(900 << 20)
	d := open(t, files)
	check(t, d, raft.RoomForAll)
	files.free.Store(0)
	const writers = 3
	var failing, writing sync.WaitGroup
	failing.Add(writers)
	for range writers {
		writing.Go(func() {
			err := d.retry(func() error {
				if files.free.Load() > 0 {
					return nil
				}
				failing.Done()
				failing.Wait()
				return syscall.ENOSPC
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	if writing.Wait(); d.held != 3 {
		t.Errorf("%d of 4 files are left in the reserve, want 3", d.held)
	}
}
