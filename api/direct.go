package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

// request is a request for keys and values, which its handler parses and answers itself.
type request struct {
	*http.Request
	store Store
	// key is the end of the path, percent-decoded.
	key string
	// body is valid until the handler returns.
	body []byte
}

// directHandler sends a response or returns an error. ctx has the request timeout.
type directHandler func(ctx context.Context, w http.ResponseWriter, r *request) error

// serveDirectly reads the body, and calls the handler with the store and the context of the request.
func (o *operation) serveDirectly(w *recorder, r *http.Request) (err error) {
	request := request{Request: r, key: keyOf(r)}
	if o.spec.RequestBody != nil {
		body := newBuffer()
		if err := readBody(body, o.spec, r); err != nil {
			return err
		}
		if body.Cap() <= maxPooledBuffer { // a large body can be freed while its write waits
			defer recycle(body)
		}
		request.body = body.Bytes()
		if body.Len() >= partSize && !w.clientDeadline.IsZero() { // upload time does not count towards the timeout
			w.clientDeadline = w.clientDeadline.Add(time.Since(w.began))
		}
	}
	if request.store, err = o.handler.storeFor(r.Context()); err != nil {
		return err
	}
	ctx, cancel := o.handler.withTimeouts(r.Context(), w.clientDeadline)
	defer cancel()
	return o.direct(ctx, w, &request)
}

// direct adds an operation whose requests do not pass through huma. huma finds the parameters of
// each request and the headers of each response by reflection, which takes longer than all other
// work of this package. It only describes the operation: I and O are the types for the OpenAPI
// document, and handle must read and set exactly what they declare.
func direct[I, O any](api huma.API, op huma.Operation, handle directHandler) {
	op.Metadata[directKey] = handle
	huma.Register[I, O](api, op, nil)
}

// directKey is the name of the directHandler in the metadata of an operation.
const directKey = "direct"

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
func readBody(buffer *bytes.Buffer, op *huma.Operation, r *http.Request) (err error) {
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
	}
	return nil
}
