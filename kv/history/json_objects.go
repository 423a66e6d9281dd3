package history

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// lineError is an error in the contents of a file.
func lineError(line int, err error) error {
	return fmt.Errorf("history: line %d: %w: %s", line, ErrFormat, Printable(err.Error()))
}

// eachObject calls read for each JSON object of a file, with the line on which it begins. The
// objects follow each other or form one array, and each may have several lines.
func eachObject(r io.Reader, read func(line int, object []byte) error) error {
	scanner := bufio.NewScanner(r)
	scanner.Buffer(nil, MaxLine)
	scanner.Split(scanObject)
	line, isFirst, inArray, afterArray := 1, true, false, false
	for scanner.Scan() {
		var err error
		switch token := scanner.Bytes(); {
		case isSpace(token[0]):
			line += bytes.Count(token, []byte("\n"))
			continue
		case afterArray:
			err = errors.New("extra data after the end of the history")
		case token[0] == '[' && isFirst:
			inArray = true
		case token[0] == ']' && inArray:
			inArray, afterArray = false, true
		case token[0] != '{':
			err = fmt.Errorf("want a JSON object, not %s", Text(token).quoted())
		default:
			if err = read(line, token); err == nil {
				line += bytes.Count(token, []byte("\n"))
			} else if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
				before := token[:min(int(syntax.ByteOffset), len(bytes.TrimSpace(token)))]
				line, err = line+bytes.Count(before, []byte("\n")), explainSyntax(syntax, token[len(before):])
			}
		}
		if isFirst = false; err != nil {
			if scanner.Err() != nil {
				break // the failed read has cut the object off
			}
			return lineError(line, err)
		}
	}
	switch err := scanner.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return lineError(line, fmt.Errorf("longer than %d bytes", MaxLine))
	case err != nil:
		return fmt.Errorf("history: line %d: %w", line, err)
	case inArray:
		return lineError(line, errEnd)
	}
	return nil
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\r' || c == '\t' || c == ',' }

// scanObject is a [bufio.SplitFunc]. Its tokens are white space with commas, the brackets of an
// array, objects, and lines with anything else.
func scanObject(data []byte, atEOF bool) (int, []byte, error) {
	if len(data) == 0 {
		return 0, nil, nil
	}
	n := 0
	switch data[0] {
	case '[', ']':
		n = 1
	case '{':
		n = objectLength(data)
	default:
		for n < len(data) && isSpace(data[n]) {
			n++
		}
		if n == 0 {
			n = bytes.IndexAny(data, "\r\n")
		}
	}
	switch {
	case n > 0:
		return n, data[:n], nil
	case atEOF:
		return len(data), data, nil
	}
	return 0, nil, nil
}

// objectLength returns the length of the object at the beginning, or 0 if it may continue. One that
// is not complete ends with its line.
func objectLength(data []byte) int {
	depth, inString := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\n' && (inString || bytes.HasPrefix(data[i+1:], []byte(`{"`))):
			return i
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '{':
			depth++
		case c == '}':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// explainSyntax explains an error at the beginning of the rest of an object.
func explainSyntax(err *jsontext.SyntacticError, rest []byte) error {
	startsWith := func(words ...string) (found bool) {
		for _, word := range words {
			found = found || bytes.HasPrefix(bytes.TrimLeft(rest, "-"), []byte(word))
		}
		return found
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the line is truncated; if the program was killed while it wrote the line, remove it")
	case errors.Is(err, jsontext.ErrDuplicateName):
		return fmt.Errorf("the field %q appears twice", err.JSONPointer.LastToken())
	case startsWith("'", "None", "True", "False", "undefined"):
		return errors.New("not JSON; write it with json.dumps in Python, or with JSON.stringify in JavaScript")
	case startsWith("NaN", "Infinity"):
		return errors.New("JSON has neither NaN nor Infinity; for a time that is not known, write null")
	}
	rest, _, _ = bytes.Cut(rest, []byte("\n"))
	return fmt.Errorf("not valid JSON before %s: %v", Text(rest).quoted(), err.Err)
}

// numberText returns a JSON number as text. 1.0 is 1, because only some languages keep them apart.
func numberText(number []byte) string {
	if !bytes.ContainsAny(number, ".eE") {
		return string(number)
	}
	whole, fraction, _ := strings.Cut(string(number), ".")
	if fraction != "" && strings.Trim(fraction, "0") == "" {
		return whole
	}
	if f, err := strconv.ParseFloat(string(number), 64); err == nil && bytes.ContainsAny(number, "eE") {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return string(number)
}
