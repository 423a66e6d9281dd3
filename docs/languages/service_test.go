package languages_test

import (
	"encoding/json/v2"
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

// checkServiceAfterRecovery starts the service beside an old node without a majority, and then replaces the cluster.
func checkServiceAfterRecovery(t *testing.T, c *cluster, run language) {
	refuse := func(w http.ResponseWriter, problemType string) {
		problem := wire.NewProblem(problemType, "as the test wants it")
		w.Header().Set(wire.HeaderNode, "1")
		w.Header().Set(wire.HeaderCluster, "another")
		w.Header().Set("Content-Type", wire.ProblemContentType)
		w.WriteHeader(problem.Status)
		_ = json.MarshalWrite(w, problem)
	}
	other := func(w http.ResponseWriter, r *http.Request) {
		if wanted := r.Header.Get(wire.HeaderCluster); wanted != "" && wanted != "another" {
			refuse(w, wire.OtherCluster)
		} else {
			refuse(w, wire.NoLeader)
		}
	}
	old, begin := c.failingURL(other)
	begin()
	current, replace := c.failingURL(other)
	p := testcluster.Start(t, c.with([]string{old, current}, run("service")))
	waitForLines(t, p, "leading", 1)
	replace()
	if code := p.Wait(); code == 0 || !strings.Contains(p.Output().String(), wire.OtherCluster) {
		t.Errorf("the service has exit code %d: %s", code, p.Output())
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
