package api

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"balsa/api/access"
	"balsa/api/internal/httpserver"
	"balsa/api/wire"
	"balsa/raft/platform"
	"balsa/rpc/certs"

	"github.com/danielgtaylor/huma/v2"
	"github.com/go-chi/chi/v5"
)

// routes adds routes to the router of the API. Nothing else does, so every route has a right, and
// one place checks it: [restricted].
type routes struct {
	router  chi.Router
	clients *access.File
}

func (r routes) handle(method, pattern string, right access.Right, serve http.HandlerFunc) {
	r.router.Method(method, pattern, &restricted{
		clients: r.clients, right: right, next: serve,
		limited: slices.Contains(forLimited, method+" "+pattern), metrics: pattern == metricsPath,
	})
}

// forLimited are the routes that a client may use if its rights are limited to prefixes. A new route
// is closed to such clients until it is here.
var forLimited = []string{
	// These use only the store from [handler.storeFor].
	"GET /api/kv", "GET /api/kv/*", "PUT /api/kv/*", "DELETE /api/kv/*", "GET /api/watch",
	"GET /api/read/*", "GET /api/consistent_read/*", "POST /api/write", "POST /api/batch", "POST /api/txn",
	"POST /api/sessions", "GET /api/sessions/{id}", "PUT /api/sessions/{id}", "DELETE /api/sessions/{id}",
	// These describe nodes, and neither name nor count keys. Clients need them to find the leader.
	"GET /api/cluster", "GET /api/view", "GET /api/members",
}

// open adds a route for every client: a page or a file that is the same on all nodes.
func (r routes) open(pattern string, serve http.HandlerFunc) {
	r.handle(http.MethodGet, pattern, access.None, serve)
}

// restricted is the handler of a route. It passes on the requests of clients with a right. If clients
// is nil, these are all clients. It is behind the router, and not a middleware before it: so it cannot
// take a path or a method for another one than the router does.
type restricted struct {
	clients *access.File
	right   access.Right
	limited bool // whether clients with prefixes may use the route
	metrics bool // whether limited clients without prefixes may
	next    http.Handler
}

// ForAdministrators returns a handler that passes on the requests of administrators. It logs requests
// and checks their host names like the API with this configuration.
func ForAdministrators(config Config, next http.Handler) http.Handler {
	h := newHandler(config)
	route := &restricted{clients: config.Access, right: access.Admin, next: next}
	return http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		w := h.begin(response, r)
		defer h.finish(w, r)
		if p := h.checkHost(r); p != nil {
			writeProblem(w, p)
			return
		}
		route.ServeHTTP(w, r)
	})
}

// Right returns the right that the route needs.
func (h *restricted) Right() access.Right { return h.right }

// ServeHTTP implements [http.Handler].
func (h *restricted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	client, p := authorize(h.clients, r, h.right)
	if recorded, ok := w.(*recorder); ok {
		recorded.client, recorded.right = client, h.right
	}
	switch {
	case client.MetricsOnly() && !h.metrics:
		p = newProblem(wire.Forbidden, client.Name+" is limited and has no prefixes, so it may read only "+metricsPath+
			": use another client, or add a prefix to its line in the token file of each node")
	case p == nil && client.Limited() && !client.MetricsOnly() && !h.limited:
		p = needsWholeStore(client)
	}
	if p != nil {
		writeProblem(w, p)
		return
	}
	if client.Limited() {
		r = r.WithContext(context.WithValue(r.Context(), limitedKey{}, client))
	}
	if client.Right > access.None {
		httpserver.MarkAuthenticated(r)
	}
	h.next.ServeHTTP(w, r)
}

// authorize returns the client that has sent a request, or a problem if it lacks a right.
func authorize(clients *access.File, r *http.Request, needed access.Right) (access.Client, *problem) {
	if clients == nil {
		return access.Client{Right: access.Admin}, nil
	}
	if needed == access.None {
		return access.Client{}, nil // whatever the request contains
	}
	client, p := identify(clients, r)
	if p == nil {
		p = missingRight(client, needed)
	}
	return client, p
}

