package api

import (
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"balsa/api/access"
	"balsa/api/internal/httpserver"
	"balsa/api/wire"
)

// recorder is the [http.ResponseWriter] of every request. It records what the steps of [handler.serve]
// find out about the request, and the status and size of the response.
type recorder struct {
	http.ResponseWriter
	began   time.Time
	body    requestBody
	perPart httpserver.PerPart
	// clientDeadline is when the client stops waiting, or zero: see timeouts.go.
	clientDeadline time.Time
	client         access.Client
	right          access.Right // that the request needs
	operation      string       // its ID in the OpenAPI document, or ""
	status         int
	bytes          int64
	rest           func() // see afterRouting
}

// setStatus records the status, unless the response has begun.
func (w *recorder) setStatus(status int) {
	if w.status != 0 {
		return
	}
	w.status = status
	if w.body.needsDrain() {
		// If the drain failed, net/http would run the following bytes as a new request (golang/go#81143).
		w.Header().Set("Connection", "close")
	}
}

func (w *recorder) WriteHeader(status int) {
	w.setStatus(status)
	w.ResponseWriter.WriteHeader(status)
}

// Write sends p part by part, and restarts the timeout after each.
func (w *recorder) Write(p []byte) (sent int, err error) {
	w.setStatus(http.StatusOK)
	for {
		n, err := w.ResponseWriter.Write(httpserver.WithinPart(p[sent:], w.bytes))
		sent += n
		w.bytes += int64(n)
		if err != nil {
			return sent, err
		}
		// Set no read deadline: when it expires, net/http cancels the request, which would end a watch.
		httpserver.PerPart{Write: w.perPart.Write}.Renew(w, w.bytes, n)
		if sent == len(p) {
			return sent, nil
		}
	}
}

// Unwrap lets http.ResponseController reach the connection.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// begin sets the headers of every response. The caller must defer finish.
func (h *handler) begin(w http.ResponseWriter, r *http.Request) *recorder {
	header := w.Header()
	header[wire.HeaderNode] = h.nodeID
	header["X-Content-Type-Options"] = noSniff
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		// Revalidation is not enough: a later cluster at this address can give another value the
		// same revision. Caches do not store responses to other methods (RFC 9110, 9.3.3).
		header["Cache-Control"] = noStore
	}
	if heard := h.config.LeaderContact; heard != nil && !heard() {
		header[wire.HeaderLeaderContact] = never
	}
	return &recorder{ResponseWriter: w, began: time.Now(), perPart: httpserver.ConnectionOf(r).PerPart}
}

var (
	noSniff = []string{"nosniff"}
	noStore = []string{"no-store"}
	never   = []string{"never"}
)

// finish frees the memory of a request and reports it. It turns a panic into a problem instead of a
// dropped connection.
func (h *handler) finish(w *recorder, r *http.Request) {
	w.body.end()
	if panicked := recover(); panicked != nil {
		h.reportOperation(w, http.StatusInternalServerError)
		h.handlePanic(w, r, panicked)
	} else {
		h.reportOperation(w, w.status) // first, because a client can take seconds to send the rest
		if w.body.needsDrain() {
			w.setStatus(http.StatusOK) // as the drain does, if there is no response yet
			w.body.drain()
		}
	}
	h.logAccess(w, r)
}

func (h *handler) reportOperation(w *recorder, status int) {
	if w.operation != "" {
		h.config.OnRequest(w.operation, status, time.Since(w.began))
	}
}

// AuditMessage is the message of the log line about each request of an authenticated client that needed
// the right admin, and had it. A log that omits repeated messages must write every one of these.
const AuditMessage = "request of an administrator"

// logAccess logs a request at debug level, or at info level if a client with a name has
// administered the cluster or tried to. The message tells these two apart: a client without the right
// could otherwise fill the log with lines that are never omitted.
func (h *handler) logAccess(w *recorder, r *http.Request) {
	level, message := slog.LevelDebug, "request"
	if w.right == access.Admin && w.client.Name != "" {
		level = slog.LevelInfo
		if w.client.Right == access.Admin {
			message = AuditMessage
		}
	}
	if !h.log.Enabled(r.Context(), level) {
		return
	}
	h.log.LogAttrs(r.Context(), level, message,
		slog.String("client", w.client.Name),
		slog.String("method", r.Method),
		slog.String("path", r.URL.EscapedPath()),
		slog.Int("status", w.status),
		slog.Int64("bytes", w.bytes),
		slog.Duration("took", time.Since(w.began)),
		slog.String("from", r.RemoteAddr))
}

func (h *handler) handlePanic(w *recorder, r *http.Request, panicked any) {
	if panicked == http.ErrAbortHandler {
		panic(panicked)
	}
	h.log.Error("HTTP handler panicked", "method", r.Method, "path", r.URL.EscapedPath(),
		"panic", panicked, "stack", string(debug.Stack()))
	if w.status != 0 {
		// Part of the response has been sent. Only a broken connection can tell the
		// client that it is incomplete.
		panic(http.ErrAbortHandler)
	}
	writeProblem(w, newProblem(wire.Internal, "the handler panicked; see the log of the node for the cause"))
}
