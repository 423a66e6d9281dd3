package history

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// ednReader reads EDN, Clojure's notation for data, as far as Jepsen's histories use
// it: https://github.com/edn-format/edn.
//
// Values are returned as nil, bool, int64, string, []any (vectors and lists), ednSet,
// ednMap, ednTagged, or ednSymbol for everything else, such as keywords, large integers
// and fractions.
type ednReader struct {
	text string
	at   int
}

type (
	ednSymbol string
	ednSet    []any
	// ednMap maps the text of a key, as ednText returns it, to the value.
	ednMap    map[Text]any
	ednTagged struct {
		tag   ednSymbol
		value any
	}
)

// ednText returns a value in EDN. Equal values have the same text, and different values
// have different texts: the check compares nothing else.
func ednText(v any) Text {
	texts := func(values []any) []string {
		parts := make([]string, len(values))
		for i := range values {
			parts[i] = string(ednText(values[i]))
		}
		return parts
	}
	switch v := v.(type) {
	case nil:
		return "nil"
	case ednSymbol:
		return Text(v)
	case int64:
		return Text(strconv.FormatInt(v, 10))
	case string:
		return Text(strconv.Quote(v))
	case []any:
		return Text("[" + strings.Join(texts(v), " ") + "]")
	case ednSet:
		return Text("#{" + strings.Join(slices.Compact(slices.Sorted(slices.Values(texts(v)))), " ") + "}")
	case ednMap:
		var entries []string
		for _, key := range slices.Sorted(maps.Keys(v)) {
			entries = append(entries, string(key+" "+ednText(v[key])))
		}
		return Text("{" + strings.Join(entries, ", ") + "}")
	case ednTagged:
		return Text("#"+v.tag+" ") + ednText(v.value)
	}
	return Text(fmt.Sprint(v))
}

// unwrapped returns the contents of a string that [ednText] has quoted, and other texts as they are.
func (t Text) unwrapped() Text {
	if contents, err := strconv.Unquote(string(t)); err == nil && t[0] == '"' {
		return Text(contents)
	}
	return t
}

// maxDepth limits the nesting of values, and so the size of the stack.
const maxDepth = 100

var errTooDeep = fmt.Errorf("values are nested more than %d levels deep", maxDepth)

// errEnd means that the text ends where a value is expected.
var errEnd = errors.New("the file is truncated")

// skip skips white space, commas, and comments, which extend from a semicolon to the
// end of the line.
func (r *ednReader) skip() {
	for r.at < len(r.text) {
		switch c := r.text[r.at]; {
		case c == ';':
			end := strings.IndexByte(r.text[r.at:], '\n')
			if end < 0 {
				end = len(r.text) - r.at
			}
			r.at += end
		case strings.IndexByte(" \t\r\n\f,", c) >= 0:
			r.at++
		default:
			return
		}
	}
}

// peek skips white space and returns the next character, or 0 at the end.
func (r *ednReader) peek() byte {
	r.skip()
	if r.at == len(r.text) {
		return 0
	}
	return r.text[r.at]
}

// value reads one value.
func (r *ednReader) value(depth int) (any, error) {
	r.skip()
	if r.at == len(r.text) {
		return nil, errEnd
	}
	if depth > maxDepth {
		return nil, errTooDeep
	}
	switch c := r.text[r.at]; c {
	case '[', '(':
		r.at++
		return r.sequence(closingOf(c), depth)
	case '{':
		r.at++
		return r.mapping(depth)
	case '"':
		return r.quoted()
	case '#':
		return r.tagged(depth)
	case ']', ')', '}':
		return nil, fmt.Errorf("unexpected %q", c)
	}
	return r.atom()
}

// closingOf returns the character that ends a vector or list, or 0 if c begins neither.
func closingOf(c byte) byte {
	switch c {
	case '[':
		return ']'
	case '(':
		return ')'
	}
	return 0
}

