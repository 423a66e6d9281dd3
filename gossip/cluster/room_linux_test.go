package cluster

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
)

// forgetful is a machine with hardly any state.
type forgetful struct{ text }

func (*forgetful) Apply([]byte) []byte { return nil }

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
