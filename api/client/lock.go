package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"balsa/api/wire"
)

// Lock is a lock that a [Session] holds. Use its methods Put, Delete and Txn for everything that
// only the holder may write: a process can be suspended at any moment, and continue after another
// one has taken the lock.
type Lock struct {
	*Fence
	session *Session
	ctx     context.Context
	cancel  context.CancelCauseFunc
	// watching has the goroutine that ends ctx if the key changes. The first call of Context
	// starts it, because most locks are held only for a moment.
	watch    sync.Once
	watching sync.WaitGroup
	// releasing is the release that a failed Unlock has left to the background.
	releasing atomic.Pointer[release]
}

// Lock waits until it can create the key, and returns it as a lock. The value tells others who
// holds the lock. The lock is held until [Lock.Unlock] or until the session ends.
//
// Waiters get the lock in the order of their arrival. One that dies or is suspended loses its place
// when its session ends.
//
// Lock waits until ctx or the session ends. In the latter case, it fails with ErrSessionEnded, and
// can be repeated in a new session, unless the error also matches ErrClosed. No process releases a key
// that belongs to no session, so Lock waits until a client deletes it.
//
// Lock can also fail during an outage. It waits a few seconds beyond ctx for a write in progress, and returns
// the lock if that succeeds. After ErrOutcomeUnknown, the session asks for the outcome in the background, and
// releases the lock. In the rare case that it cannot get the outcome, the session ends, so that the lock expires.
func (s *Session) Lock(ctx context.Context, key, value []byte) (*Lock, error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(s.Context(), stop)()
	key = bytes.Clone(key)
	w := s.newWaiter(key, value)
	token, err := w.acquire(waiting)
	if w.queued {
		w.leave()
	}
	switch {
	case errors.Is(err, ErrOutcomeUnknown) && s.client.isClosed():
		return nil, err
	case s.Context().Err() != nil:
		return nil, s.endedError()
	case err != nil:
		return nil, err
	}
	return s.newLock(key, token), nil
}

// TryLock is like [Session.Lock], but does not wait: if the key exists, or other processes wait for
// it, TryLock fails with ErrConflict.
func (s *Session) TryLock(ctx context.Context, key, value []byte) (*Lock, error) {
	if s.Context().Err() != nil {
		return nil, s.endedError()
	}
	if err := s.client.checkFree(ctx, key); err != nil {
		return nil, err
	}
	ctx, stop := s.outlast(ctx)
	defer stop()
	key = bytes.Clone(key)
	take := s.newLockWrite(Txn{If: []Condition{{Key: key}}, Then: []Op{{Key: key, Value: value, Session: s.id}}})
	taken, err := take.send(ctx, s.client.deadline(ctx))
	if take.unanswered != nil {
		s.client.spawn(func() { s.undoTake(key, take) })
	}
	if err != nil {
		return nil, err
	}
	return s.newLock(key, taken.Revision), nil
}

// endedError returns why a session whose context has ended cannot take a lock.
func (s *Session) endedError() error {
	if s.client.isClosed() {
		return errSessionAbandoned
	}
	return ErrSessionEnded
}

// checkFree fails with ErrConflict if a lock is held or awaited. Unlike a write that fails, it adds
// no entry to the log.
func (c *Client) checkFree(ctx context.Context, key []byte) error {
	holder, err := c.Get(ctx, key)
	detail := fmt.Sprintf("key %.60q already exists, with revision %d", key, holder.Revision)
	if errors.Is(err, ErrNotFound) {
		var awaited bool
		if awaited, err = c.hasWaiters(ctx, key); !awaited {
			return err
		}
		detail = fmt.Sprintf("other processes wait for the lock %.60q", key)
	}
	if err != nil {
		return err
	}
	problem := wire.NewProblem(wire.PreconditionFailed, detail)
	problem.Revision = &holder.Revision
	return &Error{Kind: ErrConflict, Address: c.nodes[c.leader.Load()].base, Problem: problem}
}

func (s *Session) newLock(key []byte, token uint64) *Lock {
	l := &Lock{Fence: s.client.Fence(key, token), session: s}
	l.ctx, l.cancel = context.WithCancelCause(s.Context())
	return l
}

// Context returns a context that ends when the lock may be lost: with the context of the session,
// or because another client has deleted or overwritten the key. It also ends with Unlock, and
// with [Client.Close]. If the node that it watches is unreachable, it can notice a deleted key up to
// six seconds late.
func (l *Lock) Context() context.Context {
	l.watch.Do(func() {
		l.watching.Add(1)
		l.client.spawn(func() {
			defer l.watching.Done()
			// After any error: otherwise, the holder would never learn that its key is gone.
			for l.ctx.Err() == nil && l.client.waitWhile(l.ctx, l.key, func(revision uint64) bool { return revision == l.token }) != nil {
				sleep(l.ctx, lastPause)
			}
			l.cancel(ErrLockLost) // no effect if the context has ended
		})
	})
	return l.ctx
}

// Unlock releases the lock, even if ctx has ended. It waits at most three seconds longer than ctx allows.
// It returns nil if the cluster has confirmed the release, and ErrLockLost if the lock was no longer held.
// A key that another client has overwritten stays until the session ends.
//
// After any other error, even ErrUnavailable, the session repeats the release in the background until it
// succeeds or the session ends. Call Unlock again only if you need the confirmation.
func (l *Lock) Unlock(ctx context.Context) error {
	l.cancel(context.Canceled)
	l.watching.Wait()
	ctx, stop := l.session.outlast(ctx)
	defer stop()
	r := l.releasing.Swap(nil)
	if r == nil {
		r = l.session.newRelease(l.Fence)
	} else {
		r.stop()
	}
	done := r.attempt(ctx)
	err := r.err
	if !done {
		r.continueInBackground()
		l.releasing.Store(r)
	}
	return err
}

// waitWhile waits as long as a condition holds for the revision of a key, which is 0 if the key
// does not exist. The condition must not hold for 0.
func (c *Client) waitWhile(ctx context.Context, key []byte, holds func(revision uint64) bool) error {
	for {
		item, err := c.Get(ctx, key)
		if errors.Is(err, ErrNotFound) || err == nil && !holds(item.Revision) {
			return nil
		}
		if err == nil {
			if _, err = c.watchWhile(ctx, item, holds); err == nil {
				return nil
			}
		}
		// A node ends a watch whose credentials were replaced. The read shows whether new ones work.
		replaced := item.Revision != 0 && errors.Is(err, ErrUnauthenticated)
		if ctx.Err() != nil || !replaced && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrCompacted) {
			return err
		}
		sleep(ctx, lastPause)
	}
}

// watchWhile is one attempt of waitWhile, after a read. It returns the revision of the change that
// has ended the wait.
func (c *Client) watchWhile(ctx context.Context, item Item, holds func(revision uint64) bool) (_ uint64, err error) {
	// The changes since item.Revision may be too old for the nodes.
	for update, failed := range c.Watch(ctx, item.Key, item.Applied) {
		if slices.ContainsFunc(update.Changes, func(change Change) bool {
			return bytes.Equal(change.Key, item.Key) && (change.Deleted || !holds(change.Revision))
		}) {
			return update.Revision, nil
		}
		err = failed
	}
	return 0, err
}
