package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv/changes"
	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
	"balsa/raft/node"
)

// Options configure a [State]. Only Identity must be set.
type Options struct {
	// Identity is the node and cluster that the state belongs to. OpenState rejects a
	// directory that belongs to another one.
	Identity Identity
	// Instance is the instance ID of the server, by which configurations list it. Until
	// the state contains a configuration with it, local reads fail with
	// [ErrIncomplete]. Zero disables this check, for states without a configuration.
	Instance raft.InstanceID
	// LogStart is the last entry that the log no longer has, or zero. If the state lacks
	// its effects, OpenState fails with [ErrCorrupt], because it cannot be applied again.
	LogStart raft.Index
	// FS is the file system. Nil means that of the operating system.
	FS vfs.FS
	// Logger receives the log messages of the state store and of Pebble. Nil discards
	// them.
	Logger *slog.Logger
	// Fatal is called once, when the disk has failed: a write, sync, flush or
	// compaction returned an error. The process must exit soon after, because Pebble
	// keeps retrying. Fatal must not call the State, whose locks may be held. Nil means
	// to write the error to standard error and to the Logger, and exit with status 1.
	Fatal func(error)
	// OnSnapshotDamage, if set, is called when a snapshot or a backup finds a damaged record. The
	// store continues. The function must not call the State.
	OnSnapshotDamage func(error)
	// CacheBytes is the size of the block cache, which includes the memtables. Zero
	// means 64 MiB.
	CacheBytes int64
	// MemTableBytes is the size of one memtable. Up to three of them wait to be
	// flushed, and their entries must be applied again after a crash. Zero means 8 MiB.
	// That is at most about 65,000 writes of 128 bytes, or 250,000 of the smallest
	// ones, which take about a second to apply.
	MemTableBytes int
	// MaxOpenFiles limits the table files that are open at the same time. Zero means
	// 1,000. Pebble keeps at least 64.
	MaxOpenFiles int
	// MaxReads limits the reads of single keys that load or copy a value at the same time; others
	// wait. Their callers learn only afterwards how much memory they need. Zero means 32.
	MaxReads int
	// NewestVersion is the highest state version that this node knows. Zero means the
	// package's [NewestVersion]. Tests set an older one, to act as an older program.
	NewestVersion StateVersion
	// HistoryBytes limits the recent changes that are kept in memory for watches; see
	// [changes.New]. Zero means [changes.DefaultLimit].
	HistoryBytes int
}

const (
	defaultCacheBytes    = 64 << 20
	defaultMemTableBytes = 8 << 20
	// memTables is the number of memtables that may wait for a slow disk before Apply
	// blocks. Normally there are two: one that fills up and one that is being flushed.
	memTables = 3
	// maxSmallTables is twice the number of flushes after which Pebble merges their tables with
	// the larger ones. With Pebble's default of 4, it copies each key more often, and reads are
	// no faster.
	maxSmallTables = 8
	// flushedTable is the maximum size of the tables that a flush writes, with their large
	// values. It is larger than a memtable, so a flush creates one table and one blob file. With
	// Pebble's default of 2 MiB, it creates several, and the syncs of the Raft log wait for theirs.
	flushedTable = 32 << 20
	// The same size for the first level that Pebble merges tables into is that of a memtable, within
	// these bounds. It doubles with each level below. Larger tables would make single merges too long.
	minMergedTable, maxMergedTable = 1 << 20, 4 << 20
	// firstLevelMemTables is the size of that level, in memtables. With random keys, a merge rewrites
	// all of it to add four memtables. With Pebble's default of 64 MiB, a store with memtables of
	// 1 MiB writes twice as much to disk, and writes wait for the long merges.
	firstLevelMemTables = 8
	// memTablePerManifest limits Pebble's manifest, for the same reason as in the log store, and because
	// it counts against a storage quota. If the list of tables alone is larger, Pebble keeps the manifest
	// until as many tables have changed as it lists.
	memTablePerManifest = 64
	// bloomBitsPerKey gives a false positive rate of about 1%. The filters avoid a
	// search through every level when a compare-and-set creates a new key.
	bloomBitsPerKey = 10
)

