package disk

import (
	"io/fs"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestGuardDoesNotReadTimesOfFiles(t *testing.T) {
	d, dir, wal := guardedStore(t)
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_INO, new(unix.Statx_t)); err != nil {
		t.Skip("this system rejects statx:", err)
	}
	d.guard.stat = func(path string) (fs.FileInfo, error) {
		info, err := os.Stat(path)
		if err == nil && !info.IsDir() {
			t.Errorf("the guard has read the times of %s, which slows down its next sync", path)
		}
		return info, err
	}
	must(t, wal.SyncData())
	if name := d.Missing(); name != "" {
		t.Errorf("%s is missing", name)
	}
}
