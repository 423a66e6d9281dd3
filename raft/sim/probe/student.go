package probe

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// A student's code has no tags of rules. So the line that decides a step is the one with the
// most important effect on the server's State or Host.

var (
	// effect is set while a student's method runs: see Watch. counted counts its iterations and calls.
	effect  func() int
	counted int
	// strongest is the most important effect since the last Reset, and cause is its statement.
	strongest int
	cause     statement
)

// statement is a statement in a call. line is an index into Function.Lines.
type statement struct {
	Call
	line      int
	condition bool
}

// Watch runs a method of a student's server, and adds the line to its panic. After each statement
// it calls importance, which ranks what has changed since the last call: zero for nothing.
func Watch(method func(), importance func() int) {
	effect, counted = importance, 0
	defer func() {
		effect = nil
		p := recover()
		if p == nil {
			return
		}
		if s, found := panicking(p); found {
			strongest, cause = math.MaxInt, s
			p = fmt.Sprintf("%v (%s:%d)", p, s.describe().inFolder(), s.describe().Lines[s.line].Number)
		} else {
			cause = statement{} // an earlier cause would be mistaken for the line that panicked
		}
		panic(p)
	}()
	method()
}

// inFolder returns the path of a function's file within the student's folder.
func (f Function) inFolder() string {
	_, file, _ := strings.Cut(f.File, "/")
	return file
}

// panicking returns the innermost statement of the student on the stack. The record does not
// tell it: a condition is recorded only when it has a result.
//
// A program in another language is not on the stack. It records the statement last, and marks its panic.
func panicking(p any) (statement, bool) {
	if _, marked := p.(interface{ InLastLine() }); marked {
		e := eventAt(reached - 1)
		return statement{Call: e.Call, line: e.describe().Points[e.point].Lines[0]}, true
	}
	stack := make([]uintptr, 64)
	frames := runtime.CallersFrames(stack[:runtime.Callers(0, stack)])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		if !strings.Contains(frame.Function, "/yourraft.") {
			continue
		}
		for e, line := range eventsAround(path.Base(frame.File), frame.Line) {
			return statement{Call: e.Call, line: line}, true
		}
	}
	return statement{}, false
}

// eventsAround returns the events of the functions that contain a line, the latest first. Each comes
// with the line's index in its function.
func eventsAround(file string, number int) iter.Seq2[event, int] {
	return func(yield func(event, int) bool) {
		for i := reached - 1; i >= max(0, reached-maxEvents); i-- {
			e := eventAt(i)
			f := e.describe()
			if line := number - f.Lines[0].Number; f.inFolder() == file && line >= 0 && line < len(f.Lines) && !yield(e, line) {
				return
			}
		}
	}
}

// attribute attributes the effects since the last event to a statement. Package instrument records
// the statements of a student again at their end.
func attribute(e event) {
	s, did := statement{Call: e.Call, condition: e.value != nil}, 0
	// Attribute no effects to entering a function. A program that is not in Go reports the entry
	// only after the function's first statement has run, and the effects belong to that statement.
	if e.point != entered {
		lines := source().Functions[e.function].Points[e.point].Lines
		if len(lines) == 0 {
			return // a part of a statement
		}
		s.line, did = lines[0], effect()
	}
	// Without any effect, the last condition has prevented one.
	if did > 0 && did >= strongest || strongest == 0 && (s.condition || !cause.condition) {
		strongest, cause = did, s
	}
}

// Decide returns the decision of the step since the last [Reset], or nil if no student's code has run. If the
// given line, such as "server.go:57", ran in this step, it is highlighted instead of the recorded cause.
func Decide(line string) *Decision {
	if cause.number == 0 {
		return nil
	}
	file, digits, _ := strings.Cut(line, ":")
	number, _ := strconv.Atoi(digits) // no function has a line 0
	s := cause
	for e, line := range eventsAround(file, number) {
		if e.point != entered && slices.Contains(e.describe().Points[e.point].Lines, line) {
			s = statement{Call: e.Call, line: line}
			break
		}
	}
	f, lines := s.describe(), s.lines(reached)
	lines[s.line].Ran = true
	return &Decision{File: f.File, Function: f.Name, Highlighted: s.line, Lines: lines}
}

// maxCount is far more than any method needs for the short logs of the course.
const maxCount = 100_000

// Count counts an iteration or a call in a student's code, and ends an endless loop. Unlike a
// time limit, it does so at the same point on every machine.
func Count() {
	if counted++; counted > maxCount {
		panic("an endless loop or recursion: the method does not return")
	}
}

// Sorted is the content of a map in the order of its keys. A student's code ranges over it
// instead of the map, because Go's random order would make a run unrepeatable.
func Sorted[M ~map[K]V, K comparable, V any](m M) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, key := range slices.SortedFunc(maps.Keys(m), compareKeys) {
			if value, present := m[key]; present && !yield(key, value) {
				return
			}
		}
	}
}

func compareKeys[K comparable](a, b K) int {
	if x, y := reflect.ValueOf(a), reflect.ValueOf(b); x.CanUint() && y.CanUint() {
		return cmp.Compare(x.Uint(), y.Uint())
	}
	return cmp.Compare(fmt.Sprintf("%#v", a), fmt.Sprintf("%#v", b))
}
