// Package probe records which lines of package raft run, and with which values, and switches mutants on.
// The lab uses it to show the line of code that decided a step, and what happens without a rule. student.go
// does the same for the server of a student. It is public because cmd and the instrumented core import it.
//
// Only a build by package instrument calls it: the committed source of package raft
// contains no probes, and the server does not import this package.
//
// There is one record, for one goroutine: all servers of a simulated cluster run on the
// same one.
package probe

// Call is one call of an instrumented function.
type Call struct{ number, function int32 }

// event records that a point of a function was reached: a statement, or an expression
// with its value.
type event struct {
	Call
	point int32
	value any
}

// entered is the point of the event that a function was called.
const entered = -1

// maxEvents limits the record. A longer step keeps its end.
const maxEvents = 1 << 16

// The functions that the generated code calls are not inlined: there are thousands of
// calls, which would make the lab's program 70 % larger.

var (
	events []event
	// reached counts the events since the last Reset. Event n is events[n%maxEvents].
	reached int
	calls   int32
	mutant  string
)

// Reset begins the record of a new step.
func Reset() {
	events, reached, calls = events[:0], 0, 0
	strongest, cause = 0, statement{}
}

// Enter begins a call of the function with this number.
//
//go:noinline
func Enter(function int32) Call {
	calls++
	c := Call{calls, function}
	record(event{c, entered, nil})
	return c
}

// Ran records that a statement runs.
//
//go:noinline
func (c Call) Ran(point int32) { record(event{c, point, nil}) }

// Value records the value of an expression, and returns it.
//
//go:noinline
func Value[T any](c Call, point int32, value T) T {
	record(event{c, point, value})
	return value
}

// eventAt returns the event with this number, which must be one of the last maxEvents.
func eventAt(n int) event { return events[n%maxEvents] }

func record(e event) {
	if len(events) < maxEvents {
		events = append(events, e)
	} else {
		events[reached%maxEvents] = e
	}
	reached++
	if effect != nil {
		attribute(e)
	}
}

// Enable puts a mutant into the core, in place of the one before. An empty name restores
// the real code. It returns false if this build does not contain the mutant.
func Enable(name string) bool {
	if name != "" && !source().contains(name) {
		return false
	}
	mutant = name
	return true
}

// Enabled reports whether the mutant is in the core.
func Enabled(name string) bool { return mutant == name }
