package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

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
			mountDisk(t, cfg.DataDir, test.diskMiB)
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

// mountDisk creates a directory with a disk of its own, and returns a function that changes its size.
func mountDisk(t *testing.T, dir string, sizeMiB int) (resize func(sizeMiB int)) {
	check(t, os.Mkdir(dir, 0o700))
	mount := func(flags uintptr, sizeMiB int) error {
		return syscall.Mount("balsa", dir, "tmpfs", flags, fmt.Sprintf("size=%dm", sizeMiB))
	}
	if err := mount(0, sizeMiB); err != nil {
		t.Skipf("needs root, to mount a file system: %v", err)
	}
	t.Cleanup(func() { check(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return func(sizeMiB int) { check(t, mount(syscall.MS_REMOUNT, sizeMiB)) }
}

// growing is a machine whose state is as large as all its commands.
type growing struct {
	size      int
	marshaled atomic.Int32
}

func (m *growing) Apply(command []byte) []byte {
	m.size += len(command)
	return nil
}

func (m *growing) MarshalBinary() ([]byte, error) {
	m.marshaled.Add(1)
	return make([]byte, m.size), nil
}

func (m *growing) UnmarshalBinary(b []byte) error {
	m.size = len(b)
	return nil
}

func startGrowing(t *testing.T, cfg Config, size int) (*Replica, *growing) {
	m := &growing{size: size}
	r, err := Replicate(t.Context(), inMemory(cfg), m)
	check(t, err)
	t.Cleanup(func() { _ = r.Close() })
	return r, m
}

// No virtual time passes between the commands, so the periodic disk check cannot stop the log from filling the disk.
func TestReplicaThatOutgrowsItsDiskWaitsForRoom(t *testing.T) {
	level.CI(t)
	inBubble(t, func(t *testing.T) {
		cfg, command, size := testConfig(t, 1), make([]byte, 256<<10), 0
		resize := mountDisk(t, cfg.DataDir, 64)
		r, m := startGrowing(t, cfg, 0)
		for range 2 {
			for refusals := 0; refusals < 3; synctest.Wait() {
				if _, err := r.Propose(testContext(t), command); errors.Is(err, raft.ErrNoRoom) {
					refusals++
					time.Sleep(5 * time.Second)
				} else {
					check(t, err)
					size, refusals = size+len(command), 0
				}
			}
			m.marshaled.Store(0)
			time.Sleep(2 * time.Minute)
			check(t, r.Read(testContext(t), func() {
				if calls := m.marshaled.Load(); calls > 0 || m.size != size {
					t.Errorf("MarshalBinary was called %d times at rest, and the state has %d of %d bytes", calls, m.size, size)
				}
			}))
			wantError(t, r.Close(), "does not fit")
			r, m = startGrowing(t, cfg, 0)
		}
		time.Sleep(5 * time.Second)
		resize(256)
		time.Sleep(2 * time.Second)
		_, err := r.Propose(testContext(t), command)
		check(t, errors.Join(err, r.Close()))
	})
}

func TestReplicaContinuesIfItsSnapshotBarelyFits(t *testing.T) {
	level.CI(t)
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t, 1)
		mountDisk(t, cfg.DataDir, 64)
		r, err := Replicate(t.Context(), inMemory(cfg), &forgetful{b: make([]byte, 18<<20)})
		check(t, err)
		defer r.Close()
		for range 200 {
			check(t, proposeWhenThereIsRoom(testContext(t), r, make([]byte, 256<<10)))
			synctest.Wait()
		}
	})
}

func proposeWhenThereIsRoom(ctx context.Context, r *Replica, command []byte) (err error) {
	node.Retry(ctx, func() bool {
		_, err = r.Propose(ctx, command)
		return errors.Is(err, raft.ErrNoRoom)
	})
	return err
}

func TestFollowerWaitsForRoomForSnapshot(t *testing.T) {
	level.CI(t)
	inBubble(t, func(t *testing.T) {
		const size = 17 << 20
		leader, m := startGrowing(t, testConfig(t, 1), size)
		cfg := testConfig(t, 2)
		cfg.Seeds = []string{leader.server.Gossip.Self().GossipAddr}
		resize := mountDisk(t, cfg.DataDir, 16)
		m.marshaled.Store(0)
		follower, copied := startGrowing(t, cfg, 0)
		time.Sleep(20 * time.Second) // the next attempt comes after 30 s, because the state may have shrunk
		if calls := m.marshaled.Load(); calls != 1 || len(leader.node.Snapshots()) > 0 {
			t.Errorf("the leader has taken %d snapshots, and keeps its log for %v", calls, leader.node.Snapshots())
		}
		resize(128)
		time.Sleep(5 * time.Second)
		check(t, follower.Read(testContext(t), func() {
			if copied.size != size {
				t.Errorf("the follower has %d bytes", copied.size)
			}
		}))
	})
}

// After a stall, the commands of all callers are saved in one batch.
func TestBurstsDoNotFillSmallDisk(t *testing.T) {
	level.CI(t)
	cfg := testConfig(t, 1)
	mountDisk(t, cfg.DataDir, 128)
	r, err := Replicate(t.Context(), cfg, new(forgetful))
	check(t, err)
	defer r.Close()
	command := make([]byte, 256<<10)
	for i := 0; i < 3 && !t.Failed(); i++ {
		var callers sync.WaitGroup
		for range 256 {
			callers.Go(func() {
				if err := proposeWhenThereIsRoom(testContext(t), r, command); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
	}
}
