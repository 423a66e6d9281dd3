package rpc

import (
	"context"
	"errors"
	"fmt"
	netrpc "net/rpc"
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

// forward makes one call of net/rpc, and waits for its result.
func (t *Transport) forward(ctx context.Context, to raft.NodeID, method string, payload []byte, reserved bool) (reply []byte, sent bool, err error) {
	if err := raft.CheckSize("the command", len(payload), MaxCommand); err != nil {
		return nil, false, err
	}
	ctx, cancel := t.limitCommand(ctx)
	defer cancel()
	p := t.peer(to)
	if p == nil || t.ctx.Err() != nil {
		return nil, false, node.ErrStopped
	}
	c, abandoned, err := p.forwarder.connection(ctx)
	if err != nil {
		return nil, false, err
	}
	request, err := c.admit(ctx, payload, reserved)
	if err != nil {
		return nil, false, err
	}
	call := c.client.Go(method, request, &result{cost: cost(payload)}, make(chan *netrpc.Call, 1))
	// The write buffer has a copy now. A call that is abandoned stays in memory until after its
	// deadline, and no limit would count its command.
	request.Payload = nil
	return c.await(ctx, abandoned, call)
}

// limitCommand returns a context with a deadline that is at most [Limits.Command] away.
func (t *Transport) limitCommand(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := time.Now().Add(t.limits.Command)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(limit) {
		return ctx, func() {} // saves the allocations of a new context
	}
	return context.WithDeadline(ctx, limit)
}

// await waits for the result of a call. net/rpc's error only tells whether the request was sent; the
// cause of the connection tells what went wrong.
func (c *forwardConn) await(
	ctx context.Context, abandoned <-chan struct{}, call *netrpc.Call,
) (reply []byte, sent bool, err error) {
	deadline, _ := ctx.Deadline()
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
	answer := call.Reply.(*result)
	_, unsent := errors.AsType[unsentError](call.Error)
	switch {
	case call.Error == nil && answer.Status == statusReplyTooLarge:
		return nil, true, ErrReplyTooLarge
	case call.Error == nil:
		return answer.Payload, true, nil
	case errors.Is(call.Error, errFull):
		c.inflight.release(answer.cost)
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

// ForwardReserved does the same as [Transport.Forward] with a small command that must get through
// even if others fill the connection. It may also use [Limits.ReservedCommands].
func (t *Transport) ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) (reply []byte, sent bool, err error) {
	return t.forward(ctx, to, methodExecute, command, true)
}

// ForwardChange does the same as [Transport.Forward] with a membership change.
func (t *Transport) ForwardChange(ctx context.Context, to raft.NodeID, request []byte) (reply []byte, sent bool, err error) {
	return t.forward(ctx, to, methodChangeMembers, request, false)
}
