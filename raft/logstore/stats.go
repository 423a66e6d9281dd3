package logstore

import (
	"sync/atomic"
	"time"

	"balsa/raft"
)

type counters struct {
	syncs, entries, bytes atomic.Uint64
}

// Stats are counters since the store was opened.
type Stats struct {
	// Syncs is the number of syncs of the log. A Save needs one.
	Syncs uint64
	// MarkerSyncs is the number of syncs of the log's tail marker.
	MarkerSyncs uint64
	// Entries is the number of entries that were passed to Save.
	Entries uint64
	// Bytes is the number of bytes written to the write-ahead log, without its framing.
	Bytes uint64
}

// syncObserver is Options.OnSync, which may be nil.
type syncObserver func(took time.Duration)

func (o syncObserver) completed(began time.Time) {
	if o != nil {
		o(time.Since(began))
	}
}

// Stats returns the store's counters.
func (s *Store) Stats() Stats {
	return Stats{
		Syncs:       s.counts.syncs.Load(),
		MarkerSyncs: s.marker.syncs.Load(),
		Entries:     s.counts.entries.Load(),
		Bytes:       s.counts.bytes.Load(),
	}
}

// Size estimates the disk space of the entries from first to last in bytes, without
// reading them. Entries that are not stored count as zero.
//
// The estimate covers table files only. It is accurate to about a block at either end
// and a few per cent. It lacks entries that Pebble has not flushed yet: up to two
// memtables. But Open flushes everything, so the result is complete before the first
// Save. A caller that adds the size of later entries to it always knows the size of the
// log.
func (s *Store) Size(first, last raft.Index) (uint64, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return 0, errClosed
	}
	first = max(first, s.start.Load().Index+1)
	last = min(last, raft.Index(s.last.Load()))
	if first > last {
		return 0, nil
	}
	size, err := s.db.EstimateDiskUsage(indexKey(entryPrefix, first), indexKey(entryPrefix, last+1))
	return size, s.readError(0, err)
}
