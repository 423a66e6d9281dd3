package httpserver_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/internal/apitest"
	"balsa/api/internal/httpserver"
)

func TestShutdownCancelsSlowRequests(t *testing.T) {
	entered, left := make(chan struct{}), make(chan struct{})
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done()
		close(left)
	})
	server := apitest.Listen(t, handler, httpserver.Limits{ShutdownTimeout: time.Millisecond})
	failed := make(chan error)
	go func() {
		_, err := http.Get("http://" + server.Address)
		failed <- err
	}()
	<-entered
	server.Stop()
	err := <-server.Result
	server.Result <- err // for the cleanup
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
		n := startVirtual(t, httpserver.Limits{ReadHeaderTimeout: time.Hour, ShutdownTimeout: time.Hour})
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
	err = httpserver.Serve(t.Context(), listener, nil, http.NotFoundHandler(), httpserver.Limits{}, discard)
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func TestServeClosesSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, httpserver.Limits{ReadHeaderTimeout: 20 * time.Millisecond})
		for _, sent := range []string{"", "GET / HT", "GET / HTTP/1.1\r\nHost: localhost\r\n"} {
			conn := n.connect().begin(sent)
			_ = conn.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := io.ReadAll(conn); err != nil { // an error would be the deadline
				t.Errorf("after %q: %v", sent, err)
			}
		}
	})
}
