package node

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/raft"
)

// compactor decides how much of the log can be deleted (§7, thesis ch. 5).
//
// This node no longer needs the entries whose effects its state machine has on disk.
// Some of them stay in the log for members that are behind: sending them the end of the
// log is cheaper than sending a snapshot. From the oldest entry to the newest:
//
//	| delete | keep: the tail, or not flushed, or needed after a snapshot |
//	         ^
//	         the smallest of
//	           the index up to which the state machine has flushed,
//	           the index after which the tail begins,
//	           the index after which followers that receive a snapshot need the log.
//
// The tail is long only while a member lacks some of it (Config.TailEntries, TailBytes).
// Usually all members have stored the newest entries within milliseconds. The tail is
// then 1/tailDivisor as long, for a member whose disk loses the end of its log.
//
// The state machine usually decides by itself when to flush. When it lags by more than
// Config.MaxLogEntries or MaxLogBytes, the compactor makes it flush. This limits the
// size of the log, and the time to start after a crash. If the disk is full, no further
// commands arrive to reach these limits, so the compactor does not wait for them.
//
// Only sending a snapshot can make the log grow beyond that. The log keeps the
// entries after the snapshot while it is being sent, and afterwards while the follower
// gains on the leader: see snapshotSender.noteStored. If they were deleted earlier, the follower
// would need another snapshot right after this one.
//
// On a full disk, the node keeps no long tail for a member that needs a snapshot: see full_disk.go.
//
// A [Machine] never flushes by itself, and each flush writes its whole state. That is
// cheap for a small state, so it is due as soon as the log is expansionFactor times as
// large as the previous snapshot (thesis 5.1.2).
//
// The log writer reports what was saved, the applier what was applied. Now and then the
// applier triggers a check, which runs on a goroutine of its own, because it may wait
// for the state machine's disk. The loop then compacts the core's log, and the log
// writer the stored one, in order with the writes.
//
// Compaction needs no lock against the readers of the log. The applier reads only
// entries that are not applied yet, which are never deleted. If the loader finds an
// entry deleted, it returns nothing to the core, which then sends the follower a
// snapshot.
type compactor struct {
	node   *Node
	checks *worker[compactionCheck]

	// appliedEntries and appliedBytes count what was applied since the last check was
	// triggered. Only the applier uses them.
	appliedEntries, appliedBytes int
	// sinceFlush counts the bytes that were applied since a check last asked for a flush.
	sinceFlush atomic.Int64

	// failedAt is when a flush last failed. waitsForSpace is set if the latest flush was
	// refused for lack of disk space. Only the goroutine that runs check uses these fields.
	failedAt      time.Time
	waitsForSpace bool

	mu    sync.Mutex
	saved savedLog
}

// compaction is the result of a check.
type compaction struct {
	// flushed is the index up to which the state machine has flushed.
	flushed raft.Index
	// longTail and shortTail are the indexes after which the tail begins, if a member lacks
	// some of it, and if not.
	longTail, shortTail raft.Index
}

// compactionCheck asks the compactor to check how much of the log can be deleted.
type compactionCheck struct{ diskFull bool }

const (
	// checksPerTail is how many checks are triggered while as much is applied as the
	// tail may hold. The log therefore exceeds the tail by at most about
	// 1/checksPerTail. A check is also due after maxEntriesBetweenChecks entries.
	checksPerTail           = 8
	maxEntriesBetweenChecks = 1024
	// tailDivisor is how many times shorter the tail is if no member needs it.
	tailDivisor = 16
	// expansionFactor keeps the snapshots of a steady state at an eighth of the bytes of its log.
	// minLogBytes is the least log that is worth the syncs of a snapshot.
	expansionFactor = 8
	minLogBytes     = 8 << 20
)

func newCompactor(n *Node, first, last raft.Index) *compactor {
	c := &compactor{node: n, saved: newSavedLog(first-1, n.cfg.TailBytes)}
	c.saved.measure(n.cfg.Log, last)
	c.checks = newWorker(c.check)
	c.checks.add(compactionCheck{}) // an earlier run may have left something to delete
	return c
}

// wrote records the size of durable writes. The log writer calls it.
func (c *compactor) wrote(writes []raft.Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range writes {
		c.saved.add(&writes[i])
	}
}

// applied counts applied entries, and triggers a check now and then. The applier calls
// it.
func (c *compactor) applied(entries []raft.Entry) {
	bytes := 0
	for i := range entries {
		bytes += entries[i].Size()
	}
	c.appliedEntries += len(entries)
	c.appliedBytes += bytes
	c.sinceFlush.Add(int64(bytes))
	cfg := &c.node.cfg
	if c.appliedEntries >= min(maxEntriesBetweenChecks, cfg.TailEntries/checksPerTail) ||
		c.appliedBytes >= cfg.TailBytes/checksPerTail {
		c.appliedEntries, c.appliedBytes = 0, 0
		c.checks.add(compactionCheck{})
	}
}

