package api

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
)

// adapter connects huma to chi. It differs from huma's own adapter in that {key} matches the whole
// rest of the path, including slashes, and that it serves each route with an [operation].
type adapter struct {
	routes
	handler *handler
}

// ServeHTTP implements [huma.Adapter].
func (a adapter) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.router.ServeHTTP(w, r) }

// Handle implements [huma.Adapter].
func (a adapter) Handle(op *huma.Operation, withHuma func(huma.Context)) {
	direct, _ := op.Metadata[directKey].(directHandler)
	pattern := strings.Replace(op.Path, "{key}", "*", 1)
	a.handle(op.Method, pattern, rightOf(op), (&operation{op, a.handler, direct, withHuma}).serve)
}

// operation serves the requests for an operation of the OpenAPI document.
type operation struct {
	spec     *huma.Operation
	handler  *handler
	direct   directHandler // or nil: see direct.go
	withHuma func(huma.Context)
}

// serve rejects a request that does not fit the document, and passes the others to their handler.
func (o *operation) serve(response http.ResponseWriter, r *http.Request) {
	w := response.(*recorder) // see handler.serve
	w.operation = o.spec.OperationID
	if p := cmp.Or(checkKeyLength(r), checkParameters(o.spec, r), checkEncoding(o.spec, w, r), checkLength(o.spec, r)); p != nil {
		writeProblem(w, p)
	} else if o.direct == nil {
		o.serveWithHuma(w, r)
	} else if err := o.serveDirectly(w, r); err != nil {
		writeProblem(w, o.handler.failed(err))
	}
}

// serveWithHuma lets huma parse a request and send the response. The handler adds the request timeout,
// because a watch has none.
func (o *operation) serveWithHuma(w *recorder, r *http.Request) {
	if !w.clientDeadline.IsZero() {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancelAt(w.clientDeadline, cancel)()
		r = r.WithContext(ctx)
	}
	// huma reads the key from here. It decodes the key correctly even if chi has
	// matched the encoded form of the path.
	r.SetPathValue("key", r.PathValue("*"))
	o.withHuma(humachi.NewContext(o.spec, r, w))
}
