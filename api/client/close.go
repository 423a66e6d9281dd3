package client

import (
	"context"
	"errors"
	"fmt"
)

// ErrClosed is the cause of everything that [Client.Close] has ended. It is not a kind of error:
// that of an operation also matches [ErrUnavailable] or [ErrOutcomeUnknown].
var ErrClosed = errors.New("the client is closed: create a new one")

// errSessionAbandoned is the cause of the contexts of sessions and locks after Close.
var errSessionAbandoned = fmt.Errorf("%w (%w)", ErrSessionEnded, ErrClosed)

// Close stops the client. It takes at most about half a second, even if no node responds, and may
// be called more than once, and concurrently with other methods.
//
// Operations and watches in progress fail with an error that matches [ErrClosed], and so do all later
// ones. A write that may have been sent reports [ErrOutcomeUnknown].
//
// Close stops renewing each [Session], and ends its context and those of its locks. It releases no
// lock, because the work under it may still be running: the locks, the places of waiters and the
// other keys of a session remain until its lifetime is over. To free them at once, call
// [Session.Close] first. Keys with a ttl of their own are not affected.
func (c *Client) Close() {
	c.closing.Do(func() {
		c.starting.Lock()
		c.stop(errSessionAbandoned)
		c.starting.Unlock()
		c.background.Wait()
		c.closeSessions()
		c.http.CloseIdleConnections()
	})
}

func (c *Client) isClosed() bool { return c.open.Err() != nil }

// spawn calls f in a goroutine that Close waits for. f must return soon once the client is closed.
// It is still called then, because operations may be waiting for it.
func (c *Client) spawn(f func()) {
	c.starting.RLock()
	defer c.starting.RUnlock()
	if c.isClosed() {
		go f()
	} else {
		c.background.Go(f)
	}
}

// spawnAndSignal is like spawn, and returns a channel that is closed when f has returned.
func (c *Client) spawnAndSignal(f func()) <-chan struct{} {
	done := make(chan struct{})
	c.spawn(func() {
		defer close(done)
		f()
	})
	return done
}

// untilClosed is like [context.WithCancelCause], for a context that also ends with the client.
func (c *Client) untilClosed(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.isClosed() {
		cancel(ErrClosed) // AfterFunc would let a request begin first
		return ctx, cancel
	}
	stop := context.AfterFunc(c.open, func() { cancel(ErrClosed) })
	return ctx, func(cause error) {
		stop()
		cancel(cause)
	}
}

// closedError returns the error of an operation that Close has ended after the given attempt.
func closedError(attempt *Error) *Error {
	e := &Error{Kind: ErrUnavailable, Address: attempt.Address, Cause: ErrClosed}
	if attempt.Kind == ErrOutcomeUnknown {
		e.Kind = ErrOutcomeUnknown
	}
	return e
}
