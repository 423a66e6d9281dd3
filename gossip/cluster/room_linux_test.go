package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
)

// Pebble allocates more space for its write-ahead logs than their lengths show.
func TestSmallReplicaNeedsLittleDiskSpace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t, 1)
		proposeMiB(t, cfg, new(forgetful), 6)
		var used int64
		check(t, filepath.WalkDir(filepath.Join(cfg.DataDir, "log"), func(path string, _ fs.DirEntry, _ error) error {
			var file syscall.Stat_t
			err := syscall.Stat(path, &file)
			used += file.Blocks * 512
			return err
		}))
		if used > 53<<20 {
			t.Errorf("the log takes %d MiB", used>>20)
		}
	})
}

func TestLogOfSmallStateDoesNotFillSmallDisk(t *testing.T) {
	level.CI(t)
	for _, test := range []struct{ diskMiB, maxLogBytes int }{{512, 0}, {128, 0}, {512, 1 << 30}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			cfg := testConfig(t, 1)
			cfg.Node.MaxLogBytes = test.maxLogBytes
			check(t, os.Mkdir(cfg.DataDir, 0o700))
			if err := syscall.Mount("balsa", cfg.DataDir, "tmpfs", 0, fmt.Sprintf("size=%dm", test.diskMiB)); err != nil {
				t.Skipf("needs root, to mount a file system: %v", err)
			}
			t.Cleanup(func() { check(t, syscall.Unmount(cfg.DataDir, syscall.MNT_DETACH)) })
			r, err := Replicate(t.Context(), cfg, new(forgetful))
			check(t, err)
			defer r.Close()
			command, refusals := make([]byte, 256<<10), 0
			for range 6 * test.diskMiB {
				ctx := testContext(t)
				node.Retry(ctx, func() bool {
					if _, err = r.Propose(ctx, command); errors.Is(err, raft.ErrNoRoom) {
						refusals++
					}
					return errors.Is(err, raft.ErrNoRoom)
				})
				check(t, err)
			}
			if test.maxLogBytes == 0 && refusals > 0 {
				t.Errorf("%d commands were refused", refusals)
			}
		})
	}
}
