package kv

import (
	"cmp"
	"context"

	"balsa/raft"
	"balsa/raft/node"
)

// Store is the client API of the key-value store on one node. Every node accepts every
// request and forwards to the leader what only the leader can do. All methods may be
// called concurrently.
//
// A request waits for a leader if there is none, until its context ends. The context
// must therefore have a deadline. That is the only time limit of a request; a forwarded
// command carries it to the leader.
type Store struct {
	state     *State
	self      raft.NodeID
	proposer  node.Proposer
	forwarder Forwarder
	maxValue  int
	waiting   *limiter
	// pages holds a token for each [Page] that is being read. Even if many clients ask for pages,
	// few of them are in memory before the caller can reject some.
	pages chan struct{}
	// waiterPages has one more token for the queues of locks, which must not wait behind data.
	waiterPages chan struct{}
	// backups holds one token while there is a [Backup].
	backups chan struct{}
	rise    *versionRise
}

// LinearizableGet reads a key with linearizability: the result reflects every write
// that was acknowledged before the call. It works on any node. In addition to the
// errors of [Store.Get], it returns [raft.ErrBusy], and [node.ErrNoQuorum] if no leader
// confirms the read before ctx ends.
func (s *Store) LinearizableGet(ctx context.Context, key []byte) (Item, bool, error) {
	if err := checkKey(key); err != nil {
		return Item{}, false, err
	}
	if err := s.ReadBarrier(ctx, 1); err != nil {
		return Item{}, false, err
	}
	item, found, err := s.state.Get(key)
	if s.expireOnRead(ctx, key, item) { // a key whose session has ended: see overdue.go
		return s.state.Get(key)
	}
	return item, found, err
}

// ReadBarrier implements the wait of linearizable reads. It returns when the local state
// contains every write that was acknowledged before the call. One barrier can serve many
// reads, and each counts as a waiting request. It fails with [raft.ErrBusy],
// [node.ErrNoQuorum] or [node.ErrStopped].
func (s *Store) ReadBarrier(ctx context.Context, reads int) error {
	if _, ok := s.waiting.enter(reads, 0); !ok {
		return raft.ErrBusy
	}
	defer s.waiting.leave(reads, 0)
	return s.readIndex(ctx)
}

// readIndex waits until the local state reflects every write that was acknowledged before
// the call. If it fails while a new server receives its first state, that is the reason.
func (s *Store) readIndex(ctx context.Context) error {
	if _, err := s.proposer.ReadIndex(ctx); err != nil {
		return cmp.Or(s.state.checkComplete(), err)
	}
	return nil
}

// Get reads a key from this node's local state, without asking another node. The result
// may be stale; Item.Applied tells how recent it is. Get fails with [ErrKeyEmpty],
// [raft.ErrTooLarge], [ErrIncomplete], [ErrCorrupt], [ErrFailed] or [node.ErrStopped].
func (s *Store) Get(key []byte) (Item, bool, error) {
	if err := checkKey(key); err != nil {
		return Item{}, false, err
	}
	if err := s.state.checkComplete(); err != nil {
		return Item{}, false, err
	}
	return s.getAndReport(key)
}

// checkKey rejects keys that are empty or too long.
func checkKey(key []byte) error {
	if len(key) == 0 {
		return ErrKeyEmpty
	}
	return raft.CheckSize("the key", len(key), MaxKey)
}
