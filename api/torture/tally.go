package torture

import (
	"fmt"
	"strings"

	"balsa/api/load"
	"balsa/kv/history"
)

// tally explains why the numbers of requests, recorded operations and checked operations differ.
type tally struct {
	All     origins `json:"all"`
	Unknown origins `json:"unknown"`
	// StaleReads are part of [Report.Checked], but the next two are not.
	StaleReads      int `json:"stale_reads"`
	WithoutEffect   int `json:"without_effect"`
	UnansweredReads int `json:"unanswered_reads"`
}

// origins counts the recorded operations, and the reasons why their number differs from the number of requests.
type origins struct {
	Operations  int `json:"operations"`
	FurtherKeys int `json:"further_keys"`      // see worker.send
	Expiries    int `json:"possible_expiries"` // see worker.mayExpire
	// Unrecorded is the number of requests without an operation, such as those that open a session.
	Unrecorded int `json:"unrecorded_requests"`
}

// count adds a key's history to the report's counts. The totals must match a later check of the recorded history.
func (r *Report) count(k *key, h history.History) {
	keys := r.Covered.Keys
	if r.Covered.Add(h); k.old != nil {
		r.Covered.Keys = keys // an old key has already been counted
	}
	t := &r.tally
	t.All.FurtherKeys += int(k.furtherKeys.Load())
	t.Unknown.FurtherKeys += int(k.furtherUnknown.Load())
	for _, op := range h.Operations {
		isExpiry := k.workload.expires && op.Input.Kind == history.Delete
		if t.All.add(isExpiry); op.Output.Outcome == history.Unknown {
			t.Unknown.add(isExpiry)
		}
		switch {
		case op.Output.Outcome == history.Failed:
			t.WithoutEffect++
		case op.Output.Outcome == history.Unknown && isRead(op.Input):
			t.UnansweredReads++
		case op.Input.Kind == history.StaleGet:
			t.StaleReads++
			r.Checked++
		default:
			r.Checked++
		}
	}
	r.Verdict.Checked = r.Checked
}

func (o *origins) add(isExpiry bool) {
	if o.Operations++; isExpiry {
		o.Expiries++
	}
}

// countUnrecorded counts the requests that have not reached the checker.
func (t *tally) countUnrecorded(requests load.Counts) {
	t.All.Unrecorded = requests.Operations - t.All.recordedRequests()
	t.Unknown.Unrecorded = requests.Unknown - t.Unknown.recordedRequests()
}

func (o origins) recordedRequests() int { return o.Operations - o.FurtherKeys - o.Expiries }

func (o origins) String() string {
	return equation(o.Operations, term{o.recordedRequests() + o.Unrecorded, "of the clients"},
		term{o.FurtherKeys, "further keys in lists and transactions"},
		term{o.Expiries, "possible expiries"},
		term{-o.Unrecorded, "not recorded (sessions, discarded keys)"})
}

// describeCounts returns the lines of the summary that lead from the requests to the checked operations.
func (r Report) describeCounts() []string {
	t := r.tally
	lines := []string{fmt.Sprintf("operations: %d, of which %d ok, %d in conflict, %d failed, %d with unknown outcome",
		r.Operations, r.OK, r.Conflicts, r.Failed, r.Unknown)}
	lines = append(lines, "in the history: "+equation(t.All.Operations, term{r.Checked, "checked"},
		term{t.WithoutEffect, "without effect"},
		term{t.UnansweredReads, "unanswered reads"}))
	if t.StaleReads > 0 {
		lines = append(lines, "  checked: "+equation(r.Checked, term{r.Checked - t.StaleReads, "for linearizability"}, term{t.StaleReads, "stale reads"}))
	}
	if t.All.Operations != r.Operations {
		lines = append(lines, fmt.Sprint("  by origin: ", t.All))
	}
	if t.Unknown.Operations != r.Unknown {
		lines = append(lines, fmt.Sprint("  with unknown outcome: ", t.Unknown))
	}
	return lines
}

type term struct {
	n    int
	name string
}

// equation returns a text such as "7 = 5 checked + 2 without effect". It omits further terms that are 0.
func equation(total int, first term, further ...term) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d = %d %s", total, first.n, first.name)
	for _, t := range further {
		if t.n > 0 {
			fmt.Fprintf(&text, " + %d %s", t.n, t.name)
		} else if t.n < 0 {
			fmt.Fprintf(&text, " - %d %s", -t.n, t.name)
		}
	}
	return text.String()
}
