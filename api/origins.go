package api

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"balsa/api/internal/httpserver"
	"balsa/api/wire"
)

// originSyntax matches an origin as browsers send it (RFC 6454, 6.2).
var originSyntax = regexp.MustCompile(`^[a-z][a-z0-9+.-]*://([a-z0-9_.-]+|\[[0-9a-f:]+\])(:[1-9][0-9]{0,4})?$`)

// CheckOrigin returns an error unless origin can be in [Config.AllowedOrigins]. It must have exactly
// the form that browsers send, because no other one would ever match. It cannot be a pattern, or
// "null", which every website can send from a sandbox.
func CheckOrigin(origin string) error {
	u, err := url.Parse(strings.ToLower(origin))
	if err == nil {
		defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
		if sent := u.Scheme + "://" + strings.TrimSuffix(u.Host, defaultPort); originSyntax.MatchString(sent) {
			if sent != origin {
				return fmt.Errorf("%q is not an origin: write %s, which allows all its pages", origin, sent)
			}
			return nil
		}
	}
	return fmt.Errorf("%q is not an origin: want SCHEME://HOST[:PORT] in ASCII and without wildcards, such as https://app.example.com", origin)
}

// allowedOrigins returns the valid ones of [Config.AllowedOrigins], as a set.
func (c Config) allowedOrigins() map[string]bool {
	allowed := map[string]bool{}
	for _, origin := range c.AllowedOrigins {
		if CheckOrigin(origin) == nil {
			allowed[origin] = true
		}
	}
	return allowed
}

// exposedHeaders are the response headers that a browser would otherwise hide from other origins.
var exposedHeaders = strings.Join([]string{
	"ETag", "Allow", "Retry-After", "WWW-Authenticate", "Content-Disposition", wire.HeaderCluster, wire.HeaderNode,
	wire.HeaderLeader, wire.HeaderLeaderContact, wire.HeaderAppliedIndex, wire.HeaderSession,
}, ", ")

// allowOrigin lets the pages of the allowed origins read responses (CORS). It precedes all checks, so
// that they can read every error. It does not allow credentials: a page must have a token, and reads
// nothing with the certificate of its user. It reports whether it has answered a preflight request.
func (h *handler) allowOrigin(w http.ResponseWriter, r *http.Request) (preflight bool) {
	if len(h.origins) == 0 {
		return false
	}
	header, origin := w.Header(), r.Header.Get("Origin")
	header.Add("Vary", "Origin") // for all clients, because a cache could pass their response to a page
	if !h.origins[origin] {
		return false
	}
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Expose-Headers", exposedHeaders)
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" ||
		httpserver.ConnectionOf(r).Reserved {
		return false
	}
	// A preflight request has no token, and its page cannot read the response. So it always
	// succeeds, and the request that follows is checked like any other.
	header.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, DELETE")
	header["Access-Control-Allow-Headers"] = r.Header["Access-Control-Request-Headers"]
	header.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// checkCrossOrigin rejects writes that a browser sends for a page of another origin, unless that is
// allowed. Requests from other clients pass.
func (h *handler) checkCrossOrigin(r *http.Request) *problem {
	if h.crossOrigin.Check(r) != nil && !h.origins[r.Header.Get("Origin")] {
		return newProblem(wire.CrossOrigin, "a web page of another origin must not write here")
	}
	return nil
}
