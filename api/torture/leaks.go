package torture

import (
	"errors"
	"fmt"
)

// lookForLeak adds a reservation if a node has a connection to another that passes no proxy. Only
// the goroutine that injects the faults sets r.leak, so it can read it without the mutex.
func (r *Run) lookForLeak(m *member) {
	if r.leak.summary != "" {
		return
	}
	owners := socketOwners(r.cluster.groups())
	for s, owner := range owners {
		if other := owners[socket{s.remote, s.local}]; owner == m.id && other != 0 && other != m.id {
			r.reserveOnce(&r.leak, reservation{"the partition leaks", fmt.Sprintf(
				"node %d still had a direct connection to node %d, at %s; let the nodes reach each other only at {proxy} and {gossip-proxy}, or leave partitions out of --faults",
				m.id, other, r.cluster.placeholders.describePort(s.local, s.remote))})
			return
		}
	}
}

// networkProblem is a reason why a fault of the network leaves no result.
type networkProblem struct {
	error
	advice string // continues the sentence, unless a leak is the cause
}

func (p networkProblem) Unwrap() error { return p.error }

// errNothingCut means that a fault of the network had no effect.
var errNothingCut = errors.New("cut no connection")

func nothingCut(fault string) error {
	return networkProblem{fmt.Errorf("%s %w", fault, errNothingCut), "; the nodes must reach each other at their {proxy} addresses"}
}

// explain describes an error for the report, and not earlier, because only a later partition may
// find the leak. The caller holds mu, or the faults have ended.
func (r *Run) explain(err error) string {
	problem, ok := errors.AsType[networkProblem](err)
	switch {
	case !ok:
		return err.Error()
	case r.leak.summary != "":
		return fmt.Sprintf("%v; the likely cause is that %s, as the warning describes", err, r.leak.summary)
	}
	return err.Error() + problem.advice
}
