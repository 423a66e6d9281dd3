// Package httpserver runs an HTTP/1.1 handler with TLS, and limits the connections, memory and time that its
// clients can use. It knows nothing about keys. Programs call it through [balsa/api.Serve].
package httpserver

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// DefaultShutdownTimeout is the default of Limits.ShutdownTimeout.
const DefaultShutdownTimeout = 10 * time.Second

// DefaultMaxConnections is the default of Limits.MaxConnections.
const DefaultMaxConnections = 4096

// Limits bound the resources that clients can use. A zero field takes its default.
type Limits struct {
	// ReadHeaderTimeout is how long a client may take to send the header of a request.
	// Default 5 s.
	ReadHeaderTimeout time.Duration
	// ReadTimeout is how long a client may take to send a whole request. It must exceed
	// api.Config.RequestTimeout, because net/http cancels the handler when it expires.
	// By default, the client has 30 s for each 64 KiB.
	ReadTimeout time.Duration
	// WriteTimeout is how long it may take to handle a request and send the response.
	// The default is 30 s, and restarts after each 64 KiB of the request or the response.
	WriteTimeout time.Duration
	// IdleTimeout is how long an idle connection stays open. Default 2 min.
	IdleTimeout time.Duration
	// MaxHeaderBytes limits the request line and the header. The default of 32 KiB is
	// enough for two keys of 4 KiB with every byte percent-encoded, which a list can need.
	// A header may also have at most 256 fields.
	MaxHeaderBytes int
	// MaxConnections limits the open connections of clients. A new one replaces an idle
	// one or, if none is idle, accepts only health checks. The server uses up
	// to [ReservedConnections] more for those. Default [DefaultMaxConnections].
	MaxConnections int
	// ShutdownTimeout is how long requests in progress may take to finish after the
	// server was told to stop. Default [DefaultShutdownTimeout].
	ShutdownTimeout time.Duration
}

func (l Limits) withDefaults() Limits {
	l.ReadHeaderTimeout = cmp.Or(l.ReadHeaderTimeout, 5*time.Second)
	l.ReadTimeout = cmp.Or(l.ReadTimeout, partTimeout)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, partTimeout)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, 2*time.Minute)
	l.MaxHeaderBytes = cmp.Or(l.MaxHeaderBytes, 32<<10)
	l.MaxConnections = cmp.Or(l.MaxConnections, DefaultMaxConnections)
	l.ShutdownTimeout = cmp.Or(l.ShutdownTimeout, DefaultShutdownTimeout)
	return l
}

// Serve serves HTTP/1.1 on listener until ctx ends. [balsa/api.Serve] describes its shutdown.
func Serve(ctx context.Context, listener net.Listener, secure func() *tls.Config, handler http.Handler, limits Limits, logger *slog.Logger) error {
	perPart := PerPart{Read: limits.ReadTimeout == 0, Write: limits.WriteTimeout == 0}
	limits = limits.withDefaults()
	if secure != nil {
		listener = newSecureListener(listener, secure, limits.MaxConnections)
	}
	open := &connections{Listener: newHeaderListener(listener, limits), limit: limits.MaxConnections, log: logger, clients: map[net.Conn]*list.Element{}}
	handshakes := &handshakeLog{log: logger}
	server := &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveRequest(handler, w, r) }),
		ReadHeaderTimeout: limits.ReadHeaderTimeout,
		ReadTimeout:       limits.ReadTimeout,
		WriteTimeout:      limits.WriteTimeout,
		IdleTimeout:       limits.IdleTimeout,
		// A headerConn reaches its limit first, and has the clearer response.
		MaxHeaderBytes:               limits.MaxHeaderBytes + readAhead,
		DisableGeneralOptionsHandler: true,
		ConnState: func(conn net.Conn, state http.ConnState) {
			headerConnOf(conn).stateChanged(state)
			open.stateChanged(conn, state)
			if c := secureConnOf(headerConnOf(conn).Conn); c != nil {
				c.places.setIdle(c.anonymousConn, state == http.StateIdle)
			}
			if state == http.StateClosed {
				handshakes.explain(headerConnOf(conn).Conn)
			}
		},
		ConnContext: func(base context.Context, conn net.Conn) context.Context {
			header := headerConnOf(conn)
			return context.WithValue(base, connectionKey{}, &Connection{
				Server: ctx, Reserved: open.isReserved(conn), PerPart: perPart,
				header: header, secure: secureConnOf(header.Conn),
			})
		},
		// net/http logs mistakes of clients, such as lost connections.
		// They matter only when debugging.
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
	defer open.all.Wait()
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(open) }()

	select {
	case err := <-failed:
		_ = server.Close()
		return fmt.Errorf("serving the API on %s: %w", listener.Addr(), err)
	case <-ctx.Done():
	}
	_ = listener.Close()
	if err := <-failed; !errors.Is(err, net.ErrClosed) {
		_ = server.Close()
		return fmt.Errorf("serving the API on %s: %w", listener.Addr(), err)
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), limits.ShutdownTimeout)
	defer cancel()
	server.SetKeepAlivesEnabled(false) // closes idle connections
	open.finishNew()
	if err := server.Shutdown(grace); err != nil {
		logger.Warn("shutdown timeout expired: closing connections with unfinished requests", "timeout", limits.ShutdownTimeout)
		open.closeAll()
		_ = server.Close()
	}
	return nil
}

// serveRequest closes the gaps that net/http leaves in the limits for headers, and calls the handler.
func serveRequest(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	if ConnectionOf(r).HeaderMemory() > OrdinaryHeader {
		// TLS keeps the buffer that such a header has grown, and nothing would count it while the
		// connection is idle.
		w.Header().Set("Connection", "close")
	}
	if len(r.TransferEncoding) > 0 {
		r = withoutTrailers(w, r)
	}
	// To answer OPTIONS * itself, net/http would wait for the body with the names of the trailers in memory.
	if r.Method != http.MethodOptions || r.RequestURI != "*" {
		handler.ServeHTTP(w, r)
	}
}

// Connection is what handlers know about the connection of a request.
type Connection struct {
	// Server ends when the server begins to shut down. The context of a request does not end then,
	// so that the request can finish. A watch would never finish by itself.
	Server   context.Context
	Reserved bool // for health checks
	PerPart  PerPart

	header *headerConn // nil without Serve
	secure *secureConn // nil without TLS
}

// connectionKey is the key of the context value with the [Connection].
type connectionKey struct{}

// ConnectionOf returns the connection of a request, which need not have come through [Serve].
func ConnectionOf(r *http.Request) Connection {
	if c, ok := r.Context().Value(connectionKey{}).(*Connection); ok {
		return *c
	}
	return Connection{Server: context.Background()}
}
