package kv

import (
	"hash/crc32"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// ownedFilter tells which keys may belong to a session. A put must know the session of its key, but most keys have
// none, and to read the old version can mean to read a megabyte from the disk.
//
// It is a counting Bloom filter with one hash function, of the records in which sessions list their keys. It can
// differ between replicas, because a restart builds it again. That is safe: it never misses a key, and to read a key
// without a session has no effect.
type ownedFilter struct {
	// counts is nil until the first key is added. A count that has reached the maximum stays there.
	counts []uint8
}

// ownedFilterSize is the memory of a filter, in bytes. With 200,000 keys in it, one in 11 other keys is read in vain.
const ownedFilterSize = 2 << 20

func (f *ownedFilter) count(key []byte) *uint8 {
	return &f.counts[crc32.Checksum(key, castagnoli)%ownedFilterSize]
}

func (f *ownedFilter) mayContain(key []byte) bool { return f.counts != nil && *f.count(key) > 0 }

func (f *ownedFilter) add(key []byte) {
	if f.counts == nil {
		f.counts = make([]uint8, ownedFilterSize)
	}
	if n := f.count(key); *n < math.MaxUint8 {
		*n++
	}
}

// remove undoes one call of add.
func (f *ownedFilter) remove(key []byte) {
	if f.mayContain(key) && *f.count(key) < math.MaxUint8 {
		*f.count(key)--
	}
}

// load adds the keys that the sessions in a store list.
func (f *ownedFilter) load(from pebble.Reader) error {
	iter, err := from.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixOwned}, UpperBound: []byte{prefixOwned + 1}})
	if err != nil {
		return readError(err)
	}
	for ok := iter.First(); ok; ok = iter.Next() {
		f.add(iter.Key()[ownedHeader:])
	}
	return readError(iter.Close())
}

// disown removes a key from the list of a session, which must contain it unless the session is missing: see
// old_versions.go.
func (all *sessions) disown(batch *pebble.Batch, session raft.Index, key []byte) error {
	if all.byID[session] != nil {
		all.owned.remove(key)
	}
	return batch.Delete(ownedKey(session, key), nil)
}
