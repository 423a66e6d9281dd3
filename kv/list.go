package kv

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

const (
	// MaxPageKeys is the highest Query.Limit.
	MaxPageKeys = 10_000
	// maxPageBytes limits the total length of the keys and values in a page, unless it has
	// only one key. Omitted values count, because they must be read.
	maxPageBytes = 4 << 20
)

// Query selects the keys of a page.
type Query struct {
	// Prefix is what the keys begin with. The empty prefix selects all keys.
	Prefix []byte
	// After selects only later keys, in the order of their bytes. It need not exist.
	After []byte
	// Limit is the maximum number of keys, from 1 to [MaxPageKeys].
	Limit int
	// KeysOnly omits the values.
	KeysOnly bool
	// TTLs sets KeyValue.TTL, which takes another read for each key that has one.
	TTLs bool

	// Linearizable makes the page reflect every write that was acknowledged before the
	// call, and MinRevision the writes up to this revision. With neither, the page comes
	// from the local state at once.
	Linearizable bool
	MinRevision  uint64
}

// Page is a part of a list of keys. It is exact at one revision, but the next page may be
// newer.
type Page struct {
	// Items are in the order of their keys.
	Items []KeyValue
	// Revision is the last log entry that the page reflects. It reflects all of them up to
	// this one.
	Revision uint64
	// More reports whether there are more keys after the last one in Items.
	More bool
}

// KeyValue is a key with its value, which is nil in a page of keys only.
type KeyValue struct {
	Key, Value []byte
	// Revision is the index of the entry that last wrote the key.
	Revision uint64
	// Session is the session that the key belongs to, or zero.
	Session uint64
	// TTL is the remaining time of a key with a lifetime of its own, and zero for other keys.
	TTL time.Duration
}

// List returns a page of keys. It returns the errors of [Store.LinearizableGet] and
// [Store.GetMinRevision]. It also returns [raft.ErrBusy] if too many other pages are being read
// until ctx ends.
func (s *Store) List(ctx context.Context, q Query) (*Page, error) {
	err := errors.Join(raft.CheckSize("the prefix", len(q.Prefix), MaxKey), raft.CheckSize("the key in after", len(q.After), MaxKey))
	switch {
	case err != nil:
	case q.Linearizable:
		err = s.ReadBarrier(ctx, 1)
	case q.MinRevision > 0:
		err = s.awaitMinRevision(ctx, q.MinRevision)
	}
	if err == nil {
		err = s.state.checkComplete()
	}
	if err != nil {
		return nil, err
	}
	var reserved chan struct{} // nil is never ready
	if q.KeysOnly && bytes.HasPrefix(q.Prefix, []byte(waitersPrefix)) {
		reserved = s.waiterPages
	}
	select {
	case s.pages <- struct{}{}:
		defer func() { <-s.pages }()
	case reserved <- struct{}{}:
		defer func() { <-reserved }()
	case <-ctx.Done():
		return nil, raft.ErrBusy
	}
	return s.state.list(q)
}

// list reads a page from a snapshot of the store. The revision comes from the same snapshot,
// because the applied index in memory may be older or newer than what is read.
func (s *State) list(q Query) (*Page, error) {
	if err := s.beginUse(); err != nil {
		return nil, err
	}
	defer s.inUse.RUnlock()
	snapshot := s.db.NewSnapshot()
	defer snapshot.Close()
	applied, err := readEntryID(snapshot, appliedKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrIncomplete // an empty page would claim that there are no keys
	}
	if err != nil {
		return nil, err
	}
	page := &Page{Revision: uint64(applied.Index)}
	iter, err := snapshot.NewIter(keyRange(q))
	if err != nil {
		return nil, readError(err)
	}
	if err := errors.Join(page.fill(iter, q), readError(iter.Close())); err != nil {
		return nil, err
	}
	if q.TTLs {
		if err := page.addTTLs(snapshot); err != nil {
			return nil, err
		}
	}
	return page, nil
}

// addTTLs sets the remaining time of the keys with a lifetime of their own. It is at least 1 ms until the
// key is deleted, because zero would mean that the key has no such lifetime.
func (p *Page) addTTLs(from pebble.Reader) error {
	clock, err := readClock(from)
	if err != nil {
		return err
	}
	for i, item := range p.Items {
		if item.Session != item.Revision { // see keyVersion.expiresAlone
			continue
		}
		owner, err := readSession(from, raft.Index(item.Session))
		if errors.Is(err, ErrSessionNotFound) { // see old_versions.go
			continue
		}
		if err != nil {
			return err
		}
		p.Items[i].TTL = max(owner.remaining(clock), 1).duration()
	}
	return nil
}

// remaining returns how much of a session's lifetime is left, at a time on the replicated clock.
func (s *session) remaining(clock milliseconds) milliseconds {
	if s.hasEnded(clock) {
		return 0
	}
	return s.lifetime - min(clock-s.usedAt, s.lifetime)
}

// fill copies items into the page until one of its limits is reached.
func (p *Page) fill(iter *pebble.Iterator, q Query) error {
	size := 0
	for ok := iter.First(); ok; ok = iter.Next() {
		if len(p.Items) == q.Limit || size > maxPageBytes {
			p.More = true
			return nil // without loading the next value
		}
		record, err := recordAt(iter)
		if err != nil {
			return err
		}
		written, value, err := decodeValue(iter.Key(), record)
		if err != nil {
			return err
		}
		key := iter.Key()[1:]
		size += len(key) + len(value)
		if size > maxPageBytes && len(p.Items) > 0 {
			p.More = true
			return nil
		}
		if q.KeysOnly {
			value = nil
		}
		p.Items = append(p.Items, KeyValue{Key: slices.Clone(key), Value: slices.Clone(value), Revision: uint64(written.revision), Session: uint64(written.owner)})
	}
	return nil
}

// keyRange returns the range of Pebble keys that can match the query.
func keyRange(q Query) *pebble.IterOptions {
	first := storedKey(nil, q.Prefix)
	// The range ends at the next string that does not begin with the prefix: "app0" after
	// "app/". A final 0xff has no next byte, so the one before it is increased. There always
	// is one, because the Pebble key begins with the type of the record.
	end := slices.Clone(first)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	if after := storedKey(nil, q.After); len(q.After) > 0 && bytes.Compare(after, first) >= 0 {
		first = append(after, 0)
	}
	return &pebble.IterOptions{LowerBound: first, UpperBound: end}
}
