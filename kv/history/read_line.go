package history

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// lineParser reads the lines of this package's format, as programs in any language write them: a
// value may be any JSON, a client may have a name, and null is the same as no field.
type lineParser struct {
	decoder jsontext.Decoder
	input   bytes.Buffer
	parsed  parsedLine
	words   map[string]string // texts that repeat, so that they are in memory only once
}

// parsedLine is an operation or an event, with its times.
type parsedLine struct {
	op        Operation
	hasNumber bool // for the client
	hasFound  bool // the response has the field "found"
	hasValue  bool // the response has a "value" that is not null
	foundNull bool // the response has both "found":true and "value":null
	event     Event
	isEvent   bool
	from, to  instant
}

// errUnknownField is returned for a field that an object does not have.
var errUnknownField = errors.New("unknown field")

func (p *lineParser) begin(object []byte) {
	p.input = *bytes.NewBuffer(object)
	p.decoder.Reset(&p.input)
}

// object reads an object. For each of its fields, it calls field, which must read the value. Known
// lists the fields for an error.
func (p *lineParser) object(known string, field func(name string) error) error {
	if p.decoder.PeekKind() != '{' {
		v, err := p.decoder.ReadValue()
		if err != nil {
			return err
		}
		return p.wrong(v, "want an object with the fields "+known)
	}
	_, err := p.decoder.ReadToken()
	for err == nil && p.decoder.PeekKind() != '}' {
		var name string
		if name, err = p.word(); err != nil {
			break
		}
		if err = field(strings.ToLower(name)); err == errUnknownField {
			err = fmt.Errorf("unknown field %s; here, the fields are %s", Text(name).quoted(), known)
		}
	}
	if err == nil {
		_, err = p.decoder.ReadToken()
	}
	return err
}

// wrong returns an error about the value that was read last.
func (p *lineParser) wrong(v jsontext.Value, want string) error {
	return fmt.Errorf("%q is %s: %s", p.decoder.StackPointer().LastToken(), shortened(v), want)
}

func (p *lineParser) isNull() bool { return p.decoder.PeekKind() == 'n' }

// text reads a key or a value. Null is empty.
func (p *lineParser) text() (Text, error) {
	v, err := p.decoder.ReadValue()
	if err != nil {
		return "", err
	}
	switch v.Kind() {
	case 'n':
		return "", nil
	case '"':
		return Text(unquoted(v)), nil
	case '0':
		return Text(numberText(v)), nil
	}
	v = v.Clone()
	if err := v.Canonicalize(jsontext.CanonicalizeRawInts(false)); err != nil {
		return "", p.wrong(v, "want a string")
	}
	if encoded, ok := strings.CutPrefix(string(v), `{"base64":"`); ok {
		b, err := base64.StdEncoding.DecodeString(strings.TrimSuffix(encoded, `"}`))
		if err != nil {
			return "", p.wrong(v, `want bytes in base64, such as {"base64":"/w=="}`)
		}
		return Text(b), nil
	}
	return Text(v), nil
}

// unquoted returns the contents of a valid JSON string.
func unquoted(v jsontext.Value) []byte {
	if bytes.IndexByte(v, '\\') < 0 {
		return v[1 : len(v)-1]
	}
	b, _ := jsontext.AppendUnquote(nil, v)
	return b
}

// maxWords limits the table of texts that repeat.
const maxWords = 1 << 16

// word reads a text that many lines have in common.
func (p *lineParser) word() (string, error) {
	if p.decoder.PeekKind() != '"' {
		t, err := p.text()
		return string(t), err
	}
	v, err := p.decoder.ReadValue()
	if err != nil {
		return "", err
	}
	b := unquoted(v)
	word, ok := p.words[string(b)]
	if !ok {
		if word = string(b); p.words == nil || len(p.words) == maxWords {
			p.words = map[string]string{}
		}
		p.words[word] = word
	}
	return word, nil
}

