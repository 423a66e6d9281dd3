package kv

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// StateVersion says which kinds of commands the log may contain, and what their effect is. A node
// stops at a command that it does not know, and would diverge at one whose effect has changed. So
// both must wait until every member runs a program that knows them.
// The leader then raises the version in the replicated state ([Store.RaiseVersion]). Until
// that entry is applied, new commands are refused, and a downgrade is possible.
//
// Example: node 3 of a cluster is upgraded last. Until then, its state has version 1, and
// POST /api/txn fails with unsupported-command. A second after the upgrade, it succeeds. From
// then on, a node with the old program cannot join.
//
// old_versions.go has the effects that commands had in earlier versions.
type StateVersion uint32

const (
	// firstVersion is the version of a state without a record of its version.
	firstVersion StateVersion = 1
	// versionTransactions adds transactions and keys that expire.
	versionTransactions StateVersion = 2
	// versionUnusedSessions changes which session a new one pushes out: see toEvict. It also
	// adds sessions that record their client.
	versionUnusedSessions StateVersion = 3
	// versionFairDeletion changes when the keys of a session that has ended are deleted: see
	// deletion.go and overdue.go.
	versionFairDeletion StateVersion = 4
	// versionKeptSession leaves a key with its session after a write that names none: see nextVersion.
	versionKeptSession StateVersion = 5
)

// NewestVersion is the highest version that this program knows. A line in [operations] can add one.
var NewestVersion = func() StateVersion {
	newest := versionKeptSession
	for _, op := range operations {
		newest = max(newest, op.version)
	}
	return newest
}()

// errOldProgram means that the state has a version that this program does not know.
var errOldProgram = errors.New("this version of balsa is too old for that: install a newer one and start this node again; no data is lost")

// version returns the state version that commands of this kind need.
func (k commandKind) version() StateVersion {
	switch {
	case k.writes():
		return operations[k].version
	case k == commandOpenFor:
		return versionUnusedSessions
	case k > commandRaiseVersion:
		return versionTransactions
	}
	return firstVersion
}

// raising is the content of commandRaiseVersion.
type raising struct {
	to StateVersion
	// configuration is the index of the configuration whose members all know the version.
	configuration raft.Index
}

// raiseVersion raises the state version, unless the configuration has changed since the leader
// asked all members: the new one may include a server with an older program.
func (s *State) raiseVersion(batch *pebble.Batch, i raft.Index, r raising, o *outcome) error { // rule:version.members balsa
	latest := s.batch.configuration
	if latest == 0 {
		state, err := readAppliedState(s.db)
		if err != nil {
			return err
		}
		latest = state.Configuration.Index
	}
	if latest != r.configuration {
		*o = outcome{code: outcomeConflict, revision: latest}
		return nil
	}
	if r.to > s.newest {
		return fmt.Errorf("entry %d raises the state to version %d: %w", i, r.to, errOldProgram)
	}
	s.sessions.raise(r.to)
	*o = outcome{code: outcomeApplied, revision: i}
	return batch.Set(versionKey, encodeVersion(s.sessions.version), nil)
}

// Version returns the version of the local state.
func (s *State) Version() (StateVersion, error) {
	if err := s.beginUse(); err != nil {
		return 0, err
	}
	defer s.inUse.RUnlock()
	return readVersion(s.db)
}

// checkVersion returns an error if the state has a version that this node does not know: its
// records may have a meaning that this program would ignore.
func (s *State) checkVersion(from pebble.Reader) error {
	version, err := readVersion(from)
	if err == nil && version > s.newest {
		return fmt.Errorf("the state has version %d: %w", version, errOldProgram)
	}
	return err
}

func readVersion(from pebble.Reader) (StateVersion, error) {
	record, err := read(from, versionKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return firstVersion, nil
	}
	if err != nil {
		return 0, err
	}
	return decodeVersion(record)
}

func encodeVersion(v StateVersion) []byte {
	record := binary.LittleEndian.AppendUint32(make([]byte, checksumSize), uint32(v))
	appendChecksum(versionKey, record)
	return record
}

func decodeVersion(record []byte) (StateVersion, error) {
	payload, err := verifyChecksum(versionKey, record)
	if err != nil {
		return 0, err
	}
	if len(payload) != 4 {
		return 0, fmt.Errorf("%w (record %q has %d bytes)", ErrCorrupt, versionKey, len(record))
	}
	return StateVersion(binary.LittleEndian.Uint32(payload)), nil
}

// versionRise tells a store whether the state version may be about to rise.
type versionRise struct {
	// calls counts the calls of RaiseVersion in progress.
	calls atomic.Int32
	// firstMiss returns the time at which a command first had to wait for the version.
	firstMiss func() time.Time
}

// RaiseVersion raises the version of the replicated state, if this node is the leader. Every
// member of the configuration with the given index must know the version. If there is a later
// configuration by now, RaiseVersion changes nothing and returns a [*ConflictError].
func (s *Store) RaiseVersion(ctx context.Context, to StateVersion, configuration raft.Index) error {
	s.rise.calls.Add(1)
	defer s.rise.calls.Add(-1)
	raise := newSubmission(command{kind: commandRaiseVersion, raising: raising{to: to, configuration: configuration}})
	s.propose(ctx, []*submission{raise})
	_, err := raise.result()
	return err
}

// versionWait is how long a command waits until the state has the version that it needs. The leader
// of a new cluster raises the version a moment after its election, and the first clients may have
// been waiting for it.
const versionWait = time.Second

// awaitVersion returns nil if the log may contain commands that need this state version. Otherwise,
// it returns [ErrUnknownCommand], or [raft.ErrNoLeader] if this node cannot tell: after a restart,
// its state may be older than the log, a follower may be behind, and a new leader may not have had
// the time to raise the version.
func (s *Store) awaitVersion(ctx context.Context, needed StateVersion) error {
	if needed <= max(firstVersion, StateVersion(s.state.version.Load())) {
		return nil
	}
	// The leader asks each member over a new connection, perhaps twice.
	wait := versionWait + 8*s.forwarder.RoundTrip()
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var missedSince time.Time
	for waited := false; ; {
		raising := s.rise.calls.Load() > 0
		applied, _ := s.state.Applied()
		version, err := s.state.Version()
		switch {
		case err != nil:
			return raft.ErrNoLeader
		case version >= needed:
			s.state.version.Store(uint32(version)) // to read it for each command takes a fifth of the CPU time
			return nil
		case missedSince.IsZero():
			if _, err := s.proposer.ReadIndex(waiting); err != nil {
				return raft.ErrNoLeader
			}
			missedSince = s.rise.firstMiss()
		case !waited:
			waited = s.state.awaitApplied(waiting, applied.Index+1) != nil
		case raising, ctx.Err() != nil && time.Since(missedSince) < wait:
			return raft.ErrNoLeader
		default:
			return ErrUnknownCommand
		}
	}
}
