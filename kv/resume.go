package kv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// Resuming an incoming snapshot after a restart of the receiver.

// removeStale checks the files that were received before a restart. It keeps only the
// complete tables of a snapshot that is newer than the applied state.
func (r *receiver) removeStale(applied raft.Index) {
	names, err := r.fs.List(r.dir)
	if err != nil || len(names) == 0 {
		return
	}
	p, err := r.readProgress()
	if err != nil || p.snapshot.Last.Index <= applied {
		r.remove()
		return
	}
	keep := []string{progressFile}
	for i := range p.tables {
		keep = append(keep, p.tableName(i))
	}
	for _, name := range names {
		if !slices.Contains(keep, name) {
			err = errors.Join(err, r.fs.RemoveAll(r.path(name)))
		}
	}
	if err != nil {
		r.log.Warn("cannot delete old files of an incoming snapshot", "directory", r.dir, "error", err)
	}
	r.resumable = &p
}

// close stops receiving. The received data stays on disk, so that the sender can
// resume after a restart.
func (r *receiver) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	r.closed = true
	if r.writer == nil || r.writer.table == nil {
		return
	}
	if err := r.writer.finishTable(); err != nil {
		r.log.Warn("cannot save the received part of a snapshot; it will be sent again", "error", r.writer.fail(err))
	}
}

// writeProgress atomically replaces the progress file, and makes the names of the
// tables durable.
func (r *receiver) writeProgress(p progress) error {
	if err := r.writeFile(r.path(progressNew), p.encode()); err != nil {
		return err
	}
	return errors.Join(r.fs.Rename(r.path(progressNew), r.path(progressFile)), r.syncDir(r.dir))
}

func (r *receiver) writeFile(path string, data []byte) error {
	f, err := r.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}

// readProgress returns the contents of the progress file, after checking that they are
// intact and that the listed tables exist and have the right size.
func (r *receiver) readProgress() (progress, error) {
	f, err := r.fs.Open(r.path(progressFile))
	if err != nil {
		return progress{}, err
	}
	data, err := io.ReadAll(io.LimitReader(f, maxProgress+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return progress{}, err
	}
	p, err := decodeProgress(data)
	if err != nil {
		return progress{}, err
	}
	for i, length := range p.tables {
		info, err := r.fs.Stat(r.path(p.tableName(i)))
		if err != nil {
			return progress{}, err
		}
		if uint64(info.Size()) != length {
			return progress{}, fmt.Errorf("%w: %s has %d bytes, not %d", errProgress, info.Name(), info.Size(), length)
		}
	}
	return p, nil
}

// check verifies the checksums of all blocks in the tables: they may have been damaged
// since they were written.
func (r *receiver) check(p progress) error {
	for i := range p.tables {
		if err := r.checkTable(r.path(p.tableName(i))); err != nil {
			return err
		}
	}
	return nil
}

func (r *receiver) checkTable(path string) error {
	f, err := r.fs.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	table, err := sstable.NewReader(context.Background(), readable, r.readerOptions)
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(table.ValidateBlockChecksums(), table.Close())
}
