package dump

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"

	"balsa/kv"
	"balsa/raft"
)

const byteOrderMark = "\ufeff"

// otherFiles are files that users take for an export, with the bytes that identify them.
var otherFiles = []struct {
	offset      int
	magic, text string
}{
	{0, "balsa backup ", "this is a backup, not an export: use balsa restore"},
	{16, "\xed\xda\x0c\xed", `this is a snapshot of etcd: import the output of etcdctl get --prefix "" -w json`},
	{0, "meta.json\x00", "this is a snapshot of Consul: import the output of consul kv export"},
}

// checkStart names the cause if the file is of another kind.
func checkStart(in *bufio.Reader) error {
	start, err := in.Peek(512)
	if err != nil && err != io.EOF && len(start) == 0 {
		return err
	}
	text := bytes.TrimLeft(start, " \t\r\n"+byteOrderMark)
	line, _, _ := bytes.Cut(text, []byte("\n"))
	isBinary := bytes.IndexByte(line, 0) >= 0
	if len(text) == 0 || !isBinary && (text[0] == '{' || text[0] == '[') {
		return nil
	}
	for _, other := range otherFiles {
		if len(start) > other.offset && bytes.HasPrefix(start[other.offset:], []byte(other.magic)) {
			return errors.New(other.text)
		}
	}
	if isBinary {
		return errors.New("the file is binary: unpack it, or save it as UTF-8")
	}
	return fmt.Errorf(`the file begins with %.40q, not with a JSON object or array: want the output of balsa export, `+
		`consul kv export or etcdctl get --prefix "" -w json`, line)
}

// explain returns the cause of a syntax error, with its remedy.
func explain(syntax *jsontext.SyntacticError) error {
	switch {
	case errors.Is(syntax, jsontext.ErrDuplicateName):
		return fmt.Errorf("the field %.40q is given twice", syntax.JSONPointer.LastToken())
	case strings.Contains(syntax.Err.Error(), "invalid UTF-8"): // the package does not export this error
		return errors.New("the text is not valid UTF-8: save the file as UTF-8, or convert it with iconv")
	}
	return fmt.Errorf("invalid JSON: %w", syntax.Err)
}

// lineReader returns at most one line per call, so it knows the line that the decoder has reached.
// It drops a byte order mark at the start of each line, because joined files have several.
type lineReader struct {
	in     *bufio.Reader
	number int
	inLine bool
	// size and escapes count the bytes and the backslashes since the last call of beginObject.
	size, escapes int
}

const (
	// maxObject is enough for the longest key and value in Base64, and all other fields.
	maxObject = (kv.MaxKey+kv.MaxValue)*4/3 + 1<<20
	// escapeGrowth is how much longer an escape such as \u0000 is than its byte.
	escapeGrowth = 5
)

var errLongObject = fmt.Errorf("the object is %w: remove it, because no cluster accepts a value of over %d bytes",
	raft.ErrTooLarge, kv.MaxValue)

func (l *lineReader) beginObject() {
	l.size = 0
	l.escapes = 0
}

// Read fails once an object is too long for any cluster, because the decoder keeps a whole value in memory.
func (l *lineReader) Read(p []byte) (int, error) {
	if l.size > maxObject+escapeGrowth*min(l.escapes, kv.MaxKey+kv.MaxValue) {
		return 0, errLongObject
	}
	start, err := l.in.Peek(len(byteOrderMark))
	if len(start) == 0 || err != nil && err != io.EOF {
		return 0, err
	}
	if !l.inLine {
		l.number++
		if l.inLine = true; string(start) == byteOrderMark {
			_, _ = l.in.Discard(len(start)) // these bytes are in the buffer
			return l.Read(p)
		}
	}
	text, _ := l.in.Peek(min(len(p), l.in.Buffered()))
	if end := bytes.IndexByte(text, '\n'); end >= 0 {
		text, l.inLine = text[:end+1], false
	}
	l.size += len(text)
	l.escapes += bytes.Count(text, []byte(`\`))
	return l.in.Read(p[:len(text)])
}
