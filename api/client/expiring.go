package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// Session owns keys, which are deleted with it. It ends when its program fails to renew it for
// its lifetime, for example because the program has crashed. A program needs one session for all
// its keys.
//
// The session renews itself, but ends for good if it cannot reach the cluster for most of its lifetime.
// A long-running program must then open another, as the package's service example does. The methods may
// be called concurrently.
type Session struct {
	client *Client
	id     uint64
	ttl    lifetime
	// openedIn is how long OpenSession took. It estimates a write's latency better than dialer.roundTrip, because it
	// includes replication and proxies.
	openedIn time.Duration
	// ctx ends when the session may be gone.
	ctx context.Context
	end context.CancelCauseFunc
	// renewed is the successful renewal that was sent last.
	renewed atomic.Pointer[renewal]
	// done is closed when the session is no longer renewed.
	done <-chan struct{}

	// idle has the serial number for the writes of locks. It is nil while one of them uses it, because
	// a session handles one request at a time.
	idle atomic.Pointer[session]
}

type renewal struct {
	sent time.Time
	// usual is the smaller of took and the previous renewal's, so that one pause does not look like a slow cluster.
	took, usual time.Duration
}

// OpenSession opens a session with a lifetime from 2 s to 30 days. The cluster ends it when no
// renewal has arrived for that long. ctx limits only the opening. Call [Session.Close] when you no
// longer need the session.
func (c *Client) OpenSession(ctx context.Context, ttl time.Duration) (*Session, error) {
	sent := time.Now()
	r := request{method: http.MethodPost, path: "/api/sessions", forLeader: true}.withJSON(wire.SessionRequest{TTL: ttl.String()})
	opened, err := requestJSON(ctx, c, r, func(s wire.Session) bool { return s.Session != 0 && s.TTL != "" })
	if err != nil {
		return nil, err
	}
	s := &Session{client: c, id: opened.Session, ttl: lifetime(ttl), openedIn: time.Since(sent)}
	s.ctx, s.end = context.WithCancelCause(c.open)
	s.renewed.Store(&renewal{sent, s.openedIn, s.openedIn})
	s.idle.Store(&session{id: s.id})
	s.done = c.spawnAndSignal(s.run)
	return s, nil
}

// ID returns the number of the session.
func (s *Session) ID() uint64 { return s.id }

// TTL returns the lifetime of the session.
func (s *Session) TTL() time.Duration { return time.Duration(s.ttl) }

// Renewed returns when the last successful renewal was sent. The session lasts for at least its
// lifetime from then on.
func (s *Session) Renewed() time.Time { return s.renewed.Load().sent }

// Deadlines returns two times, which each successful renewal moves. If stop has passed, renewals
// have failed for longer than the failure of one node explains: work that depends on the session
// should begin to stop. At end, [Session.Context] ends. They are 60 % and 90 % of the lifetime
// after [Session.Renewed].
func (s *Session) Deadlines() (stop, end time.Time) {
	renewed := s.Renewed()
	return renewed.Add(s.ttl.stopAfter()), renewed.Add(s.ttl.endAfter())
}

// Context returns a context that ends when the session may be gone, or was closed. That is the
// case 90 % of the lifetime after the last successful renewal was sent, even if the network does
// not work. [context.Cause] then matches [ErrSessionEnded], and also [ErrOtherCluster] or [ErrClosed] if
// that is why.
//
// A program that was suspended does not notice the end before it continues. So this context alone
// does not prevent two programs from writing at the same time.
func (s *Session) Context() context.Context { return s.ctx }

// run renews the session in rounds. A round sends copies of a renewal to one node after another, until one succeeds.
// The others continue, because cancelling them would close their connections, and their successes count, too.
func (s *Session) run() {
	var sending sync.WaitGroup
	defer sending.Wait()
	for lastSent := s.Renewed(); s.ctx.Err() == nil; {
		round, endRound := context.WithCancel(s.ctx)
		for copies, firstAt := 0, new(atomic.Int64); round.Err() == nil; {
			_, end := s.Deadlines()
			switch n, left, pause := copies, time.Until(end), time.Until(s.due(copies, lastSent)); {
			case left <= 0:
				s.end(ErrSessionEnded)
			case pause > 0:
				wait(round, min(left, pause))
			default:
				sending.Go(func() { s.renew(round, firstAt, n); endRound() })
				lastSent = time.Now()
				copies++
			}
		}
		endRound()
	}
}

