package kv

import (
	"context"

	"balsa/kv/changes"
	"balsa/raft"
)

// Watch returns a watcher for the changes after a revision, which it reads from the
// recent changes on this node. The revisions are the same on every node, so a client can
// continue on another one.
//
// If this node has not applied the revision yet, Watch waits for it. It returns
// [ErrRevisionNotReached] if ctx ends first, [ErrIncomplete], a [*changes.CompactedError] if
// this node no longer has these changes, or [changes.ErrClosed]. The caller must close the
// watcher.
//
// A watch is not linearizable: this node may be behind. To see every change that has been
// acknowledged, read any key with [Store.LinearizableGet], and wait until Watcher.Read
// returns at least its Item.Applied.
func (s *Store) Watch(ctx context.Context, after uint64, selection changes.Selection) (*changes.Watcher, error) {
	if s.awaitRevision(ctx, raft.Index(after)) != nil {
		return nil, ErrRevisionNotReached
	}
	if err := s.state.checkComplete(); err != nil {
		return nil, err
	}
	return s.state.changes.Watch(after, selection)
}

// Applied returns the index of the last log entry that this node has applied.
func (s *Store) Applied() uint64 {
	applied, _ := s.state.Applied()
	return uint64(applied.Index)
}
