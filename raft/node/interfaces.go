package node

import (
	"context"
	"encoding"

	"balsa/raft"
)

// LogStore keeps the log, the hard state and the log's tail marker (see
// raft/recovering.go) on stable storage. The log writer calls Save and Compact, and
// any goroutine may call Entries at the same time.
type LogStore interface {
	// State returns what is stored. It is called once, before the other methods, and
	// must be fast even if the log is long.
	State() (raft.HardState, raft.LogState, error)
	// Save applies all the writes to the stored log, in order, as one atomic operation. It
	// returns when they are durable, in the log and in the marker: see [raft.Write].
	// After an error the state of the disk is unknown: a failed fsync may have dropped
	// the data and cleared the error. The node then stops and never calls Save again.
	Save(writes []raft.Write) error
	// Entries returns stored entries, beginning with index first and not beyond last:
	// at least one, and more as long as they fit into maxBytes of encoded size. It
	// verifies the checksum of each entry and that the indexes are contiguous. If the
	// log does not hold entry first, for example because it was compacted, the result
	// is empty and the error nil.
	Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error)
	// Size estimates the bytes of the entries from first to last without reading them.
	// The node calls it before the first Save.
	Size(first, last raft.Index) (uint64, error)
	// Compact removes the stored entries up to and including last. The log writer calls
	// it between two calls of Save, and only for entries whose effects the state
	// machine has on disk. It need not be durable when it returns: after a crash, the
	// entries may be back.
	Compact(last raft.EntryID) error
}

// Transport carries messages to other nodes. It may lose, delay, duplicate and reorder
// messages, but must not change them.
type Transport interface {
	// Send queues messages without blocking. Messages that do not fit into the queue of
	// their receiver are dropped.
	Send(messages []raft.Message)
	// SendSnapshot offers a snapshot to offer.To. If the receiver accepts it,
	// SendSnapshot sends the chunks, beginning at the position that the receiver asks
	// for, and returns nil when the receiver has the complete snapshot on disk. Each
	// receiver has its own goroutine that calls SendSnapshot. On that goroutine,
	// SendSnapshot calls sent, if not nil, with each offset that the receiver has
	// acknowledged.
	//
	// It returns ErrSnapshotRefused if the receiver does not need the snapshot (any
	// more). After any other error, such as a broken connection, the caller may repeat
	// the same offer, and sending resumes where it stopped. After ctx has ended,
	// the next call for the same receiver may begin before this one has returned.
	SendSnapshot(ctx context.Context, offer SnapshotOffer, reader SnapshotSource, sent func(offset uint64)) error
}

// StateMachine is the replicated state machine. One goroutine, the applier, calls Apply
// and Install. AppliedState is called before the applier starts. Any goroutine may call
// the other methods at any time.
type StateMachine interface {
	// AppliedState returns the last applied entry and the configuration at that entry,
	// or the zero value if the state machine is empty. installed reports whether the
	// state is exactly an installed snapshot, with no entry applied since.
	AppliedState() (state raft.Snapshot, installed bool, err error)
	// Apply applies entries that directly follow the ones applied before. It returns
	// one result for each entry, which the node passes to the proposer. Entries of
	// every kind arrive; those that are not commands only advance the applied index. A
	// command that fails is a result, not an error: an error means that the state
	// machine cannot continue, and the node stops.
	Apply(entries []raft.Entry) ([]any, error)

	// FlushedIndex returns an index up to which all effects are on disk. The log may be
	// compacted up to this index, but not further.
	FlushedIndex() (raft.Index, error)
	// Flush returns when everything that was applied before the call is on disk.
	Flush() error

	// Snapshot returns a snapshot of the state after the last applied entry. Entries
	// that are applied later do not change it.
	Snapshot() (SnapshotSource, error)
	// Receive prepares to receive a snapshot. If a part of the same snapshot (the same
	// ID) is stored from before a broken connection or a restart, receiving resumes
	// after it. Receive deletes any other snapshot that was received but not installed.
	// On a full disk, the node calls it with the zero offer for that effect alone.
	// Only one writer is in use at a time: Receive invalidates the previous one.
	Receive(offer SnapshotOffer) (SnapshotSink, error)
	// Install replaces the state with a snapshot that was received completely:
	// atomically, and durably when it returns. The writer must not be used again. An
	// error means that the state machine cannot continue, and the node stops.
	Install(writer SnapshotSink) error
}

// Machine is a state machine whose state fits into memory. Its methods are never called at the same
// time. There are three rules:
//
//   - Apply is deterministic and accepts any bytes. Its effect and its result depend only on the state
//     and the command: not on a clock, on random numbers or on the order of a map. If it panics, the
//     node stops, and so does every other node that applies the command.
//   - UnmarshalBinary replaces the whole state with one that MarshalBinary has returned.
//   - Reads and writes wait during MarshalBinary. So a large state should implement [StateMachine].
//
// The methods may keep and change the slices that they receive and return.
type Machine interface {
	Apply(command []byte) (result []byte)
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// Proposer is the part of a node that a replicated service needs.
type Proposer interface {
	// Leader returns the leader that this node follows, itself if it leads, or
	// raft.None. It does not block, and the result may be outdated.
	Leader() raft.NodeID
	// CheckRoom returns nil if ProposeAll may be called with a command that adds data. Other
	// commands are always allowed. The error is raft.ErrNoRoom if the disks of too many
	// nodes are full, or raft.ErrTransferring. It does not block.
	CheckRoom() error
	// ProposeAll replicates commands and returns their outcomes, in the same order, after
	// they were applied on this node. The commands are independent: some may fail while
	// others take effect. In the log, they are in the given order. The error of an outcome
	// is one of these:
	//
	//   - raft.ErrNoLeader: nothing was appended. A *raft.NotLeaderError names the
	//     leader, if known
	//   - raft.ErrBusy: nothing was appended because a queue is full; try again later
	//   - raft.ErrTooLarge: nothing was appended
	//   - raft.ErrNoRoom: nothing was appended, because the disk is completely full
	//   - ErrDropped: an entry of another leader replaced this one; the command did not
	//     and will not take effect
	//   - ErrOutcomeUnknown: the context ended or the node stopped after the command
	//     was accepted; it may or may not take effect
	//   - ErrStopped: the node had stopped before anything was appended
	ProposeAll(ctx context.Context, commands [][]byte) []Outcome
	// Abandoned returns the number and the total size of the commands that are still
	// waiting in the log, although their calls of ProposeAll have returned. It does not
	// block.
	Abandoned() (commands, bytes int)
	// ReadIndex returns when this node's state machine contains every write that was
	// acknowledged anywhere in the cluster before the call (thesis 6.4). A read of the
	// local state is then linearizable. It works on every member, not only on the
	// leader. It fails with ErrNoQuorum if the context ends first, with raft.ErrBusy,
	// with ErrLeftBehind, or with ErrStopped. If the context ends after a leader has confirmed the
	// read, the error matches ErrNotApplied, too.
	ReadIndex(ctx context.Context) (raft.Index, error)
}

// Outcome is the outcome of a proposed command: the result of the state machine, or an error.
type Outcome struct {
	Result any
	Err    error
}
