package client

import (
	"bytes"
	"context"
	"errors"
	"time"
)

// Each waiter for a lock has a key, and the revisions of these keys are the order of the queue. A
// waiter watches only the one before it, and the first one watches the lock. So a release wakes one
// waiter, and costs the same number of writes however many wait.
//
// The queue only decides whose turn it is. The holder is the client that created the lock's key, so
// clients that do not know the queue are excluded, too.

// waiter is a call of [Session.Lock].
type waiter struct {
	session *Session
	// take creates the lock's key, and enter that of the waiter. Both belong to the session, so a
	// waiter that dies or is suspended leaves the queue when that ends.
	take, enter Op
	// queued reports whether the waiter's key may exist.
	queued bool
	// ahead is the key of the waiter before this one, or zero if that must be looked up.
	ahead Item
	// last is the waiter's latest write.
	last *lockWrite
}

func (s *Session) newWaiter(key, value []byte) *waiter {
	return &waiter{
		session: s,
		take:    Op{Key: key, Value: value, Session: s.id},
		enter:   Op{Value: value, Session: s.id},
	}
}

// acquire takes the lock when it is this waiter's turn, and returns the token.
func (w *waiter) acquire(ctx context.Context) (token uint64, err error) {
	s, free := w.session, []Condition{{Key: w.take.Key}}
	others, err := s.client.List(ctx, queuePrefix(w.take.Key), ListOptions{Limit: 1, KeysOnly: true})
	if err != nil {
		return 0, err
	}
	w.enter.Key = waiterKey(w.take.Key, others.Revision)
	arrive := Txn{Then: []Op{w.enter}}
	if len(others.Items) == 0 {
		arrive = Txn{If: free, Then: []Op{w.take}, Else: []Op{w.enter}}
	}
	arrived, err := w.write(ctx, arrive)
	if err != nil {
		w.queued = errors.Is(err, ErrOutcomeUnknown)
		return 0, err
	}
	if len(others.Items) == 0 && arrived.Succeeded {
		return arrived.Revision, nil
	}
	w.queued = true
	if others.More { // otherwise the queue is short
		w.ahead = s.client.recentWaiter(ctx, w.take.Key, others.Items[0].Revision, arrived.Revision)
	}
	for {
		var taken TxnResult
		if err = w.awaitTurn(ctx, arrived.Revision); err == nil {
			taken, err = w.write(ctx, Txn{If: free, Then: []Op{w.take, DeleteOp(w.enter.Key)}})
		}
		switch {
		case err == nil:
			w.queued = false
			return taken.Revision, nil
		case errors.Is(err, ErrConflict): // a client that does not queue was faster
		case errors.Is(err, ErrUnavailable) && ctx.Err() == nil:
			sleep(ctx, lastPause) // the waiter keeps its place
		default:
			return 0, err
		}
	}
}

// awaitTurn waits until all waiters that arrived before a revision are gone, and the lock is free.
func (w *waiter) awaitTurn(ctx context.Context, arrived uint64) error {
	c := w.session.client
	for {
		ahead, found, err := w.findAhead(ctx, arrived)
		if err != nil {
			return err
		}
		if !found {
			break
		}
		waits := func(revision uint64) bool { return revision == ahead.Revision }
		left, err := c.watchWhile(ctx, ahead, waits)
		if err != nil {
			if err := c.waitWhile(ctx, ahead.Key, waits); err != nil { // it knows which errors pass
				return err
			}
			continue
		}
		taken, released := c.followHandover(ctx, w.take.Key, left)
		if released {
			return nil
		}
		if taken {
			break
		}
		// It may have given up while others are still ahead of it.
	}
	return c.waitWhile(ctx, w.take.Key, func(revision uint64) bool { return revision != 0 })
}

// findAhead returns the key of the waiter before this one, if there is one.
func (w *waiter) findAhead(ctx context.Context, arrived uint64) (ahead Item, found bool, err error) {
	if ahead, w.ahead = w.ahead, (Item{}); ahead.Key != nil {
		return ahead, true, nil
	}
	return w.session.client.lastWaiter(ctx, w.take.Key, arrived)
}

// briefHold is how long followHandover waits for a release. It is less than the time after which a
// node counts as silent.
const briefHold = 200 * time.Millisecond

// followHandover is the short way for a waiter whose predecessor has left the queue at a revision.
// It reports whether that one has taken the lock with the same write. Then nobody else is ahead, and
// the queue need not be read again. It also reports whether the lock was released a moment later.
// After an error, it reports what it knows.
//
// It polls, because a watch ends by closing its connection, and the write that takes the lock would
// have to open a new one.
func (c *Client) followHandover(ctx context.Context, lock []byte, left uint64) (taken, released bool) {
	w := watch{client: c, prefix: lock, after: left - 1, shortcut: true}
	for range 2 { // one for each of the two changes
		changes, err := w.poll(ctx, briefHold)
		if err != nil {
			break
		}
		for _, change := range changes.Changes {
			if bytes.Equal(change.Key, lock) {
				taken = taken || change.Revision == left && !change.Deleted
				released = taken && change.Deleted
			}
		}
		if !taken || released {
			break
		}
	}
	return taken, released
}

// write sends a transaction that may take the lock. It gets the client's timeout, because the deadline
// of ctx is that of the whole wait, which may be hours away.
func (w *waiter) write(ctx context.Context, txn Txn) (TxnResult, error) {
	s := w.session
	ctx, stop := s.outlast(ctx)
	defer stop()
	defer context.AfterFunc(s.Context(), stop)()
	w.last = s.newLockWrite(txn)
	return w.last.send(ctx, s.client.deadline(s.Context()))
}

// leave deletes the waiter's key. If the cluster does not answer, it keeps trying in the background
// until the session ends: as long as that is renewed, the key would block all later waiters.
func (w *waiter) leave() {
	s, ctx := w.session, w.session.Context()
	left := s.client.spawnAndSignal(func() {
		if w.last.unanswered != nil { // first, or that write could create the key after its deletion
			s.undoTake(w.take.Key, w.last)
		}
		remove := s.newLockWrite(Txn{Then: []Op{DeleteOp(w.enter.Key)}})
		repeat(ctx, func() bool {
			_, err := remove.send(ctx, s.client.deadline(ctx))
			return err == nil
		})
	})
	select {
	case <-left:
	case <-time.After(s.giveUpWait()):
	}
}
