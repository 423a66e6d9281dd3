package linearizability_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	server "balsa/gossip/cluster"
)

// Every write of a real node passes through a file system that guards its files and its free space. The nodes in
// virtual time do not use it, and a process can lose power only with FUSE. So this test puts that file system on a
// disk in memory, and cuts the power after every sync.
func TestSyncsReachTheDisk(t *testing.T) {
	disk, system := vfs.NewCrashableMem(), vfs.Default
	vfs.Default = disk
	files := server.NewFS("/", 0, func(string) {}, slog.New(slog.DiscardHandler))
	vfs.Default = system
	defer files.(io.Closer).Close()

	const category = vfs.WriteCategoryUnspecified
	for way, open := range map[string]func(name string) (vfs.File, error){
		"created": func(name string) (vfs.File, error) { return files.Create(name, category) },
		"opened":  func(name string) (vfs.File, error) { return files.OpenReadWrite(name, category) },
		"reused": func(name string) (vfs.File, error) {
			old, err := files.Create("/old", category)
			if err != nil {
				return nil, err
			}
			_ = old.Close() // nothing was written
			return files.ReuseForWrite("/old", name, category)
		},
	} {
		for method, sync := range map[string]func(vfs.File) error{"Sync": vfs.File.Sync, "SyncData": vfs.File.SyncData} {
			for _, extension := range []string{".log", ".sst", ".marker"} {
				name := "/" + way + "-" + method + extension
				file, err := open(name)
				if err == nil {
					err = errors.Join(syncDirectory(files), appendAndLosePower(disk, name, file, sync), file.Close())
				}
				if err != nil {
					t.Fatalf("a %s file, after %s: %v", way, method, err)
				}
			}
		}
	}
}

func syncDirectory(files vfs.FS) error {
	dir, err := files.OpenDir("/")
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// appendAndLosePower appends short and long pieces in quick succession. Each must survive once it is synced.
func appendAndLosePower(disk *vfs.MemFS, name string, file vfs.File, sync func(vfs.File) error) error {
	var written []byte
	for i := range 12 {
		piece := bytes.Repeat([]byte{byte(i)}, 1<<(i%5*4))
		written = append(written, piece...)
		if _, err := file.Write(piece); err != nil {
			return err
		}
		if err := sync(file); err != nil {
			return err
		}
		remains, err := disk.CrashClone(vfs.CrashCloneCfg{}).Open(name)
		if err != nil {
			return fmt.Errorf("a power failure loses the file, although its directory was synced: %w", err)
		}
		if kept, _ := io.ReadAll(remains); !bytes.Equal(kept, written) {
			return fmt.Errorf("a power failure leaves %d of %d synced bytes, so a node can lose acknowledged writes", len(kept), len(written))
		}
	}
	return nil
}
