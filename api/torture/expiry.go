package torture

import (
	"context"
	"fmt"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
)

const (
	// lifetime is that of the keys. The leader counts time about every second. With a lifetime of
	// whole seconds, keys would rarely show that it counts up to a second too much.
	lifetime = 2500 * time.Millisecond
	// expiryDelay is how much longer than its lifetime a session can last while there is a leader.
	expiryDelay = 3 * time.Second
	// delayTolerance is for busy machines, and delayPerLeader for each new leader, which does not
	// count the time since the last entry of the old one.
	delayTolerance, delayPerLeader = 4 * time.Second, 2 * time.Second
	// leaderInterval is the longest time between two successful writes that proves that there was
	// a leader in between.
	leaderInterval = 500 * time.Millisecond
	// pollInterval is the time between two reads of a key.
	pollInterval = 100 * time.Millisecond
)

// letExpire writes a key with a lifetime, and waits until the cluster deletes it. That must happen
// neither too early nor much too late.
func (w *worker) letExpire(k *key) {
	// The last key has expired just after the leader has counted time. Without a pause, all keys
	// would begin at this moment.
	load.Pause(w.working, w.randomTime(time.Second))
	put := history.Input{Kind: history.Put, Key: k.name + "/" + history.Text(w.uniqueValue()), Value: "v"}
	w.mayExpire(k, put.Key)
	defer w.remove(put.Key) // in case that it has not expired

	began := time.Now() // before the request from which the lifetime counts
	write := func(ctx context.Context) (uint64, error) {
		return w.failoverNode.store.(balsa).PutExpiring(ctx, []byte(put.Key), []byte(put.Value), lifetime)
	}
	var s *client.Session
	if kind := w.rng.IntN(3); kind > 0 {
		if s = w.openSession(lifetime); s == nil {
			return
		}
		defer suspend(s)
		if kind == 1 {
			suspend(s) // it is never renewed
		}
		write = func(ctx context.Context) (uint64, error) { return s.Put(ctx, []byte(put.Key), []byte(put.Value)) }
	}
	if w.sendOne(k, put, write).Outcome != history.OK {
		return
	}
	if s != nil {
		w.renewForSomeTime(k, put.Key, s)
		suspend(s)
	}
	w.awaitExpiry(k, put.Key, began.Add(lifetime))
}

// renewForSomeTime checks that a key exists while its session renews itself.
func (w *worker) renewForSomeTime(k *key, name history.Text, s *client.Session) {
	until := time.Now().Add(w.randomTime(2 * lifetime))
	for time.Now().Before(until) && s.Context().Err() == nil && w.working.Err() == nil {
		if w.isGone(k, name) && s.Context().Err() == nil {
			w.report(k, "%q expired although its session was renewed in time", name)
			return
		}
		load.Pause(w.working, pollInterval)
	}
}

// awaitExpiry waits until a key has expired. That must not happen before the given time, and not
// much later than the lifetime from now on.
func (w *worker) awaitExpiry(k *key, name history.Text, earliest time.Time) {
	var withLeader time.Duration // the time during which there was certainly a leader
	limit, leaders := lifetime+expiryDelay+delayTolerance, w.leadersSeen()
	for last := time.Now(); w.working.Err() == nil; load.Pause(w.working, pollInterval) {
		if w.isGone(k, name) {
			if early := time.Until(earliest); early > 0 {
				w.report(k, "%q expired at least %v too early, with a lifetime of %v", name, early, lifetime)
			}
			return
		}
		if longest := limit + time.Duration(w.leadersSeen()-leaders)*delayPerLeader; withLeader > longest {
			w.report(k, "%q still existed after %v with a leader, although its lifetime was %v", name, withLeader, lifetime)
			return
		}
		probe := history.Input{Kind: history.Put, Value: history.Text(w.uniqueValue())}
		if w.do(k, w.failoverNode, request{Input: probe}).Outcome == history.OK {
			if passed := time.Since(last); passed < leaderInterval {
				withLeader += passed
			}
			last = time.Now()
		}
	}
}

// isGone reports whether a read has certainly not found a key.
func (w *worker) isGone(k *key, name history.Text) bool {
	out := w.do(k, w.failoverNode, request{Kind: history.Get, Key: name})
	return out.Outcome == history.OK && !out.Found
}

// leadersSeen returns the highest term of a leader, which counts all leaders.
func (r *Run) leadersSeen() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader.term
}

// report adds a violation that the history of the key does not show.
func (r *Run) report(k *key, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k.wrong = append(k.wrong, fmt.Sprintf(format, args...))
}
