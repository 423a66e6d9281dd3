package kv

import (
	"context"
	"fmt"
	"time"

	"balsa/raft"
)

// MaxBatch is the largest number of writes in a call of [Store.WriteAll].
const MaxBatch = 1024

// Write is a write in a batch; see [Store.WriteAll].
type Write struct {
	// Request identifies the write in its session, as in [Store.InSession]. The zero value
	// means that it belongs to no session.
	Request RequestID
	Key     []byte
	// Delete removes the key. Otherwise, the write sets it to Value.
	Delete bool
	Value  []byte
	// Expected, if not nil, is the revision that the key must have, where 0 means that it
	// must not exist.
	Expected *uint64

	// Session is the session that the key belongs to from now on, or zero. The key is deleted
	// when that session ends. Only a write that sets a key can have one.
	Session uint64
	// Lifetime, if not zero, makes the key expire after this time. Its new revision is then also
	// the number of a session, with which the key can be renewed. It excludes Session.
	Lifetime time.Duration
}

// WriteOutcome is the outcome of one write. Err is one of the errors that a single write
// returns, or [ErrInvalid] if its fields exclude each other.
type WriteOutcome struct {
	Result
	Err error
}

// WriteAll executes up to [MaxBatch] writes, whose keys and values must fit into a log entry
// together. It is much cheaper than as many single calls, because all share one message to
// the leader and one place in its queues. It is not a transaction: each write has its own
// outcome, and other writes may be executed between them. Two writes of the same session
// must not be in one batch.
func (s *Store) WriteAll(ctx context.Context, writes []Write) []WriteOutcome {
	outcomes := make([]WriteOutcome, len(writes))
	all := make([]*submission, len(writes)) // nil for invalid writes
	valid := make([]*submission, 0, len(writes))
	for i, w := range writes {
		c := w.command()
		err := s.checkWrite(c)
		if err == nil {
			err = w.checkExpiry()
		}
		if outcomes[i].Err = err; err == nil {
			all[i] = newSubmission(c)
			valid = append(valid, all[i])
		}
	}
	err := s.submitAll(ctx, valid)
	for i, sub := range all {
		switch {
		case sub == nil:
		case err != nil:
			outcomes[i].Err = err
		default:
			outcomes[i].Result, outcomes[i].Err = sub.result()
		}
	}
	return outcomes
}

// checkExpiry checks the fields Session and Lifetime.
func (w Write) checkExpiry() error {
	switch {
	case w.Delete && (w.Session != 0 || w.Lifetime != 0):
		return fmt.Errorf("%w: a deletion can have neither Session nor Lifetime", ErrInvalid)
	case w.Session != 0 && w.Lifetime != 0:
		return fmt.Errorf("%w: set Session or Lifetime, not both", ErrInvalid)
	case w.Lifetime != 0:
		return checkLifetime(w.Lifetime)
	}
	return nil
}

func (w Write) command() command {
	c := command{key: w.Key, request: w.Request, owner: raft.Index(w.Session), lifetime: inMilliseconds(w.Lifetime)}
	if w.Expected != nil {
		c.expected = raft.Index(*w.Expected)
	}
	switch {
	case w.Delete && w.Expected != nil:
		c.kind = commandCompareAndDelete
	case w.Delete:
		c.kind = commandDelete
	case w.Expected != nil:
		c.kind, c.value = commandCompareAndSet, w.Value
	default:
		c.kind, c.value = commandPut, w.Value
	}
	return c
}
