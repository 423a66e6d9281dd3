package torture

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"balsa/api/load"
)

// leak is a connection between two nodes that passes no proxy, so that a fault of the network cannot cut it.
type leak struct {
	reservation
	// lasts is set if the connection has stayed open for leakTime.
	lasts bool
}

// leakTime is how long a connection must stay open to show that a fault has missed. Some stores open brief ones that
// do not carry the log, such as those of balsa's gossip.
const leakTime = 2 * time.Second

// lookForLeak looks for a leak of one node, or between two, while a fault is in effect. Only the goroutine that injects
// the faults sets r.leak, so it can read it without the mutex.
func (r *Run) lookForLeak(members []*member) {
	if r.leak.lasts {
		return
	}
	owners := socketOwners(r.cluster.groups())
	var direct []socket
	for s, owner := range owners {
		other := owners[socket{s.remote, s.local}]
		if owner == members[0].id && other != 0 && other != owner && (len(members) == 1 || other == members[1].id) {
			direct = append(direct, s)
		}
	}
	if len(direct) == 0 {
		return
	}
	example, began := direct[0], time.Now()
	for len(direct) > 0 && time.Since(began) < leakTime && r.working.Err() == nil {
		example = direct[0]
		load.Pause(r.working, leakTime/10)
		open := socketOwners(r.cluster.groups())
		direct = slices.DeleteFunc(direct, func(s socket) bool { return open[s] == 0 })
	}
	details := fmt.Sprintf("node %d still had a direct connection to node %d, at %s; "+
		"let the nodes reach each other only at {proxy} and {gossip-proxy}, or leave partitions out of --faults",
		members[0].id, owners[socket{example.remote, example.local}],
		r.cluster.placeholders.describePort(example.local, example.remote))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leak = leak{reservation{"the partition leaks", details}, len(direct) > 0 && time.Since(began) >= leakTime}
}

// leakSpoilsResult reports whether a leak shows that a fault has missed. A brief one does only if no failover proves
// that the partitions were effective. The caller holds mu.
func (r *Run) leakSpoilsResult() bool {
	return r.leak.lasts || r.leak.summary != "" && r.lacksFailover()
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
		return fmt.Sprintf("%v; the likely cause is that %s", err, r.leak.summary)
	}
	return err.Error() + problem.advice
}
