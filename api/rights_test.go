package api_test

import (
	"bufio"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/access"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/go-chi/chi/v5"
)

// tokens is a token file with one client for each right.
type tokens struct {
	file          *access.File
	path          string
	read, write   string // their tokens
	administrator string
}

func newTokens(t *testing.T) *tokens {
	t.Helper()
	k := &tokens{path: filepath.Join(t.TempDir(), "tokens")}
	for _, c := range []struct {
		name  string
		right access.Right
		token *string
	}{{"reader", access.Read, &k.read}, {"writer", access.Write, &k.write}, {"operator", access.Admin, &k.administrator}} {
		var err error
		if *c.token, err = access.AddToken(k.path, c.name, c.right); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if k.file, err = access.Open(k.path); err != nil {
		t.Fatal(err)
	}
	return k
}

// replace changes the content of the file.
func (k *tokens) replace(t *testing.T, text string) {
	t.Helper()
	if err := os.WriteFile(k.path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := k.file.Reload(); err != nil {
		t.Fatal(err)
	}
}

// serveRestricted starts a server with every route.
func serveRestricted(t *testing.T, k *tokens) (*httptest.Server, *apitest.Store) {
	t.Helper()
	store := apitest.NewStore(t)
	return serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{},
		Access: k.file, Metrics: http.NotFoundHandler()}), store
}

func bearer(token string) []string { return []string{"Authorization", "Bearer " + token} }

// Everything outside of these routes needs a right.
var openRoutes = []string{"/healthz", "/readyz"}

func TestEveryRouteNeedsItsRight(t *testing.T) {
	k := newTokens(t)
	server, _ := serveRestricted(t, k)
	routes := 0
	err := chi.Walk(server.Config.Handler.(chi.Routes), func(method, route string, handler http.Handler, _ ...func(http.Handler) http.Handler) error {
		routes++
		restricted, ok := handler.(interface{ Right() access.Right })
		if !ok {
			t.Errorf("%s %s has no right: add it with routes.handle", method, route)
			return nil
		}
		needed := restricted.Right()
		isPage := slices.Contains(pagesOnly, route) || strings.HasPrefix(route, "/ui/")
		switch {
		case isPage || slices.Contains(openRoutes, route):
			if needed != access.None {
				t.Errorf("%s %s needs the right %v", method, route, needed)
			}
		case needed == access.None:
			t.Errorf("%s %s is open", method, route)
		case method != "GET" && needed < access.Write && route != "/api/batch": // which checks each operation
			t.Errorf("%s %s needs only the right %v", method, route, needed)
		}
		path := strings.NewReplacer("*", "k", "{id}", "1", "{level}", "info").Replace(route)
		methods := []string{method}
		if method == "GET" {
			methods = append(methods, "HEAD")
		}
		for _, method := range methods {
			for token, right := range map[string]access.Right{"": access.None, k.read: access.Read, k.write: access.Write} {
				var headers []string
				if token != "" {
					headers = bearer(token)
				}
				want := 0
				if right < needed {
					want = http.StatusForbidden
				}
				if right < needed && token == "" {
					want = http.StatusUnauthorized
				}
				if right >= needed && method == "GET" && route == "/api/watch" {
					continue // it would not end
				}
				got := send(t, method, server.URL+path, "", headers...).status
				if denied := got == http.StatusUnauthorized || got == http.StatusForbidden; denied != (want != 0) || denied && got != want {
					t.Errorf("%s %s with the right %v: %d, want %d", method, path, right, got, want)
				}
			}
		}
		return nil
	})
	if err != nil || routes < 40 {
		t.Errorf("%d routes, %v", routes, err)
	}
}

func TestProblemsOfAccessNameRemedy(t *testing.T) {
	k := newTokens(t)
	server, _ := serveRestricted(t, k)
	for _, test := range []struct{ header, remedy string }{
		{"", "Authorization: Bearer"},
		{"Basic " + k.read, "Bearer TOKEN"},
		{"Bearer wrong", "notices a change"},
		{"Bearer", "notices a change"},
	} {
		got := send(t, "GET", server.URL+"/api/kv/k", "", "Authorization", test.header)
		if p := wantProblem(t, got, wire.Unauthenticated); !strings.Contains(p.Detail, test.remedy) {
			t.Errorf("%q: the detail %q does not contain %q", test.header, p.Detail, test.remedy)
		}
		if got.header.Get("WWW-Authenticate") == "" {
			t.Error("no WWW-Authenticate")
		}
	}
	got := send(t, "PUT", server.URL+"/api/kv/k", "v", bearer(k.read)...)
	if p := wantProblem(t, got, wire.Forbidden); !strings.Contains(p.Detail, "change the line of reader") {
		t.Errorf("the detail is %q", p.Detail)
	}
}

