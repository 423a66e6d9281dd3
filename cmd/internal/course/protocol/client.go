// Package protocol makes a program in any language look like a [course.Server]. It translates
// calls into the JSON lines of docs/course/protocol.md, and the answers into changes of the State
// and calls of the Host. It starts no process, so the lab can use it in a browser: see package program.
//
// Files: client.go (one exchange), server.go (the calls and their effects), wire.go (the JSON
// forms), store.go (what version 2 adds to both), repeat.go (finds a program that is not deterministic), lines.go (the student's lines),
// nulls.go (numbers that were null), recording.go (answers for the lab).
package protocol

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"balsa/raft"
)

// Version is the latest version of the protocol. Version 1 has everything except stores.
const Version = 2

// Page describes the protocol.
const Page = "docs/course/protocol.md"

// Error means that a program cannot be used any more.
type Error struct {
	// Summary is a sentence about the program, Detail one about what has happened, and Remedy
	// says what to do.
	Summary, Detail, Remedy string
}

func (e *Error) Error() string { return e.Summary + " " + e.Detail + " " + e.Remedy }

// Client talks to one program, which contains all servers. It is for one goroutine.
type Client struct {
	// exchange sends a line and returns the answer, which is valid until the next call.
	exchange func(request []byte) ([]byte, *Error)
	number   int
	failed   *Error
	// latest are the servers that the program has now.
	latest map[raft.NodeID]*server
	// answers is nil unless answers are compared, and source unless lines are recorded.
	answers map[history]answer
	source  *source
	notes   []string
}

// NewClient returns a client of a program that has sent its greeting.
func NewClient(exchange func(request []byte) ([]byte, *Error)) *Client {
	return &Client{exchange: exchange, latest: map[raft.NodeID]*server{}}
}

// Failed returns why the program cannot be used any more, or nil. Since then, every method of its
// servers has panicked with this error.
func (c *Client) Failed() *Error { return c.failed }

// Notes returns the first notes that the program has added to its answers.
func (c *Client) Notes() []string { return c.notes }

const maxNotes = 3

func (c *Client) fail(e *Error) {
	c.failed = e
	panic(e)
}

// Greeting returns the first line of a program with the lowest version that it needs.
func Greeting(store bool) string {
	if store {
		return `{"Protocol":2}`
	}
	return `{"Protocol":1}`
}

// CheckGreeting checks the first line of a program, which may have to be a store.
func CheckGreeting(line []byte, store bool) *Error {
	var greeting struct{ Protocol int }
	switch err := json.Unmarshal(line, &greeting); {
	case err != nil || greeting.Protocol == 0:
		return foreignOutput(fmt.Sprintf(`Its first line must be %s, but is %s.`, Greeting(store), Excerpt(line)))
	case greeting.Protocol == 1 && store:
		return &Error{
			"Your program is not a store yet.", `Its first line is {"Protocol":1}, and that version has no clients and no snapshots.`,
			`Print {"Protocol":2}, and follow the section "A store" of ` + Page + ".",
		}
	case greeting.Protocol < 1 || greeting.Protocol > Version:
		return &Error{
			"Your program uses another version of the protocol.",
			fmt.Sprintf("It has version %d, and this balsa has version %d.", greeting.Protocol, Version), "Follow " + Page + " of this balsa.",
		}
	}
	return nil
}

func foreignOutput(detail string) *Error {
	return &Error{
		"Your program prints something that is not part of the protocol.", detail,
		"The standard output is only for answers: one line of JSON for each request, with its Number. Print everything else to the standard error.",
	}
}

// Excerpt returns the beginning of a line for a message.
func Excerpt(line []byte) string {
	const most = 300
	if line = bytes.TrimSpace(line); len(line) > most {
		return fmt.Sprintf("%#q…", bytes.ToValidUTF8(line[:most], nil))
	}
	return fmt.Sprintf("%#q", line)
}

// ask returns the answer to a request. If only its content is invalid, the program stays usable,
// so that the judge can show the run that leads there.
func (c *Client) ask(s *server, r request) (a answer) {
	if c.failed != nil {
		panic(c.failed)
	}
	call, _ := json.Marshal(r) // it has only numbers and texts
	c.number++
	sent := fmt.Appendf(nil, "{\"Number\":%d,%s\n", c.number, call[1:])
	line, failed := c.exchange(sent)
	if failed != nil {
		c.fail(failed)
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&a)
	if a.Number != c.number || len(bytes.TrimSpace(line[decoder.InputOffset():])) > 0 {
		c.fail(foreignOutput(fmt.Sprintf("It was sent %s, and has printed %s.", Excerpt(sent), Excerpt(line))))
	}
	if err != nil {
		panic(invalid("%s", describeMismatch(err)))
	}
	if h, ok := s.host.(nullObserver); ok {
		h.SentNull(s.state.ID, findNulls(line, a))
	}
	if a.Note != "" && len(c.notes) < maxNotes && !slices.Contains(c.notes, a.Note) {
		c.notes = append(c.notes, a.Note)
	}
	if c.answers != nil {
		c.compare(s, call, a)
	}
	return a
}

// describeMismatch rewords an error of package json without Go's types.
func describeMismatch(err error) string {
	e, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return fmt.Sprintf("it has an %.80s", strings.TrimPrefix(err.Error(), "json: "))
	}
	want := "a whole number that is not negative"
	switch e.Type.Kind() {
	case reflect.String:
		want = "a string"
	case reflect.Bool:
		want = "true or false"
	case reflect.Slice:
		want = "an array"
	case reflect.Struct, reflect.Map:
		want = "an object"
	}
	return fmt.Sprintf("%s has the wrong type (%.40s); want %s", e.Field, e.Value, want)
}
