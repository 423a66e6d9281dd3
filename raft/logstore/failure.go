package logstore

import (
	"errors"
	"fmt"
	"sync"
)

// failure records the first failure of the store. Pebble does not return every failure
// to the caller: a flush may fail in the background, and some failures are passed to
// Logger.Fatalf.
//
// Pebble expects Fatalf to end the process. If it does not, the failed write returns
// nil, and its data can be read until the next start. So a write has succeeded only if
// it returned nil and no failure is recorded.
type failure struct {
	dir string
	// failed is closed when the first failure is recorded.
	failed chan struct{}

	mu    sync.Mutex
	cause error
	// fatal ends the process. It is nil while the store is being opened.
	fatal func(message string)
}

func newFailure(dir string) *failure {
	return &failure{dir: dir, failed: make(chan struct{})}
}

// record records a failure, if it is the first one.
func (f *failure) record(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cause != nil {
		return
	}
	f.cause = err
	if _, ok := errors.AsType[*CorruptError](err); !ok {
		f.cause = fmt.Errorf("the log store in %q has failed: %w", f.dir, err)
	}
	close(f.failed)
}

// raise records a failure and ends the process. While the store is being opened, it
// instead blocks the calling goroutine forever, and [failure.guard] returns the
// failure.
//
// The goroutine is Pebble's. It must not return, because Pebble would retry immediately
// and forever. A panic or runtime.Goexit would run Pebble's deferred calls. Some of
// them release locks that are not held at that moment, which ends the process without a
// useful message.
func (f *failure) raise(err error) {
	f.record(err)
	f.mu.Lock()
	failure, fatal := f.cause, f.fatal
	f.mu.Unlock()
	if fatal == nil {
		select {}
	}
	fatal(failure.Error())
}

// err returns the first failure, always as the same value, or nil.
func (f *failure) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cause
}

// guard runs a function that opens or closes the store, and returns its error or the
// first failure. After a failure, run may never return. Its goroutine is then
// abandoned, and the directory stays locked until the process ends.
func (f *failure) guard(run func() error) error {
	done := make(chan error, 1)
	go func() { done <- run() }()
	select {
	case err := <-done:
		return err
	case <-f.failed:
		return f.err()
	}
}

// arm makes raise end the process with fatal from now on. It returns the failure if
// there already is one.
func (f *failure) arm(fatal func(message string)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fatal = fatal
	return f.cause
}
