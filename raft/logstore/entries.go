package logstore

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Entries returns stored entries, beginning with index first and not beyond last: at
// least one, and more as long as they fit into maxBytes of encoded size. If the log
// ends earlier, the result is shorter. If the log does not hold entry first, the result
// is empty. That is not an error, because a truncation or a compaction may have removed
// the entry just before the call. Damaged data is a [CorruptError].
//
// The entries share memory with each other: a caller that keeps one of them keeps them
// all in memory.
func (s *Store) Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return nil, errClosed
	}
	stored := raft.Index(s.last.Load())
	if first <= s.start.Load().Index || first > stored || first > last {
		return nil, nil
	}
	entries, err := s.readEntries(first, min(last, stored), maxBytes)
	if err != nil && first <= s.start.Load().Index {
		// A compaction has removed the entry in the meantime. reclaim frees space
		// only after start has moved, so a missing entry without a new start is real
		// damage.
		return nil, nil
	}
	return entries, s.recordDamage(err)
}

// readEntries reads entries that are known to be stored. The caller holds reading or
// writing. If reclaim removes some of them during the read, the first one is
// among them and is reported as missing.
func (s *Store) readEntries(first, last raft.Index, maxBytes int) ([]raft.Entry, error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: indexKey(entryPrefix, first), UpperBound: indexKey(entryPrefix, last+1),
	})
	if err != nil {
		return nil, s.readError(first, err)
	}
	defer it.Close()

	r := run{next: first, last: last, budget: maxBytes}
	for ok := it.First(); ok; ok = it.Next() {
		if i, err := indexOf(it.Key()); err != nil || i != r.next {
			return nil, s.readError(r.next, errMissing)
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return nil, s.readError(r.next, err)
		}
		if len(r.entries) > 0 && len(value) > r.budget {
			return r.entries, nil
		}
		if err := r.add(value); err != nil {
			return nil, s.readError(r.next, err)
		}
		if r.next > last {
			// Stop here: the next entry was not requested, and the call must not fail
			// if it is damaged.
			return r.entries, nil
		}
	}
	if err := it.Error(); err != nil {
		return nil, s.readError(r.next, err)
	}
	return nil, s.readError(r.next, errMissing)
}

var errMissing = fmt.Errorf("%w: the entry is missing", raft.ErrCorrupt)

// run is a range of entries that is being read.
type run struct {
	entries []raft.Entry
	// next is the next index to read, last the last one requested.
	next, last raft.Index
	// budget is the number of bytes that further entries may take.
	budget int
	// arena holds a copy of the entries' bytes, because the iterator's memory is only
	// valid until it moves.
	arena []byte
}

// add decodes a stored value and appends the entry.
func (r *run) add(value []byte) error {
	size := len(value)
	if cap(r.arena)-len(r.arena) < size {
		r.grow(size)
	}
	start := len(r.arena)
	r.arena = append(r.arena, value...)
	e, err := decodeEntryAt(r.next, r.arena[start:])
	if err != nil {
		return err
	}
	if n := len(r.entries); n > 0 && e.Term < r.entries[n-1].Term {
		return fmt.Errorf("%w: term %d follows term %d", raft.ErrCorrupt, e.Term, r.entries[n-1].Term)
	}
	r.entries = append(r.entries, e)
	r.budget -= size
	r.next++
	return nil
}

// grow allocates a new arena for an entry of size bytes and the entries after it, as
// many as are requested and fit into the budget if they have the same size. They
// usually do, and then one arena is enough.
func (r *run) grow(size int) {
	count := 1
	if size < r.budget {
		count = r.budget / size
	}
	count = int(min(raft.Index(count), r.last-r.next+1))
	r.arena = make([]byte, 0, count*size)
	if r.entries == nil {
		r.entries = make([]raft.Entry, 0, count)
	}
}