// check determines how much can be deleted and tells the loop. If the state machine
// cannot report what it has flushed, or cannot flush, the log grows. No data is lost,
// and the next check tries again.
func (c *compactor) check(checks []compactionCheck) error {
	cfg := &c.node.cfg
	diskFull := slices.Contains(checks, compactionCheck{diskFull: true})
	if diskFull {
		c.node.receiver.discardStalled()
	}
	flushed, err := cfg.StateMachine.FlushedIndex()
	if err == nil && c.flushDue(flushed, diskFull) {
		c.sinceFlush.Store(0)
		c.noteFlush(cfg.StateMachine.Flush()) // after a failure, the tail can still be shortened
		flushed, err = cfg.StateMachine.FlushedIndex()
	}
	if err != nil {
		c.noteFlush(err)
		return nil
	}
	c.mu.Lock()
	target := compaction{
		flushed:   flushed,
		longTail:  c.saved.tailAfter(cfg.TailEntries, cfg.TailBytes),
		shortTail: c.saved.tailAfter(cfg.TailEntries/tailDivisor, cfg.TailBytes/tailDivisor),
	}
	c.saved.forget(min(flushed, target.longTail))
	c.mu.Unlock()
	c.node.inbox.compactTo(target)
	return nil
}

// flushDue reports whether the state machine must flush now.
func (c *compactor) flushDue(flushed raft.Index, diskFull bool) bool {
	if diskFull && time.Since(c.failedAt) < fullDiskPause {
		return false
	}
	return c.waitsForSpace || c.snapshotDue() || c.flushOverdue(flushed, diskFull)
}

// noteFlush records the result of a flush, and logs a failure.
func (c *compactor) noteFlush(err error) {
	waited := c.waitsForSpace
	c.waitsForSpace = errors.As(err, new(SpaceError))
	if err == nil || waited && c.waitsForSpace {
		return
	}
	if !c.waitsForSpace {
		c.failedAt = time.Now()
	}
	remedy := "check the disk"
	if errors.As(err, new(MachineError)) {
		remedy = "correct the state machine"
	}
	c.node.cfg.Logger.Warn("cannot compact the log, which grows until the state machine can be flushed: "+remedy, "error", err)
}

// snapshotDue reports whether a snapshot would cost little, compared with the entries that it
// replaces. It would not replace those that wait to be applied, so they do not count.
func (c *compactor) snapshotDue() bool {
	size := c.node.cfg.SnapshotSize
	return size != nil && c.sinceFlush.Load() > max(expansionFactor*int64(size()), minLogBytes)
}

// flushOverdue reports whether the log has too much that the state machine has not
// flushed. If the node needs space, that is all beyond the short tail.
func (c *compactor) flushOverdue(flushed raft.Index, needsSpace bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	entries, bytes := c.saved.after(flushed)
	cfg := &c.node.cfg
	if needsSpace && (bytes > uint64(cfg.TailBytes/tailDivisor) || entries > cfg.TailEntries/tailDivisor) {
		return true
	}
	return entries > cfg.MaxLogEntries || bytes > uint64(cfg.MaxLogBytes)
}

// compact deletes the beginning of the log, except the entries that followers with a
// snapshot in progress will need. This must be checked here, on the loop, and not
// earlier in the compactor: a snapshot that is taken after this point contains
// everything that is deleted now.
func (l *loop) compact(c compaction) {
	l.core.AnnounceStored()
	status, needed := l.core.Status(), l.core.StoredByAll()
	l.slowest.stored = max(l.slowest.stored, needed)
	diskFull := l.room >= raft.OnlyReserve
	if diskFull {
		needed = l.storedByAllThatCanCatchUp(status)
	}
	l.node.snapshotSender.noteStored(status, diskFull)
	i := min(c.flushed, max(c.longTail, min(c.shortTail, needed)))
	i = min(i, l.node.snapshotSender.keepLogAfter(time.Now()))
	if start := l.core.Compact(i); start.Index >= status.FirstIndex {
		l.slowest.deleted = start.Index
		l.node.logWriter.add(writeJob{compact: start})
	}
}

// compactLog deletes the stored entries up to last. The log writer calls it.
func (n *Node) compactLog(last raft.EntryID) error {
	if err := n.cfg.Log.Compact(last); err != nil {
		return fmt.Errorf("compacting the log up to entry %d failed: %w", last.Index, err)
	}
	return nil
}
