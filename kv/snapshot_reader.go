package kv

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
	"balsa/raft/node"
)

// Snapshot returns a consistent view of the replicated state as of the last applied
// entry. It flushes the store but copies nothing: the view keeps the files that it
// consists of, and their disk space, until it is closed. It fails if no entry has been
// applied yet.
func (s *State) Snapshot() (node.SnapshotSource, error) { return s.openSnapshotReader(s.takeSnapshot) }

// takeSnapshot flushes first, because only data in files can be kept cheaply. For data
// in memory, Pebble would have to keep every version of every key until the next flush.
//
// A plain Pebble snapshot is not sufficient. It does not keep files, so installing a
// snapshot from the leader would delete its data.
func (s *State) takeSnapshot() (*snapshotReader, error) {
	if err := s.flush(); err != nil {
		return nil, err
	}
	size, err := s.estimateSize()
	if err != nil {
		return nil, readError(err)
	}
	return s.newSnapshotReader(size, false)
}

// newSnapshotReader takes a snapshot without writing to the disk. It keeps the data in memory until the
// next flush.
func (s *State) newSnapshotReader(size uint64, forBackup bool) (*snapshotReader, error) {
	view := s.db.NewEventuallyFileOnlySnapshot([]pebble.KeyRange{replicatedKeys})
	snapshot, err := readAppliedState(view)
	if errors.Is(err, pebble.ErrNotFound) {
		err = errors.New("no configuration has been applied yet")
	}
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return &snapshotReader{state: s, snapshotView: view, snapshot: snapshot, size: size, forBackup: forBackup}, nil
}

// snapshotReader is a snapshot of the state that is read chunk by chunk. It keeps no iterator
// open between chunks, because an iterator would keep memtables in memory for as long
// as a slow receiver takes.
type snapshotReader struct {
	state        *State
	snapshotView *pebble.EventuallyFileOnlySnapshot
	snapshot     raft.Snapshot
	size         uint64
	forBackup    bool
	closed       bool

	// offset and after are the start of the next chunk, as in node.Position.
	offset uint64
	after  []byte
	chunk  []byte
}

var _ node.SnapshotSource = (*snapshotReader)(nil)

// Next returns the next chunk. The last one has the field Last set. It fails with
// [node.ErrStopped] after the state was closed, and with [ErrCorrupt] if a record is
// damaged, so that damage does not spread to other servers.
func (r *snapshotReader) Next() (node.Chunk, error) {
	if err := r.state.beginUse(); err != nil {
		return node.Chunk{}, err
	}
	defer r.state.inUse.RUnlock()
	if r.closed {
		return node.Chunk{}, errors.New("kv: the snapshot was closed")
	}
	last, err := r.fill()
	if report := r.state.onSnapshotDamage; report != nil && errors.Is(err, ErrCorrupt) {
		report(err)
	}
	if err != nil {
		return node.Chunk{}, fmt.Errorf("kv: reading the snapshot: %w", err)
	}
	finishChunk(r.chunk, r.offset)
	c := node.Chunk{Offset: r.offset, Data: r.chunk, Last: last}
	r.offset += uint64(len(r.chunk))
	return c, nil
}

// fill adds records to the chunk until the next one would make it too large, and
// reports whether there are no more.
func (r *snapshotReader) fill() (last bool, err error) {
	options := pebble.IterOptions{LowerBound: replicatedKeys.Start, UpperBound: replicatedKeys.End}
	if len(r.after) > 0 {
		options.LowerBound = slices.Concat(r.after, []byte{0})
	}
	iter, err := r.snapshotView.NewIter(&options)
	if err != nil {
		return false, readError(err)
	}
	r.chunk = beginChunk(r.chunk)
	more := iter.First()
	for ; more && err == nil; more = iter.Next() {
		// A large value is loaded only for the chunk that has room for it.
		key, value := iter.Key(), iter.LazyValue()
		if len(r.chunk) > chunkHeader && len(r.chunk)+recordHeader+len(key)+value.Len() > r.state.chunkBytes {
			break
		}
		record, readErr := recordAt(iter)
		_, err = verifyChecksum(key, record)
		err = cmp.Or(readErr, err)
		// A restore rejects the record closeWorkKey, and does not need it: it ends all sessions.
		if !r.forBackup || !bytes.Equal(key, closeWorkKey) {
			r.chunk = appendRecord(r.chunk, key, record)
		}
		r.after = append(r.after[:0], key...)
	}
	return !more, cmp.Or(err, readError(iter.Close()))
}

// openSnapshotReader takes a snapshot with the given function, and records that it is open.
func (s *State) openSnapshotReader(take func() (*snapshotReader, error)) (node.SnapshotSource, error) {
	if err := s.beginUse(); err != nil {
		return nil, err
	}
	defer s.inUse.RUnlock()
	r, err := take()
	if err != nil {
		return nil, fmt.Errorf("kv: cannot take a snapshot: %w", err)
	}
	s.mu.Lock()
	s.snapshotReaders[r] = struct{}{}
	s.mu.Unlock()
	return r, nil
}

// estimateSize returns the size of all records in files. It includes old versions that
// have not been compacted yet, but no entries applied since the flush.
func (s *State) estimateSize() (uint64, error) {
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return 0, err
	}
	var size uint64
	for _, level := range levels {
		for _, table := range level {
			size += table.Properties.RawKeySize + table.Properties.RawValueSize
		}
	}
	return size, nil
}

func (r *snapshotReader) Snapshot() raft.Snapshot { return r.snapshot }

func (r *snapshotReader) Size() uint64 { return r.size }

// Seek makes Next continue after the key in p. Where a chunk ends depends only on where
// it begins, so the chunks that follow are the same as without an interruption.
func (r *snapshotReader) Seek(p node.Position) error {
	if (p.Offset == 0) != (len(p.After) == 0) || len(p.After) > node.MaxPosition ||
		p.Offset > 0 && bytes.Compare(p.After, replicatedKeys.Start) < 0 {
		return fmt.Errorf("kv: invalid snapshot position: offset %d after key %.80q", p.Offset, p.After)
	}
	r.offset = p.Offset
	r.after = append(r.after[:0], p.After...)
	return nil
}

// Close releases the files of the snapshot. Calling it again does nothing.
func (r *snapshotReader) Close() error {
	s := r.state
	s.inUse.RLock()
	defer s.inUse.RUnlock()
	r.closed = true
	if s.closed {
		return nil // State.Close has closed the view, too
	}
	s.mu.Lock()
	_, open := s.snapshotReaders[r]
	delete(s.snapshotReaders, r)
	s.mu.Unlock()
	if !open {
		return nil
	}
	return r.snapshotView.Close()
}
