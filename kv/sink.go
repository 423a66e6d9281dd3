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

// sink writes the chunks of an incoming snapshot into tables that Pebble can adopt
// without copying. The exported methods lock the receiver's mutex; the unexported ones
// expect the caller to hold it.
type sink struct {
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

var _ node.SnapshotSink = (*sink)(nil)

// Write stores the next chunk. It changes nothing if the chunk is damaged or at the
// wrong position, or if there is too little disk space. After a disk error, it deletes
// everything received so far, which also frees space, and the transfer can start again.
func (k *sink) Write(c node.Chunk) error {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	if err := k.checkUsable(); err != nil {
		return err
	}
	if c.Offset != k.position.Offset {
		return fmt.Errorf("kv: received the snapshot chunk at offset %d, want the one at %d", c.Offset, k.position.Offset)
	}
	records, err := verifyChunk(c)
	if err != nil {
		return fmt.Errorf("kv: %w", err)
	}
	last, due, err := k.checkChunk(records)
	if err == nil && last == nil && !c.Last {
		err = fmt.Errorf("%w: it has an empty chunk before the last one", errDamaged)
	}
	if err != nil {
		return fmt.Errorf("kv: %w", err)
	}
	if last != nil {
		if err := k.store(records); err != nil {
			return err
		}
		k.position.After = bytes.Clone(last)
	}
	k.position.Offset += uint64(len(c.Data))
	k.due, k.complete = due, c.Last
	if k.table != nil && (k.table.Raw().EstimatedSize() >= k.r.tableBytes || len(c.Data) >= largeChunk) {
		if err := k.finishTable(); err != nil {
			return k.fail(err)
		}
	}
	return nil
}

// store writes the records of a checked chunk into a table.
func (k *sink) store(records chunkReader) error {
	if err := k.beginTable(); err != nil {
		return err
	}
	for {
		key, record, err := records.next()
		if err == nil && key == nil {
			return nil
		}
		if err := errors.Join(err, k.table.Set(key, record)); err != nil {
			return k.fail(err)
		}
	}
}

// Finish returns when the whole snapshot is on disk. If the contents do not match the
// description, it fails with an error that wraps [ErrCorrupt].
func (k *sink) Finish() error {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	if err := k.checkUsable(); err != nil {
		return err
	}
	if !k.complete {
		return fmt.Errorf("kv: the snapshot is incomplete: the chunk at offset %d is missing", k.position.Offset)
	}
	if len(k.due) > 0 {
		return k.fail(fmt.Errorf("%w: it has no record %q", errDamaged, k.due[0]))
	}
	if k.table != nil {
		if err := k.finishTable(); err != nil {
			return k.fail(err)
		}
	}
	return nil
}

// beginTable creates a table unless one is open. The first table starts with the
// records that are this server's own.
func (k *sink) beginTable() error {
	if k.table != nil {
		return nil
	}
	if err := k.checkFreeSpace(); err != nil {
		return err
	}
	f, err := k.r.fs.Create(k.r.path(k.tableName(len(k.tables))), vfs.WriteCategoryUnspecified)
	if err != nil {
		return k.fail(err)
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: syncInterval})
	k.table = sstable.NewWriter(objstorageprovider.NewFileWritable(f), k.r.writer)
	if len(k.tables) > 0 {
		return nil
	}
	installed := make([]byte, entryIDSize)
	encodeEntryID(installed, installedKey, k.snapshot.Last)
	if err := errors.Join(
		k.table.Set(identityKey, encodeIdentity(k.r.identity)),
		k.table.Set(installedKey, installed),
	); err != nil {
		return k.fail(err)
	}
	return nil
}

// finishTable closes the open table, and makes it and the updated progress file
// durable.
func (k *sink) finishTable() error {
	table := k.table
	k.table = nil
	if err := table.Close(); err != nil {
		return err
	}
	metadata, err := table.Metadata()
	if err != nil {
		return err
	}
	k.tables = append(k.tables, metadata.Size)
	return k.r.writeProgress(k.progress)
}

const (
	// tableBytes is the approximate size at which a table is finished and the next one
	// begun, in bytes. After a restart, at most this much must be sent again.
	tableBytes = 32 << 20
	// largeChunk is the size of a chunk that also ends its table, in bytes. Pebble's writer
	// would keep several copies of a large value, and make more for the next one.
	largeChunk = 4 << 20
	// minFreeSpace is the disk space that a transfer leaves for the state and the log,
	// in bytes. The transfer can wait until an operator frees space; they cannot.
	minFreeSpace = 64 << 20
	// syncInterval is the number of bytes after which a table's data is synced in the
	// background. One large sync at the end would delay the small syncs of the log.
	syncInterval = 512 << 10
)

// newSink returns a sink that resumes at p. The tables of p must contain everything
// before its position.
func newSink(r *receiver, p progress, size uint64) *sink {
	k := &sink{r: r, progress: p, size: size}
	for _, key := range [][]byte{appliedKey, configurationKey} {
		if bytes.Compare(key, p.position.After) > 0 {
			k.due = append(k.due, key)
		}
	}
	return k
}

// Position returns where the next chunk must begin. After a disk error, that is the
// zero position again.
func (k *sink) Position() node.Position {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	return node.Position{Offset: k.position.Offset, After: bytes.Clone(k.position.After)}
}

// abandonTable closes the open table without finishing it. The caller deletes its file.
func (k *sink) abandonTable() {
	if k.table != nil {
		k.table.Close() // the file is deleted, so errors do not matter
		k.table = nil
	}
}

// fail deletes everything that was received, so that the transfer starts again, and
// returns the cause with more context.
func (k *sink) fail(cause error) error {
	k.abandonTable()
	err := k.r.clear() // if this fails, Receive tries again
	*k = *newSink(k.r, progress{id: k.id, snapshot: k.snapshot}, k.size)
	return fmt.Errorf("kv: receiving a snapshot into %s failed and must start again: %w", k.r.dir, errors.Join(cause, err))
}

// finished reports whether Finish has succeeded.
func (k *sink) finished() bool { return k.complete && k.table == nil && len(k.due) == 0 }

// paths returns the paths of the tables.
func (k *sink) paths() []string {
	var paths []string
	for i := range k.tables {
		paths = append(paths, k.r.path(k.tableName(i)))
	}
	return slices.Clip(paths)
}

// Discard deletes the received data. It does nothing if it was called before, or if
// another snapshot has replaced this one.
func (k *sink) Discard() error {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	if k.checkUsable() != nil {
		return nil
	}
	k.abandonTable()
	k.r.sink = nil
	return k.r.fs.RemoveAll(k.r.dir)
}
