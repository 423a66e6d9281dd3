package kv

import (
	"encoding/binary"
	"errors"
	"fmt"

	"balsa/raft"
	"balsa/raft/node"
)

// outcomeCode is the first byte of an encoded outcome. Numbers are never reused.
type outcomeCode uint8

const (
	// Results of applying a command.

	outcomeApplied  outcomeCode = 1
	outcomeConflict outcomeCode = 2

	// Reasons why a command was not applied, or may not have been.

	outcomeUnknownCommand outcomeCode = 3
	outcomeNotLeader      outcomeCode = 4
	outcomeDropped        outcomeCode = 5
	outcomeBusy           outcomeCode = 6
	outcomeUnknown        outcomeCode = 7
	outcomeStopped        outcomeCode = 8

	// Results of applying a request that its session does not allow.

	outcomeSessionNotFound outcomeCode = 9
	outcomeStaleRequest    outcomeCode = 10
	outcomeRequestMismatch outcomeCode = 11

	// outcomeNoRoom means that the command was not applied, because disks are full.
	outcomeNoRoom outcomeCode = 12

	// Results of applying a command that needs a session with a lifetime.

	outcomeSessionEnded    outcomeCode = 13
	outcomeTooManySessions outcomeCode = 14
)

// outcome is the result of a command. The state machine returns it, a node that
// executes a forwarded command sends it back, and the store converts it into the result
// for its caller.
type outcome struct {
	code outcomeCode
	// existed reports whether an applied deletion found the key. After a transaction, it
	// reports whether all comparisons held.
	existed bool
	// failed tells what caused a conflict: the number of a transaction's comparison, or why an update was refused.
	failed uint16
	// revision is the log index of an applied command. For a conflict, it is the actual
	// revision of the key, or zero if that does not exist.
	revision raft.Index
}

// failures maps errors to outcome codes and back, so that they can travel between
// nodes. The first match counts, so an error that may wrap another one of the list must
// come before it.
var failures = []struct {
	code outcomeCode
	err  error
}{
	{outcomeUnknown, node.ErrOutcomeUnknown},
	{outcomeDropped, node.ErrDropped},
	{outcomeNotLeader, raft.ErrNoLeader},
	{outcomeTooManySessions, ErrTooManySessions},
	{outcomeBusy, raft.ErrBusy},
	{outcomeNoRoom, raft.ErrNoRoom},
	{outcomeStopped, node.ErrStopped},
	{outcomeUnknownCommand, ErrUnknownCommand},
	{outcomeSessionEnded, ErrSessionEnded},
	{outcomeSessionNotFound, ErrSessionNotFound},
	{outcomeStaleRequest, ErrStaleRequest},
	{outcomeRequestMismatch, ErrRequestMismatch},
}

// outcomeOf returns the outcome of a proposal. Errors that [node.Proposer] does not
// document become an unknown outcome, which is the safe assumption.
func outcomeOf(proposed node.Outcome) outcome {
	if proposed.Err == nil {
		return *proposed.Result.(*outcome)
	}
	for _, f := range failures {
		if errors.Is(proposed.Err, f.err) {
			return outcome{code: f.code}
		}
	}
	return outcome{code: outcomeUnknown}
}

// retryable reports whether the command was certainly not executed, and may succeed on
// another node or a moment later. An unknown outcome is not retryable: the command may
// have taken effect, and a second copy would take effect again, unless both are the
// same request of a session.
func (o outcome) retryable() bool {
	return o.code == outcomeNotLeader || o.code == outcomeDropped
}

// wasApplied reports whether the outcome is the result of the state machine, which is
// the same for every copy of a request.
func (o outcome) wasApplied() bool {
	return o.code == outcomeApplied || o.code == outcomeConflict || o.code == outcomeSessionEnded
}

// result converts the outcome of c into the result for the caller of the store.
func (o outcome) result(c command) (Result, error) {
	switch o.code {
	case outcomeApplied:
		if c.kind == commandTransaction {
			return Result{Revision: uint64(o.revision), Succeeded: o.existed}, nil
		}
		return Result{Revision: uint64(o.revision), Existed: o.existed}, nil
	case outcomeConflict:
		if c.kind.updates() && o.failed != 0 {
			return Result{}, refusedError(c.kind, o.failed)
		}
		if c.kind == commandTransaction {
			if int(o.failed) >= len(c.transaction.conditions) {
				return Result{}, node.ErrOutcomeUnknown // the reply of the other node is invalid
			}
			failed := c.transaction.conditions[o.failed]
			c.key, c.expected = failed.key, failed.revision
		}
		return Result{}, &ConflictError{Key: c.key, Expected: uint64(c.expected), Actual: uint64(o.revision)}
	}
	for _, f := range failures {
		if f.code == o.code {
			return Result{}, f.err
		}
	}
	return Result{}, node.ErrOutcomeUnknown
}

// outcomeSize is the length of every encoded outcome.
const outcomeSize = 1 + 1 + 8 + 8

// encode returns the binary form of the outcome, which is the reply to a forwarded
// command: code, existed, revision, and the failed comparison of a conflict.
func (o outcome) encode() []byte {
	b := make([]byte, outcomeSize)
	o.put(b)
	return b
}

// put writes the binary form into b, which must have outcomeSize bytes.
func (o outcome) put(b []byte) {
	b[0], b[1] = byte(o.code), 0
	if o.existed {
		b[1] = 1
	}
	binary.LittleEndian.PutUint64(b[2:], uint64(o.revision))
	binary.LittleEndian.PutUint64(b[10:], uint64(o.failed))
}

// decodeOutcome is the inverse of encode.
func decodeOutcome(b []byte) (outcome, error) {
	if len(b) != outcomeSize {
		return outcome{}, fmt.Errorf("kv: reply has %d bytes, want %d", len(b), outcomeSize)
	}
	if b[1] > 1 {
		return outcome{}, fmt.Errorf("kv: reply has invalid flags %#x", b[1])
	}
	failed := binary.LittleEndian.Uint64(b[10:])
	if failed >= MaxTxnSteps {
		return outcome{}, errors.New("kv: reply names a comparison that does not exist")
	}
	o := outcome{
		code:     outcomeCode(b[0]),
		existed:  b[1] == 1,
		revision: raft.Index(binary.LittleEndian.Uint64(b[2:])),
		failed:   uint16(failed),
	}
	if o.code < outcomeApplied || o.code > outcomeTooManySessions {
		return outcome{}, fmt.Errorf("kv: reply has unknown code %d", o.code)
	}
	if o.code == outcomeApplied && o.revision == 0 {
		return outcome{}, errors.New("kv: reply has no log index")
	}
	return o, nil
}
