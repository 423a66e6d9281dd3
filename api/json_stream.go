package api

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"io"
	"strconv"
	"time"
	"unicode/utf8"
)

const (
	// pieceSize is how many bytes of a value are encoded at a time. It is a multiple of 3, so that
	// the pieces in Base64 can be joined.
	pieceSize = 3 << 10
	// streamPart is the length from which the text is sent.
	streamPart = 12 << 10
)

// jsonStream sends JSON text with keys and values in parts. The whole text can be six times as long
// as its values, and a slow client would keep it in memory.
//
// After a write error, which means that the client has disconnected, it discards the rest. Its owner
// must call end.
type jsonStream struct {
	*bytes.Buffer // the text that is not sent yet
	w             io.Writer
	err           error
}

func newJSONStream(w io.Writer) jsonStream { return jsonStream{Buffer: newBuffer(), w: w} }

// number writes some text and a number after it.
func (s *jsonStream) number(before string, n uint64) {
	s.Write(strconv.AppendUint(append(s.AvailableBuffer(), before...), n, 10))
}

// optional does the same, unless the number is 0.
func (s *jsonStream) optional(before string, n uint64) {
	if n != 0 {
		s.number(before, n)
	}
}

// ttl writes the field ttl, unless the time is 0.
func (s *jsonStream) ttl(ttl time.Duration) {
	if ttl != 0 {
		s.WriteString(`,"ttl":"` + formatTTL(ttl) + `"`)
	}
}

// keyValue writes the fields of a [wire.KeyValue]. It omits a value that is nil.
func (s *jsonStream) keyValue(key, value []byte) {
	s.field(`"key`, key)
	if value != nil {
		s.field(`,"value`, value)
	}
}

// field writes a string or, if the bytes are not valid UTF-8, another field in Base64. start ends
// with the name of the field.
func (s *jsonStream) field(start string, content []byte) {
	s.WriteString(start)
	isText := utf8.Valid(content)
	if !isText {
		s.WriteString("_base64")
	}
	s.WriteString(`":"`)
	for len(content) > 0 && s.err == nil {
		n := min(len(content), pieceSize)
		if isText {
			for n < len(content) && !utf8.RuneStart(content[n]) {
				n--
			}
			s.escape(content[:n])
		} else {
			s.Write(base64.StdEncoding.AppendEncode(s.AvailableBuffer(), content[:n]))
		}
		content = content[n:]
		s.flushPart()
	}
	s.WriteByte('"')
}

// escape writes a part of a string.
func (s *jsonStream) escape(text []byte) {
	quoted, _ := jsontext.AppendQuote(s.AvailableBuffer(), text)
	if bytes.Contains(text, []byte("\xe2\x80")) { // some clients would split lines at these two characters
		quoted = bytes.ReplaceAll(quoted, []byte("\u2028"), []byte(`\u2028`))
		quoted = bytes.ReplaceAll(quoted, []byte("\u2029"), []byte(`\u2029`))
	}
	s.Write(quoted[1 : len(quoted)-1])
}

// flushPart sends the text if it is long enough for a part.
func (s *jsonStream) flushPart() {
	if s.Len() >= streamPart {
		s.flush()
	}
}

func (s *jsonStream) flush() {
	if s.err == nil && s.Len() > 0 {
		_, s.err = s.w.Write(s.Bytes())
	}
	s.Reset()
}

// end sends the rest. It reports whether all text was written.
func (s *jsonStream) end() bool {
	s.flush()
	recycle(s.Buffer)
	return s.err == nil
}
