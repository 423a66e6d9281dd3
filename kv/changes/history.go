package changes

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"sort"
	"sync"
	"sync/atomic"
	"unsafe"
)

// Change is the effect of one write on one key. All changes with the same revision were
// made by the same log entry.
type Change struct {
	// Revision is the index of the log entry that made the change.
	Revision uint64
	// Key and Value refer to the memory of that log entry: do not modify them, and copy
	// them to keep them. Otherwise a few bytes could hold on to megabytes.
	Key, Value []byte
	// Deleted means that the key no longer exists. Expired means that it was deleted because
	// the session that it belonged to has ended.
	Deleted, Expired bool
	// TTLMillis is the lifetime that the write has given to this key alone, or zero. Unlike a
	// time.Duration, it fits into the padding of the struct.
	TTLMillis uint32
	// Session is the session that the key belongs to, or zero.
	Session uint64
}

// DefaultLimit is the usual size of a history, in bytes. With values of 128 bytes, it
// covers about 200,000 writes.
const DefaultLimit = 64 << 20

// ErrClosed means that the history was closed, because the node is stopping.
var ErrClosed = errors.New("the node is stopping: continue on another node")

// CompactedError means that the history no longer has, or never had, all the changes
// after the revision from which a watcher wanted to continue.
type CompactedError struct {
	// Oldest is the lowest revision from which a watcher can continue here.
	Oldest uint64
}

func (e *CompactedError) Error() string {
	return fmt.Sprintf("this node no longer has all the changes after that revision: "+
		"try another node, or read the keys again and continue from there; the oldest possible revision is %d", e.Oldest)
}

// History contains the most recent changes. One goroutine, the applier, calls Add and
// Reset; the other methods may be called concurrently.
type History struct {
	limit int

	mu sync.RWMutex
	// batches contains the changes in the order of their revisions. No batch is empty, and
	// no revision is in two batches.
	batches queue[batch]
	// newest finds the newest change of a key by the hash of the key. If two keys have the same
	// hash, it finds only one of them.
	newest map[uint64]*Change
	seed   maphash.Seed
	// oldest is the revision after which the history is complete: it contains every
	// change with a higher revision, up to applied.
	oldest uint64
	// applied is the index of the last log entry that was added. It may have changed no
	// key.
	applied uint64
	// size is the total size of everything that was ever added.
	size int

	dispatcher dispatcher
	// watched reports whether there are watchers. Without them, the dispatcher need not
	// run.
	watched atomic.Bool
}

// batch contains the changes of one call of Add.
type batch struct {
	changes []Change
	// before is the value of History.size before this batch was added.
	before int
}

func (b *batch) last() uint64 { return b.changes[len(b.changes)-1].Revision }

// The memory that a batch and a change need in addition to the log entries.
const (
	batchOverhead = int(unsafe.Sizeof(batch{}))
	changeSize    = int(unsafe.Sizeof(Change{}))
	// A place in newest has 17 bytes, and a map can have more free places than used ones.
	changeOverhead = changeSize + 48
)

// New returns an empty history, which continues after the log entry with index applied.
// Its limit, in bytes, applies to the log entries that it may refer to, including those
// that changed nothing: entries that arrived together share memory. A single batch may
// exceed the limit. The caller must call Close.
func New(applied uint64, limit int) *History {
	h := &History{limit: limit, oldest: applied, applied: applied, newest: make(map[uint64]*Change), seed: maphash.MakeSeed()}
	h.dispatcher.start(h)
	return h
}

// Close ends the goroutine of the history and all watchers, whose Read returns
// [ErrClosed].
func (h *History) Close() { h.dispatcher.stop() }

// Add adds the changes of a batch of log entries, in the order of their revisions, and
// keeps the slice. The batch ends with entry applied. size is the total size of its
// entries in bytes, or that of the changes' keys and values if it is larger.
// The effects of the batch must be committed to the store already: a
// watcher may be told of the changes at once, and must never see one that a crash undoes.
func (h *History) Add(changes []Change, applied uint64, size int) {
	h.mu.Lock()
	if len(changes) > 0 {
		h.batches.push(batch{changes, h.size})
	}
	for i := range changes {
		h.newest[maphash.Bytes(h.seed, changes[i].Key)] = &changes[i]
	}
	h.size += size + batchOverhead + cap(changes)*changeOverhead
	h.applied = applied
	for h.batches.length > 1 && h.size-h.batches.at(0).before > h.limit {
		h.oldest = h.batches.at(0).last()
		h.forget(h.batches.at(0).changes)
		h.batches.pop()
	}
	h.mu.Unlock()
	if h.watched.Load() {
		h.dispatcher.wake()
	}
}

// forget removes changes from the index.
func (h *History) forget(changes []Change) {
	for i := range changes {
		if hash := maphash.Bytes(h.seed, changes[i].Key); h.newest[hash] == &changes[i] {
			delete(h.newest, hash)
		}
	}
}

// Newest returns the newest change of a key. It returns false if the history does not have it or does
// not find it, and if the history has not reached the given revision: the store always knows.
func (h *History) Newest(key []byte, reached uint64) (Change, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	c := h.newest[maphash.Bytes(h.seed, key)]
	if c == nil || !bytes.Equal(c.Key, key) || h.applied < reached {
		return Change{}, false
	}
	return *c, true
}

// Reset empties the history, because a snapshot up to log entry applied has replaced the
// state: nothing is known about the changes before it.
func (h *History) Reset(applied uint64) {
	h.mu.Lock()
	h.batches, h.newest = queue[batch]{}, make(map[uint64]*Change)
	h.oldest, h.applied = applied, applied
	h.mu.Unlock()
	h.dispatcher.wake()
}

// maxVisited is the number of changes that visit passes on at a time. It takes some
// 10 µs, during which the state machine cannot add changes.
const maxVisited = 1000

// visit calls f for the changes after a revision, up to about maxVisited, and returns the
// revision up to which these are all. It is the last applied one if there are no more.
// The result of f tells whether to continue with the next revision. visit fails with a
// [*CompactedError] if the history does not cover the revision.
func (h *History) visit(after uint64, f func(*Change) bool) (uint64, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if after < h.oldest { // rule:watch.complete balsa
		return after, &CompactedError{Oldest: h.oldest}
	}
	begin := sort.Search(h.batches.length, func(i int) bool { return h.batches.at(i).last() > after })
	visited, more := 0, true
	for i := begin; i < h.batches.length; i++ {
		changes := h.batches.at(i).changes
		if i == begin {
			changes = changes[sort.Search(len(changes), func(i int) bool { return changes[i].Revision > after }):]
		}
		for j := range changes {
			// Stop only between two revisions, so that all changes of one stay together.
			if (!more || visited >= maxVisited) && changes[j].Revision != after {
				return after, nil
			}
			after = changes[j].Revision
			more = f(&changes[j])
			visited++
		}
	}
	return max(after, h.applied), nil
}