// formatVersion is the newest format of this version of Pebble. It is named explicitly
// because Pebble's default is the oldest format, while "the newest one" would change
// with an update of the library and make a downgrade impossible.
const formatVersion = pebble.FormatValueSeparation

// State is the replicated state of one server. It implements [node.StateMachine]. Only
// the applier may call Apply and Install. The other methods may be called concurrently,
// and return [node.ErrStopped] after Close.
type State struct {
	dir      string
	identity Identity
	instance raft.InstanceID
	newest   StateVersion // the highest version that this node knows
	db       *pebble.DB
	failure  *failure
	receiver *receiver
	backlog  compactionBacklog
	// chunkBytes is the size that a chunk should not exceed. A larger record gets its
	// own chunk.
	chunkBytes int
	// memTableBytes is the size of a memtable.
	memTableBytes int
	// onSnapshotDamage may be nil.
	onSnapshotDamage func(error)

	// inUse is held for reading while db is in use. It is locked for writing to close
	// db, because Pebble panics when it is used after Close, and to install a snapshot:
	// see replaceTables.
	inUse  sync.RWMutex
	closed bool

	// reads holds a token for each read that counts against Options.MaxReads.
	reads chan struct{}

	// committing is held while a batch is committed, and while flush closes a memtable:
	// see flush.
	committing sync.Mutex

	mu      sync.Mutex
	applied raft.EntryID
	// appliedChanged is closed when applied advances. It is nil if no goroutine waits
	// for that.
	appliedChanged chan struct{}
	// snapshotReaders are the open snapshots.
	snapshotReaders map[*snapshotReader]struct{}

	// batch is scratch space of the applier, and sessions its copy of the sessions, or
	// nil: see allSessions.
	batch    batchScratch
	sessions *sessions
	// opened is the number of sessions, and expiring that of those with a lifetime. Both are -1
	// if the applier has not read the sessions since the start or the last snapshot.
	opened, expiring atomic.Int64
	overdue          overdueKeys
	// visited counts the records, including deleted ones, that Pebble has stepped over to find the
	// keys of sessions. Tests measure the cost of a deletion with it.
	visited uint64

	// freedUpTo is the last entry that had been applied when FreeSpace was complete.
	freedUpTo raft.EntryID
	// fullAt is the time of the last call of FreeSpace, in seconds since 1970.
	fullAt atomic.Int64

	// changes has the recent changes, for watches and reads. visible is the index of the last entry
	// whose effects db may already have: those of a batch are in changes a moment later.
	changes *changes.History
	visible atomic.Uint64

	// changed is the result of HasChanged.
	changed atomic.Bool
	// writes is the result of Writes.
	writes atomic.Uint64
	// complete caches the result of checkComplete.
	complete atomic.Bool
	// version is a [StateVersion] that the state has reached, or 0. The version never falls.
	version atomic.Uint32
}

var _ node.StateMachine = (*State)(nil)

// OpenState opens the state store in dir, and creates it if it does not exist. It fails
// with an error that wraps [ErrWrongIdentity] if dir belongs to another node or is not
// a state store, and [ErrCorrupt] if the data is damaged. The time that it takes does
// not depend on the size of the store, unless it completes an interrupted [State.BeginCluster].
func OpenState(dir string, opts Options) (*State, error) {
	if opts.Identity.Node == raft.None || opts.Identity.Cluster == [16]byte{} {
		return nil, fmt.Errorf("kv: cannot open the state store in %s: set Options.Identity to the IDs of the cluster and the node", dir)
	}
	s, err := openStore(dir, opts)
	if err != nil {
		return nil, err
	}
	if err := s.load(); err != nil {
		s.db.Close() // its error would only hide the first one
		s.changes.Close()
		return nil, fmt.Errorf("kv: cannot open the state store in %s: %w", dir, err)
	}
	s.receiver.removeStale(s.applied.Index)
	return s, nil
}