// renew sends a copy after n others of its round. It returns when the copy has succeeded or the round has ended. Many
// attempts may fail, for example while the cluster elects a leader: the session ends only if none succeeds in time.
func (s *Session) renew(round context.Context, firstAt *atomic.Int64, n int) {
	// Only a new connection may lead this address to another node. But it adds load, so a slow cluster gets more time.
	if last := s.renewed.Load(); n >= len(s.client.nodes) && (n > 1 || 4*last.took <= s.ttl.renewAgain()) {
		s.client.reconnect(last.sent)
	}
	r := request{method: http.MethodPut, path: s.path(), forLeader: true,
		needed: round, firstAt: firstAt, skip: n, staysAtNode: true, patient: true, lane: urgentLane}
	repeat(round, func() bool {
		r.deadline = fixedDeadline(s.Renewed().Add(s.ttl.endAfter()))
		sent := time.Now() // safe to count from, because the cluster counts from the arrival
		_, err := s.client.do(s.ctx, r)
		for last := s.renewed.Load(); err == nil && sent.After(last.sent); last = s.renewed.Load() {
			took := time.Since(sent)
			s.renewed.CompareAndSwap(last, &renewal{sent, took, min(took, last.took)})
		}
		if isSessionGone(err) {
			s.end(ErrSessionEnded)
		} else if errors.Is(err, ErrOtherCluster) {
			s.end(fmt.Errorf("%w (%w)", ErrSessionEnded, err))
		}
		return err == nil
	})
}

func (s *Session) path() string { return fmt.Sprintf("/api/sessions/%d", s.id) }

// Put writes a key that is deleted with the session, and returns its new revision. It fails with
// [ErrSessionEnded] if the session is gone.
func (s *Session) Put(ctx context.Context, key, value []byte) (revision uint64, err error) {
	return s.client.write(ctx, s.put(key, value))
}

// Create does the same, but only if the key does not exist. Otherwise it fails with
// [ErrConflict].
func (s *Session) Create(ctx context.Context, key, value []byte) (revision uint64, err error) {
	r := s.put(key, value)
	r.expected = new(uint64)
	return s.client.write(ctx, r)
}

func (s *Session) put(key, value []byte) request {
	return request{method: http.MethodPut, path: fmt.Sprintf("%s?session=%d", keyPath(key), s.id), body: value, contentType: octetStream}
}

// Close ends the session, and deletes its keys. If it fails, the cluster does so when the lifetime
// is over. After [ErrOutcomeUnknown], the keys may be gone already.
//
// If ctx has ended, Close only stops the renewals. So during a shutdown, use [context.WithoutCancel].
func (s *Session) Close(ctx context.Context) error {
	s.end(ErrSessionEnded)
	<-s.done
	r := request{method: http.MethodDelete, path: s.path(), forLeader: true, writes: true, idempotent: true}
	_, err := s.client.do(ctx, r)
	return err
}

// PutExpiring writes a key that is deleted after the given time, from 2 s to 30 days, unless it is
// written again. It returns the new revision of the key.
func (c *Client) PutExpiring(ctx context.Context, key, value []byte, ttl time.Duration) (revision uint64, err error) {
	return c.write(ctx, putExpiring(key, value, ttl))
}

// CompareAndSetExpiring does the same, but only if the key has the expected revision: see
// [Client.CompareAndSet].
func (c *Client) CompareAndSetExpiring(ctx context.Context, key []byte, expected uint64, value []byte, ttl time.Duration) (revision uint64, err error) {
	r := putExpiring(key, value, ttl)
	r.expected = &expected
	return c.write(ctx, r)
}

func putExpiring(key, value []byte, ttl time.Duration) request {
	return request{method: http.MethodPut, path: keyPath(key) + "?ttl=" + ttl.String(), body: value, contentType: octetStream}
}
