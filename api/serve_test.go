package api_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

var discard = slog.New(slog.DiscardHandler)

func TestShutdownWaitsForRequests(t *testing.T) {
	store := apitest.NewStore(t)
	entered, leave := make(chan struct{}), make(chan struct{})
	store.FailWith(func(context.Context) error {
		close(entered)
		<-leave
		return nil
	})
	routes := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}})
	server := apitest.Listen(t, routes, api.Limits{})
	got := make(chan reply)
	go func() { got <- send(t, "PUT", "http://"+server.Address+"/api/kv/k", "v") }()
	<-entered
	server.Stop()
	waitUntil(t, "the listener is closed", func() bool {
		conn, err := net.Dial("tcp", server.Address)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	close(leave)
	wantBody(t, <-got, 200, `{"revision":1}`)
}

func TestServeTimesOutSlowBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{ReadTimeout: 20 * time.Millisecond})
		wantProblem(t, n.connect().begin(putHeader("k", 5)+"he").reply(), wire.RequestTimeout)
		if n.store.Calls() != 0 {
			t.Error("half a body was written")
		}
	})
}

func TestHeaderLimitAllowsLongestKey(t *testing.T) {
	routes := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, NodeID: 7})
	server := apitest.Listen(t, routes, api.Limits{})
	longest := "http://" + server.Address + "/api/kv/" + percentEncode(strings.Repeat("\xff", kv.MaxKey), false)
	if got := send(t, "PUT", longest, "v"); got.status != 200 {
		t.Errorf("the longest key: %d %s", got.status, got.body)
	}
	request, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+server.Address+"/healthz", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Padding", strings.Repeat("x", 64<<10))
	// The server responds with 431 and closes the connection without reading the rest,
	// so the client may see a connection error instead.
	if response, err := http.DefaultTransport.RoundTrip(request); err == nil {
		response.Body.Close()
		if response.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
			t.Errorf("a header of 64 KiB: %d", response.StatusCode)
		}
	}
}

// waitUntil waits until reached returns true, and fails the test if this takes too
// long.
func waitUntil(t *testing.T, what string, reached func() bool) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for !reached() {
		if time.Now().After(deadline) {
			t.Fatalf("still not %s after a minute", what)
		}
	}
}
