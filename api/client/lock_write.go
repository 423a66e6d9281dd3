package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// A session renews all its keys, even a lock that its program has given up or never heard of. So the
// writes of a lock cannot simply end with their caller's context. They continue for a moment, and are
// repeated in the background if that is not enough.

// lockWrite is a transaction that takes, awaits or releases a lock. It joins no batch, where it would have no reserve.
type lockWrite struct {
	owner   *Session
	request request
	// unanswered is the session in which the write was sent, while its outcome is unknown. No other
	// write may use that session, because the cluster keeps only its latest response.
	unanswered *session
}

func (s *Session) newLockWrite(txn Txn) *lockWrite {
	r := request{method: http.MethodPost, path: "/api/txn", writes: true, forLeader: true}
	return &lockWrite{owner: s, request: r.withTxn(txn.wire())}
}

// send sends the write. After ErrOutcomeUnknown, the next call uses the same idempotency key, and so
// gets the original response.
func (w *lockWrite) send(ctx context.Context, d deadline) (TxnResult, error) {
	w.request.deadline = d
	answer, used, err := w.sendInSession(ctx)
	var result TxnResult
	if err == nil {
		result, err = answer.txnResult()
	}
	w.unanswered = nil
	switch {
	case used == nil:
	case errors.Is(err, ErrOutcomeUnknown):
		w.unanswered = used
	case used.id == w.owner.id:
		w.owner.idle.Store(used)
	default:
		w.owner.client.sessions.put(used)
	}
	return result, err
}

// sendInSession is like [Client.sendInSession], but prefers the session that owns the lock: to open and
// close another one costs a process two more log entries.
func (w *lockWrite) sendInSession(ctx context.Context) (*answer, *session, error) {
	c := w.owner.client
	if w.unanswered != nil {
		answer, err := c.send(ctx, w.request.asLatestOf(w.unanswered))
		e, ok := errors.AsType[*Error](err)
		if ok && (e.Kind == ErrUnavailable || e.Kind == ErrNoRoom || e.Kind == ErrUnauthenticated || isFromProxy(e)) {
			err = e.afterLostAttempt() // a later copy may still get the response
		}
		return answer, w.unanswered, err
	}
	if own := w.owner.idle.Swap(nil); own != nil {
		own.serial++
		// If the session has expired, the write in another one shows what that means for the lock.
		if answer, err := c.send(ctx, w.request.asLatestOf(own)); !isSessionExpired(err) {
			return answer, own, err
		}
	}
	return c.sendInSession(ctx, w.request)
}

// giveUpWait returns how long a cancelled caller still waits for its write's response. It adds openedIn to allow for a
// distant cluster, but caps it, because OpenSession may have waited for an election.
func (s *Session) giveUpWait() time.Duration { return time.Second + min(s.openedIn, 2*time.Second) }

// outlast returns a context that ends giveUpWait after ctx, or after this call if ctx has already ended.
func (s *Session) outlast(ctx context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stopWaiting := context.AfterFunc(ctx, func() {
		if ctx.Err() == context.Canceled {
			time.AfterFunc(s.giveUpWait(), func() { cancel(context.Cause(ctx)) })
		}
	})
	stop := func() { stopWaiting(); cancel(nil) }
	at, limited := ctx.Deadline()
	if !limited {
		return later, stop
	}
	later, stopTimer := context.WithTimeout(later, max(0, time.Until(at))+s.giveUpWait())
	return later, func() { stopTimer(); stop() }
}

// repeat calls attempt, with pauses, until it reports that it is done or ctx ends.
func repeat(ctx context.Context, attempt func() (done bool)) {
	for ctx.Err() == nil && !attempt() {
		sleep(ctx, lastPause)
	}
}
