package timeline

import (
	"fmt"
	"strings"

	"balsa/kv/history"
	"balsa/kv/history/internal/filetime"
)

// contradiction explains why the history is not linearizable.
type contradiction struct {
	Wrong, Correct string // see [history.Contradiction.Explain]
	Omitted        int    // number of earlier steps
	Steps          []row
	Events         []row
	Intervals      int // between the marks of the axis
}

// row is an operation or an event, as text and as a bar.
type row struct {
	Who, Text, Time string
	Class           string
	At              int64 // when it began
	bar
}

// Limits for a contradiction that could not be made minimal, or that took a long time. The
// list of all operations contains the rest.
const (
	maxSteps  = 40
	maxEvents = 10
)

func newContradiction(c history.Contradiction, events []history.Event, clock *filetime.Notation) *contradiction {
	var d contradiction
	d.Wrong, d.Correct = c.Explain()
	steps := c.Steps()
	d.Omitted = max(0, len(steps)-maxSteps)
	steps = steps[d.Omitted:]
	var times []int64
	for _, s := range steps {
		times = append(times, s.Call())
		if s.Return() != 0 {
			times = append(times, s.Return())
		}
	}
	order := newAxis(times)
	d.Intervals = max(1, len(order)-1)
	for _, s := range steps {
		d.Steps = append(d.Steps, newRow(s, c.Last, order, clock))
	}
	events = c.During(events)
	for _, e := range events[max(0, len(events)-maxEvents):] {
		d.Events = append(d.Events, row{
			Who: e.Source, Text: e.Text, Time: period(clock, e.Start, e.End), Class: termClass(e), At: e.Start, bar: order.bar(e.Start, e.End),
		})
	}
	return &d
}

func newRow(s history.Step, last history.Operation, order axis, clock *filetime.Notation) row {
	r := row{Text: s.String(), At: s.Call()}
	if len(s) == 1 {
		r.Who, r.Text = split(s[0])
	} else {
		r.Who = fmt.Sprintf("%d writes", len(s))
	}
	end := s.Return()
	switch {
	case end == 0:
		r.Class, end = "open", order.end()
	case s[0] == last:
		r.Class = "wrong"
	}
	r.Time, r.bar = period(clock, s.Call(), s.Return()), order.bar(s.Call(), end)
	return r
}

// split returns the client, and the request with its response.
func split(op history.Operation) (who, text string) {
	who, text, _ = strings.Cut(op.String(), ": ")
	return who, text
}

func period(clock *filetime.Notation, from, to int64) string {
	switch to {
	case 0:
		return "from " + clock.Format(from)
	case from:
		return clock.Format(from)
	}
	return clock.Format(from) + " to " + clock.Format(to)
}
