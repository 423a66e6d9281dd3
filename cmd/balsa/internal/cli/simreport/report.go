package simreport

import (
	"fmt"
	"io"
	"maps"
	"reflect"
	"strings"
	"unicode"

	"balsa/cmd/internal/checking"
	"balsa/cmd/internal/english"
	"balsa/cmd/internal/shell"
	"balsa/raft/sim"
)

// simReport is the result of balsa sim: of a single run, or of a hunt.
type simReport struct {
	Seed     *uint64 `json:"seed,omitempty"`
	Scenario string  `json:"scenario,omitempty"`
	Nodes    int     `json:"nodes,omitempty"`
	Outcome  outcome `json:"result"`
	Rule     string  `json:"rule,omitempty"`
	Detail   string  `json:"detail,omitempty"`
	At       string  `json:"at_tick,omitempty"`
	// Hash covers all events of the run. Ending consists of the hash of the final state and
	// the result, as in the last line of a scenario. Expected is that line of the scenario
	// being replayed.
	Hash     string `json:"hash,omitempty"`
	Ending   string `json:"ending,omitempty"`
	Expected string `json:"expected_ending,omitempty"`
	// Replay is the command that prints a trace of the run. If a hunt has simplified the
	// run, Found is the command for the original one.
	Replay string `json:"replay,omitempty"`
	Found  string `json:"original_replay,omitempty"`
	// Recorded is the file of the scenario. If the scenario was shrunk, it has Actions
	// actions now, and had ShrunkFrom before.
	Recorded   string `json:"recorded,omitempty"`
	Actions    int    `json:"actions,omitempty"`
	ShrunkFrom int    `json:"shrunk_from,omitempty"`
	// Lab is a link to a short run in the lab that violates the same rule.
	Lab        string         `json:"lab,omitempty"`
	Hunt       *huntReport    `json:"hunt,omitempty"`
	Statistics map[string]any `json:"statistics,omitempty"`

	statistics sim.Statistics
	traceEnd   string
	broken     *sim.Guarantee
}

// outcome is the result of a run.
type outcome string

const (
	outcomeClean     outcome = "clean"
	outcomeViolation outcome = "violation"
	outcomeDifferent outcome = "different" // a scenario did not end as recorded
)

// fill adds the result of a run.
func (r *simReport) fill(result sim.Result, violation *sim.Violation) {
	r.Nodes = result.Nodes
	if r.Hunt == nil { // the statistics of a hunt cover all its runs
		r.statistics = result.Statistics
	}
	r.Hash = fmt.Sprintf("%016x", result.Hash)
	r.Outcome = outcomeClean
	var err error
	if violation != nil {
		err = violation
		r.Outcome, r.Rule, r.Detail, r.At = outcomeViolation, violation.Rule, violation.Detail, violation.At.String()
		r.traceEnd = violation.Trace
		r.broken = violation.Broken
	}
	r.Ending = sim.EndingOf(result, err).String()
}

// print prints a report. It returns an error unless the outcome is clean.
func (s *Simulation) print(r simReport) error {
	out := s.Out
	if s.Record == "-" {
		out = s.Errs // the scenario goes to standard output
	}
	if s.JSON {
		r.Statistics = numbers(reflect.ValueOf(r.statistics)).(map[string]any)
		if err := checking.PrintJSON(out, r); err != nil {
			return err
		}
	} else if _, err := io.WriteString(out, s.text(r)); err != nil {
		return err
	}
	switch r.Outcome {
	case outcomeClean:
		return nil
	case outcomeDifferent:
		return fmt.Errorf("the scenario must end with %q, but ended with %q", r.Expected, r.Ending)
	}
	return fmt.Errorf("%w: %s", errViolation, r.Rule)
}

// text formats the report for a terminal. It has only a few of the statistics.
func (s *Simulation) text(r simReport) string {
	var b strings.Builder
	if r.Rule == "" {
		b.WriteString("No guarantee of Raft was violated.\n")
	} else {
		if !s.Trace {
			b.WriteString(r.traceEnd)
		}
		if r.broken != nil {
			fmt.Fprintln(&b, r.broken.Verdict("This run"))
		}
		fmt.Fprintf(&b, "The check %q fails at tick %s: %s\n", r.Rule, r.At, r.Detail)
	}
	what := "the scenario " + r.Scenario
	switch {
	case r.Hunt != nil:
		what = r.Hunt.String()
	case r.Seed != nil:
		what = fmt.Sprintf("seed %d, %s", *r.Seed, english.Count(r.Nodes, "node"))
	}
	n := r.statistics
	fmt.Fprintf(&b, "%s: %s elected, %d entries committed\n", what, english.Count(n.Leaders, "leader"), n.Committed)
	fmt.Fprintf(&b, "faults: servers crashed %s, the network was divided %s, %d of %d messages were lost\n",
		english.Count(n.Crashes, "time"), english.Count(n.Partitions, "time"), n.Lost, n.Messages)
	if r.ShrunkFrom > 0 {
		fmt.Fprintf(&b, "reduced the run from %d to %s\n", r.ShrunkFrom, english.Count(r.Actions, "action"))
	}
	// The installed balsa may contain other code than this program, for example in an exercise.
	again := func(purpose, command string) {
		fmt.Fprintf(&b, "to %s, run this program again with:  %s\n", purpose, strings.TrimPrefix(command, "balsa "))
	}
	if r.Recorded != "" && r.Recorded != "-" {
		again("trace the recorded run", shell.Command("balsa", "sim", "--trace", "--scenario", r.Recorded))
	}
	if r.Outcome != outcomeClean && !s.Trace {
		again("trace the whole run", r.Replay)
	}
	if r.Found != "" {
		again("trace the run that was found first", r.Found)
	}
	if r.Lab != "" {
		fmt.Fprintf(&b, "to see it step by step, start \"balsa lab\", which runs the code in the checkout, and open %s\n", r.Lab)
	}
	return b.String()
}

// numbers converts statistics to a JSON object with snake_case names.
func numbers(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Struct:
		object := map[string]any{}
		for i := range v.NumField() {
			field := numbers(v.Field(i))
			if inner, isObject := field.(map[string]any); isObject && v.Type().Field(i).Anonymous {
				maps.Copy(object, inner)
				continue
			}
			object[snake(v.Type().Field(i).Name)] = field
		}
		return object
	case reflect.Array:
		list := []any{}
		for i := range v.Len() {
			list = append(list, numbers(v.Index(i)))
		}
		return list
	}
	return v.Int()
}

// snake converts a Go name to snake_case: LastCampaign becomes last_campaign.
func snake(name string) string {
	var b strings.Builder
	for i, r := range name {
		if unicode.IsUpper(r) && i > 0 {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
