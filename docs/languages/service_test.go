package languages_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
)

// checkCancellation cancels work under a lock whose ttl outlasts the test.
func checkCancellation(t *testing.T, c *cluster, run language) {
	if out := output(t, c.with(c.urls, run("testdata/cancel", "cancelled"))); out != "" {
		t.Errorf("a successful release prints %q", out)
	}
	c.wantReleased("cancelled")

	address := c.refusingURL(func(r *http.Request) bool { return r.Method == http.MethodDelete })
	if out := output(t, c.with([]string{address}, run("testdata/cancel", "unreleased"))); !strings.Contains(out, "left to expire") {
		t.Errorf("a failed release prints %q, want a warning", out)
	}
}

// checkService takes the service through a failed call, a lost lock and SIGTERM.
func checkService(t *testing.T, c *cluster, run language) {
	var refused atomic.Bool
	address := c.refusingURL(func(*http.Request) bool { return !refused.Swap(true) })
	p := testcluster.Start(t, c.with([]string{address}, run("service")))
	waitForLines(t, p, "leading", 1)
	c.closeSessionOf("locks/leader")
	waitForLines(t, p, "leading", 2)
	if runtime.GOOS != "windows" { // there, Terminate would skip the rest of the test
		p.Terminate()
		c.wantReleased("locks/leader")
	}
}

// refusingURL returns a proxy that responds to some requests with a node's 403. Such a call fails at once,
// whereas in an outage it would fail only after a minute of retries.
func (c *cluster) refusingURL(refuses func(*http.Request) bool) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.nodes[0].API})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refuses(r) {
			w.Header().Set(wire.HeaderNode, "1") // the programs would retry after a proxy's refusal
			http.Error(w, "refused", http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	c.t.Cleanup(server.Close)
	return server.URL
}

func (c *cluster) wantReleased(lock string) {
	c.t.Helper()
	if _, err := c.Get(c.t.Context(), []byte(lock)); !errors.Is(err, client.ErrNotFound) {
		c.t.Errorf("reading the lock %q returns the error %v, want ErrNotFound", lock, err)
	}
}
