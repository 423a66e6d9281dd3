package node

import (
	"errors"
	"fmt"

	"balsa/raft"
)

// Errors of a node, in addition to those of package raft. Each one tells the caller
// whether the request has taken effect.
var (
	// ErrDropped means that an entry of another leader replaced the proposed one, which
	// did not and will not take effect. It wraps [raft.ErrNoLeader].
	ErrDropped = fmt.Errorf("leadership was lost before the entry was replicated: %w", raft.ErrNoLeader)
	// ErrOutcomeUnknown means that the request may have taken effect, or may still do
	// so later. It does not mean that the request failed. A command that is sent again
	// may be applied twice, unless it is sent as the same request of a session.
	ErrOutcomeUnknown = errors.New("outcome unknown: the request may or may not take effect; " +
		"before you repeat it, read the state or, after a change of members, list the members")
	// ErrNoQuorum means that a linearizable read was not confirmed in time, because no
	// leader was known or the leader could not reach a majority.
	ErrNoQuorum = errors.New("no leader confirmed the read in time: check that a majority of the voters is running and connected")
	// ErrNotApplied means that a leader has confirmed a linearizable read, but that this node did not
	// apply the entries before it in time. It is wrapped with the reason.
	ErrNotApplied = errors.New("this node has not applied the latest writes in time; ask another node")
	// ErrLeftBehind means that this node cannot serve a linearizable read, because its disk
	// is full and it no longer receives new entries.
	ErrLeftBehind = errors.New("the disk of this node is full, so it lacks the latest writes: " +
		"ask another node, or free space on this one; a local read works, but may be stale")
	// ErrStopped means that this node is stopping or has stopped, and that the request
	// has had no effect.
	ErrStopped = errors.New("this node is stopping: nothing was done; ask another node")
)

// SpaceError means that a state machine has not tried to save its state, because the state would not fit on the
// disk. Unlike a failed write, that costs nothing to retry.
type SpaceError struct{ Err error }

func (e SpaceError) Error() string { return e.Err.Error() }
func (e SpaceError) Unwrap() error { return e.Err }

// MachineError is a failure of a [Machine], as opposed to one of the disk.
type MachineError struct{ Err error }

func (e MachineError) Error() string { return e.Err.Error() }
func (e MachineError) Unwrap() error { return e.Err }
