package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

// chunked hides the length of a body from the HTTP client, which then uses the chunked
// encoding.
func chunked(body string) io.Reader { return io.MultiReader(strings.NewReader(body)) }

func TestValueSizeLimit(t *testing.T) {
	// With the race detector, it can take longer than the default timeout to parse the
	// largest body.
	server := serveConfig(t, api.Config{
		Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, RequestTimeout: time.Minute,
	})
	full := strings.Repeat("v", apitest.MaxValue)
	asJSON := func(key, value string) string {
		body, err := json.Marshal(wire.WriteRequest{Key: key, Value: value})
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	control := strings.Repeat("\x01", apitest.MaxValue) // six bytes each in JSON
	for name, test := range map[string]struct {
		method, path, body string
		fits               bool
	}{
		"raw full":           {"PUT", "/api/kv/k", full, true},
		"raw over":           {"PUT", "/api/kv/k", full + "v", false},
		"raw far over":       {"PUT", "/api/kv/k", strings.Repeat(full, 8), false},
		"JSON full":          {"POST", "/api/write", asJSON("k", full), true},
		"JSON full, escaped": {"POST", "/api/write", asJSON(strings.Repeat("\x01", kv.MaxKey), control), true},
		"JSON over":          {"POST", "/api/write", asJSON("k", full+"v"), false},
		"JSON far over":      {"POST", "/api/write", asJSON("k", strings.Repeat(full, 8)), false},
		"JSON key full":      {"POST", "/api/write", asJSON(strings.Repeat("k", kv.MaxKey), "v"), true},
		"JSON key over":      {"POST", "/api/write", asJSON(strings.Repeat("k", kv.MaxKey+1), "v"), false},
		"raw key over":       {"PUT", "/api/kv/" + strings.Repeat("k", kv.MaxKey+1), "v", false},
		"read key over":      {"GET", "/api/read/" + strings.Repeat("k", kv.MaxKey+1), "", false},
	} {
		t.Run(name, func(t *testing.T) {
			for how, body := range map[string]io.Reader{"length": strings.NewReader(test.body), "chunks": chunked(test.body)} {
				got := sendReader(t, test.method, server.URL+test.path, body)
				if test.fits {
					if got.status != 200 {
						t.Errorf("%s: %d %s", how, got.status, got.body)
					}
				} else {
					wantProblem(t, got, wire.TooLarge)
				}
			}
		})
	}
}

func TestLimitInMessageIsEffectiveLimit(t *testing.T) {
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, MaxValueBytes: 100})
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/k", strings.Repeat("v", 100)), 200, `{"revision":1}`)
	problem := wantProblem(t, send(t, "PUT", server.URL+"/api/kv/k", strings.Repeat("v", 101)), wire.TooLarge)
	if !strings.Contains(problem.Detail, "100 bytes") {
		t.Errorf("detail %q does not name the limit", problem.Detail)
	}
}

// While one large body is being handled, a second one does not fit into the limit.
// Afterwards it does. Small requests always pass.
func TestBodiesShareMemoryBudget(t *testing.T) {
	store := apitest.NewStore(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, MaxBodyMemory: 100_000})
	entered, leave := make(chan struct{}), make(chan struct{})
	store.FailWith(func(context.Context) error {
		store.FailWith(nil) // only the first request waits
		close(entered)
		<-leave
		return nil
	})
	large := strings.Repeat("v", 90_000)
	first := make(chan reply)
	go func() { first <- send(t, "PUT", server.URL+"/api/kv/a", large) }()
	<-entered

	wantProblem(t, send(t, "PUT", server.URL+"/api/kv/b", large), wire.Busy)
	wantProblem(t, sendReader(t, "PUT", server.URL+"/api/kv/b", chunked(large)), wire.Busy)
	if got := send(t, "PUT", server.URL+"/api/kv/b", "small"); got.status != 200 {
		t.Errorf("a small write: %d %s", got.status, got.body)
	}
	if got := send(t, "GET", server.URL+"/api/kv/b", ""); got.status != 200 {
		t.Errorf("a read: %d %s", got.status, got.body)
	}

	close(leave)
	if got := <-first; got.status != 200 {
		t.Errorf("the first write: %d %s", got.status, got.body)
	}
	if got := send(t, "PUT", server.URL+"/api/kv/b", large); got.status != 200 {
		t.Errorf("a large write afterwards: %d %s", got.status, got.body)
	}
}

// busyStore is a store that has too many writes waiting.
type busyStore struct{ api.Store }

