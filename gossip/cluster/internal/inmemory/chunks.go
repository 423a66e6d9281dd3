package inmemory

import (
	"encoding/binary"
	"errors"
	"fmt"

	"balsa/raft"
	"balsa/raft/node"
)

// A [State] sends the content of the file that the receiver will have. Each chunk is a part of
// it and the CRC-32 of that part. Position.After is the length of the received content, in 8 bytes.

// snapshotReader is the [node.SnapshotSource] of a [State].
type snapshotReader struct {
	snapshot raft.Snapshot
	data     []byte
	// sent counts the bytes of data, and offset those of the chunks.
	sent, offset uint64
	chunk        []byte // reused
}

func (s *snapshotReader) Snapshot() raft.Snapshot { return s.snapshot }
func (s *snapshotReader) Size() uint64            { return uint64(len(s.data)) }
func (s *snapshotReader) Close() error            { return nil }

func (s *snapshotReader) Seek(p node.Position) error {
	var sent uint64
	if len(p.After) == 8 {
		sent = binary.LittleEndian.Uint64(p.After)
	}
	if sent > min(s.Size(), p.Offset) || sent == 0 && p.Offset != 0 {
		return fmt.Errorf("offset %d is no position in the snapshot", p.Offset)
	}
	s.sent, s.offset = sent, p.Offset
	return nil
}

func (s *snapshotReader) Next() (node.Chunk, error) {
	end := min(s.sent+node.ChunkSize, s.Size())
	s.chunk = appendChecksum(append(s.chunk[:0], s.data[s.sent:end]...))
	chunk := node.Chunk{Offset: s.offset, Data: s.chunk, Last: end == s.Size()}
	s.sent, s.offset = end, s.offset+uint64(len(s.chunk))
	return chunk, nil
}

// snapshotWriter is the [node.SnapshotSink] of a [State]. Only the valid one may use the files.
type snapshotWriter struct {
	state    *State
	offer    node.SnapshotOffer
	data     []byte
	offset   uint64
	finished bool
}

// use calls f, unless the writer is no longer valid.
func (s *snapshotWriter) use(f func() error) error {
	s.state.disk.Lock()
	defer s.state.disk.Unlock()
	if s.state.receiving != s {
		return errors.New("the snapshot is no longer being received")
	}
	return f()
}

func (s *snapshotWriter) Position() node.Position {
	return node.Position{Offset: s.offset, After: binary.LittleEndian.AppendUint64(nil, uint64(len(s.data)))}
}

func (s *snapshotWriter) Write(c node.Chunk) error {
	return s.use(func() error {
		part, ok := cutChecksum(c.Data)
		switch {
		case s.finished || c.Offset != s.offset:
			return fmt.Errorf("unexpected chunk at offset %d, after %d bytes", c.Offset, s.offset)
		case !ok:
			return fmt.Errorf("%w: the checksum of the chunk at offset %d does not match", raft.ErrCorrupt, c.Offset)
		case len(part) == 0:
			// The leader has resumed at the end, because Finish has failed. If this counted as progress,
			// the leader would never give up, and would keep its log for good.
			return nil
		}
		s.data, s.offset = append(s.data, part...), s.offset+uint64(len(c.Data))
		return nil
	})
}

func (s *snapshotWriter) Finish() error {
	return s.use(func() error {
		content, err := decodeSnapshotContent(s.data)
		if err != nil {
			return err
		}
		if content.snapshot.Last != s.offer.Snapshot.Last {
			return fmt.Errorf("the snapshot ends with %s, but its offer with %s", content.snapshot.Last, s.offer.Snapshot.Last)
		}
		err = s.state.writeSnapshot(receiveSuffix, s.data)
		s.finished = err == nil
		return err
	})
}

func (s *snapshotWriter) Discard() error {
	return s.use(func() error {
		s.state.receiving = nil
		_ = s.state.claimSpace(s.state.refused.bytes)
		return s.state.file.remove(receiveSuffix)
	})
}
