package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"uuid"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/node"
)

// Options configure a store.
type Options struct {
	// NodeID is the ID of the node that the store belongs to. It is required. Opening
	// the store of another node fails with a [WrongNodeError].
	NodeID raft.NodeID
	// Logger receives warnings and errors for the operator. Nil discards them.
	Logger *slog.Logger
	// Fatal is called when the open store has failed, possibly by several goroutines.
	// It must not return, because the node must not continue. The default writes the
	// message to standard error and to the Logger, and exits the process with status 1.
	Fatal func(message string)
	// MemTableBytes is the size of one memtable. The store usually has two, and up to four if
	// the disk is slow. Zero means [DefaultMemTableBytes].
	MemTableBytes int
	// OnSync is called after each synced write to the log or its tail marker, with the time
	// that it took. Writes of both files wait for it, so it must be fast. It is called for both
	// at the same time. Nil does nothing.
	OnSync func(took time.Duration)
	// ForRecovery opens the store only for [Store.Recover]. Until that call, nothing on
	// the disk is changed, except that an interrupted write is completed, and that an old
	// layout is converted (upgrade.go). The store opens even if the tail marker is missing
	// or unreadable or entries are damaged.
	ForRecovery bool
	// FS is the file system. Nil means that of the operating system. A node passes one that notices
	// deleted files and keeps a reserve of disk space.
	FS vfs.FS
}

// Store stores the log, the hard state and the identity of one node. Its methods are
// safe for concurrent use.
type Store struct {
	dir     string
	log     *slog.Logger
	files   vfs.FS
	db      *pebble.DB
	lock    *directoryLock
	fs      io.Closer
	failure *failure
	counts  counters
	onSync  syncObserver
	// memTableBytes is the size of a memtable.
	memTableBytes int

	// marker is the log's tail marker.
	marker *marker
	// damagedFrom is the index from which Recover will truncate the log. It is set only
	// in a store that was opened with ForRecovery.
	damagedFrom raft.Index

	identity atomic.Pointer[Identity]

	// writing is held by every method that changes the store. It guards the following fields.
	writing sync.Mutex
	batch   *pebble.Batch // reused
	hard    raft.HardState
	// sequence is the record of the last batch.
	sequence sequence

	// reading is held shared by readers. Close, truncations and resets hold it
	// exclusively, because they must not run during a read. A compaction may: see
	// Entries.
	reading sync.RWMutex
	closed  bool
	// start is the entry just before the first stored one, last is the index of the
	// last one. While reading is held, all entries after start and up to last can be
	// read, unless a compaction advances start.
	start atomic.Pointer[raft.EntryID]
	last  atomic.Uint64
	// terms are those of the compacted entries, or nil if there are none.
	terms atomic.Pointer[compactedTerms]

	// flushed is the index up to which the entries are in table files, and no longer in
	// memtables.
	flushed atomic.Uint64
	// wake triggers a check for space that can be freed.
	wake chan struct{}
	// stop ends the background goroutines.
	stop       chan struct{}
	background sync.WaitGroup
}

var _ node.LogStore = (*Store)(nil)

// Open opens the store in the directory, or creates it. The directory stays locked
// until [Store.Close]. The error is [ErrInUse] if it is already locked.
//
// After an error the directory is unlocked again, with one exception: if the disk
// failed or was full while the store was being opened, the lock may remain until the
// process ends.
func Open(dir string, opts Options) (*Store, error) {
	if opts.NodeID == raft.None {
		return nil, errors.New("the id of the node is missing: set Options.NodeID")
	}
	log := cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	fatal := opts.Fatal
	if fatal == nil {
		fatal = func(message string) {
			fmt.Fprintln(os.Stderr, "balsa: exiting:", message) // the logger may discard or buffer it
			log.Error(message)
			os.Exit(1)
		}
	}

	s := &Store{
		dir: dir, log: log, failure: newFailure(dir), onSync: opts.OnSync, memTableBytes: cmp.Or(opts.MemTableBytes, DefaultMemTableBytes),
		wake: make(chan struct{}, 1), stop: make(chan struct{}),
	}
	files, closer := watchDisk(opts.FS, s.memTableBytes, log, s.failure)
	s.files, s.fs, s.marker = files, closer, newMarker(files, dir, opts)
	err := s.failure.guard(func() error {
		var err error
		if s.lock, err = lockDirectory(dir, files); err != nil {
			return errors.Join(err, s.fs.Close())
		}
		o := pebbleOptions(files, s.lock.ofPebble, s.memTableBytes, log, s.failure)
		o.DisableTableStats = opts.ForRecovery // see table_stats.go
		o.AddEventListener(pebble.EventListener{FlushEnd: s.noteFlush})
		if err = s.open(o, opts); err != nil {
			return errors.Join(err, s.lock.Close(), s.fs.Close())
		}
		return nil
	})
	if err == nil {
		err = s.failure.arm(fatal)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open the log store: %w", err)
	}
	s.background.Go(s.reclaimInBackground)
	s.triggerReclaim()
	return s, nil
}

