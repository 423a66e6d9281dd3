package apitest

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"balsa/api"
)

// Server is a call of api.Serve in progress.
type Server struct {
	Address string
	Stop    context.CancelFunc
	Result  chan error
}

// Listen runs api.Serve on a free port of loopback, until the test ends.
func Listen(t *testing.T, handler http.Handler, limits api.Limits) *Server {
	t.Helper()
	return ListenSecure(t, handler, limits, nil)
}

// ListenSecure is like Listen, with TLS.
func ListenSecure(t *testing.T, handler http.Handler, limits api.Limits, secure func() *tls.Config) *Server {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{Address: listener.Addr().String(), Stop: cancel, Result: make(chan error, 1)}
	go func() { s.Result <- api.Serve(ctx, listener, secure, handler, limits, slog.New(slog.DiscardHandler)) }()
	t.Cleanup(func() {
		cancel()
		if err := <-s.Result; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return s
}
