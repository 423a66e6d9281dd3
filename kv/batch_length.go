package kv

import (
	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
)

const (
	// maxBatchChanges limits the changes that Apply makes in one batch. A change needs ten times as
	// much memory as the shortest write of a transaction has bytes, so a limit on the size of the
	// entries is not enough.
	maxBatchChanges = 8192
	// maxBatchUpdates limits the new values that a batch keeps, each of up to DefaultMaxValue bytes.
	maxBatchUpdates = 8
	// leastTxnWrite is the size of that write: its length, its kind, and a key of one byte.
	leastTxnWrite = 4 + 1 + 2 + 1
)

// batchLength returns how many of the entries fit into one batch. That is at least one.
func batchLength(entries []raft.Entry) int {
	changes := 0
	for i := range entries {
		if changes += mostChanges(entries[i].Data); changes > maxBatchChanges {
			return i
		}
	}
	return len(entries)
}

// mostChanges returns an upper bound for the keys that an encoded command writes. An update counts as many, because
// the batch keeps its new value, which can be far longer than the entry.
func mostChanges(encoded []byte) int {
	switch rest := skipPrefixes(encoded); {
	case kindOf(rest) == commandTransaction:
		return min(len(rest)/leastTxnWrite, MaxTxnSteps)
	case kindOf(rest).updates():
		return maxBatchChanges / maxBatchUpdates
	}
	return 1
}

// searches reports whether an entry may end sessions, and so has to find their keys in the
// store. Everything before it must have been committed: a key can be written in the same call
// of Apply.
func searches(e *raft.Entry) bool {
	if e.Kind != raft.EntryCommand {
		return false
	}
	kind := kindOf(e.Data)
	return kind == commandCloseSession || kind == commandAdvanceClock || kind == commandAdvanceInTerm
}

// newBatch returns an empty batch with about enough space for the effects of the entries.
func (s *State) newBatch(entries []raft.Entry) *pebble.Batch {
	size := 1 << 10
	for i := range entries {
		size += entries[i].Size()
	}
	batch := s.db.NewBatch()
	pebblefs.Reserve(batch, size+size/16)
	return batch
}
