package logstore

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// reclaimBytes is the minimum size of removed entries for which it is worth freeing
// space. Freeing space delays a Save for about as long as a sync takes.
const reclaimBytes = 8 << 20

// triggerReclaim triggers a check for space that can be freed. It does not block, so
// Pebble may call it.
func (s *Store) triggerReclaim() {
	select {
	case s.wake <- struct{}{}:
	default: // a check is already pending
	}
}

// reclaimInBackground frees the space of removed entries until the store is closed or has failed.
func (s *Store) reclaimInBackground() {
	for {
		select {
		case <-s.stop:
			return
		case <-s.wake:
			if err := s.reclaim(reclaimBytes); err != nil {
				s.failure.raise(err)
				return
			}
			s.removeOversizedWALs()
		}
	}
}

// reclaim frees the space of the entries before the start of the log if they take at
// least the given number of bytes. It excises them: Pebble removes table files that
// hold nothing else, and hides the removed entries in files that also hold entries of
// the log. Deleting these entries one by one or with a range tombstone would be slower,
// because Pebble would read and rewrite all of them in a merge.
func (s *Store) reclaim(least uint64) error {
	start, ok := s.settledStart()
	if !ok {
		return nil
	}
	// Entries in memtables take no disk space, and excising them would flush them
	// first.
	end := min(start, raft.Index(s.flushed.Load())) + 1
	dead := pebble.KeyRange{Start: indexKey(entryPrefix, 0), End: indexKey(entryPrefix, end)}
	size, err := s.db.EstimateDiskUsage(dead.Start, dead.End)
	if err != nil {
		return s.readError(0, err)
	}
	if size < least {
		return nil
	}
	// Excising is durable immediately, so the start of the log must be durable before
	// it. Otherwise a crash could leave a log whose first entries are missing.
	if err := s.syncEarlierBatches(); err != nil {
		return err
	}
	if err := s.db.Excise(context.Background(), dead); err != nil {
		return s.readError(0, fmt.Errorf("freeing the space of compacted entries: %w", err))
	}
	return nil
}

// settledStart returns the index of the last removed entry, and whether the store is
// usable. It waits for a batch in progress, which may be about to change that index.
func (s *Store) settledStart() (raft.Index, bool) {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.start.Load().Index, s.checkUsable() == nil
}

// noteFlush records up to which index the entries are in table files. Pebble calls it
// after a flush.
//
// Pebble may carry out an excision as a flush, whose output is the rest of an old table. That must not lower
// the index, or reclaim would skip the newer tables until the next flush, which never comes on a full disk.
func (s *Store) noteFlush(info pebble.FlushInfo) {
	for _, table := range info.Output {
		if key := table.Largest.UserKey; len(key) == indexKeySize && key[0] == entryPrefix {
			i, _ := indexOf(key)
			if table.Largest.IsExclusiveSentinel() {
				i-- // the end of a range deletion
			}
			s.flushed.Store(max(s.flushed.Load(), uint64(i)))
		}
	}
	s.triggerReclaim()
}
