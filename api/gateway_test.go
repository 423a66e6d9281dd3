package api_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/kv"
	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"

	"github.com/chromedp/chromedp"
)

// gateway is an address at which a test replaces the node, or responds as a proxy without a node does.
type gateway struct {
	*httptest.Server
	handler atomic.Pointer[http.Handler]
}

func startGateway(t *testing.T, node http.Handler) *gateway {
	g := new(gateway)
	g.use(node)
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*g.handler.Load()).ServeHTTP(w, r)
	}))
	t.Cleanup(g.Close)
	return g
}

func (g *gateway) use(handler http.Handler) { g.handler.Store(&handler) }

// proxyFor responds itself to the paths that begin with prefix, and passes the others to the node.
func proxyFor(node http.Handler, prefix string, status int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, prefix) {
			node.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	})
}

// newNodeOf returns the node of a new cluster, and a function that writes to it directly.
func newNodeOf(t *testing.T, cluster string) (node http.Handler, put func(key, value string)) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	node = api.New(api.Config{
		Store:     apitest.Always(store),
		Cluster:   &apitest.Cluster{ViewValue: exampleView(t)},
		ClusterID: func() string { return cluster },
	})
	return node, func(key, value string) {
		t.Helper()
		if _, err := store.Write(t.Context(), kv.Write{Key: []byte(key), Value: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestEventSourceOfManualInBrowser runs the example of languages.md through an outage behind a proxy, and
// then puts another cluster at the address for a while.
func TestEventSourceOfManualInBrowser(t *testing.T) {
	level.Night(t)
	t.Parallel()
	manual, err := os.ReadFile("../docs/use/languages.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(manual), "### Follow keys with EventSource")
	_, example, _ = strings.Cut(example, "```js")
	example, _, _ = strings.Cut(example, "```")

	node, put := newNodeOf(t, "old")
	other, putInOther := newNodeOf(t, "new")
	for i := range 1001 { // more than a page of a list
		put(fmt.Sprintf("app/%d", i), "")
	}
	put("app/a", "1")
	g := startGateway(t, node)
	page := browser.Open(t, g.URL+"/healthz")
	browser.Evaluate[bool](page, `window.shown = ""; window.failures = 0; console.warn = () => failures++;
		window.show = keys => shown = keys.size + " keys, a = " + keys.get("app/a");`+example+"true")
	shows := func(text string) {
		t.Helper()
		page.WaitFor(fmt.Sprintf("shown === %q", text))
	}
	shows("1002 keys, a = 1")
	send(t, "DELETE", g.URL+"/api/kv/app/0", "")
	shows("1001 keys, a = 1")

	g.use(proxyFor(node, "/", http.StatusBadGateway, "<h1>Bad Gateway</h1>"))
	g.CloseClientConnections()
	put("app/a", "2")
	page.WaitFor("failures > 0")
	g.use(node)
	shows("1001 keys, a = 2")
	put("app/a", "3")
	shows("1001 keys, a = 3")

	putInOther("app/a", "4")
	g.use(other)
	browser.Evaluate[int](page, "failures = 0")
	g.CloseClientConnections()
	page.WaitFor("failures > 1")
	shows("1001 keys, a = 3")
	put("app/a", "5")
	g.use(node)
	shows("1001 keys, a = 5")
}

func TestPagesRecognizeProxyInBrowser(t *testing.T) {
	level.Night(t)
	t.Parallel()
	node, put := newNodeOf(t, "cluster")
	put("hello", "1")
	g := startGateway(t, http.StripPrefix("/balsa", node))
	page := browser.Open(t, g.URL+"/balsa/ui/#keys")
	shows := func(id, text string) {
		t.Helper()
		page.WaitFor(fmt.Sprintf(`document.getElementById(%q).innerText.replace(/\s+/g, ' ').includes(%q)`, id, text))
	}
	shows("rows", "hello 1")
	g.use(node)
	page.Do(chromedp.Navigate(g.URL + "/ui#keys"))
	shows("rows", "hello 1")

	// From a node, these would mean a missing key, a token without the right, and a value.
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden, http.StatusOK} {
		g.use(proxyFor(node, "/api/kv/", status, "{}"))
		put("hello", "2")
		shows("data-status", fmt.Sprintf("Not live: a proxy responds with status %d", status))
		shows("rows", "hello 1")
	}
	g.use(node)
	shows("rows", "hello 2")

	browser.Evaluate[string](page, "location.hash = 'cluster'")
	for status, body := range map[int]string{502: "<h1>Bad Gateway</h1>", 403: "{}"} {
		g.use(proxyFor(node, "/api/", status, body))
		shows("heading", fmt.Sprintf("does not answer: a proxy responds with status %d.", status))
	}

	g.use(proxyFor(node, "/api/", http.StatusNotFound, ""))
	swagger, _ := openSwaggerUI(t, g.URL)
	get := openForm(swagger, "get")
	get.want(t, `^404 .*comes from a proxy`)
	g.use(node)
	get.enter("key", "missing")
	if got := get.want(t, `^404 .*key-not-found.*`)[0]; strings.Contains(got, "proxy") {
		t.Errorf("the page shows a node's response as %q", got)
	}
}
