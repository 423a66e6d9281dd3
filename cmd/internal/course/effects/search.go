package effects

import (
	"fmt"
	"strings"

	"balsa/raft/sim/probe"
)

// The judge repeats a faulty step under these functions, to find the line of the mistake.

// Condition is a condition of the student that has been evaluated.
type Condition struct {
	// Line is its place, such as server.go:57.
	Line string
	// Fields are the names of the fields on which it depends.
	Fields []string
}

var (
	// onCondition is set during Conditions. It reports whether to invert the result.
	onCondition func(Condition) bool
	// untilInverted is for [UntilInverted].
	untilInverted int
	// onStatement and onReturn are set during Statement. onStatement replaces the ranks of effects.
	onStatement func() int
	onReturn    func()
	// onSkip is for [Skip]. It is set while a watched method runs.
	onSkip func()
	// methodCalls counts the calls of all watched servers.
	methodCalls int
)

// Probed reports whether a step runs a student's code that has probes.
func Probed(step func()) bool {
	before := methodCalls
	step()
	return methodCalls != before
}

// Evaluated returns the result of a condition. Package instrument generates the calls.
func Evaluated[T ~bool](line, fields string, result T) T {
	if onCondition != nil && onCondition(Condition{line, strings.Fields(fields)}) {
		return !result
	}
	return result
}

// Conditions runs a step, and returns the conditions that it evaluates. The one with the index
// inverted, if there is one, gets the opposite result.
func Conditions(inverted int, step func()) (all []Condition) {
	untilInverted = inverted + 1
	onCondition = func(c Condition) bool {
		all = append(all, c)
		untilInverted--
		return untilInverted == 0
	}
	defer func() { onCondition, untilInverted = nil, 0 }()
	step()
	return all
}

// UntilInverted returns which of the next conditions [Evaluated] inverts, counted from 1, or 0 for
// none. A program in another process must know that in advance.
func UntilInverted() int { return max(0, untilInverted) }

// Statement runs a step, and returns the line of the last statement that changes a comparable
// value, or "".
func Statement(value func() any, step func()) (line string) {
	seen, changed := value(), false
	onStatement = func() int {
		if now := value(); now != seen {
			seen, changed = now, true
			return 1
		}
		return 0
	}
	onSkip = func() {
		if onStatement() > 0 {
			changed = false
		}
	}
	onReturn = func() {
		if changed {
			line = LineOf(probe.Decide(""))
		}
	}
	defer func() { onStatement, onSkip, onReturn = nil, nil, nil }()
	probe.Reset()
	step()
	return line
}

// Code runs a step, and returns the text of a line that runs in it, or "".
func Code(line string, step func()) string {
	probe.Reset()
	step()
	if d := probe.Decide(line); d != nil && LineOf(d) == line {
		return d.Lines[d.Highlighted].Text
	}
	return ""
}

// LineOf returns the place of a decision, such as server.go:57.
func LineOf(d *probe.Decision) string {
	_, file, _ := strings.Cut(d.File, "/") // without the student's folder
	return fmt.Sprintf("%s:%d", file, d.Lines[d.Highlighted].Number)
}
