package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"balsa/api/internal/httpserver"
	"balsa/api/wire"

	"github.com/go-chi/chi/v5"
)

// serve is the only middleware. It has the steps that all requests share, and router finds the route
// for the others.
func (h *handler) serve(router http.Handler, response http.ResponseWriter, r *http.Request) {
	w := h.begin(response, r)
	defer h.finish(w, r)
	if preflight := h.allowOrigin(w, r); preflight {
		return
	}
	h.receiveBody(w, r)
	if p := h.check(w, r); p != nil {
		writeProblem(w, p)
		return
	}
	if r.Method == http.MethodHead { // net/http discards the body of the response
		chi.RouteContext(r.Context()).RouteMethod = http.MethodGet
	}
	router.ServeHTTP(w, r)
	if w.rest != nil {
		w.rest()
	}
}

// afterRouting lets serve write the rest of a response, when huma and the router have returned. A
// watch waits for days. On top of their frames, its stack would stay at 16 KiB instead of 8 KiB, and
// Go would start all new goroutines with larger stacks, too.
func afterRouting(w http.ResponseWriter, rest func()) {
	if recorded := w.(*recorder); recorded.clientDeadline.IsZero() {
		recorded.rest = rest
	} else {
		rest() // the context ends when huma returns: see serveWithHuma
	}
}

// check returns the first reason to reject a request, whatever its route is, or nil.
func (h *handler) check(w *recorder, r *http.Request) (p *problem) {
	if !h.storeAccepts(r.ContentLength) {
		return tooManyLargeBodies()
	}
	if p = checkReserved(w, r); p != nil {
		return p
	}
	if p = h.checkHost(r); p != nil {
		return p
	}
	if p = h.checkCrossOrigin(r); p != nil {
		return p
	}
	if p = h.identify(w, r); p != nil {
		return p
	}
	w.clientDeadline, p = clientDeadline(r, w.began)
	return p
}

// checkReserved rejects the requests of clients on connections that are reserved for
// [HealthPaths]. Such a connection may also renew or close a session once, so that clients
// that use all connections do not cost another one its lock.
func checkReserved(w http.ResponseWriter, r *http.Request) *problem {
	if !httpserver.ConnectionOf(r).Reserved || slices.Contains(HealthPaths, r.URL.Path) {
		return nil
	}
	w.Header().Set("Connection", "close") // the next one may be for clients again
	if (r.Method == http.MethodPut || r.Method == http.MethodDelete) && strings.HasPrefix(r.URL.Path, "/api/sessions/") {
		return nil
	}
	return newProblem(wire.Busy, "too many connections with a request in progress; try again in a moment, or use another node")
}

// checkHost rejects requests that arrive over the loopback interface with a foreign
// host name. It protects against DNS rebinding: a web page makes its own host name
// resolve to 127.0.0.1, so that the browser treats this server as the page's origin and
// lets the page read and write. The Host header still contains the page's name. A host
// that is an IP address cannot have been rebound.
func (h *handler) checkHost(r *http.Request) *problem {
	host := hostname(r.Host)
	applies := overLoopback(r.Context()) || h.hosts[noOtherHosts]
	if !applies || h.hosts[host] || strings.HasSuffix(host, ".localhost") || isIP(host) || slices.Contains(HealthPaths, r.URL.Path) {
		return nil
	}
	return newProblem(wire.HostNotAllowed, fmt.Sprintf(
		"the host %q is not allowed: use localhost or an IP address, or add the name to --allowed-hosts", host))
}

// allowedHosts returns the names that checkHost accepts, as a set.
func (c Config) allowedHosts() map[string]bool {
	allowed := map[string]bool{"": true, "localhost": true}
	for _, host := range c.AllowedHosts {
		allowed[strings.ToLower(host)] = true
	}
	return allowed
}

// noOtherHosts, in Config.AllowedHosts, rejects unlisted host names on every interface.
// When Docker publishes a port on loopback, requests arrive on the container's own
// interface, so the node cannot tell that they may come from a local browser.
const noOtherHosts = "!*"

func overLoopback(ctx context.Context) bool {
	local, ok := ctx.Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && local.IP.IsLoopback()
}

// hostname returns the host in a Host header, in lower case and without port, brackets
// and final dot.
func hostname(hostport string) string {
	host := hostport
	if i := strings.LastIndexByte(host, ':'); i >= 0 && strings.IndexByte(host[i:], ']') < 0 {
		host = host[:i]
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
