package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"balsa/kv"
	"balsa/raft"
)

// expiringKey is a key that belongs to a session with a lifetime. Its client renews the session a
// few times, and then waits until the cluster deletes the key. That must not happen before the
// lifetime has passed since the client has sent the last successful renewal.
type expiringKey struct {
	w        *world
	rng      *rand.Rand
	key      []byte
	session  uint64
	lifetime time.Duration
	// until is the time before which the session must not end.
	until time.Time
	ended bool
	// former is the last session that has lost the key to a later write, or 0.
	former uint64
}

// letKeysExpire writes expiring keys until clientsStop is closed, and then a last one, in a cluster
// without faults. It waits until the key has expired, or replaces it soon: then it must not be
// deleted together with its former session.
func (w *world) letKeysExpire(client int) {
	rng, n, former := w.source(), 0, uint64(0)
	for last := false; !last; {
		select {
		case <-w.clientsStop:
			last = true
		case <-time.After(time.Duration(rng.Int64N(int64(time.Second)))):
		}
		k := &expiringKey{w: w, rng: rng, key: fmt.Appendf(nil, "expiring/%d/%d", client, n), former: former}
		k.lifetime = kv.MinLifetime + time.Duration(rng.IntN(4000))*time.Millisecond
		switch {
		case !k.write():
			n, former = n+1, 0 // this write may still take effect, and replace a later one
		case last || rng.IntN(3) > 0:
			k.renewAndExpire()
		default:
			former = k.session
		}
	}
}

// write opens the session and writes the key.
func (k *expiringKey) write() bool {
	write := kv.Write{Key: k.key, Lifetime: k.lifetime}
	if k.rng.IntN(2) == 0 {
		return k.use(func(ctx context.Context, p *process) error {
			outcome := p.store.WriteAll(ctx, []kv.Write{write})[0]
			k.session = outcome.Revision
			return outcome.Err
		})
	}
	return k.use(func(ctx context.Context, p *process) (err error) {
		k.session, err = p.store.OpenExpiringSession(ctx, k.lifetime)
		return err
	}) && k.ask(func(ctx context.Context, p *process) error {
		write.Lifetime, write.Session = 0, k.session
		return p.store.WriteAll(ctx, []kv.Write{write})[0].Err
	}) && (k.rng.IntN(2) == 0 || k.overwrite())
}

// overwrite writes the key without naming its session, with which it must still expire. It reports whether that has
// certainly happened before the session has ended.
func (k *expiringKey) overwrite() bool {
	written := k.ask(func(ctx context.Context, p *process) error {
		if k.rng.IntN(2) == 0 {
			return p.store.WriteAll(ctx, []kv.Write{{Key: k.key}})[0].Err
		}
		_, err := p.store.Write(ctx, kv.Write{Txn: &kv.Txn{Then: []kv.Op{{Key: k.key}}}})
		return err
	})
	if !written || time.Now().After(k.until) {
		return false
	}
	k.w.seen.overwritten.Add(1)
	return true
}

// renewAndExpire renews the session up to three times, and reads the key until it has expired.
func (k *expiringKey) renewAndExpire() {
	end := time.Now().Add(k.w.plan.duration + testTimeout)
	renewals := k.rng.IntN(4)
	renewal := k.nextRenewal()
	for !k.ended && !k.w.failed.Load() {
		time.Sleep(time.Duration(k.rng.Int64N(int64(200 * time.Millisecond))))
		switch now := time.Now(); {
		case now.After(end):
			k.w.violation("%s exists %v after the end of its lifetime", k.key, now.Sub(k.until))
		case renewals == 0 || now.Before(renewal):
			k.ask(k.read)
		case k.use(func(ctx context.Context, p *process) error { return p.store.RenewSession(ctx, k.session) }):
			renewals, renewal = renewals-1, k.nextRenewal()
			k.w.seen.renewals.Add(1)
		}
	}
	k.w.seen.expired.Add(1)
}

// nextRenewal returns a random time before the session may end.
func (k *expiringKey) nextRenewal() time.Time {
	return k.until.Add(-time.Duration(k.rng.Int64N(int64(k.lifetime))))
}

// read returns [kv.ErrSessionNotFound] if the key does not exist.
func (k *expiringKey) read(ctx context.Context, p *process) error {
	_, found, err := p.store.LinearizableGet(ctx, k.key)
	if err == nil && !found {
		return kv.ErrSessionNotFound
	}
	return err
}

// use is like ask, for a request that counts as use of the session.
func (k *expiringKey) use(request func(context.Context, *process) error) bool {
	sent := time.Now()
	succeeded := k.ask(request)
	if succeeded {
		k.until = sent.Add(k.lifetime)
	}
	return succeeded
}

// ask sends a request to any server, and reports whether it succeeded. It checks that the session
// has not ended too early.
func (k *expiringKey) ask(request func(context.Context, *process) error) bool {
	p := k.w.anyProcess(k.rng)
	if p == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	err := request(ctx, p)
	switch {
	case p.stopped.Load(): // the client never receives this response
		return false
	case errors.Is(err, kv.ErrSessionNotFound), errors.Is(err, kv.ErrSessionEnded):
		if early := time.Until(k.until); early > 0 {
			k.reportEarlyEnd(early)
		}
		k.ended = true
	case err != nil && !temporary(p, err):
		k.w.violation("n%d returned an undocumented error for %s: %v", p.id, k.key, err)
	}
	return err == nil
}

// reportEarlyEnd asks for the session, to tell a wrong clock from a key that was deleted for another reason.
func (k *expiringKey) reportEarlyEnd(early time.Duration) {
	err := errUnreachable
	if p := k.w.leaderSoon(raft.None); p != nil {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		_, err = p.store.Session(ctx, k.session)
	}
	switch {
	case errors.Is(err, kv.ErrSessionNotFound) && time.Now().Before(k.until):
		k.w.violation("%s expired at least %v too early, with a lifetime of %v", k.key, early, k.lifetime)
	case k.former != 0:
		k.w.violation("%s is missing before the end of its session %d; session %d, which owned the key until it was overwritten, may have deleted it",
			k.key, k.session, k.former)
	default:
		k.w.violation("%s is missing before the end of its session %d", k.key, k.session)
	}
}
