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
	"balsa/raft/node"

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

// direct adds an operation whose requests do not pass through huma. huma finds the parameters of
// each request and the headers of each response by reflection, which takes longer than all other
// work of this package. It only describes the operation: I and O are the types for the OpenAPI
// document, and handle must read and set exactly what they declare.
func direct[I, O any](h *handler, api huma.API, op huma.Operation, handle directHandler) {
	adapter := directAdapter{pathAdapter: api.Adapter().(pathAdapter), handler: h, handle: handle}
	huma.Register[I, O](directAPI{api, adapter}, op, nil)
}

// directAPI is a huma API with another adapter.
type directAPI struct {
	huma.API
	adapter directAdapter
}

// Adapter implements [huma.API].
func (a directAPI) Adapter() huma.Adapter { return a.adapter }

type directAdapter struct {
	pathAdapter
	handler *handler
	handle  directHandler
}

// Handle implements [huma.Adapter].
func (a directAdapter) Handle(op *huma.Operation, _ func(huma.Context)) {
	a.route(op, func(w http.ResponseWriter, r *http.Request) {
		if err := a.serve(op, w, r); err != nil {
			writeProblem(w, a.handler.failed(err))
		}
	})
}

func (a directAdapter) serve(op *huma.Operation, w http.ResponseWriter, r *http.Request) (err error) {
	request := request{Request: r, key: keyOf(r)}
	if op.RequestBody != nil {
		body := newBuffer()
		defer recycle(body)
		if err := readBody(body, op, r); err != nil {
			return err
		}
		request.body = body.Bytes()
	}
	if request.store, err = a.handler.storeFor(r.Context()); err != nil {
		return err
	}
	ctx, cancel := node.WithDeadline(r.Context(), time.Now().Add(a.handler.config.RequestTimeout))
	defer cancel()
	return a.handle(ctx, w, &request)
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