// identify returns the client that has sent a request. If it sends a token, its certificate does
// not count.
func identify(clients *access.File, r *http.Request) (access.Client, *problem) {
	if header := r.Header.Get("Authorization"); header != "" {
		scheme, token, _ := strings.Cut(header, " ")
		if !strings.EqualFold(scheme, "Bearer") {
			return access.Client{}, unauthenticated("the header Authorization must be: Bearer TOKEN")
		}
		if client, ok := clients.ByToken(strings.TrimSpace(token)); ok {
			return client, nil
		}
		return access.Client{}, unauthenticated("this node does not know the token: check it, " +
			"and that the token file of this node contains its line; the node notices a change within seconds")
	}
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return access.Client{}, unauthenticated("the request has no token: send the header Authorization: Bearer TOKEN, " +
			"or use a client certificate; balsa token creates tokens")
	}
	if err := httpserver.CheckAuthority(r); err != nil {
		p := unauthenticated(certs.Explain(err))
		p.headers.Set("Connection", "close") // the client may have another certificate by now
		return access.Client{}, p
	}
	return byCertificate(clients, r.TLS.PeerCertificates[0])
}

// byCertificate returns the client that a verified certificate names.
func byCertificate(clients *access.File, certificate *x509.Certificate) (access.Client, *problem) {
	if name := certs.ClientName(certificate); name != "" {
		if client, ok := clients.ByCertificate(name); ok {
			return client, nil
		}
		if _, ok := clients.ByLimitedCertificate(name); ok {
			return access.Client{Name: name}, newProblem(wire.Forbidden, fmt.Sprintf("%s is limited to prefixes, but its certificate is not: "+
				"create a new one with balsa cert client %s --limited", name, platform.ShellWord(name)))
		}
		return access.Client{Name: name}, nil
	}
	name := certs.LimitedClientName(certificate)
	if name == "" {
		return access.Client{}, unauthenticated("the certificate does not name a client: create one with balsa cert client")
	}
	if client, ok := clients.ByLimitedCertificate(name); ok {
		return client, nil
	}
	return access.Client{Name: name}, newProblem(wire.Forbidden, fmt.Sprintf(
		"%s has a limited certificate, but no line: run "+
			"balsa token %s write --certificate --prefix PREFIX, and copy the token file to each node", name, platform.ShellWord(name)))
}

func unauthenticated(detail string) *problem {
	p := newProblem(wire.Unauthenticated, detail)
	p.headers.Set("WWW-Authenticate", `Bearer realm="balsa"`)
	return p
}

// missingRight returns a problem if a client lacks a right.
func missingRight(client access.Client, needed access.Right) *problem {
	switch {
	case client.Right >= needed:
		return nil
	case client.Limited() && needed == access.Admin:
		return needsWholeStore(client)
	case client.Right == access.None:
		return newProblem(wire.Forbidden, fmt.Sprintf(`%s has a certificate, but no right: add the line "%s %s certificate" `+
			"to the token file of each node", client.Name, client.Name, needed))
	}
	return newProblem(wire.Forbidden, fmt.Sprintf("%s has the right %s, but this needs %s: change the line of %s "+
		"in the token file of each node", client.Name, client.Right, needed, client.Name))
}

func needsWholeStore(client access.Client) *problem {
	return newProblem(wire.Forbidden, client.Name+" is limited to prefixes, but this concerns the whole cluster: use a client without prefixes")
}

// needs declares the right that an operation needs, as its metadata.
func needs(right access.Right) map[string]any { return map[string]any{"right": right} }

// rightOf returns the right that an operation declares. It panics if there is none, so that no
// program starts with such an operation.
func rightOf(op *huma.Operation) access.Right {
	right, ok := op.Metadata["right"].(access.Right)
	if !ok {
		panic("operation " + op.OperationID + " declares no right")
	}
	return right
}

// The names of the security schemes in the OpenAPI document.
const (
	schemeToken       = "token"
	schemeCertificate = "certificate"
)

// describeRights adds the rights of all operations to the OpenAPI document.
func describeRights(config *huma.Config) {
	config.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		schemeToken:       {Type: "http", Scheme: "bearer", Description: "Create it with `balsa token`."},
		schemeCertificate: {Type: "mutualTLS", Description: "Create it with balsa cert client."},
	}
	config.OnAddOperation = append(config.OnAddOperation, func(api *huma.OpenAPI, op *huma.Operation) {
		right := rightOf(op)
		if right == access.None {
			return
		}
		op.Security = []map[string][]string{{schemeToken: {right.String()}}, {schemeCertificate: {right.String()}}}
		addProblems(op.Responses, api.Components.Schemas, wire.Unauthenticated, wire.Forbidden)
	})
}
