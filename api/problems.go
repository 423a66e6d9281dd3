package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"balsa/api/wire"
	"balsa/kv"
	"balsa/kv/changes"
	"balsa/raft"
	"balsa/raft/node"

	"github.com/danielgtaylor/huma/v2"
)

// problem is an error that huma sends unchanged: it has the body, the status and the
// headers of the response.
type problem struct {
	wire.Problem
	headers http.Header
}

// newProblem returns a problem of the type with that URI, which must be in
// wire.ProblemTypes.
func newProblem(uri, detail string) *problem { return withHeaders(wire.NewProblem(uri, detail)) }

func withHeaders(w *wire.Problem) *problem {
	p := &problem{Problem: *w, headers: http.Header{}}
	if t, _ := wire.LookupProblem(w.Type); t.Temporary {
		// One second is the shortest value. Elections usually take less, and so does a
		// busy node.
		p.headers.Set("Retry-After", "1")
	}
	p.closeIfUnable(p.headers)
	return p
}

// closeIfUnable makes a response close its connection if p means that this node cannot serve, while
// another one might. Behind a load balancer, a client gets to another node only with a new connection.
// A busy node keeps the connection, because new ones would add to its load.
func (p *problem) closeIfUnable(response http.Header) {
	if p.Status == http.StatusServiceUnavailable || p.Type == wire.OutcomeUnknown || p.Type == wire.Internal || p.Type == wire.OtherCluster {
		response.Set("Connection", "close")
	}
}

// GetStatus implements huma.StatusError.
func (p *problem) GetStatus() int { return p.Status }

// ContentType implements huma.ContentTypeFilter.
func (p *problem) ContentType(string) string { return wire.ProblemContentType }

// GetHeaders implements huma.HeadersError.
func (p *problem) GetHeaders() http.Header { return p.headers }

// writeProblem sends a problem.
func writeProblem(w http.ResponseWriter, p *problem) {
	maps.Copy(w.Header(), p.headers)
	w.Header().Set("Content-Type", wire.ProblemContentType)
	w.WriteHeader(p.Status)
	_ = writeJSON(w, p) // a problem has only strings and integers
}

// mountProblems serves a list of the problem types, and an explanation of each at its
// URI. Both are plain text, to be read in a terminal or a browser.
func mountProblems(routes routes) {
	routes.open("/problems", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", plainText)
		for _, t := range wire.ProblemTypes {
			fmt.Fprintf(w, "%d  %-32s  %s\n", t.Status, t.URI, t.Title)
		}
	})
	routes.open("/problems/{name}", func(w http.ResponseWriter, r *http.Request) {
		t, ok := wire.LookupProblem(r.URL.Path)
		if !ok {
			writeProblem(w, newProblem(wire.EndpointNotFound, "unknown problem type "+quoteShort(r.URL.Path)+"; see /problems for all of them"))
			return
		}
		w.Header().Set("Content-Type", plainText)
		fmt.Fprintf(w, "%s\n\nStatus: %d %s\n\n%s\n\nWhat to do: %s\n",
			t.Title, t.Status, http.StatusText(t.Status), t.Explanation, t.Remedy)
	})
}

// problems maps the errors of the layers below to problem types.
//
// The first match counts, so an error must come before those that it may wrap.
var problems = []struct {
	err error
	uri string
}{
	{node.ErrOutcomeUnknown, wire.OutcomeUnknown},

	{raft.ErrBusy, wire.Busy},
	{raft.ErrNoRoom, wire.InsufficientStorage},
	{raft.ErrTransferring, wire.ChangeInProgress},
	{raft.ErrNoLeader, wire.NoLeader},
	{raft.ErrTooLarge, wire.TooLarge},
	{raft.ErrChangePending, wire.ChangeInProgress},
	{raft.ErrLeaderNotReady, wire.ChangeInProgress},
	{raft.ErrConfigurationChanged, wire.ConfigurationChanged},
	{raft.ErrNotCaughtUp, wire.NotCaughtUp},
	{raft.ErrNoLiveMajority, wire.WouldLoseQuorum},
	{raft.ErrInvalidChange, wire.InvalidChange},
	{raft.ErrNoTransferTarget, wire.InvalidChange},

	{node.ErrTransferFailed, wire.TransferFailed},
	{node.ErrStopped, wire.Stopping},
	{node.ErrNoQuorum, wire.NoQuorum},
	{node.ErrLeftBehind, wire.NotReady},

	{kv.ErrKeyEmpty, wire.InvalidRequest},
	{kv.ErrInvalid, wire.InvalidRequest},
	{kv.ErrKeyRepeated, wire.InvalidRequest},
	{kv.ErrUnknownCommand, wire.UnsupportedCommand},
	{kv.ErrSessionNotFound, wire.SessionNotFound},
	{kv.ErrSessionEnded, wire.SessionNotFound},
	{kv.ErrLifetime, wire.InvalidRequest},
	{kv.ErrStaleRequest, wire.StaleRequest},
	{kv.ErrRequestMismatch, wire.IdempotencyKeyReused},
	{kv.ErrRevisionNotReached, wire.RevisionNotReached},
	{kv.ErrIncomplete, wire.NotReady},
	{changes.ErrClosed, wire.Stopping},
	{kv.ErrRevisionLost, wire.RevisionLost},
}

