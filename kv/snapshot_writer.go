package kv

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft/node"
)

// snapshotWriter writes the chunks of an incoming snapshot into tables that Pebble can adopt
// without copying. The exported methods lock the receiver's mutex; the unexported ones
// expect the caller to hold it.
type snapshotWriter struct {
	r *receiver
	// progress is what has arrived. While a table is being written, position is ahead
	// of the progress file on disk.
	progress
	size uint64
	// due are the keys of the records that describe the snapshot and have not arrived
	// yet, in ascending order.
	due [][]byte
	// complete reports whether the last chunk has arrived.
	complete bool
	table    *sstable.Writer
}

var _ node.SnapshotSink = (*snapshotWriter)(nil)

// Write stores the next chunk. It changes nothing if the chunk is damaged or at the
// wrong position, or if there is too little disk space. After a disk error, it deletes
// everything received so far, which also frees space, and the sender can start again.
func (w *snapshotWriter) Write(c node.Chunk) error {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	if err := w.checkUsable(); err != nil {
		return err
	}
	if c.Offset != w.position.Offset {
		return fmt.Errorf("kv: received the snapshot chunk at offset %d, want the one at %d", c.Offset, w.position.Offset)
	}
	records, err := verifyChunk(c)
	if err != nil {
		return fmt.Errorf("kv: %w", err)
	}
	last, due, err := w.checkChunk(records)
	if err == nil && last == nil && !c.Last {
		err = fmt.Errorf("%w: it has an empty chunk before the last one", errDamaged)
	}
	if err != nil {
		return fmt.Errorf("kv: %w", err)
	}
	if last != nil {
		if err := w.store(records); err != nil {
			return err
		}
		w.position.After = bytes.Clone(last)
	}
	w.position.Offset += uint64(len(c.Data))
	w.due, w.complete = due, c.Last
	if w.table != nil && (w.table.Raw().EstimatedSize() >= w.r.tableBytes || len(c.Data) >= largeChunk) {
		if err := w.finishTable(); err != nil {
			return w.fail(err)
		}
	}
	return nil
}

// store writes the records of a checked chunk into a table.
func (w *snapshotWriter) store(records chunkReader) error {
	if err := w.beginTable(); err != nil {
		return err
	}
	for {
		key, record, err := records.next()
		if err == nil && key == nil {
			return nil
		}
		if err := errors.Join(err, w.table.Set(key, record)); err != nil {
			return w.fail(err)
		}
	}
}

// Finish returns when the whole snapshot is on disk. If the contents do not match the
// description, it fails with an error that wraps [ErrCorrupt].
func (w *snapshotWriter) Finish() error {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	if err := w.checkUsable(); err != nil {
		return err
	}
	if !w.complete {
		return fmt.Errorf("kv: the snapshot is incomplete: the chunk at offset %d is missing", w.position.Offset)
	}
	if len(w.due) > 0 {
		return w.fail(fmt.Errorf("%w: it has no record %q", errDamaged, w.due[0]))
	}
	if w.table != nil {
		if err := w.finishTable(); err != nil {
			return w.fail(err)
		}
	}
	return nil
}

// beginTable creates a table unless one is open. The first table starts with the
// records that are this server's own.
func (w *snapshotWriter) beginTable() error {
	if w.table != nil {
		return nil
	}
	if err := w.checkFreeSpace(); err != nil {
		return err
	}
	f, err := w.r.fs.Create(w.r.path(w.tableName(len(w.tables))), vfs.WriteCategoryUnspecified)
	if err != nil {
		return w.fail(err)
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: syncInterval})
	w.table = sstable.NewWriter(objstorageprovider.NewFileWritable(f), w.r.writerOptions)
	if len(w.tables) > 0 {
		return nil
	}
	installed := make([]byte, entryIDSize)
	encodeEntryID(installed, installedKey, w.snapshot.Last)
	if err := errors.Join(
		w.table.Set(identityKey, encodeIdentity(w.r.identity)),
		w.table.Set(installedKey, installed),
	); err != nil {
		return w.fail(err)
	}
	return nil
}

// finishTable closes the open table, and makes it and the updated progress file
// durable.
func (w *snapshotWriter) finishTable() error {
	table := w.table
	w.table = nil
	if err := table.Close(); err != nil {
		return err
	}
	metadata, err := table.Metadata()
	if err != nil {
		return err
	}
	w.tables = append(w.tables, metadata.Size)
	return w.r.writeProgress(w.progress)
}

const (
	// tableBytes is the approximate size at which a table is finished and the next one
	// begun, in bytes. After a restart, at most this much must be sent again.
	tableBytes = 32 << 20
	// largeChunk is the size of a chunk that also ends its table, in bytes. Pebble's writer
	// would keep several copies of a large value, and make more for the next one.
	largeChunk = 4 << 20
	// minFreeSpace is the disk space that a snapshot leaves for the state and the log,
	// in bytes. The snapshot can wait until an operator frees space; they cannot.
	minFreeSpace = 64 << 20
	// syncInterval is the number of bytes after which a table's data is synced in the
	// background. One large sync at the end would delay the small syncs of the log.
	syncInterval = 512 << 10
)

// newSnapshotWriter returns a writer that resumes at p. The tables of p must contain everything
// before its position.
func newSnapshotWriter(r *receiver, p progress, size uint64) *snapshotWriter {
	w := &snapshotWriter{r: r, progress: p, size: size}
	for _, key := range [][]byte{appliedKey, configurationKey} {
		if bytes.Compare(key, p.position.After) > 0 {
			w.due = append(w.due, key)
		}
	}
	return w
}

// Position returns where the next chunk must begin. After a disk error, that is the
// zero position again.
func (w *snapshotWriter) Position() node.Position {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	return node.Position{Offset: w.position.Offset, After: bytes.Clone(w.position.After)}
}

// abandonTable closes the open table without finishing it. The caller deletes its file.
func (w *snapshotWriter) abandonTable() {
	if w.table != nil {
		w.table.Close() // the file is deleted, so errors do not matter
		w.table = nil
	}
}

// fail deletes everything that was received, so that the sender starts again, and
// returns the cause with more context.
func (w *snapshotWriter) fail(cause error) error {
	w.abandonTable()
	err := w.r.clear() // if this fails, Receive tries again
	*w = *newSnapshotWriter(w.r, progress{id: w.id, snapshot: w.snapshot}, w.size)
	return fmt.Errorf("kv: receiving a snapshot into %s failed and must start again: %w", w.r.dir, errors.Join(cause, err))
}

// finished reports whether Finish has succeeded.
func (w *snapshotWriter) finished() bool { return w.complete && w.table == nil && len(w.due) == 0 }

// paths returns the paths of the tables.
func (w *snapshotWriter) paths() []string {
	var paths []string
	for i := range w.tables {
		paths = append(paths, w.r.path(w.tableName(i)))
	}
	return slices.Clip(paths)
}

// Discard deletes the received data. It does nothing if it was called before, or if
// another snapshot has replaced this one.
func (w *snapshotWriter) Discard() error {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	if w.checkUsable() != nil {
		return nil
	}
	w.abandonTable()
	w.r.writer = nil
	return w.r.fs.RemoveAll(w.r.dir)
}
