package api_test

import (
	"strings"
	"testing"

	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

func TestConsulIdiomDoesNotLockTwice(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	for _, holder := range []string{"one", "two"} {
		p := wantProblem(t, send(t, "PUT", server.URL+"/api/kv/thelock?cas=0", holder), wire.InvalidRequest)
		for _, part := range []string{`"cas"`, "PUT /api/kv/{key}", "If-Match, If-None-Match"} {
			if !strings.Contains(p.Detail, part) {
				t.Errorf("detail %q does not contain %s", p.Detail, part)
			}
		}
	}
	if store.Calls() != 0 {
		t.Error("the lock was written")
	}
}

func TestUnknownParametersAreRejected(t *testing.T) {
	store, cluster := apitest.NewStore(t), &apitest.Cluster{}
	server := serve(t, store, cluster)
	path := strings.NewReplacer("{key}", "k", "{id}", "1")
	operations := 0
	for route, item := range loadSpec(t).Paths.Map() {
		if !strings.HasPrefix(route, "/api/") {
			continue
		}
		for method, operation := range item.Operations() {
			operations++
			if operation.Responses.Status(422) == nil {
				t.Errorf("%s %s: status 422 is not documented", method, route)
			}
			wantProblem(t, send(t, method, server.URL+path.Replace(route)+"?unknown=1", ""), wire.InvalidRequest)
		}
	}
	if operations < 13 || store.Calls() != 0 || len(cluster.Asked()) != 0 {
		t.Errorf("%d operations; the store was called %d times, the cluster asked for %q", operations, store.Calls(), cluster.Asked())
	}
}

func TestPagesAndProbesIgnoreUnknownParameters(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for _, path := range []string{"/healthz", "/readyz", "/", "/spec", "/swagger-ui.css"} {
		if got := send(t, "GET", server.URL+path+"?t=1712", ""); got.status != 200 {
			t.Errorf("%s: %d %s", path, got.status, got.body)
		}
	}
}

func TestAmbiguousParametersAreRejected(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	for _, query := range []string{
		"consistency=stale&consistency=linearizable",
		"consistency=stale&min_revision=",
		"consistency=stale&min_revision",
		"consistency=stale;min_revision=5",
		"consistency=%zz",
		"Consistency=stale",
		"=",
	} {
		wantProblem(t, send(t, "GET", server.URL+"/api/kv/k?"+query, ""), wire.InvalidRequest)
	}
	if store.Calls() != 0 {
		t.Error("a read was carried out")
	}
}

// If the server ignored the condition, each of these writes would take effect when it
// must not, or twice.
func TestWritesDoNotIgnoreConditions(t *testing.T) {
	store, cluster := apitest.NewStore(t), &apitest.Cluster{}
	server := serve(t, store, cluster)
	const date = "Wed, 21 Oct 2015 07:28:00 GMT"
	for _, test := range []struct {
		method, path, body string
		headers            []string
	}{
		{"PUT", "/api/kv/k", "v", []string{"If-Unmodified-Since", date}},
		{"PUT", "/api/kv/k", "v", []string{"If-Match", ""}}, // from a script with an unset $ETAG
		{"PUT", "/api/kv/k", "v", []string{"If-Match", `"1"`, "If-Match", `"2"`}},
		{"PUT", "/api/kv/k", "v", []string{"If-None-Match", ""}},
		{"PUT", "/api/kv/k", "v", []string{"Idempotency-Key", ""}},
		{"PUT", "/api/kv/k", "v", []string{"Content-Range", "bytes 0-0/5"}},
		{"DELETE", "/api/kv/k", "", []string{"If-None-Match", `"1"`}},
		{"DELETE", "/api/kv/k", "", []string{"If-Unmodified-Since", date}},
		{"DELETE", "/api/kv/k", `{"revision":1}`, nil},
		{"POST", "/api/write", `{"key":"k","value":"v"}`, []string{"If-Match", `"1"`}},
		{"POST", "/api/write", `{"key":"k","value":"v"}`, []string{"If-None-Match", "*"}},
		{"POST", "/api/sessions", "", []string{"Idempotency-Key", `"1-1"`}},
		{"POST", "/api/sessions", `{"lifetime":"10s"}`, nil},
		{"POST", "/api/members", `{"id":4}`, []string{"If-Match", `"9"`}},
		{"DELETE", "/api/members/4", "", []string{"If-Match", `"9"`}},
		{"POST", "/api/leader", "", []string{"If-Match", `"9"`}},
	} {
		wantProblem(t, send(t, test.method, server.URL+test.path, test.body, test.headers...), wire.InvalidRequest)
		if store.Calls() != 0 || len(cluster.Asked()) != 0 {
			t.Fatalf("%s %s with %q was carried out", test.method, test.path, test.headers)
		}
	}
}

func TestEmptyChunkedBodyIsNoBody(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	try := func(request, rest string) reply {
		send(t, "PUT", server.URL+"/api/kv/k", "v")
		return rawRequest(t, server.Listener.Addr().String(), request+" HTTP/1.1\r\nHost: localhost\r\n"+rest)
	}
	const chunked = "Transfer-Encoding: chunked\r\n\r\n"
	for _, request := range []string{
		"GET /api/kv/k", "PUT /api/kv/k", "DELETE /api/kv/k", "POST /api/sessions", "PUT /api/sessions/1", "DELETE /api/sessions/1",
		"DELETE /api/members/2", "POST /api/leader", "PUT /api/log-level/info",
	} {
		if got, want := try(request, chunked+"0\r\n\r\n"), try(request, "\r\n"); got.status != want.status {
			t.Errorf("%s: %d %s, want %d", request, got.status, got.body, want.status)
		}
	}
	for _, body := range []string{"1\r\nx\r\n0\r\n\r\n", "not a chunk\r\n"} {
		wantProblem(t, try("DELETE /api/kv/k", chunked+body), wire.InvalidRequest)
	}
}