// ProblemOf converts an error of a request to a problem. This is the only place that
// does so: the layers below return errors unchanged. Any unknown error becomes an
// internal one, which leaves open whether a write took effect.
func ProblemOf(err error) *wire.Problem {
	if p, ok := errors.AsType[*wire.Problem](err); ok {
		// Another node may run a newer version and return a problem type that is
		// unknown here. It could mean anything.
		if _, known := wire.LookupProblem(p.Type); known {
			return wire.NewProblem(p.Type, p.Detail)
		}
	}
	if conflict, ok := errors.AsType[*kv.ConflictError](err); ok {
		p := wire.NewProblem(wire.PreconditionFailed, conflictDetail("the key", conflict))
		p.Revision = &conflict.Actual
		return p
	}
	if compacted, ok := errors.AsType[*changes.CompactedError](err); ok {
		p := wire.NewProblem(wire.Compacted, err.Error())
		p.Revision = &compacted.Oldest
		return p
	}
	for _, known := range problems {
		if errors.Is(err, known.err) {
			p := wire.NewProblem(known.uri, err.Error())
			p.Owner = known.err == kv.ErrSessionEnded
			return p
		}
	}
	if ended(err) {
		return wire.NewProblem(wire.OutcomeUnknown, node.ErrOutcomeUnknown.Error())
	}
	return wire.NewProblem(wire.Internal, err.Error())
}

// ended reports whether the request timed out or the client has disconnected.
func ended(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// failed returns the problem to send for an error, and logs the error if it is an
// unexpected one.
func (h *handler) failed(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	p := ProblemOf(err)
	if p.Type == wire.Internal {
		h.log.Error("unexpected error from the store or the cluster", "error", err)
	}
	return withHeaders(p)
}

// readFailed is like failed, for a request that writes nothing: its outcome is never
// unknown.
func (h *handler) readFailed(err error) *problem {
	if ended(err) && !errors.Is(err, node.ErrNotApplied) {
		err = node.ErrNoQuorum
	}
	return h.failed(err)
}

func conflictDetail(key string, e *kv.ConflictError) string {
	switch {
	case e.Expected == 0:
		return fmt.Sprintf("%s already exists, with revision %d", key, e.Actual)
	case e.Actual == 0:
		return fmt.Sprintf("%s does not exist; expected revision %d", key, e.Expected)
	}
	return fmt.Sprintf("%s has revision %d, not %d", key, e.Actual, e.Expected)
}

// problemFromHuma converts an error of huma's own validation, or of reading the body, to a
// problem.
func problemFromHuma(ctx huma.Context, status int, message string, errs ...error) huma.StatusError {
	p := humaProblem(ctx, status, message, errs)
	if ctx != nil {
		// huma sends the headers of an error from a handler, but not those of an error
		// that it created itself.
		for name, values := range p.headers {
			ctx.SetHeader(name, values[0])
		}
	}
	return p
}

func humaProblem(ctx huma.Context, status int, message string, errs []error) *problem {
	if status == http.StatusRequestEntityTooLarge && ctx != nil {
		return bodyTooLarge(ctx.Operation())
	}
	for i, err := range errs {
		if p, ok := errors.AsType[*problem](err); ok {
			return p
		}
		separator := "; "
		if i == 0 {
			separator = ": "
		}
		// Omit the Value of an ErrorDetail: it may be a whole body.
		if e, ok := errors.AsType[*huma.ErrorDetail](err); ok {
			err = errors.New(e.Location + ": " + e.Message)
		}
		message += separator + err.Error()
	}
	return newProblem(humaProblemType(status, message), message)
}

// humaProblemType returns the problem type for an error of huma.
func humaProblemType(status int, message string) string {
	switch status {
	case http.StatusBadRequest:
		return wire.MalformedRequest
	case http.StatusRequestTimeout:
		return wire.RequestTimeout
	case http.StatusRequestEntityTooLarge:
		return wire.TooLarge
	case http.StatusUnprocessableEntity:
		return wire.InvalidRequest
	}
	if strings.HasPrefix(message, "cannot read request body") {
		return wire.MalformedRequest // the connection broke, or the chunked encoding is invalid
	}
	return wire.Internal
}
