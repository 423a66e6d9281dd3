package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
)

const (
	// lockLifetime is the lifetime of the session that holds a lock, the shortest possible one.
	lockLifetime = 2 * time.Second
	// shortPause is the longest time that a client usually holds a lock.
	shortPause = time.Second
	// longPause is how long it sometimes holds a lock without renewing its session. Others have
	// the lock by then.
	longPause = 10 * time.Second
	// lockInterval is the average time between two attempts to take a lock.
	lockInterval = 100 * time.Millisecond
)

// lockKeys are the counter of the workload locks, and the lock that protects it.
var lockKeys = []history.Text{"", "/lock"}

// incrementUnderLock increments the counter while it holds the lock. Sometimes it is suspended for
// so long that others take the lock. What it writes afterwards must have no effect.
func (w *worker) incrementUnderLock(k *key) {
	for ; w.working.Err() == nil; load.Pause(w.working, w.randomTime(2*lockInterval)) {
		s := w.openSession(lockLifetime)
		if s == nil {
			continue
		}
		lock, expiry := w.tryLock(k, s)
		if lock != nil {
			w.incrementOnce(k, s, lock)
			w.unlock(k, s, lock, expiry)
		}
		w.closeSession(s)
		if lock != nil {
			return
		}
	}
}

func (w *worker) incrementOnce(k *key, s *client.Session, lock *client.Fence) {
	old := w.do(k, w.failoverNode, request{Kind: history.Get})
	if old.Outcome != history.OK {
		return
	}
	if w.rng.IntN(10) == 0 {
		suspend(s)
		load.Pause(w.working, longPause)
	} else {
		load.Pause(w.working, w.randomTime(shortPause))
	}
	n, _ := number(old.Value) // checkCounter detects an invalid number
	put := history.Input{Kind: history.Put, Key: k.name, Value: history.Text(fmt.Sprintf("%d #%s", n+1, w.uniqueValue()))}
	if w.cfg.Unfenced {
		w.do(k, w.failoverNode, request{Input: put})
		return
	}
	w.sendOne(k, put, func(ctx context.Context) (uint64, error) { return lock.Put(ctx, []byte(put.Key), []byte(put.Value)) })
}

// tryLock takes the lock if it is free. Otherwise, the lock is nil.
func (w *worker) tryLock(k *key, s *client.Session) (lock *client.Fence, expiry history.Pending) {
	create := history.Input{Kind: history.CompareAndSet, Key: k.names[1], Value: history.Text(w.uniqueValue())}
	expiry = w.mayExpire(k, create.Key)
	out := w.sendOne(k, create, func(ctx context.Context) (revision uint64, err error) {
		if lock, err = w.takeLock(ctx, s, []byte(create.Key), []byte(create.Value)); err != nil {
			return 0, err
		}
		return lock.Token(), nil
	})
	if out.Outcome == history.Conflict || out.Outcome == history.Failed {
		expiry.End(history.Output{Outcome: history.Failed})
	}
	return lock, expiry
}

// takeLock usually only writes. TryLock reads first, so the cluster would rarely have to refuse a write.
func (w *worker) takeLock(ctx context.Context, s *client.Session, key, value []byte) (*client.Fence, error) {
	if w.rng.IntN(4) == 0 {
		lock, err := s.TryLock(ctx, key, value)
		if err != nil {
			return nil, err
		}
		return lock.Fence, nil
	}
	c := w.failoverNode.store.(balsa)
	taken, err := c.Txn(ctx, client.Txn{If: []client.Condition{{Key: key}}, Then: []client.Op{{Key: key, Value: value, Session: s.ID()}}})
	if err != nil {
		return nil, err
	}
	return c.Fence(key, taken.Revision), nil
}

// unlock releases the lock. It must not be lost while its session is renewed in time.
func (w *worker) unlock(k *key, s *client.Session, lock *client.Fence, expiry history.Pending) {
	remove := history.Input{Kind: history.CompareAndDelete, Key: k.names[1], Expected: lock.Token()}
	out := w.sendOne(k, remove, func(ctx context.Context) (uint64, error) { return lock.Delete(ctx, lock.Key()) })
	switch {
	case out.Outcome == history.OK:
		expiry.End(history.Output{Outcome: history.Failed})
	case out.Outcome == history.Conflict && s.Context().Err() == nil:
		w.report(k, "client %d lost the lock %q with token %d although its session was renewed in time", w.id, remove.Key, lock.Token())
	}
}

// mayExpire records that the cluster may delete a key at any time from now on. End the returned
// operation as failed if that has certainly not happened.
func (w *worker) mayExpire(k *key, name history.Text) history.Pending {
	return k.recorder.Begin(w.id, 0, history.Input{Kind: history.Delete, Key: name})
}

// sendOne sends a write of one key to any node, and records it.
func (w *worker) sendOne(k *key, in history.Input, write func(context.Context) (revision uint64, err error)) (out history.Output) {
	w.send(k, w.failoverNode, load.Write, []history.Input{in}, func() ([]history.Output, error) {
		ctx, cancel := context.WithTimeout(w.ending, w.cfg.Timeout)
		defer cancel()
		revision, err := write(ctx)
		out = history.Output{Outcome: history.OK, Revision: revision, Found: in.Kind == history.CompareAndDelete}
		if err != nil {
			out = outputOf(err)
		}
		if errors.Is(err, client.ErrLockLost) {
			if actual, _ := actualRevision(err); in.Kind == history.CompareAndDelete {
				out = history.Output{Outcome: history.Conflict, Revision: actual}
			}
			err = client.ErrConflict // an expected result, not a failure
		}
		return []history.Output{out}, err
	})
	return out
}

// randomTime returns a random time up to the given one.
func (w *worker) randomTime(longest time.Duration) time.Duration {
	return time.Duration(w.rng.Int64N(int64(longest)))
}

// openSession opens a session, and returns nil if it fails.
func (w *worker) openSession(lifetime time.Duration) (s *client.Session) {
	_ = w.load.Do(w.ending, load.Write, func() (err error) {
		ctx, cancel := context.WithTimeout(w.ending, w.cfg.Timeout)
		defer cancel()
		s, err = w.failoverNode.store.(balsa).OpenSession(ctx, lifetime)
		return err
	})
	return s
}

// closeSession closes a session. If that fails, the session ends when its lifetime is over.
func (w *worker) closeSession(s *client.Session) {
	ctx, cancel := context.WithTimeout(w.ending, w.cfg.Timeout)
	defer cancel()
	_ = s.Close(ctx)
}

// suspend stops the renewals of a session but does not close it, as if its process was suspended.
func suspend(s *client.Session) {
	ended, end := context.WithCancel(context.Background())
	end()
	_ = s.Close(ended) // sends nothing
}

// checkLocks checks the counter. The tokens are revisions of the lock's key, so the check for
// linearizability includes that they only increase.
func checkLocks(operations []history.Operation, last history.Text) []string {
	ofLock := func(op history.Operation) bool { return strings.HasSuffix(string(op.Input.Key), string(lockKeys[1])) }
	return checkCounter(slices.DeleteFunc(slices.Clone(operations), ofLock), last)
}
