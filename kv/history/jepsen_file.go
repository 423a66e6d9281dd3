package history

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// jepsenEntry is a call or a return.
type jepsenEntry struct {
	kind    Text
	process any
	f       Text
	key     Text
	value   any
	failure any // the field :error
	time    instant
	line    int
}

// maxJepsenValue is enough for a read of a set with millions of elements.
const maxJepsenValue = 32 << 20

// jepsenText collects a file. It refuses an oversized value at once, instead of reading up to [MaxJepsen] first.
type jepsenText struct {
	strings.Builder
	// begin is the position of the last line or map.
	begin int
}

// Write implements [io.Writer].
func (t *jepsenText) Write(p []byte) (int, error) {
	if i := bytes.LastIndexAny(p, "{\n"); i >= 0 {
		t.begin = t.Len() + i
	}
	if t.Len()-t.begin > maxJepsenValue {
		return 0, fmt.Errorf("line %d: %w: a value is longer than %d bytes",
			1+strings.Count(t.String(), "\n"), ErrFormat, maxJepsenValue)
	}
	return t.Builder.Write(p)
}

// eachEntry calls visit for each entry of a history in any notation. It adds the line to errors.
func eachEntry(text string, visit func(jepsenEntry) error) error {
	edn := ednReader{text: text}
	var err error
	switch first := edn.peek(); {
	case first != 0 && !startsEDN(first):
		edn.at, err = eachLine(text, visit)
	case jsonStart.MatchString(text[edn.at:]):
		return eachJSONMap(text, visit)
	default:
		err = edn.eachMap(visit)
	}
	if err != nil {
		return lineError(1+strings.Count(text[:edn.at], "\n"), err)
	}
	return nil
}

// eachMap reads maps, one after the other or in a vector. After an error, the reader is at its
// position.
func (r *ednReader) eachMap(visit func(jepsenEntry) error) error {
	closing := closingOf(r.peek())
	if closing != 0 {
		r.at++
	}
	line, at := 1, 0
	for r.peek() != closing {
		line, at = line+strings.Count(r.text[at:r.at], "\n"), r.at
		v, err := r.value(0)
		if err != nil {
			if errors.Is(err, errEnd) {
				r.at = at
			}
			return err
		}
		if record, ok := v.(ednTagged); ok {
			v = record.value // #jepsen.history.Op{...}
		}
		err = errors.New("want a map such as {:type :invoke, :f :read, ...}")
		if m, ok := v.(ednMap); ok {
			err = visitMap(m, line, visit)
		}
		if err != nil {
			r.at = at
			return err
		}
	}
	if closing != 0 {
		r.at++
	}
	if r.peek(); r.at < len(r.text) {
		return errors.New("extra data after the end of the history")
	}
	return nil
}

func visitMap(m ednMap, line int, visit func(jepsenEntry) error) (err error) {
	e := jepsenEntry{line: line, kind: ednText(m[":type"]), process: m[":process"], f: ednText(m[":f"]), value: m[":value"], failure: m[":error"]}
	if key := m[":key"]; key != nil {
		e.key = ednText(key)
	}
	if steps, isVector := e.value.([]any); m[":f"] == nil && isVector && e.kind == ":invoke" {
		if !slices.ContainsFunc(steps, func(step any) bool { _, ok := step.([]any); return !ok }) {
			e.f = ":txn" // Elle needs no function
		}
	}
	t := m[":time"]
	if date, ok := t.(ednTagged); ok {
		t = date.value // #inst "2026-01-05T10:00:01.250Z"
	}
	switch t := t.(type) {
	case nil:
	case int64:
		if t >= 0 { // Jepsen writes -1 if it has no time
			e.time = instant{whole: t, notation: asNumber}
		}
	default:
		if e.time, err = parseInstant(strings.Trim(string(ednText(t)), `"`)); err != nil {
			return fmt.Errorf("the :time is %s: %w", ednText(t).quoted(), err)
		}
	}
	return visit(e)
}

// jepsenLine matches a line of history.txt, or of Jepsen's log if it has a prefix.
var jepsenLine = regexp.MustCompile(`(?m)^(.*\sjepsen\.(?:util|print)(?: -|:)? )?[ \t]*(\S+)[ \t]+(:invoke|:ok|:fail|:info)[ \t]+(\S+)`)

var (
	// jepsenLog matches the name of a logger, in jepsen.log or on the console.
	jepsenLog = regexp.MustCompile(`jepsen\.(cli|core|util|print):? `)
	// damagedLine matches the beginning of a line of history.txt.
	damagedLine = regexp.MustCompile(`^\S+\t:`)
)