// open opens Pebble and loads or creates the store. The caller holds the lock on the
// directory.
func (s *Store) open(o *pebble.Options, opts Options) error {
	awaitStatistics := watchStatistics(o)
	if err := s.openPebble(o); err != nil {
		return err
	}
	if err := awaitStatistics(); err != nil {
		return errors.Join(s.readError(0, err), s.db.Close())
	}
	s.batch = s.db.NewBatch()
	marker, err := s.migrate(opts) // upgrade.go
	if err == nil {
		err = s.load(marker, opts)
	}
	if err != nil {
		return errors.Join(err, s.marker.close(), s.batch.Close(), s.db.Close())
	}
	return nil
}

// openPebble calls pebble.Open, which panics if the files contradict each other in a way
// that it does not expect.
func (s *Store) openPebble(o *pebble.Options) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = s.readError(0, fmt.Errorf("%w: Pebble panicked: %v", raft.ErrCorrupt, p))
		}
	}()
	if s.db, err = pebble.Open(s.dir, o); err != nil {
		return s.openError(err)
	}
	return nil
}

// openError describes why Pebble did not open. It adds the position of the damage in
// the write-ahead log, which Pebble leaves out of its error texts.
func (s *Store) openError(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return s.readError(0, fmt.Errorf("%w: a file is missing: %w", raft.ErrCorrupt, err))
	}
	// Pebble has no error value for this.
	if _, version, newer := strings.Cut(err.Error(), "written in unknown format major version "); newer {
		stored, _ := strconv.ParseUint(version, 10, 32)
		return &formatError{dir: s.dir, stored: uint32(stored), known: uint32(pebble.FormatNewest)}
	}
	if _, system := errors.AsType[syscall.Errno](err); system {
		return fmt.Errorf("%q: %w (check the disk and the permissions, then start the node again)", s.dir, err)
	}
	if !pebble.IsCorruptionError(err) { // such as a table of the wrong size
		return s.readError(0, fmt.Errorf("%w: %w", raft.ErrCorrupt, err))
	}
	for cause := err; cause != nil; cause = errors.Unwrap(cause) {
		if d, ok := cause.(interface{ ErrorDetail() string }); ok {
			return s.readError(0, fmt.Errorf("%w (%s)", err, d.ErrorDetail()))
		}
	}
	return s.readError(0, err)
}

// load reads the state that the store keeps in memory, or creates the store if the
// database is empty.
func (s *Store) load(marker storedMarker, o Options) error {
	format, found, err := readRecord(s, formatKey, decodeFormat)
	if err != nil {
		return err
	}
	if !found {
		return s.create(marker, o)
	}
	if format != formatVersion {
		return &formatError{dir: s.dir, stored: format, known: formatVersion}
	}
	if err := s.loadIdentityAndStart(o.NodeID); err != nil {
		return err
	}
	if s.hard, err = mustReadRecord(s, hardStateKey, decodeHardState); err != nil {
		return err
	}
	return s.verify(marker, o)
}

// loadIdentityAndStart rejects the store of another node.
func (s *Store) loadIdentityAndStart(self raft.NodeID) error {
	id, err := mustReadRecord(s, identityKey, decodeIdentity)
	if err != nil {
		return err
	}
	if id.NodeID != self {
		return &WrongNodeError{Dir: s.dir, Stored: id.NodeID, Given: self}
	}
	s.identity.Store(&id)
	start, err := mustReadRecord(s, startKey, decodeEntryID)
	if err != nil {
		return err
	}
	s.start.Store(&start)
	s.terms.Store(s.loadTerms(start))
	return nil
}

