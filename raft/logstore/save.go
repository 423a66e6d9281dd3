package logstore

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
)

// Save applies all the writes to the stored log, in order, as one atomic operation. It returns when the log and
// its tail marker are durable. If nothing would change, it does nothing. After an error the state of
// the disk is unknown, so all later calls return the same error.
//
// Save panics if the writes would break the log: a gap between entries, a truncation of
// compacted entries, a snapshot that is older than the start of the log or has no
// configuration, a decreasing term, or a second vote in the same term. A correct server
// never requests any of these, and a faulty one must stop before they are durable.
func (s *Store) Save(writes []raft.Write) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.checkUsable(); err != nil {
		return err
	}
	s.batch.Reset()
	pebblefs.Reserve(s.batch, batchSize(writes))
	return s.saveWithIdentity(s.Identity(), writes)
}

// The space in a batch, in bytes, for an entry in addition to its own size, and for all other records.
const (
	recordOverhead = 1 + indexKeySize + 2*binary.MaxVarintLen32
	otherRecords   = 1 << 10
)

// batchSize returns the size of a batch with the writes.
func batchSize(writes []raft.Write) int {
	size := otherRecords
	for i := range writes {
		for j := range writes[i].Entries {
			size += recordOverhead + writes[i].Entries[j].Size()
		}
	}
	return size
}

// checkUsable returns an error if the store is closed or has failed. The caller holds
// writing.
func (s *Store) checkUsable() error {
	if s.closed {
		return errClosed
	}
	return s.failure.err()
}

// saveWithIdentity adds the writes to the batch, and syncs the log and the marker in the order that marker.go
// explains. id is the store's identity afterwards.
func (s *Store) saveWithIdentity(id Identity, writes []raft.Write) error {
	before := batchState{hard: s.hard, start: *s.start.Load(), last: raft.Index(s.last.Load())}
	before.lastID = s.sequence.last
	after := before
	marked := s.marker.state()
	next := markerState{identity: id, last: marked.last}
	kept := before.last // the last of the currently stored entries that stays
	for i := range writes {
		w := &writes[i]
		if w.Reset != nil {
			s.addReset(w.Reset, w.HardState, &after)
			kept = 0
		}
		if w.TruncateFrom != 0 && w.TruncateFrom <= after.last {
			s.addTruncation(w.TruncateFrom, &after)
			kept = min(kept, after.last)
		}
		s.addEntries(w.Entries, &after)
		s.addHardState(w.HardState, &after)
		next.last = w.Marker // a batch is atomic, so the marker need not match a state between two writes
	}
	next.hard = after.hard
	s.sequence.last = after.lastID
	syncLog := func() error { return s.syncLog(before, after, kept) }

	// A copy holds only entries. So the marker must name the log's end, before and after, and change in no other way.
	atEnd := marked.last == before.lastID && next.last == after.lastID
	if entries := smallAppend(writes); len(entries) > 0 && atEnd && marked.identity == id && marked.hard == next.hard {
		return s.failed(s.marker.writeWithCopy(entries, syncLog))
	}
	if older(next.last, marked.last) {
		marked.last = next.last
		if err := s.failed(s.marker.write(marked)); err != nil {
			return err
		}
	}
	if err := syncLog(); err != nil {
		return err
	}
	return s.failed(s.marker.write(next))
}

// smallAppend returns the entries of the writes, or nil if they do not fit into a copy, or if a write removes entries.
func smallAppend(writes []raft.Write) (entries []raft.Entry) {
	size := 0
	for i := range writes {
		w := &writes[i]
		if size += encodedSize(w.Entries); size > maxCopy || w.Reset != nil || w.TruncateFrom != 0 {
			return nil
		}
		entries = append(entries, w.Entries...)
	}
	return entries
}

// failed records err, unless it is nil, as a failure of the disk. It returns the first failure of
// the store, which all later calls return, too. That may be one of another goroutine, such as
// a sync on which the caller relies.
func (s *Store) failed(err error) error {
	if err != nil {
		s.failure.record(err)
	}
	return s.failure.err()
}

// syncLog writes and syncs the batch if it is not empty. kept is the last of the previously
// stored entries that stays in the log.
func (s *Store) syncLog(before, after batchState, kept raft.Index) error {
	if s.batch.Empty() {
		return nil
	}
	if kept < before.last || after.start != before.start {
		// Readers expect every entry up to last to exist while they read, so a batch
		// that removes entries must wait for them.
		s.reading.Lock()
		defer s.reading.Unlock()
	}
	if err := s.writeBatch(pebble.Sync); err != nil {
		return err
	}
	s.hard = after.hard
	s.last.Store(uint64(after.last))
	if after.start != before.start {
		start := after.start // allocated only here, not in every Save
		s.start.Store(&start)
		s.terms.Store(onlyTermOf(start))
		s.triggerReclaim()
	}
	return nil
}

// batchState is the state of the store after the writes that are in the batch so far.
type batchState struct {
	hard  raft.HardState
	start raft.EntryID
	last  raft.Index
	// lastID is the entry at last, or zero if its term is not known.
	lastID raft.EntryID
}

