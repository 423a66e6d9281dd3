package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"balsa/raft"
)

// maxClientName is the length of the longest name that a session records, in bytes.
const maxClientName = 64

// OpenSessionFor opens a session that records the name of its client, of 1 to 64 bytes. The store
// does not check who uses it: see [Store.SessionOwner]. With a lifetime of zero, it is like
// [Store.OpenSession], but pushes out only sessions of the same client. Otherwise, it is like
// [Store.OpenExpiringSession]. For a name of another length, it returns [ErrInvalid].
func (s *Store) OpenSessionFor(ctx context.Context, client string, lifetime time.Duration) (uint64, error) {
	if client == "" || len(client) > maxClientName {
		return 0, fmt.Errorf("%w: the name of the client has %d bytes, want 1 to %d", ErrInvalid, len(client), maxClientName)
	}
	if err := checkLifetime(lifetime); err != nil && lifetime != 0 {
		return 0, err
	}
	return s.submitForSession(ctx, command{kind: commandOpenFor, lifetime: inMilliseconds(lifetime), client: client})
}

// SessionOwner tells for whom a session was opened. At most one field is set.
type SessionOwner struct {
	// Client is the name from [Store.OpenSessionFor].
	Client string
	// Key is the key with a lifetime of its own that the session was opened for.
	Key []byte
}

// SessionOwner returns the owner of a session. If exists is false, no session will ever have this
// number. So the result can be checked before a command is proposed: an owner never changes, and
// numbers are not reused.
//
// It returns [ErrSessionNotFound] for a number that the log has not reached, which a later session
// may get. It only asks the leader if this node has not reached it, and can then fail like
// [Store.ReadBarrier].
func (s *Store) SessionOwner(ctx context.Context, session uint64) (owner SessionOwner, exists bool, err error) {
	id := raft.Index(session)
	if !s.state.hasApplied(id) {
		if err := s.ReadBarrier(ctx, 1); err != nil {
			return owner, false, err
		}
		if !s.state.hasApplied(id) {
			return owner, false, ErrSessionNotFound
		}
	}
	return s.state.sessionOwner(id)
}

func (s *State) sessionOwner(id raft.Index) (owner SessionOwner, exists bool, err error) {
	if err := s.beginUse(); err != nil {
		return owner, false, err
	}
	defer s.inUse.RUnlock()
	snapshot := s.db.NewSnapshot()
	defer snapshot.Close()
	found, err := readSession(snapshot, id)
	if errors.Is(err, ErrSessionNotFound) {
		return owner, false, nil
	}
	if err != nil {
		return owner, false, err
	}
	if !found.alone {
		return SessionOwner{Client: found.client}, true, nil
	}
	iter, err := snapshot.NewIter(ownedRange(id))
	if err != nil {
		return owner, false, readError(err)
	}
	if iter.First() {
		owner.Key = bytes.Clone(iter.Key()[ownedHeader:])
	}
	return owner, true, readError(iter.Close())
}
