package probe

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// Span is a part of the record: the events with the numbers From to To, without To.
type Span struct{ From, To int }

// Between returns the part of the record between two of the core's trace events, including both. They are given
// by the number of trace events that follow them, because a long record loses its beginning. With -1 as last,
// the span reaches the end of the record.
func Between(first, last int) Span {
	span := Span{max(0, reached-maxEvents), reached}
	later := 0
	for i, e := range span.backward() {
		if e.point != entered || e.describe().Name != "trace" {
			continue
		}
		if later == last {
			span.To = i + 1
		}
		if later == first {
			return Span{i, span.To}
		}
		later++
	}
	if later <= last {
		return Span{}
	}
	return span
}

func (s Span) backward() iter.Seq2[int, event] {
	return func(yield func(int, event) bool) {
		for i := s.To - 1; i >= s.From && yield(i, eventAt(i)); i-- {
		}
	}
}

// A Cause finds a line of the core that can decide something. It returns nil if the line did not run in the span.
// The names in causes are those of rules or of functions.
type Cause func(Span) *Decision

// Decide returns the decision of the first cause that occurs in the span, or nil.
func (s Span) Decide(causes ...Cause) *Decision {
	for _, cause := range causes {
		if d := cause(s); d != nil {
			return d
		}
	}
	return nil
}

// last returns the latest event with a line that matches, and the first such line.
func (s Span) last(matches func(e event, f Function, line int) bool) (at, line int, found bool) {
	for i, e := range s.backward() {
		if e.point == entered {
			continue
		}
		f := e.describe()
		for _, line := range f.Points[e.point].Lines {
			if matches(e, f, line) {
				return i, line, true
			}
		}
	}
	return 0, 0, false
}

func lastLine(matches func(e event, f Function, line int) bool) Cause {
	return func(s Span) *Decision {
		if at, line, found := s.last(matches); found {
			return decision(at, line)
		}
		return nil
	}
}

// Ran is the last line of a rule, or the last condition in a function.
func Ran(name string) Cause {
	return lastLine(func(e event, f Function, line int) bool {
		return f.ruleOf(line) == name || f.Name == name && e.value != nil
	})
}

// True is the last true condition of a rule or in a function.
func True(name string) Cause { return condition(name, true) }

// False is the last false condition of a rule or in a function.
func False(name string) Cause { return condition(name, false) }

func condition(name string, result bool) Cause {
	return lastLine(func(e event, f Function, line int) bool {
		return e.value == result && (f.ruleOf(line) == name || f.Name == name)
	})
}

// Changed is the line with which a mutant has last broken one of the rules, or any rule if none is given. Of
// several changed lines in a call, it is the first one that ran, which leads to the others.
func Changed(rules ...string) Cause {
	return func(s Span) *Decision {
		var d *Decision
		var call Call
		for {
			at, line, found := s.last(func(e event, f Function, line int) bool {
				return f.Lines[line].Change != "" && (d == nil || e.Call == call) &&
					(len(rules) == 0 || slices.Contains(rules, f.ruleOf(line)))
			})
			if !found {
				return d
			}
			d, call, s.To = decision(at, line), eventAt(at).Call, at
		}
	}
}

// Change returns the lines that the enabled mutant changes, without values, or nil.
func Change() *Decision {
	for _, f := range source().Functions {
		changed := slices.IndexFunc(f.Lines, func(l Line) bool { return l.Change != "" })
		if f.Mutant != mutant || changed < 0 {
			continue
		}
		d := &Decision{Rule: f.ruleOf(changed), Mutant: mutant, File: f.File, Function: f.Name, Highlighted: changed}
		for _, l := range f.Lines {
			d.Lines = append(d.Lines, RanLine{Line: l, Ran: true})
		}
		return d
	}
	return nil
}

// InCopy is the last condition in a reader's copy of a file.
func InCopy(s Span) *Decision {
	return lastLine(func(e event, f Function, _ int) bool { return f.Copy && e.value != nil })(s)
}

// Guard is the condition that has led to the last call of a function: the innermost "if", "case" or "for" around
// that call, or around the call of its caller, and so on. A line that a mutant changes ends the search. If there
// is no condition, it is the call itself.
func Guard(function string) Cause {
	return func(s Span) *Decision {
		var call *Decision
		rule := "" // the tag is often on the statement that the condition guards
		for name := function; ; {
			at, line, found := s.last(func(e event, f Function, line int) bool {
				return line > 0 && e.value == nil && strings.Contains(f.Lines[line].Text, name+"(")
			})
			if !found {
				return call
			}
			d := decision(at, line)
			if call == nil {
				call = decision(at, line)
			}
			for ; line > 0; line = enclosing(d.Lines, line) {
				if rule == "" {
					rule = d.Lines[line].Rule
				}
				if l := d.Lines[line]; l.Change != "" || l.Result == "yes" {
					d.Highlighted, d.Rule = line, cmp.Or(eventAt(at).describe().ruleOf(line), rule)
					return d
				}
			}
			if d.Function[0] <= 'Z' { // its caller is the simulator
				return call
			}
			name, s.To = d.Function, at
		}
	}
}

// enclosing returns the line that begins the block around a line. The source is formatted, so the indentation
// shows the blocks.
func enclosing(lines []RanLine, line int) int {
	depth := func(i int) int { return len(lines[i].Text) - len(strings.TrimLeft(lines[i].Text, "\t")) }
	for i := line - 1; i > 0; i-- {
		if lines[i].Text != "" && lines[i].Change != "-" && depth(i) < depth(line) {
			return i
		}
	}
	return 0
}
