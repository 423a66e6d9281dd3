package simreport

import (
	"io"
	"regexp"
	"strings"
)

// traceWriter returns the destination of the trace, or nil without --trace.
func (s *Simulation) traceWriter() io.Writer {
	if !s.Trace {
		return nil
	}
	if s.Color {
		return coloredTraceWriter{s.Out}
	}
	return s.Out
}

// coloredTraceWriter colours a trace: leaders green, candidates yellow, crashed servers red,
// and actions of the simulator blue. Each Write must be one line.
type coloredTraceWriter struct{ out io.Writer }

// The escape sequences of the colours.
const (
	red, green, yellow, blue, plain = "\x1b[31m", "\x1b[32m", "\x1b[33m", "\x1b[34m", "\x1b[0m"
)

var (
	// traceCell is a server's column in a trace.
	traceCell = regexp.MustCompile(`( |\[)([Lpc]\d+|x)(\]| )`)
	cellColor = map[byte]string{'L': green, 'p': yellow, 'c': yellow, 'x': red}
)

func (c coloredTraceWriter) Write(line []byte) (int, error) {
	text := string(line)
	// The description of the event follows the last column.
	columns, words := text, ""
	if i := wordsBegin(text); i >= 0 {
		columns, words = text[:i], text[i:]
	}
	columns = traceCell.ReplaceAllStringFunc(columns, func(cell string) string {
		color := cellColor[cell[1]]
		return cell[:1] + color + cell[1:len(cell)-1] + plain + cell[len(cell)-1:]
	})
	switch {
	case strings.HasPrefix(words, "-- "):
		words = blue + strings.TrimSuffix(words, "\n") + plain + "\n"
	case strings.Contains(words, " is violated: "):
		words = red + strings.TrimSuffix(words, "\n") + plain + "\n"
	}
	if _, err := io.WriteString(c.out, columns+words); err != nil {
		return 0, err
	}
	return len(line), nil
}

// traceColumns matches the time and the columns of all servers in a line of a trace.
var traceColumns = regexp.MustCompile(`^ *\d+\.\d+ (?:[ \[](?:[Lfpc]\d+|x|\?)[ \]] *)+`)

func wordsBegin(line string) int {
	loc := traceColumns.FindStringIndex(line)
	if loc == nil {
		return -1
	}
	return loc[1]
}
