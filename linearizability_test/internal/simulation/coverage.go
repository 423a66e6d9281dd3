package simulation

import (
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
)

// Coverage counts the events of a run, to show what was tested.
type Coverage struct {
	crashes, crashesAtWrite, crashesInSave, blackouts, stops    atomic.Int64
	diskFailures, failuresInReceived                            atomic.Int64
	partitions, stalls, transfers, changes, leaderChanges       atomic.Int64
	aimedFaults, recalls                                        atomic.Int64 // faults at an event, and former leaders that were made to lead again
	heldMessages                                                atomic.Int64
	snapshots, resumedSnapshots, brokenSnapshots, statesChecked atomic.Int64
	answered, operations, entries, acknowledged, runs, leaks    atomic.Int64
	repeated, copies                                            atomic.Int64 // requests sent again, and copies of requests in the log
	transactions, conflicts                                     atomic.Int64 // responses to transactions, and failed comparisons
	watchesChecked, sessionsChecked, backupsChecked             atomic.Int64
	renewals, overwritten, expired                              atomic.Int64 // of expiring keys
	openWrites                                                  atomic.Int64 // that open_writes.go has sent

	// These count how open writes have ended, unless a leader has answered them.
	writesOfDeposed, writesDropped, writesTimedOut, writesStopped, writesInSnapshot atomic.Int64
}

// Add adds the counters of another run.
func (s *Coverage) Add(other *Coverage) {
	s.each(other, func(_ string, mine, theirs *atomic.Int64) { mine.Add(theirs.Load()) })
}

// each calls visit for each counter of both values.
func (s *Coverage) each(other *Coverage, visit func(name string, mine, theirs *atomic.Int64)) {
	mine, theirs := reflect.ValueOf(s).Elem(), reflect.ValueOf(other).Elem()
	for i := range mine.NumField() {
		visit(mine.Type().Field(i).Name,
			(*atomic.Int64)(mine.Field(i).Addr().UnsafePointer()), (*atomic.Int64)(theirs.Field(i).Addr().UnsafePointer()))
	}
}

func (s *Coverage) String() string {
	var text []string
	s.each(s, func(name string, mine, _ *atomic.Int64) { text = append(text, fmt.Sprintf("%s %d", name, mine.Load())) })
	return strings.Join(text, ", ")
}

// Summary describes the main events in a sentence.
func (s *Coverage) Summary() string {
	return fmt.Sprintf("%d operations, %d changes of leader, %d power failures, %d snapshots installed; %d watches, %d sessions and %d backups checked",
		s.operations.Load(), s.leaderChanges.Load(), s.crashes.Load(), s.snapshots.Load(),
		s.watchesChecked.Load(), s.sessionsChecked.Load(), s.backupsChecked.Load())
}

// Missing returns the events that never occurred but should have.
func (s *Coverage) Missing() []string {
	var lacking []string
	for what, n := range map[string]int64{
		"crashes that hit a write":              min(s.crashesAtWrite.Load(), s.crashesInSave.Load()),
		"faults at an event":                    s.aimedFaults.Load(),
		"former leaders elected":                s.recalls.Load(),
		"messages held back":                    s.heldMessages.Load(),
		"snapshots installed":                   s.snapshots.Load(),
		"disk errors in a snapshot":             s.failuresInReceived.Load(),
		"changes of leader":                     s.leaderChanges.Load(),
		"membership changes":                    s.changes.Load(),
		"disk failures":                         s.diskFailures.Load(),
		"states compared":                       s.statesChecked.Load(),
		"watches checked":                       s.watchesChecked.Load(),
		"partitions":                            s.partitions.Load(),
		"acknowledged writes checked":           s.acknowledged.Load(),
		"repeated requests in the log":          min(s.repeated.Load(), s.copies.Load()),
		"transactions":                          min(s.transactions.Load(), s.conflicts.Load()),
		"expired keys":                          min(s.renewals.Load(), s.overwritten.Load(), s.expired.Load()),
		"writes that a successor has committed": s.writesOfDeposed.Load(),
		"dropped writes":                        s.writesDropped.Load(),
		"writes that have timed out":            s.writesTimedOut.Load(),
		"writes that a stop has ended":          s.writesStopped.Load(),
		"writes that a snapshot has ended":      s.writesInSnapshot.Load(),
	} {
		if n == 0 {
			lacking = append(lacking, what)
		}
	}
	return lacking
}
