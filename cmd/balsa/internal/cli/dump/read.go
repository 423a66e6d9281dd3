// Package dump writes the files of balsa export, and reads them and those of etcd and Consul.
//
// All of them consist of JSON objects with a key and its value: one after the other (balsa), in an
// array (Consul), or in the field kvs of a response (etcd). Users join such files and change them
// with jq, so the reader accepts any mixture, and finds the format of each object by its fields.
//
// Reading order: write.go, read.go (the structure of a file), record.go (one key), text.go.
package dump

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"balsa/api/client"
	"balsa/cmd/internal/english"
)

// The values of [Options.Format].
const (
	Auto   = "auto"
	Balsa  = "balsa"
	Consul = "consul"
	Etcd   = "etcd"
)

// Options are the flags of balsa import that decide how a file is read.
type Options struct {
	// Format is that of the keys outside of a response of etcd.
	Format string
	// IncludeExpiring also reads the keys of sessions and leases, such as locks.
	IncludeExpiring bool
	// AllowIncomplete turns the errors about missing keys and values into warnings.
	AllowIncomplete bool
}

// Summary describes a file.
type Summary struct {
	// Keys is the number of keys that were read, and Expiring that of the omitted ones.
	Keys, Expiring int
	// Warnings describe the parts of the file that are ignored or missing.
	Warnings []string
}

// errIncomplete means that the file lacks keys or values.
var errIncomplete = errors.New("the file is incomplete")

// maxWarnings limits the warnings about a file in which every key has another fault.
const maxWarnings = 10

// Read calls each for every key in a file, and stops at its first error. It has one key in memory at
// a time. A file can turn out to be invalid at its end, so read it once before you use its keys.
func Read(file io.Reader, options Options, each func(client.Item) error) (Summary, error) {
	lines := &lineReader{in: bufio.NewReaderSize(file, 64<<10)}
	r := reader{options: options, each: each, lines: lines, json: jsontext.NewDecoder(lines)}
	err := checkStart(lines.in)
	if err == nil {
		err = r.readFile()
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = r.incomplete(fmt.Sprintf("it is cut off in line %d, so the export or the copy has failed; repeat that", max(lines.number, 1)))
	}
	if errors.Is(err, errLongObject) {
		err = fmt.Errorf("line %d: %w", lines.number, errLongObject) // without the decoder's words
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		err = fmt.Errorf("line %d: %w", r.lineAt(syntax.ByteOffset), explain(syntax))
	}
	return r.Summary, err
}

// lineAt returns the line of a byte that the decoder has not consumed. After a comma, it reads ahead.
func (r *reader) lineAt(offset int64) int {
	unread := r.json.UnreadBuffer()
	after := unread[min(max(offset-r.json.InputOffset(), 0), int64(len(unread))):]
	return r.lines.number - bytes.Count(bytes.TrimSuffix(after, []byte("\n")), []byte("\n"))
}

type reader struct {
	Summary
	options Options
	each    func(client.Item) error
	lines   *lineReader
	json    *jsontext.Decoder
	// etcdKeys and etcdValues count since the last call of checkValues.
	etcdKeys, etcdValues int
}

// place is where an object stands in a file.
type place int

const (
	alone place = iota
	inArray
	inResponse
)

func (r *reader) readFile() error {
	for {
		token, err := r.json.ReadToken()
		switch {
		case err == io.EOF:
			return r.checkValues()
		case err != nil:
		case token.Kind() == '[':
			_, err = r.readArray(inArray)
		default:
			err = r.readObject(token, alone)
		}
		if err != nil {
			return err
		}
	}
}

// readArray reads the rest of an array, and returns the number of its elements.
func (r *reader) readArray(at place) (int, error) {
	for n := 0; ; n++ {
		token, err := r.json.ReadToken()
		if err != nil {
			return n, err
		}
		if token.Kind() == ']' {
			return n, r.checkValues()
		}
		if err := r.readObject(token, at); err != nil {
			return n, err
		}
	}
}

