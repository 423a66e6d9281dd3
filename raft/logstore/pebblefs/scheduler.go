package pebblefs

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// NewScheduler returns a scheduler that runs the compactions of one store, one after the other.
// Pebble's own does the same by default, but wakes up ten times per second to see whether more
// may run at the same time. Each call of pebble.Open needs a new one.
func NewScheduler() pebble.CompactionScheduler { return &scheduler{} }

// scheduler is also the handle of the compaction that runs.
type scheduler struct {
	db    pebble.DBForCompaction
	calls sync.WaitGroup // of db

	mu      sync.Mutex // not held during calls of db, which calls TrySchedule with its own lock
	running bool
	refused bool // a compaction may be waiting
	closed  bool
}

// Register implements [pebble.CompactionScheduler].
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements [pebble.CompactionScheduler].
func (s *scheduler) Unregister() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.calls.Wait()
}

// TrySchedule implements [pebble.CompactionScheduler]. After a refusal, Pebble does not ask
// again: it waits for Done to call Schedule.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running || s.closed {
		s.refused = true
		return false, nil
	}
	s.running = true
	return true, s
}

// Done implements [pebble.CompactionGrantHandle]. It starts the next compaction, if one waits.
func (s *scheduler) Done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.closed {
		s.refused = false
		s.calls.Add(1)
		s.mu.Unlock()
		started := s.db.Schedule(s)
		s.calls.Done()
		s.mu.Lock()
		if started {
			return
		}
		if !s.refused { // or else one has begun to wait since Schedule looked
			break
		}
	}
	s.running = false
}

// The other methods let a scheduler adapt to the load, which this one does not.

func (*scheduler) UpdateGetAllowedWithoutPermission()                {}
func (*scheduler) Started()                                          {}
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}
