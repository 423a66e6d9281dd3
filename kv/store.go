package kv

import (
	"cmp"
	"context"
	"sync"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// StoreOptions configure a [Store]. The zero value is ready for use.
type StoreOptions struct {
	// MaxValue is the length of the longest value that Put and CompareAndSet accept, in
	// bytes. Zero means [DefaultMaxValue]; larger settings are reduced to the constant
	// [MaxValue]. The limit is checked only before a command is proposed: entries in
	// the log are applied whatever this setting.
	MaxValue int
	// MaxRequests limits the requests that wait at the same time, including those that
	// other nodes have forwarded. Zero means [DefaultMaxRequests]. Single reads may exceed it
	// by a quarter. The commands of sessions and locks have a reserve beyond this limit and
	// the next one.
	MaxRequests int
	// MaxBytes limits the total size of the commands of these requests, in bytes. The
	// store accepts less if the cluster is too slow for so much. The pages of lists that
	// are being read have the same limit. Zero means 64 MiB.
	MaxBytes int
}

const (
	// MaxValue is the length of the longest value that fits into a log entry together
	// with the longest key, in bytes.
	MaxValue = raft.MaxEntryData - commandOverhead - MaxKey

	DefaultMaxValue    = 1 << 20
	DefaultMaxRequests = 4096
	defaultMaxBytes    = 64 << 20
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
	reserve   *reserve
	// pages holds a token for each [Page] that is being read. Even if many clients ask for pages,
	// few of them are in memory before the caller can reject some.
	pages chan struct{}
	// waiterPages has one more token for the queues of locks, which must not wait behind data.
	waiterPages chan struct{}
	// backups holds one token while there is a [Backup].
	backups chan struct{}
	rise    *versionRise
	// request identifies the write in its session. It is set only in the copies that
	// InSession returns.
	request RequestID
}

var _ Writer = (*Store)(nil)

// abandonedCounter is implemented by [*node.Node]. With another [node.Proposer], a write no longer
// counts against the limits once its caller has given up.
type abandonedCounter interface {
	Abandoned() (commands, bytes int)
}

var _ abandonedCounter = (*node.Node)(nil)

// NewStore returns the store of the node that state and proposer belong to. The
// forwarder sends commands to other nodes. The store starts no goroutines and needs no
// Close.
func NewStore(state *State, proposer node.Proposer, forwarder Forwarder, opts StoreOptions) *Store {
	orDefault := func(value, otherwise int) int {
		if value > 0 {
			return value
		}
		return otherwise
	}
	maxValue, maxBytes := min(orDefault(opts.MaxValue, DefaultMaxValue), MaxValue), orDefault(opts.MaxBytes, defaultMaxBytes)
	waiting := newLimiter(orDefault(opts.MaxRequests, DefaultMaxRequests), maxBytes)
	waiting.allowFor(commandOverhead + max(MaxKey+maxValue, MaxTxnBytes))
	if n, ok := proposer.(abandonedCounter); ok {
		waiting.abandoned = n.Abandoned
	}
	return &Store{
		state:       state,
		self:        state.identity.Node,
		proposer:    proposer,
		forwarder:   forwarder,
		maxValue:    maxValue,
		waiting:     waiting,
		reserve:     new(reserve),
		pages:       make(chan struct{}, max(maxBytes/max(maxPageBytes, maxValue), 1)),
		waiterPages: make(chan struct{}, 1),
		backups:     make(chan struct{}, 1),
		rise:        &versionRise{firstMiss: sync.OnceValue(time.Now)},
	}
}

// Result is the result of a successful write.
type Result struct {
	// Revision is the index of the write in the Raft log. After a Put or CompareAndSet,
	// it is the new revision of the key. A read on any node reflects this write if its
	// Item.Applied is at least Revision.
	Revision uint64
	// Existed reports whether a Delete or CompareAndDelete found the key. It is false
	// for the other operations.
	Existed bool
}

// Put sets a key, whether or not it exists.
//
// Like all writes, it returns when the leader has applied the command. After the errors
// [ErrKeyEmpty], [raft.ErrTooLarge], [raft.ErrBusy], [raft.ErrNoLeader], [raft.ErrNoRoom],
// [node.ErrStopped] and [ErrUnknownCommand], it is certain that nothing was written and
// nothing will be. After [node.ErrOutcomeUnknown], the write may or may not take
// effect. If ctx has already ended when Put is called, Put returns its error and writes
// nothing. Do not modify the slices during the call; Put does not keep them.
func (s *Store) Put(ctx context.Context, key, value []byte) (Result, error) {
	return s.write(ctx, command{kind: commandPut, key: key, value: value})
}

// Delete removes a key. If the key does not exist, that is not an error; see
// Result.Existed. It returns the same errors as [Store.Put].
func (s *Store) Delete(ctx context.Context, key []byte) (Result, error) {
	return s.write(ctx, command{kind: commandDelete, key: key})
}

// CompareAndSet sets a key if it is at the expected revision, where 0 means that the
// key must not exist. Otherwise it changes nothing and returns a [*ConflictError]. It
// also returns the errors of [Store.Put].
func (s *Store) CompareAndSet(ctx context.Context, key []byte, expected uint64, value []byte) (Result, error) {
	return s.write(ctx, command{
		kind: commandCompareAndSet, key: key, expected: raft.Index(expected), value: value,
	})
}

// CompareAndDelete removes a key if it is at the expected revision. Otherwise it
// changes nothing and returns a [*ConflictError]. It also returns the errors of
// [Store.Put].
func (s *Store) CompareAndDelete(ctx context.Context, key []byte, expected uint64) (Result, error) {
	return s.write(ctx, command{kind: commandCompareAndDelete, key: key, expected: raft.Index(expected)})
}

// Accepts reports whether a write of the given size would be accepted now, and not fail
// with [raft.ErrBusy]. It lets the caller reject a write before it receives the value.
func (s *Store) Accepts(bytes int) bool {
	s.waiting.mu.Lock()
	defer s.waiting.mu.Unlock()
	return s.waiting.accepts(1, bytes)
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
	return s.state.AwaitApplied(ctx, revision)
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
	return s.getLive(ctx, key)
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

// checkKey rejects keys that are empty or too long.
func checkKey(key []byte) error {
	if len(key) == 0 {
		return ErrKeyEmpty
	}
	return raft.CheckSize("the key", len(key), MaxKey)
}

// write validates a command that writes a key, and submits it.
func (s *Store) write(ctx context.Context, c command) (Result, error) {
	if err := s.checkWrite(c); err != nil {
		return Result{}, err
	}
	c.request = s.request
	return s.submit(ctx, c)
}

// checkWrite rejects a write whose key or value has an invalid length.
func (s *Store) checkWrite(c command) error {
	if err := checkKey(c.key); err != nil {
		return err
	}
	return raft.CheckSize("the value", len(c.value), s.maxValue)
}