// eachLine reads history.txt, or the part of a log that is the history. If it fails, it returns
// the position of the line.
func eachLine(text string, visit func(jepsenEntry) error) (at int, err error) {
	isLog := jepsenLog.MatchString(text) // it has other lines, too
	number, hasBegun, inError := 0, false, false
	for line := range strings.Lines(text) {
		number++
		switch match := jepsenLine.FindStringSubmatchIndex(line); {
		case match != nil:
			err = visitLine(line[match[4]:], number, visit)
			// The fifth column is an error, which may have several lines.
			hasBegun, inError = true, strings.Count(strings.TrimSpace(line[match[4]:]), "\t") >= 4
		case isLog && hasBegun && strings.Contains(line, "Relative time begins now"):
			err = errors.New("a second test begins here; check the history.edn of each test")
		case !isLog && strings.TrimSpace(line) != "" && (!inError || damagedLine.MatchString(line)):
			err = errors.New("want a line such as 0 :invoke :read nil")
		}
		if err != nil {
			return at, err
		}
		at += len(line)
	}
	return at, nil
}

// visitLine reads the process, the type, the function, the value, and perhaps an error.
func visitLine(line string, number int, visit func(jepsenEntry) error) (err error) {
	edn := ednReader{text: line}
	var fields [4]any
	var valueAt int
	for i := range fields {
		edn.skip()
		valueAt = edn.at
		if fields[i], err = edn.value(0); err != nil && (i < 3 || valueAt < len(line) || !strings.HasSuffix(line, "\n")) {
			return err // only the value may be missing, and only in a complete line
		}
	}
	e := jepsenEntry{line: number, process: fields[0], kind: ednText(fields[1]), f: ednText(fields[2]), value: fields[3], failure: line[edn.at:]}
	if more, _, _ := strings.Cut(line[edn.at:], "\t"); (e.kind == ":invoke" || e.kind == ":ok") && strings.TrimSpace(more) != "" {
		e.value = ednSymbol(strings.TrimSpace(line[valueAt : edn.at+len(more)])) // a string, which has no quotes here
	}
	return visit(e)
}

// keyword matches a keyword of EDN in an error.
var keyword = regexp.MustCompile(`(^|[\s\[{]):([a-z][\w-]*)`)

// eachJSONMap reads maps in JSON. Its errors use the notation of JSON.
func eachJSONMap(text string, visit func(jepsenEntry) error) error {
	var p lineParser
	return eachObject(strings.NewReader(text), func(line int, object []byte) error {
		p.begin(object)
		v, err := ednOfJSON(&p.decoder)
		if err != nil {
			return err
		}
		fields := v.(ednMap)
		for _, name := range []Text{":type", ":f", ":process"} {
			if s, ok := fields[name].(string); ok {
				fields[name] = ednSymbol(":" + strings.TrimPrefix(s, ":"))
			}
		}
		if err := visitMap(fields, line, visit); err != nil {
			return errors.New(strings.ReplaceAll(keyword.ReplaceAllString(err.Error(), `$1"$2"`), " nil", " null"))
		}
		return nil
	})
}

// ednOfJSON reads a value as that of an [ednReader]. JSON has no keywords and no numbers as keys,
// so it takes keys for numbers if they look like that, and otherwise for keywords.
func ednOfJSON(d *jsontext.Decoder) (any, error) {
	if d.StackDepth() > maxDepth {
		return nil, errTooDeep
	}
	opening := d.PeekKind()
	if opening != '[' && opening != '{' {
		v, err := d.ReadValue()
		switch {
		case err != nil || v.Kind() == 'n':
			return nil, err
		case v.Kind() == '"':
			return string(unquoted(v)), nil
		case v.Kind() != '0':
			return bytes.Equal(v, []byte("true")), nil
		}
		return atomOf(numberText(v)), nil
	}
	values := []any{}
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != ']' && d.PeekKind() != '}' {
		var v any
		v, err = ednOfJSON(d)
		values = append(values, v)
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	if err != nil || opening == '[' {
		return values, err
	}
	m := ednMap{}
	for i := 0; i < len(values); i += 2 {
		name := values[i].(string)
		if _, err := strconv.ParseInt(name, 10, 64); err != nil {
			name = ":" + strings.TrimPrefix(name, ":")
		}
		m[Text(name)] = values[i+1]
	}
	return m, nil
}
