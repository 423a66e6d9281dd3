package kv

import (
	"context"

	"balsa/raft"
	"balsa/raft/node"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [ErrRevisionNotReached].
var ErrBehind = ErrRevisionNotReached

// Deprecated: Use [raft.ErrBusy].
var ErrBusy = raft.ErrBusy

// Deprecated: Use [raft.ErrTooLarge].
var ErrKeyTooLarge = raft.ErrTooLarge

// Deprecated: Use [raft.ErrNoLeader].
var ErrNoLeader = raft.ErrNoLeader

// Deprecated: Use [node.ErrNoQuorum].
var ErrNoQuorum = node.ErrNoQuorum

// Deprecated: Use [ErrSessionNotFound].
var ErrNoSession = ErrSessionNotFound

// Deprecated: Use [ErrUnknownCommand].
var ErrNotUnderstood = ErrUnknownCommand

// Deprecated: Use [ErrRequestMismatch].
var ErrOtherRequest = ErrRequestMismatch

// Deprecated: Use [node.ErrOutcomeUnknown].
var ErrOutcomeUnknown = node.ErrOutcomeUnknown

// Deprecated: Use [ErrStaleRequest].
var ErrRequestPassed = ErrStaleRequest

// Deprecated: Use [node.ErrStopped].
var ErrStopped = node.ErrStopped

// Deprecated: Use [raft.ErrTooLarge].
var ErrValueTooLarge = raft.ErrTooLarge

// Deprecated: Use [State.AppliedState].
func (s *State) Contents() (held raft.Snapshot, installed bool, err error) { return s.AppliedState() }

// Deprecated: Use [Store.GetMinRevision].
func (s *Store) GetAfter(ctx context.Context, key []byte, revision uint64) (Item, bool, error) {
	return s.GetMinRevision(ctx, key, revision)
}

// Deprecated: Use [Store.LinearizableGet], which does not depend on clocks.
func (s *Store) LeaseGet(ctx context.Context, key []byte) (Item, bool, error) {
	return s.LinearizableGet(ctx, key)
}

// Deprecated: Use [Store.InSession].
func (s *Store) Once(request RequestID) Writer { return s.InSession(request) }
