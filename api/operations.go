package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"balsa/api/wire"
)

// directHandler is the handler of a request for keys and values, such as [handler.handleWrite]. It sends a response
// or returns an error. ctx has the request timeout.
type directHandler func(ctx context.Context, w http.ResponseWriter, r *request) error

// request is what a directHandler gets.
type request struct {
	*http.Request
	store Store
	// key is the end of the path, percent-decoded.
	key string
	// body is valid until the handler returns.
	body []byte
}

// operation is a route of the API, with its entry in the OpenAPI document: see huma.go.
type operation struct {
	spec    *huma.Operation
	handler *handler
	direct  directHandler
}

// serve checks a request, reads its body, and calls the handler with the store and the request timeout.
func (o *operation) serve(response http.ResponseWriter, r *http.Request) {
	w := response.(*recorder) // see handler.serve
	in := &request{Request: r, key: keyOf(r)}
	err := o.check(w, r)
	if err == nil && o.spec.RequestBody != nil {
		body := newBuffer()
		err = readBody(body, o.spec, w, r)
		if body.Cap() <= maxPooledBuffer { // a large body can be freed while its write waits
			defer recycle(body)
		}
		in.body = body.Bytes()
	}
	if err == nil {
		in.store, err = o.handler.storeFor(r.Context())
	}
	if err == nil {
		ctx, cancel := o.handler.withTimeouts(r.Context(), w.clientDeadline)
		defer cancel()
		err = o.direct(ctx, w, in)
	}
	if err != nil {
		writeProblem(w, o.handler.failed(err))
	}
}

// check names the operation in the record of a request, and rejects a request that does not fit the document.
func (o *operation) check(w *recorder, r *http.Request) error {
	w.operation = o.spec.OperationID
	p := cmp.Or(checkKeyLength(r), checkParameters(o.spec, r), checkEncoding(o.spec, w, r), checkLength(o.spec, r))
	if p != nil {
		return p
	}
	return nil
}

// keyOf returns the key in the path of a request.
func keyOf(r *http.Request) string {
	key := r.PathValue("*")
	if r.URL.RawPath == "" {
		return key // chi has matched the decoded path
	}
	if decoded, err := url.PathUnescape(key); err == nil {
		return decoded
	}
	return key
}

// readBody reads the body of a request into buffer.
func readBody(buffer *bytes.Buffer, op *huma.Operation, w *recorder, r *http.Request) (err error) {
	// The buffer doubles as the body arrives, because a client may announce more than it sends. The
	// last step is exact.
	if r.ContentLength > maxPooledBuffer {
		if _, err = buffer.ReadFrom(io.LimitReader(r.Body, r.ContentLength/2)); err == nil {
			*buffer = *bytes.NewBuffer(slices.Grow(slices.Clip(buffer.Bytes()), int(r.ContentLength)-buffer.Len()+bytes.MinRead))
		}
	}
	if err == nil {
		_, err = buffer.ReadFrom(io.LimitReader(r.Body, op.MaxBodyBytes-int64(buffer.Len())))
	}
	n := int64(buffer.Len())
	switch timeout, _ := errors.AsType[net.Error](err); {
	case n == op.MaxBodyBytes:
		return bodyTooLarge(op)
	case timeout != nil && timeout.Timeout():
		return newProblem(wire.RequestTimeout, "request body read timeout")
	case err != nil:
		if p, ok := errors.AsType[*problem](err); ok {
			return p
		}
		return newProblem(wire.MalformedRequest, "cannot read request body: "+err.Error())
	case n == 0 && op.RequestBody.Required:
		return newProblem(wire.MalformedRequest, "request body is required")
	case n >= partSize && !w.clientDeadline.IsZero(): // upload time does not count towards the timeout
		w.clientDeadline = w.clientDeadline.Add(time.Since(w.began))
	}
	return nil
}
