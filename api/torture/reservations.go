package torture

import (
	"fmt"
	"slices"
)

// reservation is something that a pass does not cover. It does not change the result, so evidence that a
// fault has missed the store is never a reservation: see [Run.addProblem].
type reservation struct {
	summary string // for the line of the verdict
	details string // for a warning, together with the summary; may be empty
}

func (r reservation) String() string { return r.summary + ": " + r.details }

// reserveOnce keeps only the first reservation of a kind, so that the verdict stays short in a run
// of hours.
func (r *Run) reserveOnce(first *reservation, next reservation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first.summary == "" {
		*first = next
	}
}

// reservations returns all reservations so far. The caller holds mu.
func (r *Run) reservations() []reservation {
	all := append(slices.Clone(r.leftOut), r.lateNodes)
	if !r.leakSpoilsResult() {
		all = append(all, r.leak.reservation)
	}
	if r.lacksFailover() {
		all = append(all, reservation{summary: "no failover was seen: the store may have no leader, or the partitions may leak"})
	}
	if f := r.faults; f.Skipped > 0 {
		all = append(all, reservation{summary: fmt.Sprintf("%d of %d faults could not be injected", f.Skipped, f.Skipped+f.Injected)})
	}
	all = append(all, r.unsynced.reservations()...)
	return slices.DeleteFunc(all, func(r reservation) bool { return r.summary == "" })
}

// lacksFailover reports whether nodes were isolated, but no other one took over. The caller holds mu.
func (r *Run) lacksFailover() bool {
	return len(r.cfg.Nodes) > 1 && r.countNodeFaults()[isolation] > 0 && !r.sawFailover
}
