// Package disk keeps a node running while its disk is full.
//
// A database needs disk space even to delete a key. Another program can take the last byte at
// any time, so it is not enough that the node stops in time to store more data. When the disk
// becomes full, the node sets a reserve aside: files without data, in the directory
// "reserve". If a write of a store then finds no space, [Disk] deletes one of these files and
// repeats the write. The store does not notice it.
//
// The reserve is no larger than necessary, so it must not be used for more data:
// [Disk.Check] reports how much room there is, and raft/room.go what the cluster does then.
//
// A Disk also keeps a node from acknowledging writes to deleted files: see guard.go.
package disk

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

const (
	// maxReserve is the size of the reserve, in bytes. It is enough to start with the largest
	// log, to write some ten thousand deletions, and to merge files, which frees the space
	// of deleted keys. On a small disk, the reserve is an eighth of the disk.
	maxReserve = 256 << 20
	// part is the size of each file in the reserve. It is constant, so that the size of the
	// reserve is known even if the disk was enlarged.
	part = 32 << 20
	// settleTime is how long a full node may still be writing the data that it had accepted.
	settleTime = 2 * time.Second
	// slow is the duration after which a write is logged as slow.
	slow = time.Second
)

// Disk is the file system of the operating system, with a reserve. Use it for all files in a data
// directory.
type Disk struct {
	vfs.FS
	dir   string
	log   *slog.Logger
	guard guard
	// healthChecks ends the goroutine that looks for slow operations.
	healthChecks io.Closer
	// untilCheck counts down the bytes that the stores may write before checkDue gets a value.
	untilCheck atomic.Int64
	checkDue   chan struct{}
	// released counts the files that release has deleted.
	released atomic.Uint64

	mu sync.Mutex
	// held is the number of files in the reserve.
	held int
	// claimed is the argument of the last Claim.
	claimed uint64
	// room is the result of the last Check, and hadRoom the last time at which the node accepted data.
	room    raft.Room
	hadRoom time.Time
}

// New returns the disk of a data directory, which need not exist yet.
func New(dataDir string, log *slog.Logger) *Disk {
	files, healthChecks := vfs.WithDiskHealthChecks(vfs.Default, slow, nil, func(info vfs.DiskSlowInfo) {
		log.Warn("the disk is slow", "operation", info.String())
	})
	d := newDisk(files, dataDir, log)
	d.healthChecks = healthChecks
	return d
}

// Close ends the goroutine of the disk. Call it after the stores are closed.
func (d *Disk) Close() error { return d.healthChecks.Close() }

func newDisk(files vfs.FS, dataDir string, log *slog.Logger) *Disk {
	d := &Disk{FS: files, dir: dataDir, log: log, checkDue: make(chan struct{}, 1)}
	d.guard.stat = os.Stat
	d.guard.hasInode = hasInode
	d.guard.dirs = map[string]*guardedDir{filepath.Clean(dataDir): d.guard.newDir(dataDir)}
	d.held = d.countReserve()
	return d
}

func (d *Disk) reserveDir() string { return filepath.Join(d.dir, "reserve") }

func (d *Disk) part(i int) string { return filepath.Join(d.reserveDir(), fmt.Sprint(i)) }

// Space is the state of a disk.
type Space struct {
	// Free is the free space in bytes, including the reserve.
	Free uint64
	// Claimed is the number of bytes that a snapshot needs: see [Disk.Claim].
	Claimed uint64
	// Room is how much more the node may store.
	Room raft.Room
}

