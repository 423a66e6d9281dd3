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

// decision returns the decision that highlights a line of the event with the given number.
func decision(at, line int) *Decision {
	e := eventAt(at)
	f, lines := e.describe(), e.lines(at)
	if first, l := &lines[f.Points[e.point].Lines[0]], &lines[line]; l.Values == "" {
		l.Values, l.Result, first.Values, first.Result = first.Values, first.Result, "", ""
	}
	return &Decision{
		Rule: f.ruleOf(line), Mutant: f.Mutant, File: f.File, Function: f.Name, Highlighted: line, Lines: lines,
	}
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

// lines returns the lines of the called function, with the values that they had. Of a loop, it
// leaves out the iterations after the event with the number last.
func (c Call) lines(last int) []RanLine {
	f := c.describe()
	lines := make([]RanLine, len(f.Lines))
	for i, l := range f.Lines {
		isHeader := i == 0 && strings.Contains(l.Text, f.Name) // a student's program may not report its functions
		lines[i] = RanLine{Line: l, Ran: isHeader}
	}
	texts := map[int]string{} // the latest value of each point
	ran := map[int32]bool{}
	for i := max(0, reached-maxEvents); i < reached; i++ {
		e := eventAt(i)
		if e.Call != c || e.point == entered {
			continue
		}
		point := f.Points[e.point]
		if i > last && len(point.Lines) > 0 && ran[e.point] {
			break
		}
		ran[e.point] = true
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
