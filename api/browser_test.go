package api_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/docs/browser"
	"balsa/kv"
	"balsa/linearizability_test/level"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestTryItOutInBrowser opens Swagger UI, fills in the form of POST /api/write and
// submits it.
func TestTryItOutInBrowser(t *testing.T) {
	level.CI(t)
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	page := browser.Open(t, server.URL+"/")

	const write = `#operations-Text-write`
	page.Do(
		chromedp.Click(chromedp.CSS(write+" .opblock-summary-control")),
		chromedp.WaitVisible(chromedp.CSS(write+" textarea.body-param__text")),
		chromedp.Click(chromedp.CSS(write+" button.execute")),
		chromedp.WaitVisible(chromedp.CSS(write+" .live-responses-table .response-col_status")),
	)
	page.Screenshot("swagger-ui")
	status := browser.Evaluate[string](page, "document.querySelector('"+write+" .live-responses-table tbody .response-col_status').textContent")
	if !strings.HasPrefix(strings.TrimSpace(status), "200") {
		t.Errorf("the page shows status %q, want 200", status)
	}
	// The form contains the example from the OpenAPI document.
	if item, found, _ := store.Get([]byte("hello")); !found || string(item.Value) != "world" {
		t.Errorf("the store has hello = %q, %v; want what the page sent", item.Value, found)
	}
	if !page.Requested(server.URL + "/api/write") {
		t.Error("the page sent no request to /api/write")
	}
}

// TestValuesInBrowser reads a text and tries to write a key without having chosen a file.
func TestValuesInBrowser(t *testing.T) {
	level.CI(t)
	store := apitest.NewStore(t)
	if _, err := store.InSession(kv.RequestID{}).Put(t.Context(), []byte("k"), []byte("a text")); err != nil {
		t.Fatal(err)
	}
	page := browser.Open(t, serve(t, store, &apitest.Cluster{}).URL+"/")
	execute := func(operation string) string {
		page.Do(
			chromedp.Click(chromedp.CSS(operation+" .opblock-summary-control")),
			chromedp.SendKeys(chromedp.CSS(operation+` input[placeholder="key"]`), "k"),
			chromedp.Click(chromedp.CSS(operation+" button.execute")),
			chromedp.WaitVisible(chromedp.CSS(operation+" .live-responses-table")),
		)
		return browser.Evaluate[string](page, "document.querySelector('"+operation+" .live-responses-table').innerText")
	}
	if got := execute("#operations-Bytes-get"); !strings.Contains(got, "a text") {
		t.Errorf("the page does not show the value:\n%s", got)
	}
	got := execute("#operations-Bytes-put")
	page.Screenshot("put")
	if item, _, _ := store.Get([]byte("k")); string(item.Value) != "a text" || !strings.Contains(got, "choose a file") {
		t.Errorf("without a file, the value becomes %q, and the page shows\n%s", item.Value, got)
	}
}

// TestTokenInBrowser uses the dashboard and Swagger UI of a node that restricts access.
func TestTokenInBrowser(t *testing.T) {
	level.CI(t)
	k := newTokens(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{ViewValue: exampleView(t)}, Access: k.file})
	page := browser.Open(t, server.URL+"/ui")
	const asks, isLive = "document.getElementById('login').open", "document.getElementById('source').textContent === 'live'"
	page.WaitFor(asks)
	page.Press(kb.Escape)
	page.WaitFor("document.getElementById('pause').textContent === 'Continue'")
	page.Do(chromedp.Click(chromedp.CSS("#pause")))
	page.WaitFor(asks)
	page.Press("wrong\r")
	page.WaitFor("document.getElementById('login-text').textContent.includes('does not know')")
	for _, width := range []int64{390, 1280} {
		page.Show(width, width == 390)
		page.WaitFor("document.documentElement.scrollWidth <= innerWidth")
		page.Screenshot(fmt.Sprintf("token-%d", width))
	}
	page.Press(k.write + "\r")
	page.WaitFor(isLive)
	page.Do(chromedp.Navigate(server.URL + "/ui")) // the tab keeps the token
	page.WaitFor(isLive)

	const write = `#operations-Text-write`
	page.Do(
		chromedp.Navigate(server.URL+"/"),
		chromedp.Click(chromedp.CSS(".auth-wrapper button.authorize")),
		chromedp.SendKeys(chromedp.CSS(".auth-container input"), k.write),
		chromedp.Click(chromedp.CSS(".auth-container button.authorize")),
		chromedp.Click(chromedp.CSS(".auth-container button.btn-done")),
		chromedp.Click(chromedp.CSS(write+" .opblock-summary-control")),
		chromedp.Click(chromedp.CSS(write+" button.execute")),
		chromedp.WaitVisible(chromedp.CSS(write+" .live-responses-table .response-col_status")),
	)
	status := browser.Evaluate[string](page, "document.querySelector('"+write+" .live-responses-table tbody .response-col_status').textContent")
	if !strings.HasPrefix(strings.TrimSpace(status), "200") {
		t.Errorf("Swagger UI shows status %q, want 200", status)
	}
}

// A new cluster replaces the old one at the same address, and stores a different value at the same revision.
func TestBrowserKeepsNoValueOfEarlierCluster(t *testing.T) {
	level.CI(t)
	var current atomic.Pointer[http.Handler]
	newCluster := func(value string) {
		store := apitest.NewStore(t)
		if _, err := store.InSession(kv.RequestID{}).Put(t.Context(), []byte("k"), []byte(value)); err != nil {
			t.Fatal(err)
		}
		current.Store(new(api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}})))
	}
	newCluster("")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*current.Load()).ServeHTTP(w, r) }))
	t.Cleanup(server.Close)
	page := browser.Open(t, server.URL+"/healthz")
	for _, value := range []string{"first", "second"} {
		newCluster(value)
		for _, path := range []string{"/api/kv/k", "/api/read/k", "/api/consistent_read/k", "/api/kv?prefix=k"} {
			for _, mode := range []string{"force-cache", "default"} { // the back button acts like force-cache
				got := browser.Evaluate[string](page, fmt.Sprintf("fetch(%q, {cache: %q}).then(r => r.text())", path, mode))
				if !strings.Contains(got, value) {
					t.Errorf("%s with the cache mode %s: %s, want %s", path, mode, got, value)
				}
			}
		}
	}
	const conditional = "fetch('/api/kv/k').then(r => fetch(r.url, {headers: {'If-None-Match': r.headers.get('ETag')}})).then(r => r.status)"
	if status := browser.Evaluate[int](page, conditional); status != http.StatusNotModified {
		t.Errorf("the page's own condition gets %d, want 304", status)
	}
}