// Check measures the free space, and sets up the reserve if the disk becomes full. Call it
// often, because another program can fill a disk quickly, and whenever CheckDue has a value.
func (d *Disk) Check() (Space, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	usage, err := d.FS.GetDiskUsage(d.dir)
	if err != nil {
		return Space{}, err
	}
	reserve := reserveFor(usage)
	d.untilCheck.Store(int64(reserve / 8))
	d.held = d.countReserve() // an operator may have deleted it to make room
	free := usage.AvailBytes + uint64(d.held)*part
	// Leave as much outside the reserve, for all that the node has accepted already.
	for left := usage.AvailBytes; free < 20*reserve && uint64(d.held+1)*part <= reserve && left >= reserve+part+d.claimed; left -= part {
		if err := d.allocate(d.part(d.held)); err != nil {
			d.log.Warn("cannot reserve disk space", "error", err)
			break
		}
		d.held++
	}
	if d.room == raft.RoomForAll {
		d.hadRoom = time.Now()
	}
	// A claim keeps out new data, but not the entry that a new leader must commit before it serves reads.
	afterClaim := min(raft.OnlyReserve, roomFor(free-min(free, d.claimed), reserve, d.room))
	d.room = max(afterClaim, roomFor(free, reserve, d.room))
	return Space{Free: free, Claimed: d.claimed, Room: d.room}, nil
}

func reserveFor(usage vfs.DiskUsage) uint64 { return min(maxReserve, usage.TotalBytes/8) }

// CheckDue receives a value when this node has used so much space that the last Check is outdated. A timer
// alone is too slow: a log can fill the rest of a small disk in a tenth of a second.
func (d *Disk) CheckDue() <-chan struct{} { return d.checkDue }

// use counts bytes that are no longer free.
func (d *Disk) use(bytes int) {
	if d.untilCheck.Add(-int64(bytes)) < 0 {
		select {
		case d.checkDue <- struct{}{}:
		default:
		}
	}
}

// Claim announces that a snapshot, whose writes bypass this Disk, needs this many more bytes.
// Until the next Claim, Check counts that space as used, so that the log does not take it.
// Claim returns an error if writing the snapshot now would leave too little space for the log.
func (d *Disk) Claim(bytes int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	size := uint64(bytes)
	d.use(int(size - min(size, d.claimed)))
	d.claimed = size
	usage, err := d.FS.GetDiskUsage(d.dir)
	if err != nil {
		return nil // the write will show whether they fit
	}
	// The log can shrink only after a snapshot. So a snapshot may leave less free space than
	// the reserve, provided that the snapshot is small or the log has stopped growing.
	forLog := min(size, reserveFor(usage))
	if d.room != raft.RoomForAll && time.Since(d.hadRoom) >= settleTime {
		forLog /= 4
	}
	if free := usage.AvailBytes + uint64(d.held)*part; usage.AvailBytes < size || free < size+forLog {
		return fmt.Errorf("%w: a snapshot does not fit beside the log in %q: free some space", syscall.ENOSPC, d.dir)
	}
	return nil
}

// roomFor returns how much a node with this much free space may store. A node whose disk was
// full continues only with a little more space, so that it does not alternate.
func roomFor(free, reserve uint64, before raft.Room) raft.Room {
	enough := 2 * reserve
	if before != raft.RoomForAll {
		enough += reserve / 4
	}
	switch {
	case free < reserve/2:
		return raft.NoRoom
	case free < enough:
		return raft.OnlyReserve
	}
	return raft.RoomForAll
}

// release deletes a file of the reserve, and reports whether there was one. before is the value of d.released when
// the failed write began. Writes that fail together share one file, because the rest is needed for the next start.
func (d *Disk) release(before uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.released.Load() != before {
		return true
	}
	if d.held == 0 {
		return false
	}
	d.held--
	if err := d.FS.Remove(d.part(d.held)); err != nil {
		d.log.Warn("cannot use the disk space that is reserved", "error", err)
		return false
	}
	d.released.Add(1)
	return true
}

// retry calls write, and repeats it with space from the reserve if there is none left, on the disk or
// within a quota of the file system.
func (d *Disk) retry(write func() error) error {
	for {
		before := d.released.Load()
		err := write()
		if isFull := vfs.IsNoSpaceError(err) || errors.Is(err, syscall.EDQUOT); !isFull || !d.release(before) {
			return err
		}
	}
}

// GetDiskUsage returns the free space without the part that only the log and the state may use.
// Snapshots and backups are received only if they fit into the rest.
func (d *Disk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := d.FS.GetDiskUsage(path)
	usage.AvailBytes -= min(usage.AvailBytes, reserveFor(usage))
	return usage, err
}
