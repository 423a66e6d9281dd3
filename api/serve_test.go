package api_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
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

// running is a call of api.Serve in progress.
type running struct {
	address string
	stop    context.CancelFunc
	result  chan error
}

func startServe(t *testing.T, handler http.Handler, limits api.Limits) *running {
	t.Helper()
	return startSecure(t, handler, limits, nil)
}

func startSecure(t *testing.T, handler http.Handler, limits api.Limits, secure func() *tls.Config) *running {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &running{address: listener.Addr().String(), stop: cancel, result: make(chan error, 1)}
	go func() { r.result <- api.Serve(ctx, listener, secure, handler, limits, discard) }()
	t.Cleanup(func() {
		cancel()
		if err := <-r.result; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return r
}

func TestShutdownWaitsForRequests(t *testing.T) {
	store := apitest.NewStore(t)
	entered, leave := make(chan struct{}), make(chan struct{})
	store.FailWith(func(context.Context) error {
		close(entered)
		<-leave
		return nil
	})
	server := startServe(t, api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}}), api.Limits{})
	got := make(chan reply)
	go func() { got <- send(t, "PUT", "http://"+server.address+"/api/kv/k", "v") }()
	<-entered
	server.stop()
	waitUntil(t, "the listener is closed", func() bool {
		conn, err := net.Dial("tcp", server.address)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	close(leave)
	wantBody(t, <-got, 200, `{"revision":1}`)
}

// Fault 61.
func TestShutdownCancelsSlowRequests(t *testing.T) {
	entered, left := make(chan struct{}), make(chan struct{})
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done()
		close(left)
	})
	server := startServe(t, handler, api.Limits{ShutdownTimeout: time.Millisecond})
	failed := make(chan error)
	go func() {
		_, err := http.Get("http://" + server.address)
		failed <- err
	}()
	<-entered
	server.stop()
	err := <-server.result
	server.result <- err // for the cleanup
	if err != nil {
		t.Error(err)
	}
	select {
	case <-left:
	default:
		t.Error("Serve returned before the handler")
	}
	if err := <-failed; err == nil {
		t.Error("the request succeeded")
	}
}

// Browsers open connections in advance. An unused one must not delay the shutdown,
// because the process would seem to hang at Ctrl-C.
func TestShutdownClosesIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{ReadHeaderTimeout: time.Hour, ShutdownTimeout: time.Hour})
		silent := n.connect()
		synctest.Wait()
		n.stop()
		// Without closeIdle, net/http takes five to six seconds.
		if began := time.Now(); !silent.isClosed() || time.Since(began) > 4*time.Second {
			t.Errorf("the unused connection was open for %v", time.Since(began))
		}
	})
}

func TestServeReportsListenerError(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
	if err := api.Serve(t.Context(), listener, nil, http.NotFoundHandler(), api.Limits{}, discard); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func TestServeClosesSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{ReadHeaderTimeout: 20 * time.Millisecond})
		for _, sent := range []string{"", "GET / HT", "GET / HTTP/1.1\r\nHost: localhost\r\n"} {
			conn := n.connect().begin(sent)
			_ = conn.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := io.ReadAll(conn); err != nil { // an error would be the deadline
				t.Errorf("after %q: %v", sent, err)
			}
		}
	})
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

// Fault 61.
func TestHeaderLimitAllowsLongestKey(t *testing.T) {
	server := startServe(t, api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, NodeID: 7}), api.Limits{})
	longest := "http://" + server.address + "/api/kv/" + percentEncode(strings.Repeat("\xff", kv.MaxKey), false)
	if got := send(t, "PUT", longest, "v"); got.status != 200 {
		t.Errorf("the longest key: %d %s", got.status, got.body)
	}
	request, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+server.address+"/healthz", nil)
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
