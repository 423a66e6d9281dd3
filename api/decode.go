package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"mime"
	"strings"
	"sync"
	"unicode/utf8"

	"balsa/api/wire"
	"balsa/kv"
)

// acceptsAsJSON reports whether a body with this Content-Type is parsed as JSON. It
// accepts the type of HTML forms, because curl -d sends it by default, whatever the
// body is.
func acceptsAsJSON(contentType string) bool {
	if contentType == "" || contentType == "application/json" {
		return true
	}
	mediaType, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return false
	}
	return mediaType == "application/json" || strings.HasSuffix(mediaType, "+json") ||
		mediaType == "application/x-www-form-urlencoded"
}

// jsonString is the content of a JSON string. It is nil if the string is missing or null.
type jsonString []byte

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *jsonString) UnmarshalText(content []byte) error {
	*s = append(jsonString{}, content...)
	return nil
}

// decodeWrite parses the body of POST /api/write.
func decodeWrite(body []byte) (write kv.Write, err error) {
	var request struct {
		Key   jsonString `json:"key"`
		Value jsonString `json:"value"`
		TTL   *string    `json:"ttl"`
	}
	const want = `; want {"key":"...","value":"..."}`
	if err := decodeStrict(body, &request, want); err != nil {
		if !utf8.Valid(body) { // this error has a remedy
			return write, newProblem(wire.MalformedRequest, "the body is not valid UTF-8: use PUT /api/kv/{key} for arbitrary bytes")
		}
		return write, err
	}
	switch {
	case request.Key == nil:
		return write, newProblem(wire.InvalidRequest, `"key" is missing`+want)
	case request.Value == nil:
		return write, newProblem(wire.InvalidRequest, `"value" is missing`+want+` (an empty value is "")`)
	case len(request.Key) == 0:
		return write, newProblem(wire.InvalidRequest, "the key is empty")
	case request.TTL != nil:
		write.Lifetime, err = parseTTL(*request.TTL)
	}
	write.Key, write.Value = request.Key, request.Value
	return write, err
}

// decodeStrict parses a JSON document into v, a pointer to a struct. It rejects input
// that encoding/json silently replaces or ignores, because the result would not be what
// the client meant: invalid UTF-8, half a surrogate pair, unknown fields, and a field that
// is given twice. Like encoding/json, it ignores the case of names. Errors end with want, which
// describes the expected document.
func decodeStrict(body []byte, v any, want string, options ...json.Options) error {
	options = append(options, json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true))
	if err := json.Unmarshal(body, v, options...); err != nil {
		return decodeProblem(err, want)
	}
	return nil
}

// elementLimit ends decoding after too many operations and comparisons, because a body with nothing but "{}," would
// need 40 times its length.
type elementLimit struct {
	left int
	// firstStep is set until an operation of a batch has a step. The operation has been counted in its place.
	firstStep bool
	option    json.Options
}

var errTooManyElements = errors.New("too many elements")

// elementLimits are reused, because new unmarshalers must examine all types again.
var elementLimits = sync.Pool{New: func() any {
	l := new(elementLimit)
	l.option = json.WithUnmarshalers(json.JoinUnmarshalers(
		json.UnmarshalFromFunc(func(*jsontext.Decoder, *wire.BatchOperation) error { return l.count(false) }),
		json.UnmarshalFromFunc(func(*jsontext.Decoder, *wire.Condition) error { return l.count(true) }),
		json.UnmarshalFromFunc(func(*jsontext.Decoder, *wire.TxnOperation) error { return l.count(true) })))
	return l
}}

func (l *elementLimit) count(isStep bool) error {
	if !isStep || !l.firstStep {
		l.left--
	}
	if l.firstStep = !isStep; l.left < 0 {
		return errTooManyElements
	}
	return errors.ErrUnsupported // decode it as usual
}

// decodeAtMost is [decodeStrict] with an [elementLimit]. Beyond it, the error is errTooManyElements.
func decodeAtMost(elements int, body []byte, v any, want string) error {
	l := elementLimits.Get().(*elementLimit)
	defer elementLimits.Put(l)
	l.left = elements
	l.firstStep = false
	err := decodeStrict(body, v, want, l.option)
	if l.left < 0 {
		return errTooManyElements
	}
	return err
}

// decodeProblem distinguishes a body that is not JSON (400) from JSON with invalid
// content (422).
func decodeProblem(err error, want string) error {
	syntactic, _ := errors.AsType[*jsontext.SyntacticError](err)
	semantic, _ := errors.AsType[*json.SemanticError](err)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return newProblem(wire.MalformedRequest, "the JSON document in the body is incomplete"+want)
	case errors.Is(err, jsontext.ErrDuplicateName) && syntactic != nil:
		return newProblem(wire.InvalidRequest, fieldAt(syntactic.JSONPointer)+" is given twice"+want)
	case semantic == nil:
		return newProblem(wire.MalformedRequest, "the body is not valid JSON: "+strings.TrimPrefix(err.Error(), "jsontext: ")+want)
	case errors.Is(err, json.ErrUnknownName):
		return newProblem(wire.InvalidRequest, "unknown field "+fieldAt(semantic.JSONPointer)+want)
	}
	return newProblem(wire.InvalidRequest, fieldAt(semantic.JSONPointer)+" has an invalid value"+want)
}

// fieldAt returns the name of a field for a message, such as "operations/3/value".
func fieldAt(place jsontext.Pointer) string {
	if place == "" {
		return "the body"
	}
	return quoteShort(string(place[1:]))
}
