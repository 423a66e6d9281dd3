package kv

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"balsa/kv/changes"
	"balsa/raft"
)

// batchScratch is the working memory of Apply. It is kept between calls to avoid
// allocations. Only the applier uses it.
type batchScratch struct {
	// touched maps each key that the batch has written to its new version, so that a compare-and-set sees earlier
	// writes in the same batch. indexed is the number of changes that it contains so far.
	//
	// An indexed batch of Pebble would also do that, but it maintains a sorted index of all writes. This map is
	// filled only when a command reads a key, so a batch of plain puts, which is the common case, does not pay for it.
	touched map[string]keyVersion
	indexed int
	// configuration is the index of the last configuration in the batch, or zero.
	configuration raft.Index
	// key is a buffer for Pebble keys.
	key []byte
	// changes are the changes that the batch has made so far. The history keeps the slice.
	changes []changes.Change
}

// begin prepares for a batch of so many entries.
func (b *batchScratch) begin(entries int) {
	if b.touched == nil {
		b.touched = make(map[string]keyVersion)
	}
	clear(b.touched)
	b.indexed = 0
	b.configuration = 0
	b.changes = make([]changes.Change, 0, entries)
}

// index brings touched up to date.
func (b *batchScratch) index() {
	for _, c := range b.changes[b.indexed:] {
		b.touched[string(c.Key)] = versionAfter(c)
	}
	b.indexed = len(b.changes)
}

// versionAfter returns the version that a change gives its key, which is the zero value after a deletion.
func versionAfter(c changes.Change) keyVersion {
	if c.Deleted {
		return keyVersion{}
	}
	return keyVersion{revision: raft.Index(c.Revision), owner: raft.Index(c.Session)}
}

// currentVersion returns the version of a key before this command, including the
// effects of earlier commands in the batch, or the zero value if the key does not exist.
// s.batch.key must contain its Pebble key.
func (s *State) currentVersion(key []byte) (keyVersion, error) {
	s.batch.index()
	if current, ok := s.batch.touched[string(key)]; ok {
		return current, nil
	}
	// The history always agrees with Pebble, and is much faster. For a deleted key, such as a free
	// lock, Pebble would even step through all earlier values that it still has.
	if c, recent := s.changes.Newest(key, uint64(s.applied.Index)); recent {
		return versionAfter(c), nil
	}
	current, _, err := s.storedVersion()
	return current, err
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