// readObject reads the object that begins with a token: a key, or a response of etcd.
func (r *reader) readObject(token jsontext.Token, at place) error {
	if token.Kind() != '{' {
		return fmt.Errorf("line %d: want an object with a key and its value, got %.40q", r.lines.number, token.String())
	}
	r.lines.beginObject()
	line, fields, keys := r.lines.number, record{}, -1
	for {
		token, err := r.json.ReadToken()
		if err != nil {
			return err
		}
		if token.Kind() == '}' {
			break
		}
		name := strings.ToLower(token.String()) // the HTTP API of Consul has Key and Value
		if fields[name] != nil {
			return fmt.Errorf("line %d: the field %.40q is given twice", r.lines.number, name)
		}
		if name == "kvs" && at != inResponse && r.json.PeekKind() == '[' {
			_, _ = r.json.ReadToken() // it has been read ahead
			keys, err = r.readArray(inResponse)
		} else {
			fields[name], err = r.json.ReadValue()
			fields[name] = fields[name].Clone()
		}
		if err != nil {
			return err
		}
	}
	if keys >= 0 || fields.has("header") && !fields.has("key", "key_base64") {
		return r.checkResponse(fields, max(keys, 0))
	}
	if err := r.readKey(fields, at); err != nil {
		return fmt.Errorf("line %d, key %d: %w", line, r.Keys+r.Expiring+1, err)
	}
	return nil
}

func (r *reader) readKey(fields record, at place) error {
	format, err := fields.format(r.options.Format, at)
	if err != nil {
		return err
	}
	key, value, err := fields.pair(format)
	if err != nil {
		return err
	}
	ttl, err := fields.ttl(format)
	if err != nil {
		return err
	}
	for _, name := range fields.unknown(format) {
		r.warn(fmt.Sprintf("the field %.40q is ignored: an import writes only keys, values and balsa's ttl", name))
	}
	if format == Etcd {
		r.etcdKeys++
		r.etcdValues += min(len(value), 1)
	}
	if ttl == 0 && fields.expires(format) && !r.options.IncludeExpiring {
		r.Expiring++
		return nil
	}
	if format == Consul && fields.isSet("flags") {
		r.warn("some keys have flags of Consul, which are ignored")
	}
	if err := r.each(client.Item{Key: key, Value: value, TTL: ttl}); err != nil {
		return err
	}
	r.Keys++
	return nil
}

// checkResponse compares the number of keys in a response of etcd with its other fields.
func (r *reader) checkResponse(fields record, keys int) error {
	count := fields.number("count")
	has := fmt.Sprintf("the response of etcd in line %d has %d of %s", r.lines.number, keys, english.Count(int(count), "key"))
	switch {
	case fields.isSet("more"):
		return r.incomplete(has + `, and "more":true; run etcdctl get without --limit`)
	case keys == 0 && count > 0:
		return r.incomplete(has + "; run etcdctl get without --count-only")
	case uint64(keys) < count: // the user has selected some
		r.warn(has)
	}
	return nil
}

// checkValues rejects keys of etcd if none has a value. etcd omits empty values, so a list of
// keys would empty all of them.
func (r *reader) checkValues() error {
	keys, values := r.etcdKeys, r.etcdValues
	r.etcdKeys, r.etcdValues = 0, 0
	if keys == 0 || values > 0 {
		return nil
	}
	return r.incomplete("no key from etcd has a value, so the import would empty them all; run etcdctl get without --keys-only")
}

func (r *reader) incomplete(cause string) error {
	err := fmt.Errorf("%w: %s", errIncomplete, cause)
	if r.options.AllowIncomplete {
		r.warn(err.Error())
		return nil
	}
	return fmt.Errorf("%w, or add --allow-incomplete", err)
}

func (r *reader) warn(text string) {
	if len(r.Warnings) < maxWarnings && !slices.Contains(r.Warnings, text) {
		r.Warnings = append(r.Warnings, text)
	}
}
