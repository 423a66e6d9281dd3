package rpc

import (
	"context"
	"errors"
	"fmt"
	netrpc "net/rpc"
	"sync"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// forwarder holds the connection for commands to one peer. The first command opens it, unless
// [Transport.Connect] has.
type forwarder struct {
	peer *peer

	mu sync.Mutex
	// current is the newest connection, which may be broken.
	current *forwardConn
	// attempt is closed when the connection attempt in progress ends. It is nil if
	// there is none.
	attempt chan struct{}
	// abandoned is closed and replaced to end the calls in progress.
	abandoned chan struct{}
	// failure is the error of the last attempt, and notBefore the time of the next one.
	failure   error
	notBefore time.Time
	pause     backoff
}

// connection returns a connection that is not known to be ending. During a connection
// attempt all callers wait for its result. In the pause after a failed attempt they get
// its error immediately. An error means that nothing was sent.
func (f *forwarder) connection(ctx context.Context) (_ *forwardConn, abandoned <-chan struct{}, _ error) {
	for {
		f.mu.Lock()
		if abandoned == nil {
			abandoned = f.abandoned
		}
		if f.isConnected() {
			defer f.mu.Unlock()
			return f.current, abandoned, nil
		}
		err := f.beginAttempt()
		attempt := f.attempt
		f.mu.Unlock()
		if err != nil {
			return nil, nil, err
		}
		select {
		case <-attempt:
		case <-abandoned:
			return nil, nil, fmt.Errorf("%w: %w", ErrUnreachable, errAbandoned)
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

// isConnected reports whether commands can be sent. The caller must hold f.mu.
func (f *forwarder) isConnected() bool { return f.current != nil && !f.current.ending() }

// beginAttempt makes sure that a connection attempt is in progress. The caller must hold f.mu.
func (f *forwarder) beginAttempt() error {
	switch {
	case f.attempt != nil:
		return nil
	case time.Now().Before(f.notBefore):
		return fmt.Errorf("%w: %w", ErrUnreachable, f.failure)
	case !f.peer.t.start(f.connect):
		return node.ErrStopped
	}
	f.attempt = make(chan struct{})
	return nil
}

// connect makes one attempt to connect. If it succeeds, it writes the forwarded
// commands until the connection breaks.
func (f *forwarder) connect() {
	t := f.peer.t
	c, err := t.connectTo(t.ctx, classCommands, f.peer.id)
	f.peer.report(err)
	var made *forwardConn
	if err == nil {
		made = newForwardConn(c, t.limits)
		defer t.track(c)()
	}
	f.mu.Lock()
	if err == nil {
		f.current = made
		f.pause.reset()
	} else {
		f.failure = err
		f.notBefore = time.Now().Add(f.pause.delay())
	}
	close(f.attempt)
	f.attempt = nil
	f.mu.Unlock()
	if made != nil {
		made.writer.run()
		<-made.ended
	}
}

// resetBackoff ends the pause after a failed attempt.
func (f *forwarder) resetBackoff() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.notBefore = time.Time{}
	f.pause.reset()
}

// AbandonForwarded ends the calls of Forward, ForwardReserved and ForwardChange that are waiting for a
// peer, with [ErrUnreachable] or, if they were sent, with [ErrConnectionLost]. Later calls work as usual.
func (t *Transport) AbandonForwarded(to raft.NodeID) {
	if p := t.knownPeer(to); p != nil {
		f := &p.forwarder
		f.mu.Lock()
		defer f.mu.Unlock()
		close(f.abandoned)
		f.abandoned = make(chan struct{})
	}
}

var errAbandoned = errors.New("the node has not answered, and no longer leads")

type forwardConn struct {
	*clientCodec
	client *netrpc.Client
	limits Limits
}

func newForwardConn(c *conn, limits Limits) *forwardConn {
	p, _ := protocolOf(classCommands)
	codec := newClientCodec(c, p)
	codec.flushed = true
	codec.inflight = newInflightLimit(limits.Commands, commandBytes)
	return &forwardConn{
		clientCodec: codec,
		client:      netrpc.NewClientWithCodec(codec),
		limits:      limits,
	}
}

// admit returns the request for a command, unless its time is up or the connection has too many.
func (c *forwardConn) admit(ctx context.Context, payload []byte, reserved bool) (*command, error) {
	deadline, _ := ctx.Deadline()
	timeout, reserve := time.Until(deadline), 0
	if reserved {
		reserve = c.limits.ReservedCommands
	}
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case timeout <= 0:
		return nil, context.DeadlineExceeded
	case !c.inflight.tryAcquire(cost(payload), reserve):
		return nil, raft.ErrBusy
	}
	return &command{Timeout: timeout, Payload: payload, reserved: reserve > 0}, nil
}

// reason returns why the connection broke.
func (c *forwardConn) reason() error {
	if err := c.cause(); err != nil {
		return err
	}
	return errClosedByPeer
}

// closeIfOverdue closes the connection if an abandoned call still has no reply well after its deadline. A healthy
// peer gives up at the deadline and replies. Otherwise, the peer hangs or the link is too slow. Other calls would wait
// behind this one, and its command could replace a newer value long after its client has given up.
func (c *forwardConn) closeIfOverdue(call *netrpc.Call, deadline time.Time) {
	time.AfterFunc(time.Until(deadline)+c.limits.Stall, func() {
		if len(call.Done) == 0 {
			c.fail(errStalled)
		}
	})
}