// create initializes an empty store with a new instance ID. A database without a format
// record must be empty, because a creation that was interrupted by a crash leaves no
// records.
//
// The marker is created before the log. So if a log has no marker, the marker was lost,
// however new the log is. And if an empty directory has a marker that records any
// state, the log was lost.
func (s *Store) create(marker storedMarker, o Options) error {
	it, err := s.db.NewIter(nil)
	if err != nil {
		return s.readError(0, err)
	}
	empty := !it.First()
	if err := it.Close(); err != nil {
		return s.readError(0, err)
	}
	if !empty {
		return s.readError(0, fmt.Errorf("%w: there is data, but no record %q", raft.ErrCorrupt, formatKey))
	}

	id := Identity{NodeID: o.NodeID, InstanceID: raft.InstanceID(uuid.NewV4())}
	if err := s.createMarker(marker, id); err != nil {
		return err
	}
	s.addRecord(formatKey, encodeFormat(formatVersion))
	s.addRecord(identityKey, encodeIdentity(id))
	s.addRecord(hardStateKey, encodeHardState(raft.HardState{}))
	s.addRecord(startKey, encodeEntryID(raft.EntryID{}))
	if err := s.writeBatch(pebble.Sync); err != nil {
		return err
	}
	// Pebble creates the first write-ahead log of a new database before it raises the
	// format version. In that version, damage in the middle of the log would be
	// mistaken for its end. A flush makes Pebble begin another log, and moves the
	// identity to a table file.
	if err := s.db.Flush(); err != nil {
		return fmt.Errorf("%q: %w", s.dir, err)
	}
	s.identity.Store(&id)
	s.start.Store(&raft.EntryID{})
	return nil
}

// findEnd finds the last entry. Entries at or before the start were compacted and are ignored.
func (s *Store) findEnd() error {
	last := s.start.Load().Index
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: indexKey(entryPrefix, last+1), UpperBound: prefixEnd(entryPrefix),
	})
	if err != nil {
		return s.readError(0, err)
	}
	if it.Last() {
		last, err = indexOf(it.Key())
	}
	if err := errors.Join(err, it.Close()); err != nil {
		return s.readError(0, err)
	}
	s.last.Store(uint64(last))
	// Pebble flushes the content of the write-ahead log when it opens.
	s.flushed.Store(uint64(last))
	return nil
}

// checkFirstEntry checks that the first entry directly follows the start of the log.
func (s *Store) checkFirstEntry() error {
	want := s.start.Load().Index + 1
	if want > raft.Index(s.last.Load()) {
		return nil
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: indexKey(entryPrefix, want), UpperBound: prefixEnd(entryPrefix)})
	if err != nil {
		return s.readError(0, err)
	}
	if it.First() {
		var first raft.Index
		if first, err = indexOf(it.Key()); err == nil && first != want {
			err = fmt.Errorf("%w: the log begins with entry %d", raft.ErrCorrupt, first)
		}
	}
	return s.readError(want, errors.Join(err, it.Close()))
}

// readRecord reads the record with the given key and reports whether it exists.
func readRecord[T any](s *Store, key []byte, decode func([]byte) (T, error)) (record T, found bool, err error) {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return record, false, nil
	}
	if err != nil {
		return record, false, s.readError(0, err)
	}
	defer closer.Close()
	payload, err := verifyChecksum(key, value)
	if err == nil {
		record, err = decode(payload)
	}
	if err != nil {
		return record, false, s.readError(0, fmt.Errorf("record %q: %w", key, err))
	}
	return record, true, nil
}

// mustReadRecord reads a record that every store has. Its absence is an error.
func mustReadRecord[T any](s *Store, key []byte, decode func([]byte) (T, error)) (T, error) {
	record, found, err := readRecord(s, key, decode)
	if err == nil && !found {
		err = s.readError(0, fmt.Errorf("%w: record %q is missing", raft.ErrCorrupt, key))
	}
	return record, err
}

// Close closes the store and unlocks the directory. It waits for calls in progress;
// later calls fail. If the store has failed, Close returns the failure
// and changes nothing: the directory stays locked until the process ends.
func (s *Store) Close() error {
	if err := s.end(); err != nil {
		return err
	}
	close(s.stop)
	return s.failure.guard(func() error {
		s.background.Wait()
		return errors.Join(s.marker.close(), s.batch.Close(), s.db.Close(), s.lock.Close(), s.fs.Close())
	})
}

// end waits for calls in progress and rejects later ones. It returns the reason if the
// store cannot be closed.
func (s *Store) end() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.reading.Lock()
	defer s.reading.Unlock()
	if s.closed {
		return errClosed
	}
	s.closed = true
	return s.failure.err()
}
