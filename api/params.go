package api

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

// checkParameters rejects a request with a parameter that op does not declare. Ignoring
// it could turn a conditional write into an unconditional one. Example: in Consul, PUT
// ...?cas=0 creates a key only if it does not exist. Without this check, two clients
// that use it to take a lock would both get 200.
//
// Only paths under /api/ are that strict. Elsewhere, a parameter cannot change the
// meaning of a request, and tools add their own: a health checker that requests
// /healthz?t=1712 to bypass caches must get its response.
func checkParameters(op *huma.Operation, r *http.Request) *problem {
	if !strings.HasPrefix(op.Path, "/api/") {
		return nil
	}
	detail := checkQuery(op, r.URL.RawQuery)
	if detail == "" && r.Method != http.MethodGet && r.Method != http.MethodHead {
		detail = checkWrite(op, r)
	}
	if detail == "" {
		return nil
	}
	return newProblem(wire.InvalidRequest, fmt.Sprintf("%s; %s %s supports these query parameters: %s; headers: %s",
		detail, op.Method, op.Path, declaredNames(op, "query"), declaredNames(op, "header")))
}

// checkKeyLength rejects a request whose path a proxy has changed: see [wire.HeaderKeyLength]. It
// applies to all operations, because the key ../members/2 leads to another one.
func checkKeyLength(r *http.Request) *problem {
	sent := r.Header.Get(wire.HeaderKeyLength)
	if sent == "" || sent == strconv.Itoa(len(keyOf(r))) {
		return nil
	}
	return newProblem(wire.InvalidRequest, fmt.Sprintf("the client has sent a key of %s bytes, but the path is %s: a proxy has changed it; "+
		"with nginx, remove the path from proxy_pass, even a single slash", quoteShort(sent), quoteShort(r.URL.Path)))
}

// maxParameters is more than any operation accepts. Thousands of short parameters would need 30 times
// their length to be parsed.
const maxParameters = 256

// checkQuery returns what is wrong with the query parameters, or "".
func checkQuery(op *huma.Operation, query string) string {
	if query == "" {
		return ""
	}
	if strings.Count(query, "&") >= maxParameters {
		return fmt.Sprintf("the query has more than %d parameters", maxParameters)
	}
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return "the query is malformed: " + err.Error()
	}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		values := parameters[name]
		switch p := declared(op, "query", name); {
		case p == nil:
			return "unknown query parameter " + quoteShort(name)
		case len(values) > 1 && p.Schema.Type != huma.TypeArray:
			return fmt.Sprintf("the query parameter %s is given %d times", name, len(values))
		case slices.Contains(values, "") && !acceptsEmpty(p.Schema):
			// Probably an unset $REVISION in a script. huma would use the default
			// value.
			return fmt.Sprintf("the query parameter %s is empty", name)
		}
	}
	return ""
}

func acceptsEmpty(s *huma.Schema) bool {
	if s.Type == huma.TypeArray {
		s = s.Items
	}
	return s.Type == huma.TypeString && s.MinLength == nil
}

// checkWrite returns which part of a write the handler would ignore, or "". It is
// stricter than RFC 9110 (13.1.4), which lets a server without modification dates
// ignore If-Unmodified-Since, even on a write.
func checkWrite(op *huma.Operation, r *http.Request) string {
	for name, values := range r.Header {
		if !changesWrite(name) {
			continue
		}
		switch {
		case declared(op, "header", name) == nil:
			return "the header " + quoteShort(name) + " is not supported here"
		case len(values) > 1:
			return fmt.Sprintf("the header %s is given %d times", name, len(values))
		case values[0] == "":
			return fmt.Sprintf("the header %s is empty", name)
		}
	}
	if op.RequestBody == nil && hasBody(r) {
		return "a body is not supported here"
	}
	return ""
}

// changesWrite reports whether a request header changes the effect of a write, so that
// it must not be ignored: a condition (If-Match, If-Unmodified-Since), a part of the
// value (Content-Range), or a retry (Idempotency-Key).
func changesWrite(header string) bool {
	return strings.HasPrefix(header, "If-") || header == "Content-Range" || header == wire.HeaderIdempotencyKey
}

// unquote removes the quotes around the value of a header. The RFCs require them for entity tags and
// idempotency keys, but they are easy to forget, and a number means the same without them.
func unquote(text string) string {
	if len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"' {
		return text[1 : len(text)-1]
	}
	return text
}

// declared returns the parameter of op with that name, or nil.
func declared(op *huma.Operation, in, name string) *huma.Param {
	i := slices.IndexFunc(op.Parameters, func(p *huma.Param) bool { return p.In == in && p.Name == name })
	if i < 0 {
		return nil
	}
	return op.Parameters[i]
}

// declaredNames lists the query parameters or the headers of op.
func declaredNames(op *huma.Operation, in string) string {
	var names []string
	for _, p := range op.Parameters {
		if p.In == in {
			names = append(names, p.Name)
		}
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
