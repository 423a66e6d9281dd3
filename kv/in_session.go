package kv

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// submitForSession submits a command that opens, renews or closes a session, and returns its log index.
func (s *Store) submitForSession(ctx context.Context, c command) (uint64, error) {
	sub := newSubmission(c)
	s.submit(ctx, sub)
	result, err := sub.result()
	return result.Revision, err
}

// OpenSession opens a session and returns its ID. A client needs one session for each
// write that it has in flight at the same time. A session expires after an hour without
// requests, or earlier if there are too many sessions. OpenSession returns the
// same errors as [Store.Write]. After an unknown outcome, an unused session may remain
// until it expires.
func (s *Store) OpenSession(ctx context.Context) (uint64, error) {
	return s.submitForSession(ctx, command{kind: commandOpenSession})
}

// OpenExpiringSession opens a session that ends, together with its keys, when it has not been used
// for the given lifetime. Its requests and [Store.RenewSession] count as use; other writes of its
// keys do not. It can end up to three seconds later, and more if there was no leader for a while.
// The lifetime must be from [MinLifetime] to [MaxLifetime]; otherwise the error is [ErrLifetime].
// Other errors are those of [Store.Write], and [ErrTooManySessions].
func (s *Store) OpenExpiringSession(ctx context.Context, lifetime time.Duration) (uint64, error) {
	if err := checkLifetime(lifetime); err != nil {
		return 0, err
	}
	return s.submitForSession(ctx, command{kind: commandOpenExpiring, lifetime: inMilliseconds(lifetime)})
}

// RenewSession records that a session was used. It returns [ErrSessionNotFound] if the session has
// ended, and the errors of [Store.Write]. It may be repeated after any of these.
func (s *Store) RenewSession(ctx context.Context, session uint64) error {
	_, err := s.submitForSession(ctx, command{kind: commandRenew, request: RequestID{Session: session}})
	return err
}

// checkLifetime rejects a lifetime that a session cannot have.
func checkLifetime(lifetime time.Duration) error {
	if lifetime < MinLifetime || lifetime > MaxLifetime {
		return ErrLifetime
	}
	return nil
}

func inMilliseconds(d time.Duration) milliseconds { return milliseconds(d.Milliseconds()) }

// SessionInfo describes an open session.
type SessionInfo struct {
	// Lifetime is that of [Store.OpenExpiringSession], or an hour.
	Lifetime time.Duration
	// Remaining is the time that is left if the session is not used.
	Remaining time.Duration
	// Keys is the number of keys that belong to the session, but at most [MaxPageKeys].
	Keys int
}

// Session describes a session. The result reflects every write that was acknowledged before the
// call. It returns [ErrSessionNotFound], the errors of [Store.LinearizableGet], and that of ctx if it
// ends while the keys are counted.
func (s *Store) Session(ctx context.Context, session uint64) (SessionInfo, error) {
	if err := s.ReadBarrier(ctx, 1); err != nil {
		return SessionInfo{}, err
	}
	return s.state.describeSession(ctx, raft.Index(session))
}

// describeSession reads a session from a snapshot of the store.
func (s *State) describeSession(ctx context.Context, id raft.Index) (SessionInfo, error) {
	if err := s.beginUse(); err != nil {
		return SessionInfo{}, err
	}
	defer s.inUse.RUnlock()
	snapshot := s.db.NewSnapshot()
	defer snapshot.Close()
	found, err := readSession(snapshot, id)
	if err != nil {
		return SessionInfo{}, err
	}
	clock, err := readClock(snapshot)
	if err != nil {
		return SessionInfo{}, err
	}
	if found.hasEnded(clock) {
		return SessionInfo{}, ErrSessionNotFound
	}
	lifetime, unused := found.lifetime, clock-found.usedAt
	if lifetime == 0 {
		lifetime = sessionLifetime
	}
	info := SessionInfo{Lifetime: lifetime.duration(), Remaining: (lifetime - min(unused, lifetime)).duration()}
	info.Keys, err = countOwned(ctx, snapshot, id, MaxPageKeys)
	return info, err
}

// readSession reads the record of a session, or returns [ErrSessionNotFound].
func readSession(from pebble.Reader, id raft.Index) (*session, error) {
	record, err := read(from, sessionKey(id))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrSessionNotFound
	}
	if err != nil {
		return nil, err
	}
	return decodeSession(sessionKey(id), record)
}

// CloseSession ends a session, and deletes the keys that belong to it. If they are many, lists can
// show some of them for a while. It is not an error if the session does not exist. It returns the
// same errors as [Store.Write], and may be repeated after any of them.
func (s *Store) CloseSession(ctx context.Context, session uint64) error {
	_, err := s.submitForSession(ctx, command{kind: commandCloseSession, request: RequestID{Session: session}})
	return err
}
