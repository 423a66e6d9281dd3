package gossip

import (
	"cmp"
	"fmt"
)

// Seniority alone could stop the only run that has the latest writes: an old copy of a directory may have
// taken the place of the original. So a run with an older log loses, unless a leader keeps it up to date.
// In that case the cluster works with it, and a clone that has elected itself must not stop it.
//
// Logs grow, so two runs could each see the other one ahead, or behind. Therefore a run describes its log
// only once for each copy, when it first hears from it, and then repeats that description. Neither
// decides before it has both.

// LogSummary describes the Raft log of a node.
type LogSummary struct {
	// Term and Index are those of the last entry.
	Term, Index uint64
	// Current reports whether the node leads, or has all that its leader has committed.
	Current bool
}

// compare returns +1 if the run with this log must continue, -1 if the other must, or else 0.
func (l LogSummary) compare(other LogSummary) int {
	order := cmp.Or(cmp.Compare(l.Term, other.Term), cmp.Compare(l.Index, other.Index)) // §5.4.1
	if order > 0 && other.Current || order < 0 && l.Current {
		return 0
	}
	return order
}

// logFormat has the name of a run, that of its copy, and the summary for that copy. It is sent as
// seniorityFormat is.
const logFormat = "log %s %s %d %d %t"

// encodeLogs returns the summaries for all copies.
func (v *view) encodeLogs() (texts []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, r := range v.runs {
		if l := r.ownLog; l != nil {
			texts = append(texts, fmt.Sprintf(logFormat, v.run, r.run, l.Term, l.Index, l.Current))
		}
	}
	return texts
}

// compareLogs compares the log of a copy with that of this run. The texts are those that the copy has sent.
// ok is false if the texts have no summary for this run yet. compareLogs releases v.mu while it calls v.log.
func (v *view) compareLogs(r *record, texts []string) (order int, ok bool) {
	if r.ownLog == nil {
		v.mu.Unlock() // the summary comes from Raft's loop, which may be waiting in Addresses
		summary := v.log()
		v.mu.Lock()
		r.ownLog = cmp.Or(r.ownLog, &summary) // another exchange may have been faster
	}
	for _, text := range texts {
		var from, to string
		var l LogSummary
		if _, err := fmt.Sscanf(text, logFormat, &from, &to, &l.Term, &l.Index, &l.Current); err == nil && from == r.run && to == v.run {
			return l.compare(*r.ownLog), true
		}
	}
	return 0, false
}
