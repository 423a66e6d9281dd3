package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft/node"
)

// receiver manages the incoming snapshot, whose files are in a subdirectory of the
// state store. There they are on the same file system, so that Pebble can link the
// tables into the store, and Pebble ignores them until then. Only the tables that are
// listed in the progress file are valid.
type receiver struct {
	fs            vfs.FS
	parent        string
	dir           string
	identity      Identity
	writerOptions sstable.WriterOptions
	readerOptions sstable.ReaderOptions
	// tableBytes is the size at which a table is finished and the next one begun.
	tableBytes uint64
	log        *slog.Logger

	mu     sync.Mutex
	closed bool
	// writer has the incoming snapshot, or the complete one that has not been
	// installed yet.
	writer *snapshotWriter
	// resumable is the progress of a snapshot before the last restart. It is cleared
	// when the next snapshot is offered.
	resumable *progress
}

// Receive prepares to receive a snapshot. If the offer is for the snapshot whose
// sending was interrupted, it returns the same writer, which continues. If it
// was interrupted by a restart, Receive verifies the complete tables, and the writer
// continues after them. Otherwise, Receive deletes everything received so far.
func (s *State) Receive(offer node.SnapshotOffer) (node.SnapshotSink, error) {
	if err := s.failure.err(); err != nil {
		return nil, err
	}
	k, err := s.receiver.receive(offer)
	if err != nil {
		return nil, fmt.Errorf("kv: cannot receive a snapshot: %w", err)
	}
	return k, nil
}

func (r *receiver) receive(offer node.SnapshotOffer) (*snapshotWriter, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, node.ErrStopped
	}
	if r.writer != nil && r.writer.matches(offer) {
		return r.writer, nil
	}
	left := r.resumable
	r.resumable = nil
	if left != nil && left.matches(offer) {
		err := r.check(*left)
		if err == nil {
			r.writer = newSnapshotWriter(r, *left, offer.Size)
			return r.writer, nil
		}
		r.log.Warn("the received part of a snapshot is damaged; receiving it again", "error", err)
	}
	if r.writer != nil {
		r.writer.abandonTable()
		r.writer = nil
	}
	if err := r.clear(); err != nil {
		return nil, err
	}
	r.writer = newSnapshotWriter(r, progress{id: offer.ID, snapshot: offer.Snapshot}, offer.Size)
	return r.writer, nil
}

const (
	receivedDir  = "received"
	progressFile = "progress"
	progressNew  = "progress.new"
)

// newReceiver returns the receiver of the store with the given options. It writes
// tables with the options of Pebble's lowest level, because that is where Pebble will
// place them.
func newReceiver(dir string, identity Identity, store *pebble.Options, logger *slog.Logger) *receiver {
	po := store.Clone()
	po.EnsureDefaults()
	const lowestLevel = len(po.Levels) - 1
	return &receiver{
		fs: po.FS, parent: dir, dir: po.FS.PathJoin(dir, receivedDir), identity: identity, log: logger,
		writerOptions: po.MakeWriterOptions(lowestLevel, formatVersion.MaxTableFormat()),
		readerOptions: po.MakeReaderOptions(),
		tableBytes:    tableBytes,
	}
}

// clear replaces the directory with an empty one, and syncs this before the first table
// is written. Otherwise, a crash could bring back an old progress file next to new
// tables.
func (r *receiver) clear() error {
	return errors.Join(r.fs.RemoveAll(r.dir), r.fs.MkdirAll(r.dir, 0o700), r.syncDir(r.parent))
}

// remove deletes the received data after it was installed or became useless. If that
// fails, the next call of clear or removeStale tries again.
func (r *receiver) remove() {
	if err := r.fs.RemoveAll(r.dir); err != nil {
		r.log.Warn("cannot delete the files of a received snapshot", "directory", r.dir, "error", err)
	}
}

func (r *receiver) path(name string) string { return r.fs.PathJoin(r.dir, name) }

func (r *receiver) syncDir(path string) error {
	dir, err := r.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
