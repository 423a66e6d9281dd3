package torture

import (
	"fmt"
	"slices"
	"time"

	"balsa/api/load"
)

// attempt is one turn of a nemesis. Only the goroutine that injects the faults uses it.
type attempt struct {
	kind     string
	name     string // for the summary, with the nodes that it hit
	injected bool
	writes   *period
	ended    time.Time // when the nodes were last restarted, resumed or reconnected
	clients  []*worker // those that got answers before
	// resumed is the time until the writes went on although the probable leader was isolated, or 0.
	resumed time.Duration
	// isFailover is set if the answers prove that another node has taken over. Resumed writes do
	// not: a primary may only have stopped waiting for a replica.
	isFailover bool
	// keptLeader is set if the traffic between the nodes rules a failover out.
	keptLeader bool
}

// effect is a line of the summary: what a fault did, once or several times.
type effect struct {
	Fault   string `json:"fault"`
	Outcome string `json:"outcome"`
	Times   int    `json:"times"`
	// LongestMS is the longest time for which the writes stopped, or that the failover took.
	LongestMS int64 `json:"longest_ms"`
}

// The outcomes of a fault.
const (
	writesWentOn  = "writes went on"
	writesStopped = "writes stopped"
	writesEnded   = "writes did not resume"
	writesResumed = "writes resumed" // during a partition
	tookOver      = "another node took over"
)

// noticeableGap is the shortest time without writes that the summary attributes to a fault.
const noticeableGap = 250 * time.Millisecond

func (e effect) String() string {
	name, longest := e.Fault, fmt.Sprint((time.Duration(e.LongestMS) * time.Millisecond).Round(100*time.Millisecond))
	if e.Times > 1 {
		name, longest = fmt.Sprintf("%s, %d times", name, e.Times), "up to "+longest
	}
	switch e.Outcome {
	case writesStopped:
		return fmt.Sprintf("%s: %s for %s", name, e.Outcome, longest)
	case writesEnded:
		return fmt.Sprintf("%s: %s within %s", name, e.Outcome, longest)
	case tookOver, writesResumed:
		return fmt.Sprintf("%s: %s after %s", name, e.Outcome, longest)
	}
	return name + ": " + e.Outcome
}

// recordEffect adds a fault to the summary. Equal outcomes share a line, so it stays short in a
// run of hours. It returns the longest time without a write.
func (r *Run) recordEffect(f *attempt) (gap time.Duration) {
	awaitsWrite := f.writes.isOpen()
	gap = f.writes.end()
	outcome, took := writesWentOn, gap
	switch {
	case !f.injected:
		return gap
	case awaitsWrite && took >= noticeableGap:
		outcome = writesEnded
	case f.isFailover:
		outcome, took = tookOver, f.resumed
	case f.resumed > 0:
		outcome, took = writesResumed, f.resumed
	case took >= noticeableGap:
		outcome = writesStopped
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.effects, func(e effect) bool { return e.Fault == f.name && e.Outcome == outcome })
	if i < 0 {
		i, r.effects = len(r.effects), append(r.effects, effect{Fault: f.name, Outcome: outcome})
	}
	r.effects[i].Times++
	r.effects[i].LongestMS = max(r.effects[i].LongestMS, took.Milliseconds())
	r.sawFailover = r.sawFailover || f.isFailover || f.resumed > 0 && !f.keptLeader
	return gap
}

// waitUntil waits for a state, at most until a time after the beginning of a period. It also
// gives up when the clients stop working.
func (r *Run) waitUntil(reached func() bool, p *period, limit time.Duration) bool {
	for !reached() {
		if r.working.Err() != nil || time.Since(p.began) >= limit {
			return false
		}
		load.Pause(r.working, 2*time.Millisecond)
	}
	return true
}

// faultTime is how long a fault lasts unless the store needs longer to react.
func (r *Run) faultTime() time.Duration { return r.cfg.FaultInterval / 2 }

func (r *Run) awaitEndOfFault() {
	load.Pause(r.working, time.Until(r.fault.writes.began.Add(r.faultTime())))
}

// holdUntil keeps a fault until the store has reacted to it, and a little longer: an old leader
// can return stale values only after the new one has accepted writes. It waits for
// [Config.FailoverTimeout] at most. A store that has not reacted once probably never will, so the
// same kind of wait is short from then on. timedOut is set only the first time.
func (r *Run) holdUntil(reacted func() bool, p *period, kind string) (ok, timedOut bool) {
	limit := r.faultTime()
	if !r.waitedInVain[kind] {
		limit = max(limit, r.cfg.FailoverTimeout)
	}
	if !r.waitUntil(reacted, p, limit) {
		timedOut = r.working.Err() == nil && !r.waitedInVain[kind]
		r.waitedInVain[kind] = true
		return false, timedOut
	}
	r.linger()
	return true, false
}

// linger keeps a fault a little longer, and at least for its usual time.
func (r *Run) linger() {
	load.Pause(r.working, r.faultTime()/3)
	r.awaitEndOfFault()
}

// holdUntilWrite keeps a fault that spares a majority until a write has succeeded.
func (r *Run) holdUntilWrite() {
	if len(r.cluster.members) < 3 {
		r.awaitEndOfFault()
		return
	}
	p := r.writes.begin()
	defer p.end()
	r.holdUntil(p.hasWrite, p, r.fault.kind)
}
