package api

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"

	"balsa/api/internal/httpserver"
)

// Limits bound the resources that clients can use. A zero field takes its default.
type Limits = httpserver.Limits

const (
	// DefaultShutdownTimeout is the default of Limits.ShutdownTimeout.
	DefaultShutdownTimeout = httpserver.DefaultShutdownTimeout
	// DefaultMaxConnections is the default of Limits.MaxConnections.
	DefaultMaxConnections = httpserver.DefaultMaxConnections
	// ReservedConnections is the number of further connections that a server accepts only for [HealthPaths].
	ReservedConnections = httpserver.ReservedConnections
)

// Serve serves HTTP/1.1 on listener until ctx ends, and then shuts down: it accepts no new
// connections, gives requests in progress Limits.ShutdownTimeout to finish, closes the
// connections that remain, and returns nil. If the listener fails before that, Serve
// returns the error. It always closes the listener.
//
// If secure is not nil, all connections use TLS. It is called for each new one, so that changed
// certificates take effect.
//
// No handler is running when Serve returns. It also waits for those whose connections
// it closed; they end soon after their context does. Stop the node only after that,
// because the handlers use it.
func Serve(
	ctx context.Context, listener net.Listener, secure func() *tls.Config, handler http.Handler,
	limits Limits, logger *slog.Logger,
) error {
	return httpserver.Serve(ctx, listener, secure, handler, limits, logger)
}