// sequence reads values until the closing character.
func (r *ednReader) sequence(closing byte, depth int) ([]any, error) {
	values := []any{}
	for r.peek() != closing {
		v, err := r.value(depth + 1)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	r.at++
	return values, nil
}

// mapping reads the rest of a map.
func (r *ednReader) mapping(depth int) (ednMap, error) {
	values, err := r.sequence('}', depth)
	if err != nil {
		return nil, err
	}
	if len(values)%2 != 0 {
		return nil, errors.New("a map has a key without a value")
	}
	m := ednMap{}
	for i := 0; i < len(values); i += 2 {
		m[ednText(values[i])] = values[i+1]
	}
	return m, nil
}

// regexLiteral matches a regular expression after its #. Its escapes are not those of a string.
var regexLiteral = regexp.MustCompile(`(?s)^"([^"\\]|\\.)*"`)

// tagged reads a value that begins with #. Clojure prints more of these than EDN defines.
func (r *ednReader) tagged(depth int) (any, error) {
	r.at++
	switch rest := r.text[r.at:]; {
	case strings.HasPrefix(rest, "{"):
		r.at++
		values, err := r.sequence('}', depth)
		return ednSet(values), err
	case strings.HasPrefix(rest, "_"):
		r.at++
		if _, err := r.value(depth + 1); err != nil {
			return nil, err
		}
		return r.value(depth + 1)
	case strings.HasPrefix(rest, "#"), strings.HasPrefix(rest, "'"): // ##Inf, or the variable #'name
		r.at--
		return r.atom()
	case regexLiteral.MatchString(rest):
		literal := regexLiteral.FindString(rest)
		r.at += len(literal)
		return ednSymbol("#" + literal), nil
	}
	tag, err := r.word()
	if err != nil {
		return nil, err
	}
	v, err := r.value(depth + 1)
	if m, isMap := v.(ednMap); isMap && tag[0] == ':' {
		return m.inNamespace(tag), err
	}
	return ednTagged{ednSymbol(tag), v}, err
}

// inNamespace expands #:bank{:rent 1}, which is how Clojure prints {:bank/rent 1}.
func (m ednMap) inNamespace(namespace string) ednMap {
	expanded := ednMap{}
	for key, v := range m {
		if name, isKeyword := strings.CutPrefix(string(key), ":"); isKeyword && !strings.Contains(name, "/") {
			key = Text(namespace + "/" + name)
		}
		expanded[key] = v
	}
	return expanded
}

func (r *ednReader) quoted() (string, error) {
	var b strings.Builder
	start := r.at
	for r.at++; r.at < len(r.text); r.at++ {
		switch c := r.text[r.at]; c {
		case '"':
			r.at++
			return b.String(), nil
		case '\\':
			c, _, rest, err := strconv.UnquoteChar(r.text[r.at:], '"')
			if err != nil {
				return "", errors.New("a string has an invalid escape sequence")
			}
			b.WriteRune(c)
			r.at = len(r.text) - len(rest) - 1
		default:
			b.WriteByte(c)
		}
	}
	r.at = start
	return "", errors.New("a string is not closed")
}

// word reads until white space or a bracket.
func (r *ednReader) word() (string, error) {
	from := r.at
	if strings.HasPrefix(r.text[from:], `\`) {
		from = min(from+2, len(r.text)) // a character, which may be a bracket
	}
	end := strings.IndexAny(r.text[from:], " \t\r\n\f,;()[]{}\"")
	if end < 0 {
		end = len(r.text) - from
	}
	word := r.text[r.at : from+end]
	if word == "" || !utf8.ValidString(word) {
		return "", fmt.Errorf("unexpected %q", r.text[r.at:min(r.at+10, len(r.text))])
	}
	r.at = from + end
	return word, nil
}

// atom reads a value that is neither a string nor a collection.
func (r *ednReader) atom() (any, error) {
	word, err := r.word()
	if err != nil {
		return nil, err
	}
	return atomOf(word), nil
}

func atomOf(word string) any {
	switch word {
	case "nil":
		return nil
	case "true":
		return true
	case "false":
		return false
	}
	if word[0] != ':' { // most words are keywords, and an error of ParseInt is slow
		if n, err := strconv.ParseInt(strings.TrimSuffix(word, "N"), 10, 64); err == nil {
			return n
		}
	}
	return ednSymbol(word)
}
