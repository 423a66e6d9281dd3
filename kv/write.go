package kv

import (
	"context"
	"fmt"
	"time"

	"balsa/raft"
)

// Write sets or deletes one key, or is a transaction.
type Write struct {
	// Request identifies the write in its session. The zero value means that it belongs to no session.
	Request RequestID
	// Txn, if not nil, is carried out instead of what the following fields describe.
	Txn *Txn

	Key []byte
	// Delete removes the key. Otherwise, the write sets it to Value.
	Delete bool
	Value  []byte
	// Expected, if not nil, is the revision that the key must have, where 0 means that it must not exist.
	// Otherwise, the write changes nothing and fails with a [*ConflictError].
	Expected *uint64
	// Update, if not zero, names an operation that computes the new value from the old one and from Value:
	// see operations.go.
	Update commandKind

	// Session is the session that the key belongs to from now on. The key is deleted when that session ends.
	// Only a write that sets a key can have one. Without Session and Lifetime, the key stays with the session
	// that it has, but loses a lifetime of its own.
	Session uint64
	// Lifetime, if not zero, makes the key expire after this time. Its new revision is then also
	// the number of a session, with which the key can be renewed. It excludes Session.
	Lifetime time.Duration
}

// Result is the result of a successful write.
type Result struct {
	// Revision is the index of the write in the Raft log, and the new revision of a key that it has set.
	// A read on any node reflects this write if its Item.Applied is at least Revision.
	Revision uint64
	// Existed reports whether a deletion found the key. A missing key is not an error.
	Existed bool
	// Succeeded reports whether all comparisons of a transaction held, so that Then was carried out, and not Else.
	Succeeded bool
}

// Write carries out a write, and returns when the leader has applied it.
//
// After the errors [ErrKeyEmpty], [ErrInvalid], [raft.ErrTooLarge], [raft.ErrBusy], [raft.ErrNoLeader],
// [raft.ErrNoRoom], [node.ErrStopped] and [ErrUnknownCommand], it is certain that nothing was written and
// nothing will be. After [node.ErrOutcomeUnknown], the write may or may not take effect. If ctx has already
// ended, Write returns its error and writes nothing. Do not modify the slices during the call.
func (s *Store) Write(ctx context.Context, w Write) (Result, error) {
	c, err := s.commandFor(w)
	if err != nil {
		return Result{}, err
	}
	sub := newSubmission(c)
	s.submit(ctx, sub)
	return sub.result()
}

// commandFor validates a write, and converts it.
func (s *Store) commandFor(w Write) (command, error) {
	if w.Txn != nil {
		checked, err := s.checkTxn(w.Txn)
		return command{kind: commandTransaction, request: w.Request, transaction: checked}, err
	}
	c := command{
		kind:     w.kind(),
		key:      w.Key,
		request:  w.Request,
		owner:    raft.Index(w.Session),
		lifetime: inMilliseconds(w.Lifetime),
	}
	if w.Expected != nil {
		c.expected = raft.Index(*w.Expected)
	}
	if !w.Delete {
		c.value = w.Value
	}
	if err := s.checkWrite(c); err != nil {
		return c, err
	}
	switch {
	case !c.kind.writes() || c.kind.deletes() != w.Delete || c.kind.compares() != (w.Expected != nil):
		return c, fmt.Errorf("%w: Update, Delete and Expected do not match any line in kv/operations.go", ErrInvalid)
	case w.Delete && (w.Session != 0 || w.Lifetime != 0):
		return c, fmt.Errorf("%w: a deletion can have neither Session nor Lifetime", ErrInvalid)
	case w.Session != 0 && w.Lifetime != 0:
		return c, fmt.Errorf("%w: set Session or Lifetime, not both", ErrInvalid)
	case w.Lifetime != 0:
		return c, checkLifetime(w.Lifetime)
	}
	return c, nil
}

func (w Write) kind() commandKind {
	switch {
	case w.Update != 0:
		return w.Update
	case w.Delete && w.Expected != nil:
		return commandCompareAndDelete
	case w.Delete:
		return commandDelete
	case w.Expected != nil:
		return commandCompareAndSet
	}
	return commandPut
}

// checkWrite rejects a write whose key or value has an invalid length.
func (s *Store) checkWrite(c command) error {
	if err := checkKey(c.key); err != nil {
		return err
	}
	return raft.CheckSize("the value", len(c.value), s.maxValue)
}
