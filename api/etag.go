package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"balsa/api/wire"
	"balsa/kv"
)

// etag returns the entity tag of a revision. It is a strong one, because a revision
// identifies the bytes of the value.
func etag(revision uint64) string {
	return `"` + strconv.FormatUint(revision, 10) + `"`
}

// precondition contains the headers that make a write conditional (RFC 9110, 13.1). Each is empty, *,
// or a list of tags.
type precondition struct{ ifMatch, ifNoneMatch string }

// writePrecondition checks the headers. It rejects tags that cannot be revisions. Otherwise, a typo in
// If-Match would look like a conflict, and one in If-None-Match would overwrite the key.
func writePrecondition(ifMatch, ifNoneMatch string) (precondition, error) {
	p := precondition{strings.TrimSpace(ifMatch), strings.TrimSpace(ifNoneMatch)}
	switch {
	case strings.Contains(ifMatch, "W/"):
		// With 412, a client would read the key, get a weak tag again, and never end.
		return p, newProblem(wire.MalformedRequest, "If-Match needs a strong tag, got "+quoteShort(ifMatch)+
			": a proxy that compresses responses adds W/ to the ETag; remove it, or switch the compression off")
	case p.ifMatch != "*" && matchesAny(p.ifMatch, 0, strong):
		// In a transaction or a batch, revision 0 means that the key must not exist.
		return p, newProblem(wire.MalformedRequest, "If-Match needs the revision of an existing key, got "+
			quoteShort(ifMatch)+": to write a key only if it does not exist, send a PUT with If-None-Match: *")
	case ifMatch != "" && !namesRevisions(p.ifMatch):
		return p, newProblem(wire.MalformedRequest, `If-Match on a write must be * or revisions, such as If-Match: 12; got `+quoteShort(ifMatch))
	case ifNoneMatch != "" && !namesRevisions(p.ifNoneMatch):
		return p, newProblem(wire.MalformedRequest,
			"If-None-Match on a write must be *, which means that the key must not exist, or revisions; got "+quoteShort(ifNoneMatch))
	}
	return p, nil
}

func namesRevisions(list string) bool {
	for tag := range strings.SplitSeq(list, ",") {
		if revision, ok := parseETag(strings.TrimPrefix(strings.TrimSpace(tag), "W/")); !ok || revision == 0 {
			return list == "*"
		}
	}
	return true
}

// holds reports whether a key with the given revision may be written. 0 means that it does not exist.
func (p precondition) holds(revision uint64) bool {
	if revision == 0 {
		return p.ifMatch == ""
	}
	return (p.ifMatch == "" || matchesAny(p.ifMatch, revision, strong)) && !matchesAny(p.ifNoneMatch, revision, weak)
}

// writeIf executes a write if the precondition holds.
func (h *handler) writeIf(ctx context.Context, store Store, p precondition, write kv.Write) (kv.Result, error) {
	if p == (precondition{}) {
		return store.Write(ctx, write)
	}
	switch revision, isOne := parseETag(p.ifMatch); {
	case isOne && p.ifNoneMatch == "", p == precondition{ifNoneMatch: "*"}:
		write.Expected = new(revision) // 0 if the key must not exist
		return store.Write(ctx, write)
	case write.Request != kv.RequestID{}:
		// A copy of the request would read another revision, and so be another write.
		return kv.Result{}, newProblem(wire.MalformedRequest,
			`with Idempotency-Key, the condition must be one revision in If-Match, or If-None-Match: * on a PUT; read the key, and send its ETag`)
	}
	// The condition allows several revisions, and a compare-and-set only one: the current.
	item, _, err := store.LinearizableGet(ctx, write.Key)
	if err != nil {
		return kv.Result{}, h.readFailed(err)
	}
	current := item.Revision
	for p.holds(current) {
		write.Expected = new(current)
		result, err := store.Write(ctx, write)
		conflict, changed := errors.AsType[*kv.ConflictError](err)
		if !changed {
			return result, err
		}
		current = conflict.Actual
	}
	failed := newProblem(wire.PreconditionFailed, fmt.Sprintf("the key has revision %d, which the condition does not allow", current))
	if failed.Revision = &current; current == 0 {
		failed.Detail = "the key does not exist"
	}
	return kv.Result{}, failed
}

// parseETag returns the revision in a strong entity tag, whose quotes may be missing.
func parseETag(tag string) (uint64, bool) { return parseCanonical(unquote(strings.TrimSpace(tag))) }

// parseCanonical parses a decimal number without leading zeros.
func parseCanonical(text string) (uint64, bool) {
	n, err := strconv.ParseUint(text, 10, 64)
	return n, err == nil && (text[0] != '0' || text == "0")
}

// fieldValue returns a header that is a list. It may have several lines (RFC 9110, 5.3).
func fieldValue(r *http.Request, name string) string { return strings.Join(r.Header[name], ",") }

// comparison is a way to compare entity tags (RFC 9110, 8.8.3.2).
type comparison bool

const (
	strong comparison = false // for If-Match: a weak tag matches nothing
	weak   comparison = true  // for If-None-Match
)

// matchesAny reports whether list, which contains entity tags or *, matches an existing
// key with that revision.
func matchesAny(list string, revision uint64, compare comparison) bool {
	for tag := range strings.SplitSeq(list, ",") {
		tag = strings.TrimSpace(tag)
		named := tag
		if compare == weak {
			named = strings.TrimPrefix(tag, "W/")
		}
		if got, ok := parseETag(named); tag == "*" || ok && got == revision {
			return true
		}
	}
	return false
}

// quoteShort quotes input from a client for a message, and truncates it.
func quoteShort(s string) string {
	const most = 60
	if len(s) > most {
		return strconv.Quote(s[:most]) + "..."
	}
	return strconv.Quote(s)
}
