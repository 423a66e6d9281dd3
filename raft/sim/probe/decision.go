package probe

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Decision shows why the last step had its result: the function that decided, with the
// lines that ran and their values.
type Decision struct {
	// Rule is the rule that the highlighted line implements, or that the mutant breaks. It
	// is empty if the line belongs to no rule.
	Rule string `json:"rule"`
	// Mutant is the mutant that the function contains, if any.
	Mutant   string `json:"mutant"`
	File     string `json:"file"`
	Function string `json:"function"`
	// Highlighted is the index of the deciding line in Lines.
	Highlighted int       `json:"highlighted"`
	Lines       []RanLine `json:"lines"`
	// Rules are all rules whose lines ran in this step, in the order in which they ran
	// first. [Decide] accepts each of them.
	Rules []string `json:"rules"`
}

// RanLine is a line of a function that was called.
type RanLine struct {
	Line
	Ran bool `json:"ran"`
	// Values is the statement with the values that it had, as in "if 2 != 4 {". Parts that
	// were not evaluated are replaced by "…". It is empty if the statement has no values.
	// Of a statement of several lines, only one has Values: the highlighted one or the first.
	Values string `json:"values,omitempty"`
	// Result is "yes" or "no" if the statement has a condition.
	Result string `json:"result,omitempty"`
}

// Decide returns the decision of the step since the last [Reset], or nil if no line ran
// that can decide one. The deciding line is the last one of the best kind:
//
//   - a line that a mutant changes
//   - a line that stops the server, because its state breaks a rule
//   - a line that implements a rule, except an "if" that is false
//   - a line that reports a change of the state
//
// A message that is ignored for no rule is decided by the line that ignores it. What the
// core does afterwards by itself, such as applying entries, decides only if nothing
// better ran. A rule that did not apply there decides nothing.
//
// A mutant can change a function with several callers. The call that counts is the one from
// the line that implements the mutant's rule.
//
// A name selects the last line of that rule instead, or the last condition in the
// function with that name. In a student's code, it selects a line, such as server.go:57.
func Decide(name string) *Decision {
	if cause.number != 0 {
		return decideByEffect(name)
	}
	var best candidate
	var rules []string
	followUp := false
	running := map[string]bool{} // the rules whose lines are running: see markEnd in package instrument
	for i := max(0, reached-maxEvents); i < reached; i++ {
		e := events[i%maxEvents]
		f := e.describe()
		if e.point == entered {
			if f.isExportedMethod() {
				followUp = slices.Contains(followUps, f.Name)
			}
			continue
		}
		for _, line := range f.Points[e.point].Lines {
			c := candidate{call: e.Call, line: line, statement: f.Points[e.point].Lines[0], rule: f.ruleOf(line), changed: f.Lines[line].Change != "", refused: e.value == false}
			if c.rule != "" && !slices.Contains(rules, c.rule) {
				rules = append(rules, c.rule)
			}
			if c.rule != "" && !c.changed && e.value == nil {
				running[c.rule] = !running[c.rule]
			}
			switch {
			case name == "":
				c.weight = f.weigh(e, line, followUp)
				if c.changed && running[c.rule] {
					c.weight += inRule
				}
			case name == c.rule, name == f.Name && e.value != nil:
				c.weight = 2
			case name == f.Name:
				c.weight = 1
			}
			if c.weight > 0 && c.replaces(best) {
				best = c
			}
		}
	}
	if best.weight == 0 {
		return nil
	}
	f, lines := best.call.describe(), best.call.lines()
	if first, l := &lines[best.statement], &lines[best.line]; l.Values == "" {
		l.Values, l.Result, first.Values, first.Result = first.Values, first.Result, "", ""
	}
	return &Decision{
		Rule: best.rule, Mutant: f.Mutant, File: f.File, Function: f.Name,
		Highlighted: best.line, Lines: lines, Rules: rules,
	}
}

// candidate is a line that may have decided the step.
type candidate struct {
	call      Call
	line      int
	statement int // the first line of the statement
	rule      string
	changed   bool // a mutant changes the line
	refused   bool // the condition in the line is false
	weight    int
}

