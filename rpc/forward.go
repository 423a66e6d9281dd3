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

// Forward sends a client command to a peer, which executes it, and returns the reply.
// Forward does not use the slice after it has returned.
//
// If err is not nil, sent tells the caller whether a retry is safe. If it is false, the
// peer has not received the command, and the caller may send it to another node. If it
// is true, the peer may have received and executed it.
//
// Errors wrap [ErrUnreachable] (and perhaps a [*Refusal]), [raft.ErrBusy],
// [raft.ErrTooLarge], [ErrReplyTooLarge], [ErrConnectionLost], [node.ErrStopped], or
// the error of ctx. Forward returns after [Limits.Command] at the latest, even if ctx
// lasts longer.
func (t *Transport) Forward(ctx context.Context, to raft.NodeID, command []byte) (reply []byte, sent bool, err error) {
	return t.forward(ctx, to, methodExecute, command, false)
}

// ForwardReserved does the same as [Transport.Forward] with a small command that must get through
// even if others fill the connection. It may also use [Limits.ReservedCommands].
func (t *Transport) ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) (reply []byte, sent bool, err error) {
	return t.forward(ctx, to, methodExecute, command, true)
}

// ForwardChange does the same as [Transport.Forward] with a membership change.
func (t *Transport) ForwardChange(ctx context.Context, to raft.NodeID, request []byte) (reply []byte, sent bool, err error) {
	return t.forward(ctx, to, methodChangeMembers, request, false)
}

func (t *Transport) forward(ctx context.Context, to raft.NodeID, method string, payload []byte, reserved bool) (reply []byte, sent bool, err error) {
	if err := raft.CheckSize("the command", len(payload), MaxCommand); err != nil {
		return nil, false, err
	}
	deadline := time.Now().Add(t.limits.Command)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	p := t.peer(to)
	if p == nil || t.ctx.Err() != nil {
		return nil, false, node.ErrStopped
	}
	codec, abandoned, err := p.forwarder.connection(ctx)
	if err != nil {
		return nil, false, err
	}
	return codec.forward(ctx, abandoned, deadline, method, payload, reserved)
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

// forward makes one call. net/rpc's error only tells whether the request was sent; the
// cause of the connection tells what went wrong.
func (c *forwardConn) forward(ctx context.Context, abandoned <-chan struct{}, deadline time.Time, method string, payload []byte, reserved bool) (reply []byte, sent bool, err error) {
	timeout, reserve := time.Until(deadline), 0
	if reserved {
		reserve = c.limits.ReservedCommands
	}
	switch {
	case ctx.Err() != nil:
		return nil, false, ctx.Err()
	case timeout <= 0:
		return nil, false, context.DeadlineExceeded
	case !c.inflight.tryAcquire(cost(payload), reserve):
		return nil, false, raft.ErrBusy
	}
	answer := result{cost: cost(payload)}
	request := &command{Timeout: timeout, Payload: payload, reserved: reserve > 0}
	call := c.client.Go(method, request, &answer, make(chan *netrpc.Call, 1))
	// The write buffer has a copy now. A call that is abandoned stays in memory until after its
	// deadline, and no limit would count its command.
	request.Payload = nil
	select {
	case <-call.Done:
	case <-ctx.Done():
		// The reply object must not be reused: net/rpc may write to it until the
		// connection is closed.
		c.closeIfOverdue(call, deadline)
		return nil, true, ctx.Err()
	case <-abandoned:
		c.closeIfOverdue(call, deadline)
		return nil, true, lostAfterSending(errAbandoned)
	}
	_, unsent := errors.AsType[unsentError](call.Error)
	switch {
	case call.Error == nil && answer.Status == statusReplyTooLarge:
		return nil, true, ErrReplyTooLarge
	case call.Error == nil:
		return answer.Payload, true, nil
	case errors.Is(call.Error, errFull):
		c.inflight.release(cost(payload))
		return nil, false, raft.ErrBusy
	case unsent, call.Error == netrpc.ErrShutdown:
		return nil, false, fmt.Errorf("%w: %w", ErrUnreachable, c.reason())
	}
	return nil, true, lostAfterSending(c.reason())
}

// lostAfterSending returns the error of a command that the peer may have executed. It matches no
// error that means that nothing was done.
func lostAfterSending(reason error) error {
	switch {
	case errors.Is(reason, node.ErrStopped):
		return fmt.Errorf("%w: the transport was closed", ErrConnectionLost)
	case errors.Is(reason, raft.ErrTooLarge), errors.Is(reason, raft.ErrBusy):
		return fmt.Errorf("%w: %v", ErrConnectionLost, reason)
	}
	return fmt.Errorf("%w: %w", ErrConnectionLost, reason)
}

// reason returns why the connection broke.
func (c *forwardConn) reason() error {
	if err := c.cause(); err != nil {
		return err
	}
	return errClosedByPeer
}

// closeIfOverdue closes the connection if an abandoned call still has no reply well
// after its deadline. A healthy peer gives up at the deadline and replies. Without a
// reply, the peer hangs or is gone, and other calls on this connection should fail as
// well.
func (c *forwardConn) closeIfOverdue(call *netrpc.Call, deadline time.Time) {
	time.AfterFunc(time.Until(deadline)+c.limits.Stall, func() {
		if len(call.Done) == 0 {
			c.fail(errStalled)
		}
	})
}
