package kv

import (
	"errors"
	"fmt"

	"balsa/raft"
)

// Errors of this package. A request can also fail with these errors of the packages
// raft and node, which are returned unchanged: [raft.ErrBusy], [raft.ErrNoLeader],
// [raft.ErrNoRoom], [raft.ErrTooLarge], [node.ErrOutcomeUnknown], [node.ErrNoQuorum] and
// [node.ErrStopped]. A failed comparison returns a [*ConflictError].
var (
	// ErrKeyEmpty means that the request has an empty key. Nothing was written.
	ErrKeyEmpty = errors.New("the key is empty: use a key of at least one byte")
	// ErrKeyRepeated means that a branch of a transaction writes a key twice. Nothing was
	// written.
	ErrKeyRepeated = errors.New("a transaction can write a key only once: remove the other operations with this key")
	// ErrInvalid means that an argument is invalid, or excludes another one. Nothing was written.
	ErrInvalid = errors.New("the request is invalid")
	// ErrUnknownCommand means that the state version is too low for this kind of command, because not
	// every member has confirmed that it knows the command. Nothing was written. See [StateVersion].
	ErrUnknownCommand = errors.New("nothing was written: " +
		"this kind of write is enabled only once every member has confirmed that it supports it")

	// ErrSessionNotFound means that the session has expired, was closed, or never
	// existed. This copy of the request was not executed, but an earlier one may have
	// been.
	ErrSessionNotFound = errors.New("session expired or unknown: open a new one. This request was not executed; " +
		"if it is a retry, an earlier attempt may have been, so read the key first")
	// ErrSessionEnded means that the session to which a key should belong has expired, was
	// closed, or never had a lifetime. Nothing was written.
	ErrSessionEnded = errors.New("the session to which the key should belong has ended, or has no ttl: open a new one. Nothing was written")
	// ErrTooManySessions means that too many sessions with a lifetime are open: 180,000 for a new key
	// with a lifetime, which needs its own session, or 200,000 for a new session. It wraps [raft.ErrBusy].
	ErrTooManySessions error = tooManySessionsError{}
	// ErrLifetime means that the lifetime of a session or key is too short or too long.
	ErrLifetime = fmt.Errorf("a ttl must be from %v to 720h (30 days)", MinLifetime)
	// ErrStaleRequest means that the session has already executed a request with a
	// higher serial number. This copy was not executed and never will be. The result of
	// an earlier copy is no longer stored.
	ErrStaleRequest = errors.New("the session has already executed a later request; this copy was not executed. Use a higher serial number for a new request")
	// ErrRequestMismatch means that the last request of the session had the same serial
	// number but was a different command. Nothing was written.
	ErrRequestMismatch = errors.New("the session has already used this serial number for a different request. Nothing was written: increase the number with each request")

	// ErrIncomplete means that this node has joined the cluster, but has not received its
	// whole state yet. It cannot tell which keys exist.
	ErrIncomplete = errors.New("this node has not received the whole state of its cluster yet: " +
		"send the request to another node, or wait until this one is ready")
	// ErrRevisionNotReached means that this node did not apply the requested revision
	// before the deadline.
	ErrRevisionNotReached = errors.New("this node has not applied that revision yet; retry, or ask another node")

	// ErrRevisionLost means that a read requires a revision that was lost when the
	// cluster was recovered, or restored from a backup.
	ErrRevisionLost = errors.New("the write with that revision was lost when the cluster was recovered or restored from a backup: " +
		"read without it, and write again what is missing")

	// ErrCorrupt means that data read from the state store is damaged.
	ErrCorrupt = errors.New("state store is damaged")
	// ErrWrongIdentity means that the directory holds the state of another node or
	// another cluster, or is not a state store.
	ErrWrongIdentity = errors.New("the directory does not hold this node's state")
	// ErrFailed means that a write to the state store, or a background operation of
	// Pebble, has failed. The store rejects all further calls.
	ErrFailed = errors.New("state store has failed")
)

// tooManySessionsError wraps [raft.ErrBusy] without its text, which advises a pause. This limit may last for days.
type tooManySessionsError struct{}

func (tooManySessionsError) Unwrap() error { return raft.ErrBusy }

func (tooManySessionsError) Error() string {
	return "too many keys and sessions have a ttl: the cluster rejects new keys with a ttl at 180,000, " +
		"and new sessions with a ttl at 200,000. Nothing was written. " +
		"Delete such keys, close unused sessions, use a shorter ttl, or let many keys share one session"
}

// ConflictError means that a comparison failed, because the key is not at the expected
// revision. Nothing was written.
type ConflictError struct {
	Key []byte
	// Expected is the revision that the command required, and Actual the one that the
	// key has. Zero means that the key does not exist.
	Expected, Actual uint64
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("key %q is at revision %d, not %d", e.Key, e.Actual, e.Expected)
}
