package kv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
	"uuid"

	"balsa/kv/backup"
	"balsa/raft"
	"balsa/raft/node"
)

// errBackupRunning has the type of [raft.ErrBusy], so that callers need not distinguish
// the two.
var errBackupRunning = fmt.Errorf("this node is already sending a backup: wait until it is complete, or use another node (%w)", raft.ErrBusy)

// Backup is a snapshot of the state that has not been written to a file yet. Until it
// is closed, it keeps the files that it consists of, and their disk space.
type Backup struct {
	header backup.Header
	reader node.SnapshotSource
	slots  chan struct{}
}

// Backup takes a snapshot that contains every write that was acknowledged before the
// call. It works on any node. The caller must close it soon, because a node has only
// one at a time. program is the version of the program.
//
// It fails with [raft.ErrBusy] if there is another one, with [node.ErrNoQuorum] if no
// leader confirms the read before ctx ends, and with [ErrFailed] or [node.ErrStopped].
func (s *Store) Backup(ctx context.Context, program string) (*Backup, error) {
	return s.backup(program, func() error { return s.readIndex(ctx) })
}

// StaleBackup is like [Store.Backup], but needs no leader. It contains the local state, which
// may lack the latest writes. It fails with [ErrIncomplete] if this node has no state yet.
func (s *Store) StaleBackup(program string) (*Backup, error) {
	return s.backup(program, s.state.checkComplete)
}

// backup takes a backup if ready succeeds.
func (s *Store) backup(program string, ready func() error) (*Backup, error) {
	select {
	case s.backups <- struct{}{}:
	default:
		return nil, errBackupRunning
	}
	b, err := s.takeBackup(program, ready)
	if err != nil {
		<-s.backups
		return nil, err
	}
	return b, nil
}

func (s *Store) takeBackup(program string, ready func() error) (*Backup, error) {
	if err := ready(); err != nil {
		return nil, err
	}
	// Do not flush: a backup is needed most when the disk accepts no more writes.
	take := func() (*snapshotReader, error) { return s.state.newSnapshotReader(0, true) }
	reader, err := s.state.openSnapshotReader(take)
	if err != nil {
		return nil, err
	}
	return &Backup{reader: reader, slots: s.backups, header: backup.Header{
		Cluster:  uuid.UUID(s.state.identity.Cluster).String(),
		Revision: uint64(reader.Snapshot().Last.Index),
		Time:     time.Now().UTC().Truncate(time.Second),
		Program:  program,
	}}, nil
}

// Header describes the backup.
func (b *Backup) Header() backup.Header { return b.header }

// Write writes the whole backup, with one chunk in memory at a time. After an error,
// the file is unusable. Call it only once.
func (b *Backup) Write(w io.Writer) error {
	file, err := backup.NewWriter(w, b.header)
	for last := false; err == nil && !last; {
		var c node.Chunk
		if c, err = b.reader.Next(); err == nil {
			err, last = file.WriteChunk(c.Data), c.Last
		}
	}
	if err != nil {
		return err
	}
	return file.Finish()
}

// Close releases the snapshot. Call it only once.
func (b *Backup) Close() error {
	defer func() { <-b.slots }()
	return b.reader.Close()
}

// readBackup calls visit for each chunk of a backup. The last one is always empty, and
// visit gets it only after the whole file was verified.
func readBackup(file io.Reader, visit func(node.Chunk) error) (backup.Header, error) {
	r, err := backup.NewReader(file)
	if err != nil {
		return backup.Header{}, err
	}
	for offset := uint64(0); ; {
		data, err := r.Next()
		last := errors.Is(err, io.EOF)
		if last {
			data = beginChunk(nil)
			finishChunk(data, offset)
		} else if err != nil {
			return r.Header, err
		}
		if err := visit(node.Chunk{Offset: offset, Data: data, Last: last}); err != nil || last {
			return r.Header, err
		}
		offset += uint64(len(data))
	}
}