func (busyStore) Accepts(int) bool { return false }

// A client that asks first, as curl does, need not send the body at all.
func TestBusyNodeRejectsLargeBodyUnread(t *testing.T) {
	store := apitest.NewStore(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(busyStore{store}), Cluster: &apitest.Cluster{}})
	got := rawRequest(t, server.Listener.Addr().String(),
		"PUT /api/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\nExpect: 100-continue\r\n\r\n")
	wantProblem(t, got, wire.Busy)
	if got.header.Get("Retry-After") == "" {
		t.Error("the response does not tell the client when to retry")
	}
	// A small body is cheaper to receive than a new connection: the store decides.
	if got := send(t, "PUT", server.URL+"/api/kv/k", "small"); got.status != 200 {
		t.Errorf("a small write: %d %s", got.status, got.body)
	}
}

func TestTruncatedBodyIsNotWritten(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	got := rawRequest(t, server.Listener.Addr().String(),
		"PUT /api/kv/k HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\nnonsense\r\n")
	wantProblem(t, got, wire.MalformedRequest)
	if store.Calls() != 0 {
		t.Error("half a body was written")
	}
	if !bytes.Contains([]byte(got.body), []byte("cannot read request body")) {
		t.Errorf("body %s", got.body)
	}
}

// Many clients read the response only when they have sent the whole request. If the server
// closed the connection earlier, they would get an error of the network instead of the reason.
func TestClientThatSendsWholeBodyGetsRejection(t *testing.T) {
	store := apitest.NewStore(t)
	routes := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 7})
	server := apitest.Listen(t, routes, api.Limits{})
	const length = 32 << 20 // more than the buffers of both kernels
	body := strings.Repeat("v", length)
	withLength := fmt.Sprintf("Content-Length: %d\r\n\r\n%s", length, body)
	inChunks := fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", length, body)
	for _, test := range []struct{ request, rest, problem string }{
		{"PUT /api/kv/k HTTP/1.1\r\nHost: localhost\r\n", withLength, wire.TooLarge},
		{"PUT /api/kv/k HTTP/1.1\r\nHost: localhost\r\n", inChunks, wire.TooLarge},
		{"POST /api/write HTTP/1.1\r\nHost: localhost\r\n", withLength, wire.TooLarge},
		{"POST /api/members HTTP/1.1\r\nHost: localhost\r\n", withLength, wire.TooLarge},
		{"POST /api/unknown HTTP/1.1\r\nHost: localhost\r\n", withLength, wire.EndpointNotFound},
		{"PUT /api/kv/k HTTP/1.1\r\nHost: evil.example\r\n", withLength, wire.HostNotAllowed},
	} {
		wantProblem(t, rawRequest(t, server.Address, test.request+test.rest), test.problem)
	}
	if store.Calls() != 0 {
		t.Error("a rejected body reached the store")
	}
}

// A proxy takes the following bytes for a part of the body, so it has not checked them.
func TestRestOfBrokenBodyIsNoRequest(t *testing.T) {
	const hidden = "PUT /api/kv/hidden HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv"
	const inChunks = " HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
	for _, route := range []string{"PUT /api/kv/k", "POST /api/write", "POST /api/unknown", "DELETE /api/kv/k"} {
		for _, body := range []string{"1\r\nv\r\n0\r\nbroken\r\n", "0\r\nbroken\r\n", "1\r\nv\r\nno size\r\n"} {
			synctest.Test(t, func(t *testing.T) {
				store := apitest.NewStore(t)
				n := startVirtual(t, api.Config{Store: apitest.Always(store)}, api.Limits{})
				c := n.connect().begin(route + inChunks + body + hidden)
				if got := c.reply(); got.status < 400 || !c.isClosed() || store.Calls() != 0 {
					t.Errorf("%s with %q: status %d, and %d calls of the store", route, body, got.status, store.Calls())
				}
			})
		}
	}
}

func TestChunkedBodyKeepsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, api.Config{Store: apitest.Always(apitest.NewStore(t))}, api.Limits{}).connect()
		for route, body := range map[string]string{"PUT /api/kv/k": "v", "POST /api/write": `{"key":"k","value":"v"}`} {
			c.begin(fmt.Sprintf("%s HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"+
				"%x\r\n%s\r\n0\r\nA: b\r\n\r\n", route, len(body), body))
			if got := c.reply(); got.status != 200 || c.get("/api/kv/k").body != "v" {
				t.Errorf("%s: %d %s", route, got.status, got.body)
			}
		}
	})
}
