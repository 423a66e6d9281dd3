package simulation

import (
	"context"
	"fmt"
	"net/http"

	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/internal/routes"
)

// changeSession begins a new session, or continues without one. In a session, the servers retry writes by
// themselves.
func (c *client) changeSession(ctx context.Context, p *process) {
	c.request, c.answered = kv.RequestID{}, nil
	if c.rng.IntN(3) > 0 {
		c.request.Session = c.w.openSession(ctx, p)
	}
}

// openSession returns the number of a new session, or 0.
func (w *world) openSession(ctx context.Context, p *process) uint64 {
	opened, err := routes.Call[wire.Session](ctx, p.endpoint(), routes.Request{Method: http.MethodPost, Path: "/api/sessions"})
	w.checkError(p.endpoint(), err)
	return opened.Session
}

// nextRequest returns the idempotency key for the next write, or "" if the client has no session.
func (c *client) nextRequest() string {
	if c.request.Session == 0 {
		return ""
	}
	c.request.Serial++
	c.answered = nil
	return fmt.Sprintf("%d-%d", c.request.Session, c.request.Serial)
}

// repeat sends the last request of the session again, as if its response had been lost.
func (c *client) repeat(ctx context.Context, p *process) {
	if c.answered == nil {
		return
	}
	if err := c.answered.Repeat(ctx, p.endpoint()); err != nil {
		c.w.violation("%v", err)
	}
}

// checkSession describes or renews a session, and checks that the server knows whether it is open.
func (w *world) checkSession(ctx context.Context, p *process, method string, session uint64, isOpen bool) {
	path := fmt.Sprintf("/api/sessions/%d", session)
	_, err := p.endpoint().Send(ctx, routes.Request{Method: method, Path: path})
	switch {
	case err != nil && !routes.IsProblem(err, wire.SessionNotFound):
		w.checkError(p.endpoint(), err)
	case isOpen && err != nil:
		w.violation("n%d (%s %s) does not find a session that was opened before", p.id, method, path)
	case !isOpen && err == nil:
		w.violation("n%d (%s %s) finds a session that was closed before", p.id, method, path)
	default:
		w.seen.sessionsChecked.Add(1)
	}
}
