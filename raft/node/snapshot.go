package node

import (
	"context"
	"errors"

	"balsa/raft"
)

// SnapshotID identifies a snapshot. It is drawn at random when the snapshot is taken.
type SnapshotID [16]byte

// SnapshotOffer announces a snapshot to a follower.
type SnapshotOffer struct {
	ID SnapshotID
	// From offers the snapshot to To, as leader of Term.
	From, To raft.NodeID
	Term     raft.Term
	Snapshot raft.Snapshot
	// Size is the approximate total size of the chunks in bytes. It is used to show
	// progress.
	Size uint64
}

// Chunk is a part of a snapshot.
type Chunk struct {
	// Offset is the number of bytes of data in all earlier chunks.
	Offset uint64
	// Data has at most [MaxChunk] bytes. Only the state machine knows its format, and
	// only the state machine adds and verifies a checksum.
	Data []byte
	// Last marks the last chunk.
	Last bool
}

// MaxChunk limits the data of a chunk, in bytes. State machines should use chunks of
// about [ChunkSize] and exceed that only for data that cannot be divided.
const (
	MaxChunk  = 17 << 20
	ChunkSize = 256 << 10
)

// Position records how much of a snapshot has been received.
type Position struct {
	// Offset is the number of bytes of data received.
	Offset uint64
	// After tells the reader where to resume. Only the state machine knows its format.
	// It has at most [MaxPosition] bytes.
	After []byte
}

// MaxPosition limits Position.After, in bytes.
const MaxPosition = 8 << 10

// SnapshotSource is the reader of a snapshot of a state machine. Only one goroutine uses it at a
// time.
type SnapshotSource interface {
	// Snapshot returns the last entry that the snapshot contains, and the configuration
	// there.
	Snapshot() raft.Snapshot
	// Size estimates the total size of the chunks in bytes.
	Size() uint64
	// Seek makes Next return the chunk at a position that a writer of the same snapshot
	// has returned. The zero Position is the beginning.
	Seek(Position) error
	// Next returns the next chunk. Its data is valid until the next call.
	Next() (Chunk, error)
	Close() error
}

// SnapshotSink is the writer of a snapshot that is being received. Only one goroutine uses it at
// a time.
type SnapshotSink interface {
	// Position returns the position of the next chunk.
	Position() Position
	// Write stores the next chunk. A chunk that is damaged or not at the current
	// position is rejected with an error. After any error, including a full disk, the
	// position is unchanged. The writer does not keep the data after Write returns.
	Write(Chunk) error
	// Finish returns when the whole snapshot is on disk and ready to be installed.
	Finish() error
	// Discard deletes the received data.
	Discard() error
}

// ErrSnapshotRefused means that the receiver does not need the snapshot (any more): it
// already has the entries, follows a newer leader, or is receiving another snapshot.
var ErrSnapshotRefused = errors.New("node: the receiver does not need the snapshot")

// SnapshotReceiver receives snapshots from a transport; [Node] implements it. Each
// connection makes one call at a time, but several connections may call concurrently.
// When a leader reconnects, the transport ends the context of the old connection before
// the new one makes its first call. A call of the old connection that is still waiting
// then fails without any effect.
type SnapshotReceiver interface {
	// OfferSnapshot returns the position from which to send the snapshot, or
	// ErrSnapshotRefused. An accepted offer replaces the previous one.
	OfferSnapshot(ctx context.Context, offer SnapshotOffer) (Position, error)
	// SnapshotChunk stores the next chunk of the snapshot that was accepted last. For
	// any other snapshot it returns ErrSnapshotRefused. It does not keep the chunk's
	// data after it returns.
	SnapshotChunk(ctx context.Context, id SnapshotID, chunk Chunk) error
	// FinishSnapshot returns when the whole snapshot is on disk and was submitted to
	// the node, which then installs or discards it.
	FinishSnapshot(ctx context.Context, id SnapshotID) error
}

// SnapshotProgress reports the progress of a snapshot that is being sent or received.
type SnapshotProgress struct {
	// To is the receiving follower, and set only on the leader. From is the sending
	// leader, and set only on the follower.
	To, From raft.NodeID
	Snapshot raft.Snapshot
	// Offset is the number of bytes that the receiver has, of about Size.
	Offset, Size uint64
	// Err is set on the follower if it could not store the last chunk.
	Err error
}