// The weights of lines. With these distances, a rule that applies in a follow-up wins
// against an event of the action itself.
const (
	changedLine   = 12
	invariantLine = 11
	ruleLine      = 10
	eventLine     = 5
	falseIf       = 4
	inFollowUp    = -4
	inRule        = 5
)

// followUps are the methods of the core with which the host reports completed work and
// asks for more. All other exported methods are actions.
var followUps = []string{"TakeOutput", "Written", "Applied", "Installed", "Loaded"}

func (f Function) isExportedMethod() bool {
	return strings.HasPrefix(f.Lines[0].Text, "func (c *Core) ") && f.Name[0] <= 'Z'
}

// weigh returns how likely a line has decided the step, or zero if it cannot have.
func (f Function) weigh(e event, line int, followUp bool) int {
	weight := 0
	switch l := f.Lines[line]; {
	case l.Change != "":
		weight = changedLine
	case strings.Contains(l.Text, "invariantViolated("):
		weight = invariantLine
	case l.Rule != "" && e.value == false && followUp:
		return 0
	case l.Rule == "copy": // in a reader's file, the last condition has decided, whatever its result
		weight = ruleLine
	case l.Rule != "" && e.value == false && strings.HasPrefix(f.Points[e.point].Text, "if "):
		weight = falseIf
	case l.Rule != "", strings.Contains(l.Text, "c.ignore("):
		weight = ruleLine
	case strings.Contains(l.Text, "c.trace("):
		weight = eventLine
	}
	if followUp {
		weight += inFollowUp
	}
	return weight
}

// replaces reports whether c is a better candidate than the best one before it.
func (c candidate) replaces(best candidate) bool {
	switch {
	case c.weight != best.weight:
		return c.weight > best.weight
	case c.changed && c.call == best.call:
		return false // the first changed line leads to the others
	case c.rule == "" && best.rule != "":
		return best.refused // the message is ignored, but not because of that rule
	}
	return true
}

// ruleOf returns the rule that a line implements, or that the mutant breaks with it.
func (f Function) ruleOf(line int) string {
	if f.Lines[line].Change == "" {
		return f.Lines[line].Rule
	}
	i := slices.IndexFunc(source().Mutants, func(m Mutant) bool { return m.Name == f.Mutant })
	return source().Mutants[i].Rule
}

func (c Call) describe() Function { return source().Functions[c.function] }

// lines returns the lines of the called function, with the values that they had.
func (c Call) lines() []RanLine {
	f := c.describe()
	lines := make([]RanLine, len(f.Lines))
	for i, l := range f.Lines {
		isHeader := i == 0 && strings.Contains(l.Text, f.Name) // a student's program may not report its functions
		lines[i] = RanLine{Line: l, Ran: isHeader}
	}
	texts := map[int]string{} // the latest value of each point
	for i := max(0, reached-maxEvents); i < reached; i++ {
		e := events[i%maxEvents]
		if e.Call != c || e.point == entered {
			continue
		}
		point := f.Points[e.point]
		for _, line := range point.Lines {
			lines[line].Ran = true
		}
		switch {
		case e.value == nil:
		case point.Text == "":
			texts[int(e.point)] = fmt.Sprint(e.value)
		case len(point.Lines) == 0:
			texts[int(e.point)] = expand(point.Text, texts)
		default:
			l := &lines[point.Lines[0]]
			l.Values, l.Result = expand(point.Text, texts), "no"
			if e.value == true {
				l.Result = "yes"
			}
		}
	}
	// The values of other statements are recorded after the statement itself.
	for _, point := range f.Points {
		if len(point.Lines) > 0 && point.Text != "" {
			if l := &lines[point.Lines[0]]; l.Ran && l.Values == "" {
				l.Values = expand(point.Text, texts)
			}
		}
	}
	return lines
}

// expand replaces $3 by the text of point 3. It also removes that text, because the next
// evaluation may not reach the point.
func expand(text string, texts map[int]string) string {
	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, "$")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		text = strings.TrimLeft(after, "0123456789")
		point, _ := strconv.Atoi(after[:len(after)-len(text)])
		if value, evaluated := texts[point]; evaluated {
			b.WriteString(value)
		} else {
			b.WriteString("…")
		}
		delete(texts, point)
	}
}
