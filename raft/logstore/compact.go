package logstore

import (
	"cmp"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Compact removes the entries up to and including last, whose effects the state machine
// has on disk (§7). The store keeps the ID of the last removed entry, which the next
// AppendEntries is checked against, and the configuration in force there. If the log
// already begins after that entry, Compact does nothing.
//
// Compact moves the start of the log, and deletes a range, so its time depends only on the
// number of terms. The removed entries are never read again. Those that are in table files
// keep their space until reclaim frees it.
// Compact does not wait for the disk: until the next sync of the log, a crash may undo the
// compaction, but only as a whole.
//
// Compact panics if the log does not hold the entry: the caller has confused two logs,
// or compacts entries that were never stored.
func (s *Store) Compact(last raft.EntryID) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.checkUsable(); err != nil {
		return err
	}
	start := *s.start.Load()
	if last.Index < start.Index || last == start {
		return nil
	}
	held, err := s.holds(last)
	if err != nil {
		return s.recordDamage(err)
	}
	if !held {
		panic(fmt.Sprintf("logstore: compaction up to entry %s, which the log of entries %d to %d does not hold", last, start.Index+1, s.last.Load()))
	}
	oldest, inForce, err := s.configurationsUpTo(last.Index)
	if err != nil {
		return err
	}

	s.batch.Reset()
	s.addRecord(startKey, encodeEntryID(last))
	terms := s.addTerms(start, last)
	if oldest < inForce {
		// From zero, so that the tables with these deletions overlap. Otherwise Pebble would never merge them.
		s.addRangeDeletion(configurationPrefix, 0, inForce)
	}
	// Entries that are only in memtables are deleted, so that a flush does not write them
	// to disk.
	if first := max(start.Index, raft.Index(s.flushed.Load())) + 1; first <= last.Index {
		s.addRangeDeletion(entryPrefix, first, last.Index+1)
	}
	// Readers must learn the new start before they miss the entries: see Entries.
	s.start.Store(&last)
	if err := s.writeBatch(pebble.NoSync); err != nil {
		return err
	}
	s.terms.Store(terms)
	s.triggerReclaim()
	return nil
}

// holds reports whether the log has an entry with this index and term, or begins
// directly after it. The caller holds writing.
func (s *Store) holds(id raft.EntryID) (bool, error) {
	start := *s.start.Load()
	if id.Index <= start.Index || id.Index > raft.Index(s.last.Load()) {
		return id == start, nil
	}
	e, err := s.readEntries(id.Index, id.Index, 0)
	if err != nil {
		return false, err
	}
	return e[0].Term == id.Term, nil
}

// configurationsUpTo returns the indexes of the oldest stored configuration and of the
// one in force at index i.
func (s *Store) configurationsUpTo(i raft.Index) (oldest, inForce raft.Index, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: []byte{configurationPrefix}, UpperBound: indexKey(configurationPrefix, i+1),
	})
	if err != nil {
		return 0, 0, s.readError(0, err)
	}
	defer it.Close()
	if it.First() {
		oldest, err = indexOf(it.Key())
	}
	if err == nil && it.Last() {
		inForce, err = indexOf(it.Key())
	}
	if err = cmp.Or(err, it.Error()); err == nil && inForce == 0 {
		err = fmt.Errorf("%w: no configuration is stored for entry %d or before", raft.ErrCorrupt, i)
	}
	return oldest, inForce, s.readError(0, err)
}
