package kv

import (
	"bytes"
	"fmt"
	"slices"

	"balsa/raft"
)

// operations describes each kind of command that writes one key. Its encoding, its effect and the checks before it
// enters the log all follow from its line. CONTRIBUTING.md explains how to add one.
var operations = [256]operation{
	commandPut:              {version: firstVersion},
	commandDelete:           {version: firstVersion, deletes: true},
	commandCompareAndSet:    {version: firstVersion, compares: true},
	commandCompareAndDelete: {version: firstVersion, compares: true, deletes: true},
}

type operation struct {
	// version is the state version that the command needs. It is zero for kinds that write no key.
	version StateVersion
	// compares means that the command carries the revision that the key must have.
	compares bool
	// deletes means that the command removes the key. Otherwise it carries a value, and sets the key.
	deletes bool
	// update, if not nil, computes the new value from the old one and the command's value. All replicas call it, so it
	// must depend on nothing else. old is a copy, or nil if the key does not exist. With false, it refuses the command.
	// An update treats the session or the lifetime of its key as a put does.
	update func(old, argument []byte) (value []byte, ok bool)
	// refusal tells the client why update returns false.
	refusal string
}

func (k commandKind) writes() bool   { return operations[k].version != 0 }
func (k commandKind) compares() bool { return operations[k].compares }
func (k commandKind) deletes() bool  { return operations[k].deletes }
func (k commandKind) sets() bool     { return k.writes() && !k.deletes() }
func (k commandKind) updates() bool  { return operations[k].update != nil }

// A refused update is a conflict, with one of these reasons in outcome.failed.
const (
	refusedByUpdate = 1
	refusedAsLong   = 2
)

// newValue returns the value that an update gives its key. If the update is refused, it sets the outcome.
func (s *State) newValue(c command, current keyVersion, o *outcome) (value []byte, ok bool, err error) {
	old, err := s.currentValue(c.key, current)
	if err != nil {
		return nil, false, err
	}
	value, ok = operations[c.kind].update(old, c.value)
	// The limit is a constant, because the setting can differ between replicas.
	if ok && len(value) <= DefaultMaxValue {
		return value, true, nil
	}
	*o = outcome{code: outcomeConflict, revision: current.revision, failed: refusedByUpdate}
	if ok {
		o.failed = refusedAsLong
	}
	return nil, false, nil
}

// currentValue returns a copy of the value that a key has before this command, or nil if it does not exist.
func (s *State) currentValue(key []byte, current keyVersion) ([]byte, error) {
	if current.revision == 0 {
		return nil, nil
	}
	for _, c := range slices.Backward(s.batch.changes) { // Pebble does not have this batch yet
		if bytes.Equal(c.Key, key) {
			return append([]byte{}, c.Value...), nil
		}
	}
	item, _, err := s.getStored(key, 0)
	return item.Value, err
}

// refusedError returns the error for an update that was refused for a reason.
func refusedError(kind commandKind, reason uint16) error {
	if reason == refusedAsLong {
		return fmt.Errorf("the new value is %w: the maximum is %d bytes", raft.ErrTooLarge, DefaultMaxValue)
	}
	return fmt.Errorf("%w: %s", ErrInvalid, operations[kind].refusal)
}
