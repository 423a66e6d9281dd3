package disk

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestReserveIsWrittenWithoutPreallocation(t *testing.T) {
	defer func(before bool) { preallocates = before }(preallocates)
	files := &smallDisk{MemFS: vfs.NewMem()}
	files.free.Store(900 << 20)
	d := open(t, files)
	preallocates = true // in memory it has no effect, as on macOS and Windows
	if err := d.allocate(d.part(0)); err != nil {
		t.Fatal(err)
	}
	preallocates = false
	if held := open(t, files).held; held != 0 {
		t.Errorf("the reserve has %d files, want 0: an empty file holds no space", held)
	}
	if err := d.allocate(d.part(0)); err != nil {
		t.Fatal(err)
	}
	if info, err := files.Stat(d.part(0)); err != nil || info.Size() != part || open(t, files).held != 1 {
		t.Errorf("the reserve has no file of %d bytes (error %v)", part, err)
	}
}
