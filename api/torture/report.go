package torture

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
)

// Report is the result of a run.
type Report struct {
	Workload string
	// Counts are the clients' requests. In the history, a list or a transaction is one operation
	// for each key, and each key that may expire has a deletion that no client has sent.
	load.Counts
	// Checked is the number of the history's operations that were checked, including stale reads.
	// It excludes those whose result gives no information.
	Checked int
	// LongestGap is the longest time without a successful write.
	LongestGap time.Duration
	// LastError is the most recent error of an operation, or nil.
	LastError error
	// Leaders is the number of leaderships that were observed.
	Leaders int
	// Faults counts the faults of [Config.Nemesis] and [Config.Faults]. It is nil if none
	// were requested.
	Faults *Faults
	// NodeFaults counts the injected faults of [Config.Faults] by kind.
	NodeFaults map[string]int
	// Covered counts the reads, writes and keys of the complete history.
	Covered history.Coverage
	// OldKeyReads is the number of successful reads of keys that the workload had left.
	OldKeyReads int
	// Verdict is the result for all keys, or for a key with the worst result.
	Verdict history.Verdict
	// Violations describes the violations, such as a key that is not linearizable, a
	// lost increment or a duplicate element. Those of the Verdict's key come first.
	Violations []string
	// Inconclusive describes what could not be checked, and why. That includes a fault that has missed the store.
	Inconclusive []string
	// Reservations says what a pass does not cover, such as a fault that was not possible, or a
	// directory that the store has not synced. [Report.Err] ignores them.
	Reservations []string
	// History contains the operations for a timeline of the verdict, not the complete
	// history: those on the key with the worst result or, if all keys are correct, on
	// the keys that were checked last.
	History history.History

	worst     severity // of all keys so far
	tally     tally
	effects   []effect
	warnings  []string
	lostFiles fileNames
}

// Faults are the numbers of faults by result.
type Faults struct {
	Injected int `json:"injected"`
	Skipped  int `json:"skipped"` // because the nemesis failed, although it had worked before
}

func (f Faults) String() string {
	if f.Skipped == 0 {
		return fmt.Sprintf("faults injected: %d", f.Injected)
	}
	return fmt.Sprintf("faults injected: %d, skipped: %d; with a longer --fault-interval, a killed process has more time to restart", f.Injected, f.Skipped)
}

// severity orders the possible results of a key.
type severity int

const (
	good severity = iota
	inconclusive
	violated
	notLinearizable // a violation that a few operations prove
)

// The errors of [Report.Err].
var (
	ErrViolated     = errors.New("the store violated its guarantees")
	ErrInconclusive = errors.New("the result is inconclusive")
)

// Err returns nil only if everything was checked and there is no violation. Otherwise
// it returns [ErrViolated] or [ErrInconclusive] with the reason.
func (r Report) Err() error {
	switch {
	case len(r.Violations) > 0:
		return fmt.Errorf("%w: %s", ErrViolated, strings.Join(r.Violations, "; "))
	case len(r.Inconclusive) > 0:
		return fmt.Errorf("%w: %s", ErrInconclusive, strings.Join(r.Inconclusive, "; "))
	case r.OK == 0:
		return fmt.Errorf("%w: no operation succeeded, of %d", ErrInconclusive, r.Operations)
	}
	return nil
}

// add adds the result of one key. The history and the verdict of the report come from
// a key with the worst result. If several keys are not linearizable, add picks the key with the fewest operations, as
// [history.Check] does.
func (r *Report) add(operations []history.Operation, v history.Verdict, violations, unclear []string) {
	found := good
	switch {
	case v.Result == history.NotLinearizable:
		found = notLinearizable
	case len(violations) > 0:
		found = violated
	case len(unclear) > 0:
		found = inconclusive
	}
	isWorst := found > r.worst || found == notLinearizable && cmp.Or(cmp.Compare(v.AtKey, r.Verdict.AtKey), cmp.Compare(v.Key, r.Verdict.Key)) < 0
	if isWorst {
		r.Violations = firstFindings(violations, r.Violations)
	} else {
		r.Violations = firstFindings(r.Violations, violations)
	}
	r.Inconclusive = firstFindings(r.Inconclusive, unclear)
	switch {
	case isWorst:
		r.worst, r.Verdict, r.History.Operations = found, v, operations
	case r.worst == good && len(r.History.Operations) < maxKeptOperations:
		r.History.Operations = append(r.History.Operations, operations...)
	case r.worst == good && len(operations) > 0:
		r.History.Operations = operations
	}
	r.Verdict.Checked = r.Checked
}