// number reads a whole number, which may be in quotes because JavaScript has no large ones.
func (p *lineParser) number(limit uint64) (uint64, error) {
	v, err := p.decoder.ReadValue()
	if err != nil || v.Kind() == 'n' {
		return 0, err
	}
	n, err := strconv.ParseUint(numberText(bytes.Trim(v, `"`)), 10, 64)
	if err != nil || n > limit {
		return 0, p.wrong(v, "want a whole number that is not negative")
	}
	return n, nil
}

func (p *lineParser) time() (instant, error) {
	v, err := p.decoder.ReadValue()
	if err != nil || v.Kind() == 'n' {
		return instant{}, err
	}
	text := numberText(v)
	if v.Kind() == '"' {
		text = string(unquoted(v))
	}
	t, err := parseInstant(text)
	if err != nil {
		return t, p.wrong(v, err.Error())
	}
	return t, nil
}

func (p *lineParser) list() (List, error) {
	if p.decoder.PeekKind() != '[' {
		v, err := p.decoder.ReadValue()
		if err != nil || v.Kind() == 'n' {
			return "", err
		}
		return "", p.wrong(v, "want an array")
	}
	elements, err := p.elements()
	if len(elements) == 0 {
		return "", err
	}
	return ListOf(elements...), err
}

func (p *lineParser) elements() (elements []any, err error) {
	if p.decoder.StackDepth() > maxDepth {
		return nil, errTooDeep
	}
	_, err = p.decoder.ReadToken()
	for err == nil && p.decoder.PeekKind() != ']' {
		var e any
		switch p.decoder.PeekKind() {
		case 'n':
			err = p.decoder.SkipValue()
		case '[':
			e, err = p.elements()
		default:
			e, err = p.text()
		}
		elements = append(elements, e)
	}
	if err == nil {
		_, err = p.decoder.ReadToken()
	}
	return elements, err
}

