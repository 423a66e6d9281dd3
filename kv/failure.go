package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft/logstore/pebblefs"
)

// failure records that the disk of the state store has failed. Pebble itself would
// continue: it returns nil from a commit that failed, and retries a failed flush
// forever while its callers wait. The first failure therefore stops the store: it calls
// fatal, which normally ends the process. If fatal returns, waiting calls of Flush
// return, and all later calls fail with [ErrFailed]. Only an Apply that Pebble blocks
// because its memtables are full cannot be released; it blocks until the process ends.
type failure struct {
	fatal  func(error)
	failed chan struct{} // closed when fatal has returned

	mu    sync.Mutex
	cause error
}

func newFailure(fatal func(error)) *failure {
	return &failure{fatal: fatal, failed: make(chan struct{})}
}

// report records the first failure and calls fatal. Pebble may call it with its locks
// held. Later reports wait for that call: if one returned, Pebble would retry its job without a pause.
func (f *failure) report(cause error) {
	f.mu.Lock()
	first := f.cause == nil
	if first {
		f.cause = describe(cause)
	}
	err := f.cause
	f.mu.Unlock()
	if first {
		f.fatal(err)
		close(f.failed)
	}
	<-f.failed
}

func describe(cause error) error {
	if pebble.IsCorruptionError(cause) || errors.Is(cause, ErrCorrupt) {
		return fmt.Errorf("%w: %w", ErrFailed, readError(cause))
	}
	remedy := "free space on the disk or replace it"
	switch {
	case errors.Is(cause, syscall.EMFILE) || errors.Is(cause, syscall.ENFILE):
		remedy = "raise the limit on open files (ulimit -n)"
	case errors.Is(cause, syscall.ENOSPC):
		remedy = "free space on the disk, or inodes if df -i shows none"
	case errors.Is(cause, syscall.EDQUOT):
		remedy = "raise the quota of the file system, or free space within it"
	}
	return fmt.Errorf("%w (%w): %s, then restart the node", ErrFailed, cause, remedy)
}

// err returns the first failure, which wraps ErrFailed, or nil.
func (f *failure) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cause
}

// exit returns the default for [Options.Fatal]. The logger may be nil.
func exit(logger *slog.Logger) func(error) {
	return func(err error) {
		fmt.Fprintln(os.Stderr, "kv: exiting because the state store has failed:", err) // the logger may discard or buffer it
		if logger != nil {
			logger.Error("exiting because the state store has failed", "error", err)
		}
		os.Exit(1)
	}
}

// eventListener passes Pebble's background errors to f. If a read finds a damaged
// block, the store has not failed: the read returns an error. If a compaction finds it,
// Pebble reports a background error.
func eventListener(f *failure, logger *slog.Logger) *pebble.EventListener {
	listener := &pebble.EventListener{
		BackgroundError: func(err error) {
			// Pebble cancels a flush during which a snapshot is installed. That is no
			// failure of the disk.
			if !errors.Is(err, pebble.ErrCancelledCompaction) {
				f.report(err)
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			logger.Error("state store is damaged", "file", info.Path, "detail", firstLine(info.Details))
		},
	}
	pebblefs.LogStalls(listener, logger, "state store is slower than the log; applying entries is delayed", "applying entries continues")
	return listener
}

// firstLine returns the first line of an error. In Pebble's corruption reports, the
// rest consists of Go stack traces, which do not help an operator.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// pebbleLogger passes Pebble's log messages to slog. Pebble assumes that Fatalf does
// not return, and would report success after a failed commit. So Fatalf reports the
// failure, and callers check it after each commit.
type pebbleLogger struct {
	log     *slog.Logger
	failure *failure
}

func (l pebbleLogger) Infof(format string, args ...any) {
	l.log.Debug(fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error(fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.failure.report(fmt.Errorf(format, args...))
}