// firstFindings joins lists of findings, without repetitions and up to the limit.
func firstFindings(lists ...[]string) (first []string) {
	for _, text := range slices.Concat(lists...) {
		if len(first) < maxFindings && !slices.Contains(first, text) {
			first = append(first, text)
		}
	}
	return first
}

// String returns a summary of a few lines. It begins with the violations, if there are any.
func (r Report) String() string {
	gap := fmt.Sprintf("longest time without a successful write: %v", r.LongestGap.Round(time.Millisecond))
	if r.Leaders > 0 {
		gap = fmt.Sprintf("leaders seen: %d; %s", r.Leaders, gap)
	}
	lines := append(r.describeCounts(), gap)
	if r.Faults != nil {
		lines = append(lines, r.Faults.String()+r.describeNodeFaults())
	}
	for _, e := range r.effects {
		lines = append(lines, "  "+e.String())
	}
	if len(r.lostFiles.examples) > 0 {
		lines = append(lines, lostFilesPrefix+r.lostFiles.String())
	}
	for _, text := range r.warnings {
		lines = append(lines, "warning: "+text)
	}
	if r.LastError != nil {
		lines = append(lines, fmt.Sprintf("the last error: %v", r.LastError))
	}
	if r.Err() == nil {
		if r.Faults == nil {
			lines = append(lines, "faults injected: none by this run")
		}
		lines = append(lines, fmt.Sprintf("covered: %v; reads of old keys: %d", r.Covered, r.OldKeyReads))
		verdict := append([]string{fmt.Sprintf("linearizable, no lost writes; operations checked: %d", r.Checked)}, r.Reservations...)
		return strings.Join(append(lines, strings.Join(verdict, "; ")), "\n")
	}
	return strings.Join(slices.Concat(r.Violations, lines, r.Inconclusive), "\n")
}

func (r Report) describeNodeFaults() string {
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(r.NodeFaults)) {
		counts = append(counts, fmt.Sprintf("%d %s", r.NodeFaults[kind], kind))
	}
	if len(counts) == 0 {
		return ""
	}
	if r.NodeFaults[isolation] == 0 {
		counts = append(counts, "no "+isolation)
	}
	return " (" + strings.Join(counts, ", ") + ")"
}

// MarshalJSON implements [json.Marshaler]. It omits the history.
func (r Report) MarshalJSON() ([]byte, error) {
	verdict := "passed"
	if err := r.Err(); errors.Is(err, ErrViolated) {
		verdict = "violated"
	} else if err != nil {
		verdict = "undecided"
	}
	warnings := slices.Clone(r.warnings)
	for _, text := range r.Reservations {
		if !slices.ContainsFunc(r.warnings, func(warning string) bool { return strings.HasPrefix(warning, text) }) {
			warnings = append(warnings, text)
		}
	}
	lastError := ""
	if r.LastError != nil {
		lastError = r.LastError.Error()
	}
	return json.Marshal(struct {
		Workload string `json:"workload"`
		load.Counts
		Recorded     int              `json:"recorded"`
		Tally        tally            `json:"history"`
		Judged       int              `json:"judged"`
		LongestGapMS int64            `json:"longest_gap_ms"`
		Leaders      int              `json:"leaders"`
		Faults       *Faults          `json:"faults,omitempty"`
		NodeFaults   map[string]int   `json:"node_faults,omitempty"`
		Effects      []effect         `json:"effects,omitempty"`
		Warnings     []string         `json:"warnings,omitempty"`
		LostFiles    []string         `json:"lost_files,omitempty"`
		Covered      history.Coverage `json:"covered"`
		OldKeyReads  int              `json:"old_key_reads"`
		Verdict      string           `json:"result"`
		Violations   []string         `json:"violations,omitempty"`
		Inconclusive []string         `json:"inconclusive,omitempty"`
		LastError    string           `json:"last_error,omitempty"`
	}{
		r.Workload, r.Counts, r.tally.All.Operations, r.tally, r.Checked, r.LongestGap.Milliseconds(), r.Leaders, r.Faults, r.NodeFaults,
		r.effects, warnings, r.lostFiles.examples, r.Covered, r.OldKeyReads,
		verdict, r.Violations, r.Inconclusive, lastError,
	})
}
