package kv

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Each flush adds a sublevel to Pebble's level 0, and each sublevel makes reads slower. If compactions
// fall behind, Pebble therefore blocks Apply until one is complete. That can take seconds, in which no
// session would be renewed. So the leader holds data back before it enters the log, and Pebble blocks
// only much later.
const (
	// dataSublevels is the number of sublevels from which data waits. It is Pebble's default for blocking.
	dataSublevels = 12
	// acquireSublevels is the same for writes that may take a lock. They may also be a flood of data.
	acquireSublevels = 2 * dataSublevels
	// blockingSublevels leaves room for the writes that are in the log already.
	blockingSublevels = 3 * dataSublevels

	// maxCompactionWait ends the wait before a follower gives up, which would make the outcome unknown.
	maxCompactionWait = 2 * time.Second
	compactionPoll    = 20 * time.Millisecond
)

// compactionBacklog follows the sublevels of a store.
type compactionBacklog struct {
	log                *slog.Logger
	sublevels          atomic.Int32 // as last counted
	outdated, counting atomic.Bool
	// warned reports whether the log has a warning, and no message about its end yet.
	warned atomic.Bool
}

// watch makes the listener report each change of the tables. It cannot count them, because Pebble
// holds its mutex.
func (b *compactionBacklog) watch(listener *pebble.EventListener, log *slog.Logger) {
	b.log = log
	b.outdated.Store(true)
	listener.FlushEnd = func(pebble.FlushInfo) { b.outdated.Store(true) }
	listener.CompactionEnd = func(pebble.CompactionInfo) { b.outdated.Store(true) }
	listener.TableIngested = func(pebble.TableIngestInfo) { b.outdated.Store(true) }
}

// sublevels returns a recent number of sublevels. It does not wait for a new count, for which Pebble
// may have to finish a sync.
func (s *State) sublevels() int32 {
	if b := &s.backlog; b.outdated.Load() && b.counting.CompareAndSwap(false, true) {
		go s.countSublevels() // Close waits for it: see beginUse
	}
	return s.backlog.sublevels.Load()
}

func (s *State) countSublevels() {
	b := &s.backlog
	defer b.counting.Store(false)
	b.outdated.Store(false)
	if s.beginUse() != nil {
		b.sublevels.Store(0) // the commands will get the error
		return
	}
	defer s.inUse.RUnlock()
	count := s.db.Metrics().Levels[0].Sublevels
	if b.sublevels.Store(count); count < dataSublevels && b.warned.Swap(false) {
		b.log.Warn("writes continue")
	}
}

// awaitCompaction lets commands wait while the compactions of the leader are behind, unless they keep
// locks working. It returns [raft.ErrBusy] if that takes too long.
func (s *Store) awaitCompaction(ctx context.Context, submissions []*submission) error {
	if s.state.sublevels() < dataSublevels {
		return nil
	}
	limit, began := s.state.sublevelsFor(submissions), time.Now()
	for s.state.sublevels() >= limit && s.proposer.Leader() == s.self {
		waited := time.Since(began)
		if b := &s.state.backlog; waited >= maxCompactionWait/2 && !b.warned.Swap(true) {
			b.log.Warn("state store is slower than the log; writes wait for a compaction")
		}
		if ctx.Err() != nil || waited >= maxCompactionWait {
			return raft.ErrBusy
		}
		time.Sleep(compactionPoll)
	}
	return nil
}

// sublevelsFor returns the number of sublevels from which the commands of a request wait.
func (s *State) sublevelsFor(submissions []*submission) int32 {
	if len(submissions) != 1 {
		return dataSublevels
	}
	encoded := submissions[0].encoded
	switch share, forLocks := s.shareOf(encoded); {
	case kindOf(encoded).onlyFromLeader(), forLocks && (share.purpose == toRenew || share.purpose == toRelease):
		return math.MaxInt32
	case forLocks:
		return acquireSublevels
	}
	return dataSublevels
}
