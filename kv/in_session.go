package kv

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Writer is the interface for writes to a [Store].
type Writer interface {
	Put(ctx context.Context, key, value []byte) (Result, error)
	Delete(ctx context.Context, key []byte) (Result, error)
	CompareAndSet(ctx context.Context, key []byte, expected uint64, value []byte) (Result, error)
	CompareAndDelete(ctx context.Context, key []byte, expected uint64) (Result, error)
	Txn(ctx context.Context, t Txn) (TxnResult, error)
}

// InSession returns a Writer for one write, which is the given request of a session:
//
//	result, err := store.InSession(kv.RequestID{Session: id, Serial: 8}).Put(ctx, key, value)
//
// The client may repeat this write with the same serial number until it gets a
// response, on any node. The write takes effect once, and every copy returns the same
// result, even if that is a [*ConflictError]. The next request must have a higher
// serial number. Send it only after this one was answered or given up: from then on,
// late copies of this one have no effect.
//
// Because retries are safe, the store itself retries when the outcome of the write is
// unknown, until ctx ends. [node.ErrOutcomeUnknown] is therefore rare, and the client
// may repeat the request even then. Additional errors are [ErrSessionNotFound],
// [ErrStaleRequest] and [ErrRequestMismatch].
//
// With the zero RequestID, the write belongs to no session.
func (s *Store) InSession(request RequestID) Writer {
	if request == s.request {
		return s
	}
	inSession := *s
	inSession.request = request
	return &inSession
}

// OpenSession opens a session and returns its ID. A client needs one session for each
// write that it has in flight at the same time. A session expires after an hour without
// requests, or earlier if there are too many sessions. OpenSession returns the
// same errors as [Store.Put]. After an unknown outcome, an unused session may remain
// until it expires.
func (s *Store) OpenSession(ctx context.Context) (uint64, error) {
	result, err := s.submit(ctx, command{kind: commandOpenSession})
	return result.Revision, err
}

// OpenExpiringSession opens a session that ends, together with its keys, when it has not been used
// for the given lifetime. Its requests and [Store.RenewSession] count as use; other writes of its
// keys do not. It can end up to three seconds later, and more if there was no leader for a while.
// The lifetime must be from [MinLifetime] to [MaxLifetime]; otherwise the error is [ErrLifetime].
// Other errors are those of [Store.Put], and [ErrTooManySessions].
func (s *Store) OpenExpiringSession(ctx context.Context, lifetime time.Duration) (uint64, error) {
	if err := checkLifetime(lifetime); err != nil {
		return 0, err
	}
	result, err := s.submit(ctx, command{kind: commandOpenExpiring, lifetime: inMilliseconds(lifetime)})
	return result.Revision, err
}

// RenewSession records that a session was used. It returns [ErrSessionNotFound] if the session has
// ended, and the errors of [Store.Put]. It may be repeated after any of these.
func (s *Store) RenewSession(ctx context.Context, session uint64) error {
	_, err := s.submit(ctx, command{kind: commandRenew, request: RequestID{Session: session}})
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
// same errors as [Store.Put], and may be repeated after any of them.
func (s *Store) CloseSession(ctx context.Context, session uint64) error {
	_, err := s.submit(ctx, command{kind: commandCloseSession, request: RequestID{Session: session}})
	return err
}
