package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// session is a session of the cluster. It handles one write at a time.
type session struct {
	id, serial uint64
}

// asLatestOf returns r with the idempotency key of a session's latest request.
func (r request) asLatestOf(s *session) request {
	r.idempotencyKey = fmt.Sprintf(`"%d-%d"`, s.id, s.serial)
	return r
}

// maxOpening limits the sessions that are being opened at the same time. Each needs a request of its
// own, which costs more than a write in a batch.
const maxOpening = maxDials

// sessionPool holds the idle sessions. New sessions are opened only while writes are waiting, so a short burst shares a
// few sessions, and a sustained load ends up with one per concurrent write.
type sessionPool struct {
	mu   sync.Mutex
	idle []*session // in the order in which they were last used

	// opening has an element for each session that is being opened.
	opening chan struct{}
	// handover passes a session to the write that has waited longest.
	handover chan *session
	// served is when a successful opening or write last gave the waiting writes a session.
	served progress
	// failure is the latest reason that a node has given for not opening a session.
	failure atomic.Pointer[Error]
}

// take removes and returns the most recently used session, or nil if there is none.
// Surplus sessions therefore stay idle and expire.
func (p *sessionPool) take() *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.idle) - 1
	if last < 0 {
		return nil
	}
	s := p.idle[last]
	p.idle = p.idle[:last]
	return s
}

func (p *sessionPool) put(s *session) {
	select {
	case p.handover <- s:
		return
	default:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}

// clear removes and returns all sessions.
func (p *sessionPool) clear() []*session {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle
	p.idle = nil
	return idle
}

// writeInSession sends a write as a request of a session, which makes retries safe.
func (c *Client) writeInSession(ctx context.Context, r request) (*answer, error) {
	answer, s, err := c.sendInSession(ctx, r)
	if s != nil {
		// The session can be reused even after an unknown outcome: copies of this
		// request that arrive after the next one have no effect.
		c.sessions.put(s)
	}
	return answer, err
}

// sendInSession implements writeInSession. It returns the session, if it got one, which the caller must put back.
func (c *Client) sendInSession(ctx context.Context, r request) (*answer, *session, error) {
	for first := true; ; {
		s := c.sessions.take()
		if s == nil {
			began := time.Now()
			var err error
			if s, err = c.awaitSession(ctx, r); err != nil {
				return nil, nil, err
			}
			if first { // otherwise, sessions that keep expiring would be replaced forever
				r.deadline, first = r.deadline.postponed(c.sessions.served.credit(began)), false
			}
		}
		s.serial++
		answer, err := c.send(ctx, r.asLatestOf(s))
		if isSessionExpired(err) {
			c.sessions.clear() // the others have been idle for longer
			continue
		}
		if failed, _ := errors.AsType[*Error](err); len(c.sessions.opening) > 0 && isServed(failed) {
			c.sessions.served.mark()
		}
		return answer, s, err
	}
}

// awaitSession returns a session for r: either one that another write has released, or a newly opened one.
func (c *Client) awaitSession(ctx context.Context, r request) (*session, error) {
	p, began, earlier := &c.sessions, time.Now(), c.sessions.failure.Load()
	credit := func() time.Duration { return p.served.credit(began) }
	waiting, cancel := c.untilClosed(ctx)
	defer cancel(nil)
	defer r.deadline.afterFunc(credit, func() { cancel(context.DeadlineExceeded) })()
	select {
	case s := <-p.handover:
		return s, nil
	case p.opening <- struct{}{}:
		defer func() { <-p.opening }()
	case <-waiting.Done():
		err := transportError(r, c.nodes[c.leader.Load()].base, false, context.Cause(waiting))
		if c.isClosed() {
			return nil, closedError(err)
		}
		return nil, p.explain(err.endedBy(ctx), earlier)
	}
	if s := p.take(); s != nil {
		return s, nil
	}
	s, err := c.openSession(ctx, r.deadline.postponed(credit()))
	if failed, ok := errors.AsType[*Error](err); ok {
		return nil, p.explain(failed, earlier)
	}
	p.served.mark()
	return s, err
}

// explain returns the error for a write that got no session. Most writes of a burst time out without reaching a node,
// so explain records a node's reason in p.failure, and reports it instead of such a timeout. earlier is the value of
// p.failure when the write began to wait, which is too old to report.
func (p *sessionPool) explain(err, earlier *Error) *Error {
	if err.Problem != nil && err.Kind == ErrUnavailable && err.ended == nil {
		p.failure.Store(new(*err))
	} else if errors.Is(err, context.DeadlineExceeded) && p.failure.Load() != earlier {
		return new(*p.failure.Load())
	}
	return err
}

// isSessionExpired reports whether the session had expired before the write was first
// sent, so that the write can start again in a new session.
func isSessionExpired(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Kind == ErrRejected && isSessionGone(err)
}

// isSessionGone reports whether the cluster does not know the session of a request.
func isSessionGone(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Problem != nil && e.Problem.Type == wire.SessionNotFound
}

// openSession opens a session. If a response is lost, the retry opens another one, and
// the first expires.
func (c *Client) openSession(ctx context.Context, d deadline) (*session, error) {
	r := request{method: http.MethodPost, path: "/api/sessions", deadline: d, forLeader: true}
	opened, err := requestJSON(ctx, c, r, func(s wire.Session) bool { return s.Session != 0 })
	if err != nil {
		return nil, err
	}
	return &session{id: opened.Session}, nil
}

// closeTimeout limits how long Close tries to close sessions. Those that remain expire.
const closeTimeout = 500 * time.Millisecond

// closeSessions closes the idle sessions of the pool, which own no keys.
func (c *Client) closeSessions() {
	at, d := int(c.leader.Load()), fixedDeadline(time.Now().Add(closeTimeout))
	var closing sync.WaitGroup
	for _, s := range c.sessions.clear() {
		r := request{method: http.MethodDelete, path: fmt.Sprintf("/api/sessions/%d", s.id), deadline: d, staysAtNode: true}
		closing.Go(func() { _, _ = c.exchange(context.Background(), at, r, c.nodes[at].newConnection(ordinaryLane)) })
	}
	closing.Wait()
}
