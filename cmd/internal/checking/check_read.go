package checking

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"

	"balsa/kv/history"
)

// isRegularFile reports whether the history is complete, so that reading it cannot wait for the
// test that writes it.
func (s *checkSettings) isRegularFile() bool {
	info, err := os.Stat(s.path)
	return s.path != "-" && err == nil && info.Mode().IsRegular()
}

// protectHistory returns an error if a report would overwrite the history.
func (s *checkSettings) protectHistory() error {
	input, err := os.Stat(s.path)
	if err != nil || !s.isRegularFile() {
		return nil
	}
	for flag, path := range map[string]string{"visualize": s.visualize, "counterexample": s.counterexample, "junit": s.ci.junit} {
		if output, err := os.Stat(path); err == nil && os.SameFile(input, output) {
			return fmt.Errorf("%w: --%s would overwrite the history; name another file", ErrNoResult, flag)
		}
	}
	return nil
}

// read reads the history, or returns the error of the context when that ends. A read from a pipe
// cannot be interrupted, so the goroutine may then remain until the process exits.
func (s *checkSettings) read(ctx context.Context) (history.History, error) {
	type result struct {
		history history.History
		err     error
	}
	done := make(chan result, 1)
	go func(stdin io.Reader) {
		h, err := readHistory(s.path, stdin, s.initial)
		done <- result{h, err}
	}(s.cmd.InOrStdin())
	select {
	case r := <-done:
		return r.history, r.err
	case <-ctx.Done():
		return history.History{}, ctx.Err()
	}
}

func readHistory(path string, stdin io.Reader, initial *history.Text) (history.History, error) {
	if path == "-" {
		return history.ReadAnyWithInitial(stdin, initial)
	}
	f, err := os.Open(path)
	if err != nil {
		return history.History{}, err
	}
	defer f.Close()
	h, err := history.ReadAnyWithInitial(f, initial)
	if err != nil {
		return history.History{}, fmt.Errorf("%s: %w", path, err)
	}
	return h, nil
}

// checkRevisions returns an error if only some responses have the revision that they need. The
// others would count as wrong.
func checkRevisions(h history.History) error {
	if h.Model != history.Revisions || !slices.ContainsFunc(h.Operations, hasRevision) {
		return nil
	}
	for _, op := range h.Operations {
		writes := op.Input.Kind == history.Put || op.Input.Kind == history.CompareAndSet
		if op.Output.Outcome == history.OK && (writes || op.Output.Found) && !hasRevision(op) {
			return fmt.Errorf(`this response has no "revision", but others have one: %v; add it, or remove all and use "model":"values"`, op)
		}
	}
	return nil
}

func hasRevision(op history.Operation) bool { return op.Output.Revision != 0 }

// leavesOutKey reports whether a response says that there was no key only by leaving out a field.
func leavesOutKey(h history.History, op history.Operation) bool {
	deletes := op.Input.Kind == history.Delete || op.Input.Kind == history.CompareAndDelete
	leavesOut := op.Output.Outcome == history.OK && deletes && !op.Output.Found || op.Output.Outcome == history.Conflict && !hasRevision(op)
	return leavesOut && h.Model == history.Revisions && slices.ContainsFunc(h.Operations, hasRevision)
}

// largeHistory is the number of operations from which on the history takes most of the memory.
const largeHistory = 200_000

// collectSooner makes the garbage collector run before the memory has doubled, unless the user has
// configured it. It returns a function that undoes that.
func collectSooner() (undo func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	before := debug.SetGCPercent(35)
	return func() { debug.SetGCPercent(before) }
}
