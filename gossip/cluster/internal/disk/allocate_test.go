package disk

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// In memory, Preallocate has no effect, as on macOS and Windows.
func TestReserveIsWrittenWithoutPreallocation(t *testing.T) {
	files := vfs.NewMem()
	d := newDisk(files, dataDir, slog.New(slog.DiscardHandler))
	if err := d.allocate(d.part(0)); err != nil {
		t.Fatal(err)
	}
	if info, err := files.Stat(d.part(0)); err != nil || info.Size() != part || d.countReserve() != 1 {
		t.Errorf("the reserve has no file of %d bytes (error %v)", part, err)
	}
}

// onePartDisk is the real disk, with a size whose reserve is one file.
type onePartDisk struct{ vfs.FS }

func (onePartDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 4 * part, TotalBytes: 8 * part}, nil
}

func TestReserveCountsOnlyIfItHoldsSpace(t *testing.T) {
	dir := t.TempDir()
	restart := func() *Disk { return newDisk(onePartDisk{vfs.Default}, dir, slog.New(slog.DiscardHandler)) }
	d := restart()
	check(t, d, raft.RoomForAll)
	for fault, inject := range map[string]func(string) error{
		"a copy":     func(name string) error { return errors.Join(os.Remove(name), os.WriteFile(name, nil, 0o600)) },
		"a deletion": func(name string) error { return os.RemoveAll(filepath.Dir(name)) },
	} {
		if err := inject(d.part(0)); err != nil {
			t.Fatal(err)
		}
		if restart().held != 0 {
			t.Errorf("the reserve counts after %s", fault)
		}
		if check(t, d, raft.RoomForAll); restart().held != 1 {
			t.Errorf("the reserve was not restored after %s", fault)
		}
	}
}
