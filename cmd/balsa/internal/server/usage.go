package server

import (
	"context"
	"io/fs"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv"
)

const (
	diskInterval = 10 * time.Second
	keysInterval = time.Second
	// keysAtOnce is the number of keys that are counted without a rest, and restAfterCount how
	// many times as long as the count each rest lasts.
	keysAtOnce     = 10_000
	restAfterCount = 200
)

// diskUsage is the size of the data directory and the free space on its disk, in bytes.
type diskUsage struct{ size, available uint64 }

// watchDisk measures the disk usage now and then. Requests for the metrics do not measure it
// themselves, because a stalled disk would block them when they are needed most.
func (s *server) watchDisk(ctx context.Context) {
	for failed := false; ; {
		usage, err := s.measureDisk()
		if err != nil && !failed {
			s.log.Warn("cannot measure the free disk space, so the storage metrics are missing: check the data directory", "error", err)
		}
		failed = err != nil
		s.metrics.disk.Store(usage)
		select {
		case <-afterAbout(diskInterval):
		case <-ctx.Done():
			return
		}
	}
}

// measureDisk measures the data directory. The log and the state may be on other disks, through a link or
// a mount point, so it reports the disk with the least free space.
func (s *server) measureDisk() (*diskUsage, error) {
	disk, err := vfs.Default.GetDiskUsage(s.cfg.DataDir)
	if err != nil {
		return nil, err
	}
	usage := &diskUsage{size: sizeOfFiles(s.cfg.DataDir), available: disk.AvailBytes}
	for _, dir := range []string{s.logDir(), s.stateDir()} {
		if disk, err := vfs.Default.GetDiskUsage(dir); err == nil {
			usage.available = min(usage.available, disk.AvailBytes)
		}
		if _, err := os.Readlink(dir); err == nil {
			usage.size += sizeOfFiles(dir)
		}
	}
	return usage, nil
}

// sizeOfFiles adds up the files below dir, which may be a link. It skips those that it cannot read: they are
// not the node's, like lost+found, or Pebble has just deleted them.
func sizeOfFiles(dir string) (size uint64) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				size += uint64(info.Size())
			}
		}
		return nil
	})
	return size
}

// watchKeys counts the keys again whenever the store has changed. The store does not know their
// number: a put would have to look whether its key exists, which takes longer than the write.
// If a count takes long, the next one waits longer, too, so that a busy node does not spend
// its time on counting.
func (s *server) watchKeys(ctx context.Context, store *kv.Store) {
	for counted := uint64(0); ; {
		began := time.Now()
		if applied := store.Applied(); applied != counted {
			if keys, err := countKeys(ctx, store); err == nil {
				s.metrics.keys.Store(&keys)
				counted = applied
			}
		}
		select {
		case <-afterAbout(min(max(keysInterval, restAfterCount*time.Since(began)), 10*keysInterval)):
		case <-ctx.Done():
			return
		}
	}
}

// countKeys counts the keys. It counts a few thousand at a time and then rests as often as
// watchKeys, so that clients do not notice it. The result may include only some of the changes
// made meanwhile.
func countKeys(ctx context.Context, store *kv.Store) (int, error) {
	after := []byte(nil)
	for keys := 0; ; {
		began := time.Now()
		n, last, err := store.CountKeys(after, keysAtOnce)
		if err != nil {
			return 0, err
		}
		if keys += n; last == nil {
			return keys, nil
		}
		after = last
		select {
		case <-time.After(restAfterCount * time.Since(began)):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}
