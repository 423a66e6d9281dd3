package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
)

// The library huma builds the OpenAPI document from the Go types of each operation. It can also parse the requests and
// send the responses. But it finds their parameters and headers by reflection, which takes longer than all other work
// of this package. So it only describes the operations for keys and values, and serves the others.

// direct adds an operation that huma only describes. I and O are the types for the OpenAPI document, and handle must
// read and set exactly what they declare.
func direct[I, O any](api huma.API, op huma.Operation, handle directHandler) {
	op.Metadata[directKey] = handle
	huma.Register[I, O](api, op, nil)
}

// directKey is the name of the directHandler in the metadata of an operation.
const directKey = "direct"

// adapter connects huma to chi. Unlike in huma's own adapter, {key} matches the whole rest of the path, including
// slashes.
type adapter struct {
	routes
	handler *handler
}

// ServeHTTP implements [huma.Adapter].
func (a adapter) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.router.ServeHTTP(w, r) }

// Handle implements [huma.Adapter].
func (a adapter) Handle(spec *huma.Operation, withHuma func(huma.Context)) {
	direct, isDirect := spec.Metadata[directKey].(directHandler)
	o := &operation{spec: spec, handler: a.handler, direct: direct}
	serve := o.serve
	if !isDirect {
		serve = func(w http.ResponseWriter, r *http.Request) { o.serveWithHuma(w.(*recorder), r, withHuma) }
	}
	a.handle(spec.Method, strings.Replace(spec.Path, "{key}", "*", 1), rightOf(spec), serve)
}

// serveWithHuma lets huma parse a request and send the response. The handler adds the request timeout,
// because a watch has none.
func (o *operation) serveWithHuma(w *recorder, r *http.Request, withHuma func(huma.Context)) {
	if err := o.check(w, r); err != nil {
		writeProblem(w, o.handler.failed(err))
		return
	}
	if !w.clientDeadline.IsZero() {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancelAt(w.clientDeadline, cancel)()
		r = r.WithContext(ctx)
	}
	// huma reads the key from here. It decodes the key correctly even if chi has
	// matched the encoded form of the path.
	r.SetPathValue("key", r.PathValue("*"))
	withHuma(humachi.NewContext(o.spec, r, w))
}
