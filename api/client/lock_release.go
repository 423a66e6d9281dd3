package client

import (
	"context"
	"errors"
	"fmt"
)

// release deletes the key of a lock if it still has the holder's token. Comparing the session or the
// value would not do: another goroutine may have taken the lock with the same ones.
type release struct {
	fence *Fence
	write *lockWrite
	// err is the result of the last attempt. done means that no later attempt can change it.
	err  error
	done bool
	// stop ends the attempts in the background, and waits for them.
	stop func()
}

func (s *Session) newRelease(f *Fence) *release {
	return &release{fence: f, write: s.newLockWrite(f.guard(DeleteOp(f.key)))}
}

// attempt sends the release, unless that is done, and reports whether it is done now.
func (r *release) attempt(ctx context.Context) bool {
	if r.done {
		return true
	}
	d := r.fence.client.deadline(ctx)
	_, err := r.write.send(ctx, d)
	if isSessionExpired(err) { // the response to an earlier attempt is gone, but a new write is safe
		_, err = r.write.send(ctx, d)
	}
	r.err = r.fence.explain(err)
	e, _ := errors.AsType[*Error](r.err)
	r.done = err == nil || e != nil && e.Kind == ErrLockLost // errors.Is would also find the cause of ctx
	return r.done
}

// continueInBackground repeats the release while the lock's session lives.
func (r *release) continueInBackground() {
	ctx, cancel := context.WithCancel(r.write.owner.Context())
	ended := r.fence.client.spawnAndSignal(func() {
		defer cancel()
		repeat(ctx, func() bool { return r.attempt(ctx) })
	})
	r.stop = func() { cancel(); <-ended }
}

// undoTake waits for the outcome of an unanswered write, and releases the lock if that has taken it.
func (s *Session) undoTake(key []byte, take *lockWrite) {
	ctx := s.Context()
	var result TxnResult
	var err error
	repeat(ctx, func() bool {
		result, err = take.send(ctx, s.client.deadline(ctx))
		return take.unanswered == nil
	})
	switch {
	case err == nil:
		r := s.newRelease(s.client.Fence(key, result.Revision))
		repeat(ctx, func() bool { return r.attempt(ctx) })
	case errors.Is(err, ErrConflict):
	case isSessionExpired(err) && !s.mayOwn(key): // the response is gone, but no copy can commit any more
	default:
		// The key may belong to this write or to another goroutine. Without the token, only the
		// end of the session can free it safely.
		s.end(fmt.Errorf("%w (it may hold the lock %.60q, and cannot find out: %v)", ErrSessionEnded, key, err))
	}
}

// mayOwn returns false if a read shows that a key does not belong to the session.
func (s *Session) mayOwn(key []byte) bool {
	may := true
	repeat(s.Context(), func() bool {
		item, err := s.client.Get(s.Context(), key)
		if err == nil || errors.Is(err, ErrNotFound) {
			may = item.Session == s.id
		}
		return !errors.Is(err, ErrUnavailable) && !isFromProxy(err)
	})
	return may
}
