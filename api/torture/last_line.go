package torture

import (
	"bytes"
	"regexp"
	"slices"

	"balsa/kv/history"
)

// lastLine keeps the last line that may explain a failure. It skips blank lines, and the usage or the stack trace that
// many programs print after their error.
type lastLine struct {
	text []byte
	// open is the line that is being written.
	open []byte
	// inDetails is set within a usage or a stack trace.
	inDetails bool
}

var (
	beginsDetails = regexp.MustCompile(`^((?i:usage)( of .*)?:|goroutine \d+ .*:)`)
	// endsDetails matches an error, or a line of a log. Python's argparse prints its error after the usage.
	endsDetails = regexp.MustCompile(`^([\d{]|time=|(?i:error|fatal|panic)[: ]|\S+: error: )`)
)

// maxLastLine limits the length of the line, in bytes.
const maxLastLine = 500

// Write omits the middle of a long line, because errors have their type at the beginning, and their cause often at
// the end.
func (l *lastLine) Write(b []byte) (int, error) {
	for piece := range bytes.Lines(b) {
		if l.open = append(l.open, piece...); len(l.open) > maxLastLine {
			const omitted, kept = " ... ", maxLastLine/2 - 3
			l.open = slices.Concat(l.open[:kept], []byte(omitted), l.open[len(l.open)-kept:])
		}
		if bytes.HasSuffix(piece, []byte("\n")) {
			*l = l.withoutOpen()
		}
	}
	return len(b), nil
}

// withoutOpen returns l as it is when its open line ends.
func (l *lastLine) withoutOpen() lastLine {
	line := bytes.TrimSpace(l.open)
	switch {
	case len(line) == 0:
	case len(l.text) == 0:
		return lastLine{text: line, inDetails: beginsDetails.Match(line)}
	case beginsDetails.Match(l.open):
		return lastLine{text: l.text, inDetails: true}
	case l.open[0] == ' ' || l.open[0] == '\t':
	case !l.inDetails || endsDetails.Match(line):
		return lastLine{text: line}
	}
	return lastLine{text: l.text, inDetails: l.inDetails}
}

func (l *lastLine) String() string { return history.Printable(string(l.withoutOpen().text)) }
