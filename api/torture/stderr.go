package torture

import (
	"bytes"
	"fmt"
	"sync"
)

// stderrTail keeps the last line of a process's standard error, which usually explains a failure.
type stderrTail struct {
	mu    sync.Mutex
	line  *lastLine // shared with the errors of the current request
	isNew bool      // the line was completed during this request
}

func newStderrTail() *stderrTail { return &stderrTail{line: &lastLine{}} }

func (s *stderrTail) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isNew = bytes.HasSuffix(b, []byte("\n"))
	return s.line.Write(b)
}

func (s *stderrTail) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.line.String()
}

// nextRequest freezes the stderr line that the errors of earlier requests quote. If no complete line has arrived for
// those requests yet, their errors will quote the next line.
func (s *stderrTail) nextRequest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isNew {
		s.line = &lastLine{text: s.line.text}
		s.isNew = false
	}
}

// attachTo adds the line to the error of the current request.
func (s *stderrTail) attachTo(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errorWithLine{err, &s.mu, s.line}
}

// errorWithLine reads its line only when it is printed. A driver's answer and its standard error
// use different pipes, so the line may arrive after the answer.
type errorWithLine struct {
	error
	mu   *sync.Mutex
	line *lastLine
}

func (e errorWithLine) Unwrap() error { return e.error }

func (e errorWithLine) Error() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if line := e.line.String(); line != "" {
		return fmt.Sprintf("%v; its last line on stderr: %s", e.error, line)
	}
	return e.error.Error()
}