// openStore opens the Pebble store without reading its records.
func openStore(dir string, opts Options) (*State, error) {
	if opts.Fatal == nil {
		opts.Fatal = exit(opts.Logger)
	}
	logger := opts.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	s := &State{
		dir: dir, identity: opts.Identity, instance: opts.Instance, failure: newFailure(opts.Fatal),
		newest:     cmp.Or(opts.NewestVersion, NewestVersion),
		chunkBytes: node.ChunkSize, snapshotReaders: make(map[*snapshotReader]struct{}),
		onSnapshotDamage: opts.OnSnapshotDamage,
		memTableBytes:    cmp.Or(opts.MemTableBytes, defaultMemTableBytes),
		reads:            make(chan struct{}, cmp.Or(opts.MaxReads, defaultMaxReads)),
		overdue:          overdueKeys{exist: make(chan struct{}, 1), found: make(chan []byte, maxFoundOverdue)},
	}
	s.complete.Store(opts.Instance == raft.InstanceID{})
	s.forgetSessions()
	po := pebbleOptions(opts, logger, s.failure)
	po.Experimental.ValueSeparationPolicy = s.separateValues
	s.backlog.watch(po.EventListener, logger)
	s.receiver = newReceiver(dir, opts.Identity, po, logger)
	if err := s.open(po, opts.LogStart); err != nil {
		return nil, fmt.Errorf("kv: cannot open the state store in %s: %w", dir, err)
	}
	s.changes = changes.New(0, cmp.Or(opts.HistoryBytes, changes.DefaultLimit))
	return s, nil
}

func pebbleOptions(opts Options, logger *slog.Logger, f *failure) *pebble.Options {
	files := &checkedFS{FS: pebblefs.New(cmp.Or[vfs.FS](opts.FS, vfs.Default)), failure: f}
	po := &pebble.Options{
		FS:                          files,
		FormatMajorVersion:          formatVersion,
		DisableWAL:                  true,
		CacheSize:                   defaultCacheBytes,
		MemTableSize:                defaultMemTableBytes,
		MemTableStopWritesThreshold: memTables,
		L0CompactionThreshold:       maxSmallTables,
		L0StopWritesThreshold:       blockingSublevels,
		MaxOpenFiles:                opts.MaxOpenFiles,
		BytesPerSync:                pebblefs.BytesPerSync,
		Logger:                      pebbleLogger{log: logger, failure: f},
		EventListener:               eventListener(f, logger),
	}
	files.watch(po.EventListener)
	if opts.CacheBytes > 0 {
		po.CacheSize = opts.CacheBytes
	}
	if opts.MemTableBytes > 0 {
		po.MemTableSize = uint64(opts.MemTableBytes)
	}
	po.MaxManifestFileSize = int64(po.MemTableSize) / memTablePerManifest
	table := max(int64(po.MemTableSize), minMergedTable)
	po.TargetFileSizes[0], po.TargetFileSizes[1] = flushedTable, min(table, maxMergedTable)
	po.LBaseMaxBytes = firstLevelMemTables * table
	for i := range po.Levels {
		po.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
	}
	// By default, Pebble queues the tables of a snapshot behind the memtables, and
	// relies on its write-ahead log to find them after a crash. This store has no
	// write-ahead log.
	po.Experimental.DisableIngestAsFlushable = func() bool { return true }
	return po
}

// load checks the identity of the store and reads the last applied entry. It
// initializes an empty store.
func (s *State) load() error {
	found, err := readIdentity(s.db)
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		return s.create()
	case err != nil:
		return err
	}
	if found != s.identity {
		return fmt.Errorf("%w: it holds the state of %s, and this is %s; check the data directory and the ID of this node",
			ErrWrongIdentity, found, s.identity)
	}
	if err := s.checkVersion(s.db); err != nil {
		return err
	}
	s.applied, err = readEntryID(s.db, appliedKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil // no entry has been applied yet
	}
	if err == nil {
		err = s.endOldSessions()
	}
	s.changes.Reset(uint64(s.applied.Index))
	return err
}

// create writes the identity into an empty store and flushes it. A crash before the
// flush leaves an empty store, which the next start initializes again.
func (s *State) create() error {
	empty, err := s.isEmpty()
	if err != nil {
		return err
	}
	if !empty {
		return fmt.Errorf("%w: it is a Pebble store without an identity; check the data directory", ErrWrongIdentity)
	}
	if err := s.db.Set(identityKey, encodeIdentity(s.identity), pebble.NoSync); err != nil {
		return err
	}
	return s.flush()
}

