package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft/logstore/pebblefs"
)

// The memory use of a store in bytes: up to memTables * Options.MemTableBytes for entries that
// are not flushed yet (usually two memtables). Pebble counts them against blockCache, so it
// caches no blocks: the log is read rarely, and in order.
//
// On disk, the write-ahead logs permanently take about (memTables+2) * Options.MemTableBytes,
// because Pebble reuses their files: see wal_reuse.go.
const (
	// DefaultMemTableBytes is the default of Options.MemTableBytes.
	DefaultMemTableBytes = 6 << 20
	memTables            = 4
	blockCache           = 1 << 20

	// MaxOpenFiles limits the number of open table files. A log is read in order, so
	// few are needed.
	MaxOpenFiles = 80
	// blockSize is large because nearly all reads are of ranges of entries.
	blockSize = 32 << 10
	// tableSize limits the size of the files that a flush creates.
	tableSize = 16 << 20
	// flushesToMerge is the number of flushes after which Pebble merges their files. It
	// is high because entries never need merging: they are written in order, so their
	// files do not overlap. Only the few other keys do.
	flushesToMerge = 16
	// mergedTable is the size of the files that a merge creates. Pebble adds neighbouring files to
	// a merge, up to 25 times this size. With its default, it would rewrite most entries.
	mergedTable = 64 << 10
	// memTablePerManifest makes Pebble begin a new manifest when the old one reaches 1/64 of a memtable.
	// Each flush appends to the manifest, and a start needs five times its size in memory. With Pebble's default
	// of 128 MiB, a node that has run for months could not start within its memory limit.
	memTablePerManifest = 64
)

// pebbleOptions returns the options to open Pebble with.
func pebbleOptions(fs vfs.FS, lock *pebble.Lock, memTableBytes int, log *slog.Logger, f *failure) *pebble.Options {
	o := &pebble.Options{
		FS:   fs,
		Lock: lock,
		// Set explicitly, because the default is the oldest version, and the newest one
		// changes with Pebble. Since FormatWALSyncChunks, Pebble can distinguish damage
		// in the middle of the write-ahead log from the end of the log.
		FormatMajorVersion:          pebble.FormatValueSeparation,
		Logger:                      logger{log, f},
		EventListener:               eventListener(log, f),
		CacheSize:                   blockCache,
		MemTableSize:                uint64(memTableBytes),
		MemTableStopWritesThreshold: memTables,
		MaxOpenFiles:                MaxOpenFiles,
		MaxManifestFileSize:         int64(memTableBytes) / memTablePerManifest,
		BytesPerSync:                pebblefs.BytesPerSync,
	}
	// Separate table files for entries and for other keys. The other keys sort before
	// and after all entries. So a file with both would overlap the entries of every
	// other file, and Pebble would merge them all the time.
	entries := pebble.KeyRange{Start: []byte{entryPrefix}, End: prefixEnd(entryPrefix)}
	o.Experimental.SpanPolicyFunc = pebble.MakeStaticSpanPolicyFunc(bytes.Compare, entries, pebble.SpanPolicy{})
	o.Experimental.CompactionScheduler = pebblefs.NewScheduler()
	o.L0CompactionThreshold = flushesToMerge
	o.L0StopWritesThreshold = 4 * flushesToMerge
	o.Levels[0].BlockSize = blockSize
	o.L0CompactionFileThreshold = math.MaxInt32 // the number of files is no reason to merge
	o.TargetFileSizes[0], o.TargetFileSizes[1] = tableSize, mergedTable
	// Compression costs more time than it saves, because log data is written once,
	// rarely read and soon removed.
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	return o
}

// firstLine returns the useful part of Pebble's description of damage. The rest are Go
// stack traces.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// logger is the logger for Pebble. Informational messages are logged at level Debug,
// because they only help to debug Pebble itself.
type logger struct {
	log     *slog.Logger
	failure *failure
}

func (l logger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug(fmt.Sprintf(format, args...))
	}
}

func (l logger) Errorf(format string, args ...any) {
	l.log.Error(fmt.Sprintf(format, args...))
}

func (l logger) Fatalf(format string, args ...any) {
	l.failure.raise(fmt.Errorf(format, args...))
}

// eventListener logs events that an operator can act on. Pebble calls it while it holds
// locks, so it must not call Pebble.
func eventListener(log *slog.Logger, f *failure) *pebble.EventListener {
	listener := &pebble.EventListener{
		BackgroundError: func(err error) {
			if errors.Is(err, pebble.ErrCancelledCompaction) {
				return // reclaim has excised entries during a flush, which Pebble repeats
			}
			if pebble.IsCorruptionError(err) {
				err = readError(f.dir, 0, err)
			} else {
				err = fmt.Errorf("a flush or compaction failed: %w", err)
			}
			f.raise(err)
			// Do not return: Pebble would retry immediately and forever.
			select {}
		},
		// The read or compaction that finds the damage returns the error; this only
		// adds details.
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			log.Error("a file of the log is damaged", "file", info.Path, "detail", firstLine(info.Details))
		},
		LowDiskSpace: func(info pebble.LowDiskSpaceInfo) {
			log.Warn("the disk of the log is nearly full", "space", info.String())
		},
	}
	pebblefs.LogStalls(listener, log, "writes to the log are stalled", "writes to the log continue")
	return listener
}
