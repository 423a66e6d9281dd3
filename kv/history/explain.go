package history

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"balsa/kv/history/internal/filetime"
)

// If a contradiction remains large, only its last steps and events are printed.
const (
	maxStepsShown  = 20
	maxEventsShown = 10
)

// Describe returns the explanation that the commands print below the verdict: the operations, the
// wrong response, and those of the history's events that overlap with them. The text begins with an
// empty line and ends with a newline. It is empty if the contradiction has no operations.
func (c Contradiction) Describe(events []Event) string {
	if len(c.Operations) == 0 {
		return ""
	}
	b, formatTime := &strings.Builder{}, filetime.Of(c.times).Format
	all := c.Steps()
	steps := all[max(0, len(all)-maxStepsShown):]
	fmt.Fprint(b, "\nThese operations contradict each other, regardless of all others:\n\n")
	if left := len(all) - len(steps); left > 0 {
		fmt.Fprintf(b, "  (earlier lines that are omitted here: %d; check --counterexample writes all operations)\n", left)
	}
	t := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	for _, step := range steps {
		returned := ""
		if step.Return() != 0 {
			returned = formatTime(step.Return())
		}
		fmt.Fprintf(t, "  %s\t%s\t%s\n", formatTime(step.Call()), returned, step)
	}
	t.Flush()
	wrong, correct := c.Explain()
	fmt.Fprintf(b, "\n%s\n", wrong)
	if correct != "" {
		fmt.Fprintln(b, correct)
	}
	if events = c.During(events); len(events) > 0 {
		fmt.Fprint(b, "\nEvents during these operations:\n\n")
		t := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
		for _, e := range events[max(0, len(events)-maxEventsShown):] {
			fmt.Fprintf(t, "  %s\t%s\t%s: %s\n", formatTime(e.Start), formatTime(e.End), Printable(e.Source), Printable(e.Text))
		}
		t.Flush()
	}
	return b.String()
}

// Explain names the response that cannot be explained, in one sentence. The second sentence
// lists correct responses; it is empty if none is known.
func (c Contradiction) Explain() (wrong, correct string) {
	wrong = fmt.Sprintf("The response to %s at %v cannot be explained", c.Last.client(), filetime.Of(c.times).Format(c.Last.Return))
	if c.Reason != "" {
		wrong += ": " + c.Reason
	}
	var possible []string
	for _, out := range c.PossibleReads {
		possible = append(possible, out.String())
	}
	if len(possible) > 0 {
		correct = fmt.Sprintf("A correct response would have been %s.", strings.Join(possible, ", or "))
	}
	return wrong + ".", correct
}

// ReadOfUnwritten returns the value that Last observed, if no operation had written it. The
// key may have had this value at the start: see [History.Initial].
func (c Contradiction) ReadOfUnwritten() (Text, bool) {
	in, out := c.Last.Input, c.Last.Output
	switch {
	case len(c.Operations) > 1 || !c.Minimal || out.Outcome != OK:
		return "", false
	case c.Last.comparesValue():
		return in.From, true
	}
	return out.Value, in.Kind == Get && out.Found
}

// Step is a part of a contradiction that takes one line: an operation, or successive puts of
// the same value.
type Step []Operation

// minRepeated is the number of puts from which on they are combined into one step.
const minRepeated = 3

// Steps returns the operations in the order of their calls. A store without revisions may
// write a value many times. A stale read of it then contradicts all of these writes
// together, and the reader needs only their number and the last one.
func (c Contradiction) Steps() []Step {
	var steps []Step
	for rest := c.Operations; len(rest) > 0; {
		n := 1
		for n < len(rest) && c.repeats(rest[0], rest[n]) {
			n++
		}
		if n < minRepeated {
			n = 1
		}
		steps, rest = append(steps, rest[:n]), rest[n:]
	}
	return steps
}

// repeats reports whether two puts differ only in their clients and times.
func (c Contradiction) repeats(a, b Operation) bool {
	for _, op := range []Operation{a, b} {
		if op.Input.Kind != Put || op.Output.Outcome != OK || op.Output.Revision != 0 || op == c.Last {
			return false
		}
	}
	return a.Input.Key == b.Input.Key && a.Input.Value == b.Input.Value
}

// Call returns the time of the first call.
func (s Step) Call() int64 { return s[0].Call }

// Return returns the time of the last return, or 0 if the outcome is unknown.
func (s Step) Return() int64 {
	last := int64(0)
	for _, op := range s {
		if op.Output.Outcome != Unknown {
			last = max(last, op.Return)
		}
	}
	return last
}

func (s Step) String() string {
	last := s[len(s)-1]
	if len(s) == 1 {
		return last.String()
	}
	return fmt.Sprintf("%s was written %d times, last by %s", last.Input.Value.quoted(), len(s), last.client())
}
