package kv

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"balsa/kv/changes"
	"balsa/raft"
)

// batchScratch is the working memory of Apply. It is kept between calls to avoid
// allocations. Only the applier uses it.
type batchScratch struct {
	// touched maps each key that the batch has written so far to its new version, or
	// to the zero value if it was deleted. A compare-and-set in the same batch therefore sees
	// earlier writes.
	//
	// An indexed batch of Pebble would also do that, but it maintains a sorted index of
	// all writes, while a comparison needs only one number. A batch that contains only
	// puts, which is the common case, does not use the map at all.
	touched map[string]keyVersion
	inUse   bool
	// configuration is the index of the last configuration in the batch, or zero.
	configuration raft.Index
	// key is a buffer for Pebble keys.
	key []byte
	// changes are the changes that the batch has made so far. The history keeps the slice.
	changes []changes.Change
}

// begin prepares for a batch. The map is needed only if a command may depend on earlier writes of
// the batch. A plain put does so if its key may belong to a session. A single transaction does so
// if it compares an overdue key, which deletes the key, and then writes it.
func (b *batchScratch) begin(entries []raft.Entry, anyOwned, anyOverdue bool) {
	clear(b.touched)
	b.configuration = 0
	b.changes = make([]changes.Change, 0, len(entries))
	b.inUse = anyOverdue || len(entries) > 1 && (anyOwned || slices.ContainsFunc(entries, func(e raft.Entry) bool {
		return e.Kind == raft.EntryCommand && !isPlainPut(e.Data)
	}))
	if b.inUse && b.touched == nil {
		b.touched = make(map[string]keyVersion)
	}
}

// record sets the version that the batch gives the key.
func (b *batchScratch) record(key []byte, v keyVersion) {
	if b.inUse {
		b.touched[string(key)] = v
	}
}

// currentVersion returns the version of a key before this command, including the
// effects of earlier commands in the batch, or the zero value if the key does not exist.
// s.batch.key must contain its Pebble key.
func (s *State) currentVersion(key []byte) (keyVersion, error) {
	if current, ok := s.batch.touched[string(key)]; ok {
		return current, nil
	}
	// The history always agrees with Pebble, and is much faster. For a deleted key, such as a free
	// lock, Pebble would even step through all earlier values that it still has.
	switch c, recent := s.changes.Newest(key, uint64(s.applied.Index)); {
	case !recent:
		current, _, err := s.storedVersion()
		return current, err
	case c.Deleted:
		return keyVersion{}, nil
	default:
		return keyVersion{revision: raft.Index(c.Revision), owner: raft.Index(c.Session)}, nil
	}
}

// storedVersion returns the version of the key in s.batch.key before this batch, and the length of its value.
func (s *State) storedVersion() (stored keyVersion, size int, err error) {
	record, closer, err := get(s.db, s.batch.key)
	if errors.Is(err, pebble.ErrNotFound) {
		return keyVersion{}, 0, nil
	}
	if err != nil {
		return keyVersion{}, 0, err
	}
	stored, value, err := decodeValue(s.batch.key, record)
	return stored, len(value), errors.Join(err, closer.Close())
}
