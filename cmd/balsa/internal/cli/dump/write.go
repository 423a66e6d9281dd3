package dump

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"balsa/api/client"
	"balsa/api/wire"
)

// Writer writes an export: one line of JSON for each key.
//
// The format has no end marker, so that scripts can treat all lines alike, and can select and join
// them. Instead, the output ends inside of a line until the export is complete. If the program
// fails or is killed, every reader of JSON finds that the file is cut off.
type Writer struct {
	out     io.Writer
	pending bytes.Buffer
	encoder *json.Encoder
	// ahead is set if Begin has written the brace of the next line.
	ahead bool
}

// line is a key in an export.
type line struct {
	wire.KeyValue
	TTL string `json:"ttl,omitempty"`
	// Session accompanies TTL. Releases that cannot import a ttl skip a key with a session, instead of
	// making it permanent.
	Session uint64 `json:"session,omitempty"`
}

// atomicWrite is the length up to which Linux writes to a pipe completely or not at all.
const atomicWrite = 4096

// NewWriter begins an export. End it with Finish or Abort.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{out: out}
	w.encoder = json.NewEncoder(&w.pending)
	w.encoder.SetEscapeHTML(false)
	return w
}

// Begin writes the beginning of the first line. Call it if the first key will take a while: otherwise,
// a program that is killed meanwhile leaves an empty file, which is a complete export of no keys.
func (w *Writer) Begin() error {
	w.ahead = true
	_, err := io.WriteString(w.out, "{")
	return err
}

// Write adds a key, with its value and its ttl.
func (w *Writer) Write(item client.Item) error {
	next := line{KeyValue: wire.NewKeyValue(item.Key, item.Value)}
	if item.TTL != 0 {
		next.TTL = item.TTL.String()
		next.Session = item.Session
	}
	err := w.encoder.Encode(next)
	if w.ahead {
		w.pending.Next(1)
		w.ahead = false
	}
	for err == nil && w.pending.Len() > atomicWrite {
		n, text := atomicWrite, w.pending.Bytes()
		for text[n-1] == '\n' || text[n] == '\n' {
			n--
		}
		_, err = w.out.Write(w.pending.Next(n))
	}
	return err
}

// Finish ends a complete export. It fails if no key has followed Begin.
func (w *Writer) Finish() error {
	if w.ahead {
		return errors.New("all keys were deleted during the export, so its output is incomplete: run it again")
	}
	_, err := w.pending.WriteTo(w.out)
	return err
}

// Abort ends an export that has failed. It leaves the beginning of another line, even if there is no
// key: an empty file is a complete export of no keys.
func (w *Writer) Abort() {
	w.pending.WriteByte('{')
	_ = w.Finish() // the caller has an earlier error
}