// Like etcd's CVE-2026-33343 and CVE-2026-44283: the operations inside of a request need the same
// rights as requests of their own.
func TestNestedOperationsNeedTheirRights(t *testing.T) {
	k := newTokens(t)
	server, store := serveRestricted(t, k)
	const batch = `{"operations":[{"op":"put","key":"a","value":"1"},{"op":"get","key":"a"},{"op":"delete","key":"a"}]}`
	got := send(t, "POST", server.URL+"/api/batch", batch, bearer(k.read)...)
	wantTypes(t, batchResults(t, got, 3), wire.Forbidden, wire.KeyNotFound, wire.Forbidden)
	for _, branch := range []string{"then", "else"} {
		txn := `{"if":[{"key":"a","revision":0}],"` + branch + `":[{"op":"put","key":"a","value":"1"}]}`
		wantProblem(t, send(t, "POST", server.URL+"/api/txn", txn, bearer(k.read)...), wire.Forbidden)
		got := send(t, "POST", server.URL+"/api/batch", `{"operations":[`+txnOperation(txn, "")+`]}`, bearer(k.read)...)
		wantTypes(t, batchResults(t, got, 1), wire.Forbidden)
	}
	if _, found, _ := store.Get([]byte("a")); found {
		t.Error("a client with the right to read has written")
	}
	got = send(t, "POST", server.URL+"/api/batch", batch, bearer(k.write)...)
	wantTypes(t, batchResults(t, got, 3), "", wire.KeyNotFound, "") // the read comes last
}

// Like etcd's CVE-2026-33413: no way to write a path or a method leads around the right.
func TestUnusualRequestsNeedTheirRights(t *testing.T) {
	k := newTokens(t)
	server, store := serveRestricted(t, k)
	address := strings.TrimPrefix(server.URL, "http://")
	before := store.Calls()
	for _, line := range []string{
		"GET /api/kv/a%2Fb", "GET /%61pi/kv/k", "GET /api%2Fkv%2Fk", "GET //api/kv/k", "GET /api/./kv/k", "GET /healthz/../api/kv/k",
		"GET /healthz%2F..%2Fapi%2Fkv%2Fk", "GET /ui/../api/kv/k", "GET /api/kv/k/", "GET /api/kv/k?x=/healthz", "GET http://localhost/api/kv/k",
		"get /api/kv/k", "OPTIONS /api/kv/k", "TRACE /api/kv/k", "PATCH /api/kv/k", "CONNECT /api/kv/k",
	} {
		got := rawRequest(t, address, line+" HTTP/1.1\r\nHost: localhost\r\nX-Original-URL: /healthz\r\n"+
			"X-HTTP-Method-Override: GET\r\nConnection: close\r\n\r\n")
		if got.status < 400 {
			t.Errorf("%s: %d %s", line, got.status, got.body)
		}
	}
	if got := send(t, "HEAD", server.URL+"/api/kv/a%2Fb", ""); got.status != http.StatusUnauthorized {
		t.Errorf("HEAD with an encoded path: %d", got.status)
	}
	if after := store.Calls(); after != before {
		t.Errorf("%d requests without a token have reached the store", after-before)
	}
}

// Like etcd's CVE-2021-28235: a log with all details must not reveal tokens.
func TestLogNamesClientWithoutToken(t *testing.T) {
	k := newTokens(t)
	var log logBuffer
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, Access: k.file, Logger: logger})
	for _, token := range []string{k.read, k.write, k.administrator, "unknownunknown"} {
		send(t, "GET", server.URL+"/api/kv/k", "", bearer(token)...)
		send(t, "DELETE", server.URL+"/api/members/4", "", bearer(token)...)
	}
	text := log.String()
	for _, token := range []string{k.read, k.write, k.administrator, "unknownunknown"} {
		if strings.Contains(text, token) {
			t.Errorf("the log contains a token:\n%s", text)
		}
	}
	for _, want := range []string{
		"level=INFO msg=" + strconv.Quote(api.AuditMessage) + " client=operator method=DELETE path=/api/members/4 status=200",
		"level=INFO msg=request client=writer method=DELETE path=/api/members/4 status=403",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the log does not contain %q:\n%s", want, text)
		}
	}
}

// Like etcd's GHSA-xg4h-6gfc-h4m8: a watch must not outlive the right to read.
func TestRevokedTokenEndsWatch(t *testing.T) {
	k := newTokens(t)
	server, store := serveRestricted(t, k)
	request, err := http.NewRequestWithContext(t.Context(), "GET", server.URL+"/api/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+k.read)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	events := bufio.NewScanner(response.Body)
	if !events.Scan() || response.StatusCode != 200 {
		t.Fatalf("no event, and status %d", response.StatusCode)
	}
	k.replace(t, "")
	if _, err := store.Write(t.Context(), kv.Write{Key: []byte("secret"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	var rest strings.Builder
	for events.Scan() {
		rest.WriteString(events.Text() + "\n")
	}
	if text := rest.String(); strings.Contains(text, "secret") || !strings.Contains(text, wire.Unauthenticated) {
		t.Errorf("after the token was revoked, the watch received (error: %v)\n%s", events.Err(), text)
	}
}
