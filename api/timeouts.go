package api

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"balsa/api/wire"
)

// A request ends after Config.RequestTimeout, or earlier if its client has set a shorter time. A
// client that gave up first would not learn the reason, or whether a write happened.
//
// The client's time ends the context, but is not its deadline: a follower closes its connection to the
// leader if a reply is long overdue. In a slow cluster, one impatient client could otherwise break that
// connection for all others.

// clientDeadline returns when the client of a request stops waiting, or zero if it has set no time.
func clientDeadline(r *http.Request, began time.Time) (time.Time, *problem) {
	text := r.Header.Get(wire.HeaderTimeout)
	if text == "" {
		return time.Time{}, nil
	}
	milliseconds, err := strconv.ParseUint(text, 10, 32)
	if err != nil || milliseconds == 0 {
		return time.Time{}, newProblem(wire.InvalidRequest, "the header "+wire.HeaderTimeout+" is "+quoteShort(text)+"; want a number of milliseconds, 1 or higher")
	}
	return began.Add(time.Duration(milliseconds) * time.Millisecond), nil
}

// withTimeouts returns one context for both limits. It needs a second timer only if the client's is
// the earlier one.
func (h *handler) withTimeouts(ctx context.Context, clientDeadline time.Time) (context.Context, context.CancelFunc) {
	deadline := time.Now().Add(h.config.RequestTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	if clientDeadline.IsZero() || deadline.Before(clientDeadline) {
		return ctx, cancel
	}
	return ctx, cancelAt(clientDeadline, cancel)
}

// cancelAt calls cancel at the given time. It returns a replacement for cancel, which also stops the timer.
func cancelAt(t time.Time, cancel context.CancelFunc) context.CancelFunc {
	left := time.Until(t)
	if left <= 0 {
		cancel() // a timer would fire only after the write has begun
		return cancel
	}
	timer := time.AfterFunc(left, cancel)
	return func() {
		timer.Stop()
		cancel()
	}
}
