package pebblefs

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
)

// scriptedDB answers each call of Schedule with the next of its functions.
type scriptedDB struct {
	pebble.DBForCompaction
	answers []func() bool
}

func (db *scriptedDB) Schedule(pebble.CompactionGrantHandle) bool {
	answer := db.answers[0]
	db.answers = db.answers[1:]
	return answer()
}

func mustGrant(t *testing.T, s pebble.CompactionScheduler, want bool) pebble.CompactionGrantHandle {
	t.Helper()
	granted, handle := s.TrySchedule()
	if granted != want {
		t.Fatalf("TrySchedule() = %t, want %t", granted, want)
	}
	return handle
}

func TestSchedulerRunsOneCompactionAfterTheOther(t *testing.T) {
	s := NewScheduler()
	starts, idle := func() bool { return true }, func() bool { return false }
	asksTooLate := func() bool { mustGrant(t, s, false); return false }
	db := &scriptedDB{answers: []func() bool{starts, asksTooLate, starts, idle}}
	s.Register(2, db)
	handle := mustGrant(t, s, true)
	for _, left := range []int{3, 1, 0} {
		mustGrant(t, s, false)
		handle.Done()
		if len(db.answers) != left {
			t.Fatalf("%d calls of Schedule are left, want %d", len(db.answers), left)
		}
	}
	handle = mustGrant(t, s, true)
	s.Unregister()
	handle.Done() // would panic if it called Schedule
	mustGrant(t, s, false)
}

func TestUnregisterWaitsForSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, answer, returned := NewScheduler(), make(chan bool), make(chan struct{})
		s.Register(2, &scriptedDB{answers: []func() bool{func() bool { return <-answer }}})
		go mustGrant(t, s, true).Done()
		synctest.Wait()
		go func() { s.Unregister(); close(returned) }()
		synctest.Wait()
		select {
		case <-returned:
			t.Error("Unregister has returned during a call of Schedule")
		default:
		}
		answer <- false
		<-returned
	})
}
