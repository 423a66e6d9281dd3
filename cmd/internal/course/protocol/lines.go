package protocol

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"balsa/cmd/internal/course/effects"
	"balsa/raft/course"
	"balsa/raft/sim/probe"
)

// The lines that a program reports go to package probe as if they came from instrumented Go code.
// So the line that decides a step is chosen in the same way in every language.

// line is a line that has run.
type line struct {
	function
	Line int
	// Frame tells the calls of a function apart.
	Frame int
	// Values is a condition with the values in it.
	Values string
	// Fields are those on which a condition depends.
	Fields string
}

// function is a range of lines.
type function struct {
	File, Function string
	First, Last    int
}

// Each line of a function has these points.
const (
	statementPoint = iota
	conditionPoint
	valuesPoint
	pointsPerLine
)

// source describes the functions that a program has reported so far.
type source struct {
	probe.Source
	numbers map[function]int32
	// folder is the name of the student's folder, and read returns a file in it.
	folder string
	read   func(file string) string
	// omitsLines is set once the program has reported an action without a line.
	omitsLines bool
}

// NewWithLines returns a constructor like [Client.New] whose servers tell package probe about their
// lines. read returns the text of a file in the folder, or "".
func (c *Client) NewWithLines(folder string, read func(file string) string) func(*course.State, course.Host) course.Server {
	c.source = &source{numbers: map[function]int32{}, folder: folder, read: read}
	return effects.WatchStore(c.New, c.newStore)
}

// number returns the number of a function for [probe.Enter].
func (s *source) number(f function) int32 {
	if n, known := s.numbers[f]; known {
		return n
	}
	described := probe.Function{File: path.Join(s.folder, f.File), Name: cmp.Or(f.Function, "a line")}
	texts := strings.Split(s.read(f.File), "\n")
	texts = texts[min(f.First-1, len(texts)):min(f.Last, len(texts))]
	indent := leastIndent(texts)
	for i, text := range texts {
		described.Lines = append(described.Lines, probe.Line{Number: f.First + i, Text: withTabs(strings.TrimPrefix(text, indent))})
		described.Points = append(described.Points, probe.Point{Lines: []int{i}}, probe.Point{Lines: []int{i}}, probe.Point{})
	}
	s.numbers[f] = int32(len(s.Functions))
	s.Functions = append(s.Functions, described)
	s.publish()
	return s.numbers[f]
}

func (s *source) publish() {
	text, _ := json.Marshal(s.Source) // it has only numbers and texts
	probe.Generated = string(text)
}

// leastIndent returns the shortest indentation among the lines that are not blank.
func leastIndent(lines []string) (least string) {
	found := false
	for _, text := range lines {
		code := strings.TrimLeft(text, " \t")
		if indent := text[:len(text)-len(code)]; code != "" && (!found || len(indent) < len(least)) {
			least, found = indent, true
		}
	}
	return least
}

// withTabs indents a line as the lab expects it.
func withTabs(text string) string {
	code := strings.TrimLeft(text, " ")
	return strings.Repeat("\t", (len(text)-len(code)+2)/4) + code
}

// trace records the lines of one answer.
type trace struct {
	source *source
	calls  map[frame]probe.Call
	// recorded is set if the last line that was reported is in the record.
	recorded bool
	// completed is set if that line has evidently run to its end, and so has thrown no exception.
	completed bool
	// afterAction is set if the host has been called since that line.
	afterAction bool
}

// passed notes that an action has been handled.
func (t *trace) passed(do action) {
	if t.source == nil {
		return
	}
	if do.Do == "Line" {
		// If the program reports a Line after every action, this Line made the preceding call, so it has completed.
		t.completed, t.afterAction = do.Result != nil || t.afterAction && !t.source.omitsLines, false
		return
	}
	t.end()
	t.completed, t.afterAction = true, true
}

// end notes that no line follows the last action.
func (t *trace) end() {
	if t.afterAction {
		t.source.omitsLines = true
	}
}

type frame struct {
	function
	number int
}

// context is the number of lines that are shown around a line without a function.
const context = 6

// record records a line. result is that of a condition, or nil.
func (t *trace) record(l line, result any) {
	holds, isCondition := result.(bool)
	if result != nil && !isCondition {
		panic(invalid("the Result of a Line must be true or false"))
	}
	if t.source == nil {
		return
	}
	if isCondition {
		// Ignore the result: if this condition was to be inverted, the student's program has already done so.
		effects.Evaluated(fmt.Sprint(path.Clean(l.File), ":", l.Line), l.Fields, holds)
	}
	if l.Line == 0 {
		panic(invalid("the number of a Line is missing, null or 0"))
	}
	if l.First == 0 && l.Last == 0 {
		l.First, l.Last = max(1, l.Line-context), l.Line+context
	}
	if l.First < 1 || l.Line < l.First || l.Line > l.Last {
		panic(invalid("a Line has the number %d, which is not from First to Last", l.Line))
	}
	number, i := t.source.number(l.function), l.Line-l.First
	lines := t.source.Functions[number].Lines
	if t.recorded = i < len(lines); !t.recorded {
		return // the file is not in the folder
	}
	call, entered := t.calls[frame{l.function, l.Frame}]
	if !entered {
		if call = probe.Enter(number); t.calls == nil {
			t.calls = map[frame]probe.Call{}
		}
		t.calls[frame{l.function, l.Frame}] = call
	}
	first := int32(i * pointsPerLine)
	if !isCondition {
		call.Ran(first + statementPoint)
		return
	}
	if point := &t.source.Functions[number].Points[first+conditionPoint]; point.Text == "" {
		point.Text = fmt.Sprint("$", first+valuesPoint)
		t.source.publish()
	}
	probe.Value(call, first+valuesPoint, cmp.Or(l.Values, strings.TrimSpace(lines[i].Text)))
	probe.Value(call, first+conditionPoint, holds)
}

// panicAtLine is a panic in the last line that was recorded: see [probe.Watch].
type panicAtLine string

func (panicAtLine) InLastLine() {}

// blame adds its line to the panic of the first of some actions. That is the next one that they report.
func (t *trace) blame(p any, actions []action) any {
	i := slices.IndexFunc(actions, func(a action) bool { return a.Do == "Line" })
	if i < 0 || t.source == nil {
		return p
	}
	t.record(actions[i].line, nil)
	return t.panicOf(fmt.Sprint(p))
}

// exception returns the panic value for an answer with Panic. It blames the last reported line,
// unless that line has completed: then the program has left out the line that threw the exception.
func (t *trace) exception(text string) any {
	t.recorded = t.recorded && !t.completed
	return t.panicOf(text)
}

func (t *trace) panicOf(text string) any {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsGraphic(r) }) // one line for a terminal
	if text = fmt.Sprintf("%.500s", strings.Join(words, " ")); t.recorded {
		return panicAtLine(text)
	}
	return text
}
