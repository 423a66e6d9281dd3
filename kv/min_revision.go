package kv

import (
	"context"
	"sync"

	"balsa/raft"
)

// GetMinRevision waits until this node has applied the given revision, then reads a key
// from the local state like [Store.Get]. A client that passes the highest revision it
// has seen reads its own writes, without involving a leader. In addition to the errors
// of [Store.Get], it returns [raft.ErrBusy], [ErrRevisionNotReached] if ctx ends first,
// and [ErrRevisionLost].
func (s *Store) GetMinRevision(ctx context.Context, key []byte, revision uint64) (Item, bool, error) {
	if err := checkKey(key); err != nil {
		return Item{}, false, err
	}
	if err := s.awaitMinRevision(ctx, revision); err != nil {
		return Item{}, false, err
	}
	return s.Get(key)
}

// awaitMinRevision implements the wait of reads with a minimum revision.
func (s *Store) awaitMinRevision(ctx context.Context, revision uint64) error {
	if _, ok := s.waiting.enter(1, 0); !ok {
		return raft.ErrBusy
	}
	defer s.waiting.leave(1, 0)
	if s.awaitRevision(ctx, raft.Index(revision)) != nil {
		return ErrRevisionNotReached
	}
	return s.state.checkNotLost(raft.Index(revision))
}

// awaitRevision waits until this node has applied a revision, or has skipped it: see
// checkNotLost.
//
// Usually, the leader needs up to a tick to tell its followers that an entry is committed.
// It answers a request for a read index immediately, so make one. Do not wait for the
// answer: this node may also apply the revision without it, even if no leader is known.
func (s *Store) awaitRevision(ctx context.Context, revision raft.Index) error {
	if s.state.hasApplied(revision) {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() { _, _ = s.proposer.ReadIndex(ctx) })
	defer asking.Wait()
	defer cancel()
	return s.state.awaitApplied(ctx, revision)
}