// header reads the first line.
func (p *lineParser) header(object []byte, h *History) error {
	var (
		format  string
		version uint64
		unknown error // which a later version may explain
	)
	p.begin(object)
	err := p.object("", func(name string) (err error) {
		switch {
		case name == "format":
			format, err = p.word()
		case name == "version":
			version, err = p.number(math.MaxInt32)
		case name == "model":
			err = readWord(p, &h.Model)
		case name == "initial" && !p.isNull():
			h.Initial = new(Text)
			*h.Initial, err = p.text()
		case name != "initial":
			unknown = fmt.Errorf("unknown field %s: %w", Text(name).quoted(), errNoHeader)
			fallthrough
		default:
			err = p.decoder.SkipValue()
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case format == "":
		return errNoHeader
	case format != formatName:
		return fmt.Errorf("the format is %s, want %q", Text(format).quoted(), formatName)
	case version < 1 || version > formatVersion:
		return fmt.Errorf("unsupported version %d, want 1 to %d", version, formatVersion)
	case unknown != nil:
		return unknown
	}
	return h.validateHeader()
}

func readWord[T ~string](p *lineParser, into *T) error {
	word, err := p.word()
	*into = T(word)
	return err
}

var errNoOperation = errors.New(`want either an "op" or an "event", such as ` + exampleLine)

// line reads any other line. The result is valid until the next call.
func (p *lineParser) line(object []byte, m Model) (*parsedLine, error) {
	p.begin(object)
	p.parsed = parsedLine{}
	parts := 0
	err := p.object("", func(name string) error {
		switch {
		case name == "format":
			return errors.New("a second history begins here; if both are from one run and one clock, remove this line")
		case name != "op" && name != "event":
			return fmt.Errorf("unknown field %s: %w", Text(name).quoted(), errNoOperation)
		case p.isNull():
			return p.decoder.SkipValue()
		}
		if parts++; name == "op" {
			return p.operation(m)
		}
		return p.event()
	})
	if err == nil && parts != 1 {
		err = errNoOperation
	}
	return &p.parsed, err
}

func (p *lineParser) event() error {
	l := &p.parsed
	l.isEvent = true
	return p.object("source, start, end and text", func(name string) (err error) {
		switch name {
		case "source":
			err = readWord(p, &l.event.Source)
		case "text":
			err = readWord(p, &l.event.Text)
		case "start":
			l.from, err = p.time()
		case "end":
			l.to, err = p.time()
		default:
			err = errUnknownField
		}
		l.event.Source, l.event.Text = validName(l.event.Source), validName(l.event.Text)
		return err
	})
}

// validName returns a text that a JSON string can contain.
func validName(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func (p *lineParser) operation(m Model) error {
	l, op := &p.parsed, &p.parsed.op
	err := p.object("client, node, call, return, input, output and error", func(name string) (err error) {
		isNumber := p.decoder.PeekKind() == '0'
		switch {
		case name == "client" && isNumber:
			var n uint64
			n, err = p.number(math.MaxInt)
			op.Client, l.hasNumber = int(n), true
		case name == "client", name == "client_name":
			err = readWord(p, &op.ClientName)
		case name == "node" && isNumber:
			op.Node, err = p.number(math.MaxUint64)
		case name == "node", name == "node_name":
			err = readWord(p, &op.NodeName)
		case name == "call":
			l.from, err = p.time()
		case name == "return":
			l.to, err = p.time()
		case name == "input":
			err = p.request(m)
		case name == "output":
			err = p.response()
		case name == "error":
			err = p.decoder.SkipValue()
		default:
			err = errUnknownField
		}
		return err
	})
	if !l.hasNumber && op.ClientName == "" {
		op.ClientName = unnamedClient
	}
	if !l.hasFound && op.Input.Kind.reads() && shapes[m][Get].response&fieldFound != 0 {
		op.Output.Found = op.Output.Value != ""
	}
	op.ClientName, op.NodeName = validName(op.ClientName), validName(op.NodeName)
	return err
}

func (p *lineParser) request(m Model) error {
	in := &p.parsed.op.Input
	var writesNull, fromNull bool
	err := p.object("kind, key, value, from, expected, min_revision and steps", func(name string) (err error) {
		switch name {
		case "kind":
			err = readWord(p, &in.Kind)
		case "key":
			err = readWord(p, &in.Key)
		case "value":
			writesNull = p.isNull()
			in.Value, err = p.text()
		case "from":
			fromNull = p.isNull()
			in.From, err = p.text()
		case "expected":
			in.Expected, err = p.number(math.MaxUint64)
		case "min_revision":
			in.MinRevision, err = p.number(math.MaxUint64)
		case "steps":
			in.Steps, err = p.list()
		default:
			err = errUnknownField
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case writesNull && (in.Kind.sets() || in.Kind == Add || in.Kind == AppendValue):
		return fmt.Errorf(`a %s of null, which stands for no value; to remove a key, use the kind "delete"`, in.Kind)
	case fromNull && m == Values && in.Kind == CompareAndDelete:
		return errors.New(`a compare-and-delete from null, which changes nothing; record it as a "get"`)
	case fromNull && m == Values && in.Kind == CompareAndSet:
		in.Kind = Create
	}
	return nil
}

func (p *lineParser) response() error {
	out := &p.parsed.op.Output
	var hasFound, readsNull bool
	err := p.object("outcome, found, value, values, revision, applied and error", func(name string) (err error) {
		switch name {
		case "outcome":
			err = readWord(p, &out.Outcome)
		case "found":
			var v jsontext.Value
			v, err = p.decoder.ReadValue()
			if out.Found, hasFound = v.Kind() == 't', v.Kind() != 'n'; err == nil && !strings.ContainsRune("tfn", rune(v.Kind())) {
				err = p.wrong(v, "want true or false")
			}
		case "value":
			readsNull = p.isNull()
			p.parsed.hasValue = !readsNull
			out.Value, err = p.text()
		case "values":
			out.Values, err = p.list()
		case "revision":
			out.Revision, err = p.number(math.MaxUint64)
		case "applied":
			out.Applied, err = p.number(math.MaxUint64)
		case "error":
			err = p.decoder.SkipValue()
		default:
			err = errUnknownField
		}
		return err
	})
	p.parsed.foundNull, p.parsed.hasFound = out.Found && readsNull, hasFound
	return err
}
