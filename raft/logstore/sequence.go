package logstore

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// The tail marker reveals a loss at the end of the log. Batches can also be lost from its middle:
// if the end of Pebble's MANIFEST is damaged, Pebble forgets the newest table files without an
// error, and still applies the later batches from its write-ahead log. The log may then lack a
// configuration, or contain entries that were truncated.
//
// So each batch stores a record under its sequence number, and deletes that of the batch before.
// If batches 5 and 6 of 9 are lost, the store has the records 4 and 9, instead of only 9.

// sequence is the record of a batch.
type sequence struct {
	number uint64
	// last is the last entry of the log after the batch, or zero if that is not known.
	last raft.EntryID
}

func sequenceKey(number uint64) []byte { return indexKey(sequencePrefix, raft.Index(number)) }

// addSequence gives the batch the next sequence number.
func (s *Store) addSequence() {
	if s.sequence.number > 0 {
		// Unlike Delete, this leaves nothing in a table file. It requires that the key is set only once.
		op := s.batch.SingleDeleteDeferred(indexKeySize)
		putIndexKey(op.Key, sequencePrefix, raft.Index(s.sequence.number))
		finish(op)
	}
	s.sequence.number++
	s.addRecord(sequenceKey(s.sequence.number), encodeEntryID(s.sequence.last))
}

// loadSequence reads the record of the last batch. If earlier batches were lost, it returns
// the index from which the log cannot be trusted, and otherwise zero.
func (s *Store) loadSequence() (damaged raft.Index, err error) {
	records, err := s.sequenceRecords()
	if err != nil || len(records) == 0 {
		return 0, s.readError(0, err)
	}
	if s.sequence = records[len(records)-1]; len(records) == 1 {
		return 0, nil
	}
	// If the log still has the entry that was its last one before the loss, it is intact up to there.
	intact := records[0].last
	if held, err := s.holds(intact); err != nil || !held || intact.Index == 0 {
		return 0, s.readError(0, errBatchesLost)
	}
	return intact.Index + 1, nil
}

var errBatchesLost = fmt.Errorf("%w: some writes are missing although later ones are there, "+
	"because its MANIFEST or a write-ahead log is damaged", raft.ErrCorrupt)

func (s *Store) sequenceRecords() (records []sequence, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{sequencePrefix}, UpperBound: prefixEnd(sequencePrefix)})
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var record sequence
		record, err = sequenceAt(it)
		records = append(records, record)
	}
	return records, errors.Join(err, it.Close())
}

func sequenceAt(it *pebble.Iterator) (sequence, error) {
	number, payload, err := indexedRecordAt(it)
	if err != nil {
		return sequence{}, err
	}
	last, err := decodeEntryID(payload)
	return sequence{uint64(number), last}, err
}
