// Package routes reads and writes keys through every route of the HTTP API, and records the history.
//
// The Go client needs only a few of the routes. But each route has its own handler, and an
// optimization can break one of them alone.
//
// Read routes.go for the table of routes, and then clients.go. A fork lists operations such as an increment in
// updates.go. coverage.go finds the routes that neither table uses, apart from those in exceptions.go.
package routes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"balsa/api/wire"
	"balsa/kv/history"
)

// Node is the API of one node.
type Node struct {
	ID         uint64
	URL, Token string
	Transport  http.RoundTripper
	// Timeout, unless it is 0, tells the node how long to wait for the cluster. Unlike the deadline of a context,
	// it keeps the connection open.
	Timeout time.Duration
}

// Request is an HTTP request.
type Request struct {
	Method, Path string
	// Body is sent as it is if it is a string, and otherwise as JSON. It may be nil.
	Body                                 any
	IfMatch, IfNoneMatch, IdempotencyKey string
}

// Response is an HTTP response that contains no problem.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// ErrImpossible means that a response is wrong in any state of the store: it does not have the documented form, or
// does not fit the request.
var ErrImpossible = errors.New("impossible response")

// Send sends a request once. The error is a [*wire.Problem] if the node has responded with one.
func (n Node) Send(ctx context.Context, r Request) (Response, error) {
	request, err := n.newRequest(ctx, r)
	if err != nil {
		return Response{}, err
	}
	response, err := n.Transport.RoundTrip(request)
	if err != nil {
		return Response{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusBadRequest && r.Method != http.MethodHead {
		problem := new(wire.Problem)
		err = cmp.Or[error](decode(body, problem), problem)
	}
	return Response{response.StatusCode, response.Header, body}, err
}

func (n Node) newRequest(ctx context.Context, r Request) (request *http.Request, err error) {
	var body []byte
	if text, ok := r.Body.(string); ok {
		body = []byte(text)
	} else if r.Body != nil {
		if body, err = json.Marshal(r.Body); err != nil {
			return nil, err
		}
	}
	if request, err = http.NewRequestWithContext(ctx, r.Method, n.URL+r.Path, bytes.NewReader(body)); err != nil {
		return nil, err
	}
	for name, value := range map[string]string{"If-Match": r.IfMatch, "If-None-Match": r.IfNoneMatch, wire.HeaderIdempotencyKey: r.IdempotencyKey} {
		if value != "" {
			request.Header.Set(name, value)
		}
	}
	if n.Timeout > 0 {
		request.Header.Set(wire.HeaderTimeout, fmt.Sprint(n.Timeout.Milliseconds()))
	}
	if n.Token != "" {
		request.Header.Set("Authorization", "Bearer "+n.Token)
	}
	return request, nil
}

// Call is like [Node.Send], for a response in JSON.
func Call[T any](ctx context.Context, n Node, r Request) (result T, err error) {
	response, err := n.Send(ctx, r)
	if err == nil {
		err = decode(response.Body, &result)
	}
	return result, err
}

func decode(body []byte, into any) error {
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%w %.100q: %v", ErrImpossible, body, err)
	}
	return nil
}

// IsProblem reports whether a node has responded with a problem of this type.
func IsProblem(err error, problemType string) bool {
	problem, ok := errors.AsType[*wire.Problem](err)
	return ok && problem.Type == problemType
}

// findsNoKey reports whether a node has refused a request because the key does not exist.
func findsNoKey(err error) bool {
	problem, ok := errors.AsType[*wire.Problem](err)
	if ok && problem.Type == wire.PreconditionFailed {
		return problem.Revision != nil && *problem.Revision == 0
	}
	return IsProblem(err, wire.KeyNotFound)
}

// Outcome returns what an error promises about the effect of a write.
func Outcome(err error) history.Outcome {
	_, isProblem := errors.AsType[*wire.Problem](err)
	network, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return history.OK
	case IsProblem(err, wire.OutcomeUnknown), IsProblem(err, wire.Internal):
		return history.Unknown
	case isProblem, isNetwork && network.Op == "dial":
		return history.Failed
	}
	return history.Unknown
}