// addReset removes all entries and configurations, and moves the start of the log to
// the end of a snapshot (§7). Entries at or before the start need not be deleted.
func (s *Store) addReset(snapshot *raft.Snapshot, hs raft.HardState, x *batchState) {
	start, c := snapshot.Last, snapshot.Configuration
	switch {
	case start.Index < x.start.Index || start.Index == 0 || start.Term == 0:
		panic(fmt.Sprintf("logstore: snapshot up to entry %s for a log that is compacted up to %s", start, x.start))
	case start.Term > hs.CurrentTerm:
		panic(fmt.Sprintf("logstore: snapshot up to entry %s written in term %d", start, hs.CurrentTerm))
	case c.Index == 0 || c.Index > start.Index:
		panic(fmt.Sprintf("logstore: snapshot up to entry %s with the configuration of entry %d", start, c.Index))
	}
	if start.Index < x.last {
		s.addRangeDeletion(entryPrefix, start.Index+1, x.last+1)
	}
	s.addRangeDeletion(configurationPrefix, 0, x.last+1)
	s.addRecord(startKey, encodeEntryID(start))
	s.addRecord(termsKey, nil) // the snapshot may belong to another history
	s.addRecord(indexKey(configurationPrefix, c.Index), c.Configuration.Encode())
	x.start, x.last = start, start.Index
	x.lastID = start
}

// addTruncation removes the entries with index from and above.
func (s *Store) addTruncation(from raft.Index, x *batchState) {
	if from <= x.start.Index {
		panic(fmt.Sprintf("logstore: truncation from entry %d of a log that is compacted up to %d", from, x.start.Index))
	}
	s.addRangeDeletion(entryPrefix, from, x.last+1)
	s.addRangeDeletion(configurationPrefix, from, x.last+1)
	x.last = from - 1
	x.lastID = raft.EntryID{}
}

// addRangeDeletion removes the keys with a prefix and an index from first up to, but
// not including, end.
func (s *Store) addRangeDeletion(prefix byte, first, end raft.Index) {
	op := s.batch.DeleteRangeDeferred(indexKeySize, indexKeySize)
	putIndexKey(op.Key, prefix, first)
	putIndexKey(op.Value, prefix, end)
	finish(op)
}

// addEntries appends entries in their encoded form.
func (s *Store) addEntries(entries []raft.Entry, x *batchState) {
	for i := range entries {
		e := &entries[i]
		if e.Index != x.last+1 {
			panic(fmt.Sprintf("logstore: entry %d written after entry %d", e.Index, x.last))
		}
		s.addEntry(e)
		if e.Kind == raft.EntryConfiguration {
			s.addRecord(indexKey(configurationPrefix, e.Index), e.Data)
		}
		x.last = e.Index
		x.lastID = e.ID()
		s.counts.entries.Add(1)
	}
}

func (s *Store) addEntry(e *raft.Entry) {
	op := s.batch.SetDeferred(indexKeySize, e.Size())
	putIndexKey(op.Key, entryPrefix, e.Index)
	copy(op.Value, e.Encoded())
	finish(op)
}

// addHardState stores the hard state if it has changed.
func (s *Store) addHardState(hs raft.HardState, x *batchState) {
	if hs == x.hard {
		return
	}
	if hs.CurrentTerm < x.hard.CurrentTerm {
		panic(fmt.Sprintf("logstore: term %d written after term %d", hs.CurrentTerm, x.hard.CurrentTerm))
	}
	if hs.CurrentTerm == x.hard.CurrentTerm && x.hard.VotedFor != raft.None && hs.VotedFor != x.hard.VotedFor {
		panic(fmt.Sprintf("logstore: vote for %s in term %d written after a vote for %s",
			hs.VotedFor, hs.CurrentTerm, x.hard.VotedFor))
	}
	s.addRecord(hardStateKey, encodeHardState(hs))
	x.hard = hs
}

func (s *Store) addRecord(key, payload []byte) {
	value := appendChecksum(key, payload)
	op := s.batch.SetDeferred(len(key), len(value))
	copy(op.Key, key)
	copy(op.Value, value)
	finish(op)
}

// finish completes a deferred operation. This can only fail for an indexed batch, which
// s.batch is not.
func finish(op *pebble.DeferredBatchOp) {
	if err := op.Finish(); err != nil {
		panic(fmt.Sprintf("logstore: %v", err))
	}
}

// writeBatch writes the batch atomically and, with pebble.Sync, syncs it. Pebble calls that a commit, but
// it does not commit an entry: only the core can do that.
func (s *Store) writeBatch(o *pebble.WriteOptions) error {
	s.addSequence()
	size, began := s.batch.Len(), time.Now()
	if err := s.failed(s.batch.Commit(o)); err != nil { // Pebble does not return every failure: see failure.go
		return err
	}
	if o.Sync {
		s.countSync(began)
	}
	s.counts.bytes.Add(uint64(size))
	if size > 2*s.memTableBytes {
		return s.flush()
	}
	return nil
}

// flush writes the memtables to disk and waits for that. A flush copies each entry four times, so
// the next batch must not add to a large one. Pebble's own Flush never returns if the disk fails.
func (s *Store) flush() error {
	s.batch.Reset()
	flushed, err := s.db.AsyncFlush()
	if err == nil {
		select {
		case <-flushed:
		case <-s.failure.failed:
		}
	}
	return s.failed(err)
}

// syncEarlierBatches makes the batches durable that were written without a sync.
func (s *Store) syncEarlierBatches() error {
	began := time.Now()
	if err := s.failed(s.db.LogData(nil, pebble.Sync)); err != nil {
		return err
	}
	s.countSync(began)
	return nil
}

func (s *Store) countSync(began time.Time) {
	s.counts.syncs.Add(1)
	s.onSync.completed(began)
}