func (s *State) isEmpty() (bool, error) {
	iter, err := s.db.NewIter(nil)
	if err != nil {
		return false, err
	}
	found := iter.First()
	return !found, iter.Close()
}

// read returns a copy of the record with the given Pebble key, or [pebble.ErrNotFound].
// It reads from the store or from a snapshot of it.
func read(from pebble.Reader, key []byte) ([]byte, error) {
	record, closer, err := get(from, key)
	if err != nil {
		return nil, err
	}
	record = slices.Clone(record)
	return record, closer.Close()
}

func readIdentity(from pebble.Reader) (Identity, error) {
	record, err := read(from, identityKey)
	if err != nil {
		return Identity{}, err
	}
	return decodeIdentity(record)
}

func readEntryID(from pebble.Reader, key []byte) (raft.EntryID, error) {
	record, err := read(from, key)
	if err != nil {
		return raft.EntryID{}, err
	}
	return decodeEntryID(key, record)
}

// readAppliedState describes the state that from contains. It uses only the records in
// from, because the fields of State may be newer or older.
func readAppliedState(from pebble.Reader) (raft.Snapshot, error) {
	last, err := readEntryID(from, appliedKey)
	if err != nil {
		return raft.Snapshot{}, err
	}
	record, err := read(from, configurationKey)
	if err != nil {
		return raft.Snapshot{}, err
	}
	configuration, err := decodeConfiguration(record)
	return raft.Snapshot{Last: last, Configuration: configuration}, err
}

// readError wraps corruption errors of Pebble in [ErrCorrupt].
func readError(err error) error {
	if err == pebble.ErrNotFound {
		return err // IsCorruptionError would take ten times as long as the read
	}
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("%w (%s)", ErrCorrupt, firstLine(err))
	}
	return err
}

// beginUse must be called before db is used. If it succeeds, the caller must call
// s.inUse.RUnlock afterwards.
func (s *State) beginUse() error {
	s.inUse.RLock()
	err := s.failure.err()
	if s.closed {
		err = node.ErrStopped
	}
	if err != nil {
		s.inUse.RUnlock()
	}
	return err
}

// Applied returns the last entry whose effects the store contains. After a crash, that
// is the last one that was flushed, and the node applies the later ones again.
func (s *State) Applied() (raft.EntryID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied, nil
}

func (s *State) setApplied(last raft.EntryID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = last
	if s.appliedChanged != nil {
		close(s.appliedChanged)
		s.appliedChanged = nil
	}
}

func (s *State) hasApplied(index raft.Index) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied.Index >= index
}

// awaitApplied waits until the store contains the effects of all entries up to index.
// It returns the error of ctx if that ends first.
func (s *State) awaitApplied(ctx context.Context, index raft.Index) error {
	for {
		s.mu.Lock()
		if s.applied.Index >= index {
			s.mu.Unlock()
			return nil
		}
		if s.appliedChanged == nil {
			s.appliedChanged = make(chan struct{})
		}
		advanced := s.appliedChanged
		s.mu.Unlock()
		select {
		case <-advanced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Close flushes and closes the store, including all open snapshots and the writer of
// an incoming one. Calling it again does nothing.
func (s *State) Close() error {
	s.receiver.close()
	s.inUse.Lock()
	defer s.inUse.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	s.changes.Close()
	err := s.failure.err()
	if err == nil {
		err = s.flush()
	}
	for reader := range s.snapshotReaders {
		err = errors.Join(err, reader.snapshotView.Close())
	}
	if err := errors.Join(err, s.closePebble()); err != nil {
		return fmt.Errorf("kv: closing the state store in %s: %w", s.dir, err)
	}
	return nil
}

// HasChanged reports whether a key was written or a snapshot installed since OpenState.
func (s *State) HasChanged() bool { return s.changed.Load() }

// Writes returns the number of puts, deletions and transactions that were applied since OpenState, even
// if their condition failed. Retries and the entries that maintain sessions and the clock do not count.
func (s *State) Writes() uint64 { return s.writes.Load() }
