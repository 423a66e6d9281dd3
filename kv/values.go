package kv

import (
	"fmt"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// minSeparateValue is the size in bytes from which Pebble writes a value into a blob
	// file, and only a reference to it into the table with its key.
	minSeparateValue = 1 << 10
	// maxBlobFiles is the number of blob files that the keys of one table may refer to
	// in the worst case. A merge that would exceed it writes the values into a new file.
	// With 10, as in Pebble's own benchmark, a store whose keys are overwritten at random
	// writes 1.3 times as much to disk, and listings are not faster.
	maxBlobFiles = 40
	// maxGarbage is the part of the data in blob files that may belong to overwritten and
	// deleted keys. If there is more, Pebble copies the other values out of the files with
	// the most garbage. With half of this, it would write a fifth more.
	maxGarbage = 0.4
	// maxGarbageWhenFull replaces maxGarbage while the node has no room for more data.
	maxGarbageWhenFull = 0.02
	// fullFor is how long maxGarbageWhenFull applies after a call of FreeSpace.
	fullFor = time.Minute
)

// separateValues is Pebble's policy for large values. A merge of tables copies only their
// keys, and the values stay where the flush has written them. With values in the tables, a
// store whose keys are overwritten at random writes two to four times as much, and needs more
// CPU time, but less space. BenchmarkBlobFiles compares both.
//
// Pebble calls this before each merge, while it holds locks.
func (s *State) separateValues() pebble.ValueSeparationPolicy {
	garbage := maxGarbage
	if time.Since(time.Unix(s.fullAt.Load(), 0)) < fullFor {
		garbage = maxGarbageWhenFull
	}
	return pebble.ValueSeparationPolicy{
		Enabled:               true,
		MinimumSize:           minSeparateValue,
		MaxBlobReferenceDepth: maxBlobFiles,
		TargetGarbageRatio:    garbage,
	}
}

// get reads the record with the given Pebble key, or [pebble.ErrNotFound]. The record is valid
// until the closer is closed.
func get(from pebble.Reader, key []byte) (record []byte, closer io.Closer, err error) {
	defer recoverDamage(&err)
	record, closer, err = from.Get(key)
	return record, closer, readError(err)
}

// recordAt reads the record at the position of an iterator. It is valid until the iterator moves.
func recordAt(iter *pebble.Iterator) (record []byte, err error) {
	defer recoverDamage(&err)
	record, err = iter.ValueAndErr()
	return record, readError(err)
}

// closePebble closes the store.
func (s *State) closePebble() (err error) {
	defer recoverDamage(&err)
	return s.db.Close()
}

// recoverDamage returns [ErrCorrupt] if Pebble panics. It does that when a read finds that a
// blob file is missing or has a damaged footer, and when the store is closed afterwards.
func recoverDamage(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w (Pebble panicked: %v)", ErrCorrupt, p)
	}
}
