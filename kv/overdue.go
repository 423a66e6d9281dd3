package kv

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// A key is overdue if its session has ended, and its turn to be deleted has not come yet. No order of
// turns can free every lock in time: a lock is an ordinary key, and it may be the last of a million in
// its session, or belong to the last of 200,000 sessions that end together.
//
// But a client that waits for a key names it. So from versionFairDeletion on, a command that names an
// overdue key deletes that key first, and a node proposes such a command if a client reads or watches
// the key. To merely hide the key from reads would be simpler, but a waiting watch would not be told.

const (
	// awaitedInterval is the pause between two searches for overdue keys that clients wait for.
	awaitedInterval = 100 * time.Millisecond
	// maxFoundOverdue limits the overdue keys that local reads can report for one such search.
	maxFoundOverdue = 256
	// maxOverdueDeletions limits the deletions that a search has in progress.
	maxOverdueDeletions = 128
	// overdueWait limits the time for which a node waits for the deletion of an overdue key.
	overdueWait = time.Second
)

// hasOverdue reports whether there may be overdue keys that commands delete first.
func (all *sessions) hasOverdue() bool { return !all.deletesInOldOrder() && all.hasBacklog() }

// liveVersion is like currentVersion, but first deletes the key if it is overdue.
func (s *State) liveVersion(batch *pebble.Batch, i raft.Index, key []byte) (keyVersion, error) {
	current, err := s.currentVersion(key)
	if err != nil || !s.sessions.hasOverdue() {
		return current, err
	}
	if owner := s.sessions.byID[current.owner]; owner == nil || !owner.hasEnded(s.sessions.clock) { // rule:expiry.overdue balsa
		return current, nil
	}
	if err := s.expire(batch, i, current.owner, key); err != nil {
		return keyVersion{}, err
	}
	return keyVersion{}, s.endAlone(batch, current)
}

// overdueKeys is what the applier and readers tell [Store.deleteAwaited].
type overdueKeys struct {
	// any is sessions.hasOverdue after the last batch. exist gets a value if it is true.
	any   atomic.Bool
	exist chan struct{}
	// found has overdue keys that local reads have found.
	found chan []byte
}

func (o *overdueKeys) setAny(exist bool) {
	o.any.Store(exist)
	if exist {
		select {
		case o.exist <- struct{}{}:
		default: // the last value has not been received yet
		}
	}
}

// isOverdue reports whether the session of a key that was just read has ended. A session that has
// ended stays so. After an error, isOverdue returns false, and the key waits for its turn.
func (s *State) isOverdue(item Item) bool {
	if item.Session == 0 || !s.overdue.any.Load() || s.beginUse() != nil {
		return false
	}
	defer s.inUse.RUnlock()
	clock, err := readClock(s.db) // first: a later clock could miss a renewal in between
	if err != nil {
		return false
	}
	owner, err := readSession(s.db, raft.Index(item.Session))
	return err == nil && owner.hasEnded(clock)
}

// deleteOverdue submits a command that names an overdue key, and reports whether it was applied. It has
// no effect if the key was written again. It is submitted alone, so that it can use the [reserve].
func (s *Store) deleteOverdue(ctx context.Context, key []byte, revision uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, overdueWait+2*s.forwarder.RoundTrip())
	defer cancel()
	deletion := newSubmission(command{kind: commandCompareAndDelete, key: key, expected: raft.Index(revision)})
	s.submit(ctx, deletion)
	return deletion.outcome.wasApplied()
}

// expireOnRead has a key deleted if a linearizable read has found it overdue, and reports whether this node has
// applied the deletion. If that fails, the read may return the key, because it exists until it is deleted.
func (s *Store) expireOnRead(ctx context.Context, key []byte, item Item) bool {
	return s.state.isOverdue(item) && s.deleteOverdue(ctx, key, item.Revision) && s.readIndex(ctx) == nil
}

// getAndReport reads a key without waiting for another node. If the key is overdue, it is deleted afterwards.
func (s *Store) getAndReport(key []byte) (Item, bool, error) {
	item, found, err := s.state.Get(key)
	if s.state.isOverdue(item) {
		select {
		case s.state.overdue.found <- slices.Clone(key):
		default: // a later read reports it
		}
	}
	return item, found, err
}

// deleteAwaited deletes the overdue keys that clients of this node watch or have read, until ctx ends.
// It is idle while there are no overdue keys.
func (s *Store) deleteAwaited(ctx context.Context) {
	for {
		select {
		case <-s.state.overdue.exist:
		case <-ctx.Done():
			return
		}
		awaited := s.state.changes.Watched() // a prefix can be a key, too: waiters watch a lock that way
		for range len(s.state.overdue.found) {
			awaited = append(awaited, string(<-s.state.overdue.found))
		}
		s.deleteIfOverdue(ctx, awaited)
		select {
		case <-time.After(awaitedInterval):
		case <-ctx.Done():
			return
		}
	}
}

// deleteIfOverdue deletes those of the keys that are overdue. A key that stays is found again, or
// deleted in its turn.
func (s *Store) deleteIfOverdue(ctx context.Context, keys []string) {
	var deleting sync.WaitGroup
	defer deleting.Wait()
	slots := make(chan struct{}, maxOverdueDeletions)
	for _, name := range keys {
		if ctx.Err() != nil {
			return
		}
		key := []byte(name)
		if item, _, err := s.state.Get(key); err == nil && s.state.isOverdue(item) {
			revision := item.Revision // the goroutine must not keep the value
			slots <- struct{}{}
			deleting.Go(func() {
				s.deleteOverdue(ctx, key, revision)
				<-slots
			})
		}
	}
}
