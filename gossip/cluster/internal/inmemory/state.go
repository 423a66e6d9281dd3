// Package inmemory turns a [node.Machine], which has only three methods, into the [node.StateMachine] of a replica.
// Begin with state.go.
package inmemory

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"balsa/raft"
	"balsa/raft/node"
)

// State is the [node.StateMachine] for a [node.Machine]. The result of a command is a []byte. It keeps a
// snapshot in one file, which it replaces atomically: see file.go.
type State struct {
	file    snapshotFile
	flushed atomic.Uint64 // the last index in the file
	size    atomic.Int64  // of the file

	// disk is held while files are written, and guards the next fields. It is locked before mu.
	disk      sync.Mutex
	receiving *snapshotWriter
	claim     func(bytes int) error // see space.go
	refused   refusedFlush

	// interrupted is closed by Interrupt.
	interrupted   chan struct{}
	interruptOnce sync.Once

	mu        machineLock
	machine   node.Machine
	applied   raft.Snapshot
	installed bool
	// broken is set if the machine has failed while it changed its state. That state is incomplete,
	// so it is neither read nor saved.
	broken error
}

var _ node.StateMachine = (*State)(nil)

// Open restores m from the file, if that exists. Otherwise m must be in the initial state,
// which is the same on all nodes. The directory of the file must exist, and no other process may use
// the file. An error leaves the file as it is. It wraps [raft.ErrCorrupt] if the file is damaged or
// is not a snapshot.
func Open(file string, m node.Machine) (*State, error) {
	return openFile(snapshotFile{file, osFiles{}}, m)
}

func openFile(file snapshotFile, m node.Machine) (*State, error) {
	s := &State{file: file, machine: m, interrupted: make(chan struct{})}
	s.mu.turn = make(chan struct{}, 1)
	data, err := file.ReadFile(file.name)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = s.restore(data)
	}
	if err == nil {
		err = file.syncDirectory() // the last process may have ended between its rename and this sync
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open the snapshot %q: %w", file.name, err)
	}
	s.saved(s.applied, data)
	return s, nil
}

// saved records the content of the file.
func (s *State) saved(applied raft.Snapshot, data []byte) {
	s.refused = refusedFlush{}
	_ = s.claimSpace(0)
	s.size.Store(int64(len(data)))
	s.flushed.Store(uint64(applied.Last.Index))
}

// SnapshotSize returns the size of the file in bytes, or 0 if there is none yet. See [node.Config].SnapshotSize.
func (s *State) SnapshotSize() int { return int(s.size.Load()) }

// view calls f while no command is applied, so that f can read the machine. Several calls may run at
// the same time. If the machine has failed, view returns that error instead.
func (s *State) view(f func()) error {
	s.mu.lockForReading(nil, nil)
	return s.viewAndUnlock(f)
}

// ViewContext is like view, but stops waiting for the machine when ctx ends, or with [node.ErrStopped] at
// Interrupt. After an error, f was not called and never will be. Once f has started, ViewContext waits for it.
func (s *State) ViewContext(ctx context.Context, f func()) error {
	switch {
	case s.mu.lockForReading(ctx.Done(), s.interrupted):
		return s.viewAndUnlock(f)
	case ctx.Err() != nil:
		return fmt.Errorf("the read has waited for %s (%w)", cmp.Or(s.BusyWith(), "the state machine"), ctx.Err())
	}
	return node.ErrStopped
}

func (s *State) viewAndUnlock(f func()) error {
	defer s.mu.unlockForReading()
	if s.broken == nil {
		f()
	}
	return s.broken
}

// BusyWith names the method of the machine, or the function of a reader, that is running. It returns ""
// if there is none, and does not block. See [node.Config].BusyWith.
func (s *State) BusyWith() string { return s.mu.holder() }

// Interrupt lets a stopping node end sooner: Apply fails with [node.ErrStopped] before the next command of its
// batch, and so do ViewContext, Snapshot and Install instead of waiting for another method of the machine.
// view and Flush still work. Call it only after [node.Node.Done] is closed.
func (s *State) Interrupt() { s.interruptOnce.Do(func() { close(s.interrupted) }) }

// AppliedState implements [node.StateMachine].
func (s *State) AppliedState() (state raft.Snapshot, installed bool, err error) {
	err = s.view(func() { state, installed = s.applied, s.installed })
	return state, installed, err
}

// Apply implements [node.StateMachine].
func (s *State) Apply(entries []raft.Entry) ([]any, error) {
	if !s.mu.lock("Apply", s.interrupted) {
		return nil, node.ErrStopped
	}
	defer s.mu.unlock()
	if s.broken != nil {
		return nil, s.broken
	}
	results := make([]any, len(entries))
	for i, e := range entries {
		if isClosed(s.interrupted) {
			return nil, node.ErrStopped
		}
		s.broken = errNoReturn
		var err error
		if results[i], err = s.apply(e); err != nil {
			s.broken = fmt.Errorf("entry %d: %w", e.Index, err)
			return nil, s.broken
		}
		s.applied.Last, s.installed, s.broken = e.ID(), false, nil
	}
	return results, nil
}

func (s *State) apply(e raft.Entry) (result []byte, err error) {
	switch e.Kind {
	case raft.EntryCommand:
		// With the copies, the machine may keep and change both slices.
		err = callMachine("Apply", func() error {
			result = bytes.Clone(s.machine.Apply(bytes.Clone(e.Data)))
			return nil
		})
	case raft.EntryConfiguration:
		s.applied.Configuration.Index = e.Index
		s.applied.Configuration.Configuration, err = raft.DecodeConfiguration(e.Data)
	}
	return result, err
}

// callMachine calls a method of the machine, and turns a panic into an error.
func callMachine(method string, call func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%s of the state machine panicked: %v; correct it, and start the node again\n%s",
				method, reason, debug.Stack())
			err = node.MachineError{Err: err}
		}
	}()
	if err := call(); err != nil {
		return node.MachineError{Err: fmt.Errorf("%s of the state machine failed: %w", method, err)}
	}
	return nil
}

// errNoReturn is the value of broken while the machine changes its state. It remains if the method ends
// its goroutine, which no recover notices.
var errNoReturn = errors.New("the state machine has called runtime.Goexit, as t.Fatal does; correct it, and start the node again")

// FlushedIndex implements [node.StateMachine].
func (s *State) FlushedIndex() (raft.Index, error) { return raft.Index(s.flushed.Load()), nil }

// Flush implements [node.StateMachine].
func (s *State) Flush() error {
	s.disk.Lock()
	defer s.disk.Unlock()
	applied, _, err := s.AppliedState()
	if err != nil || uint64(applied.Last.Index) == s.flushed.Load() {
		return err
	}
	// If this same state was refused before, its size is known. Check for space before MarshalBinary blocks reads.
	if applied.Last.Index == s.refused.last {
		if err := s.claimSpace(s.refused.bytes); err != nil {
			return err
		}
	}
	applied, data, err := s.encode(false, nil)
	if err == nil {
		err = s.writeSnapshot(flushSuffix, data)
	}
	if lacksSpace(err) {
		s.refused = refusedFlush{applied.Last.Index, len(data)}
	}
	if err == nil {
		err = s.file.replaceWith(flushSuffix)
	}
	if err == nil {
		s.saved(applied, data)
	}
	return err
}

// Snapshot implements [node.StateMachine].
func (s *State) Snapshot() (node.SnapshotSource, error) {
	applied, data, err := s.encode(true, s.interrupted)
	if err != nil {
		return nil, err
	}
	return &snapshotReader{snapshot: applied, data: data}, nil
}

// Receive implements [node.StateMachine]. Receiving resumes after a broken connection. After a restart
// it begins again, because the chunks are collected in memory.
func (s *State) Receive(offer node.SnapshotOffer) (node.SnapshotSink, error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	writer := &snapshotWriter{state: s, offer: offer}
	if old := s.receiving; old != nil && old.offer.ID == offer.ID {
		writer.data, writer.offset = old.data, old.offset
	}
	s.receiving = writer
	return writer, errors.Join(s.file.remove(receiveSuffix), s.file.remove(flushSuffix)) // a crash may have left either
}

// Install implements [node.StateMachine]. It replaces the file only if the machine accepts the snapshot.
func (s *State) Install(writer node.SnapshotSink) error {
	s.disk.Lock()
	defer s.disk.Unlock()
	received := s.receiving
	if received == nil || writer != node.SnapshotSink(received) || !received.finished {
		return errors.New("the snapshot was not received completely")
	}
	s.receiving = nil
	if !s.mu.lock("UnmarshalBinary", s.interrupted) {
		return node.ErrStopped
	}
	defer s.mu.unlock()
	if s.broken == nil {
		s.broken = errNoReturn
		s.broken = s.restore(received.data)
	}
	if s.broken == nil {
		s.broken = s.file.replaceWith(receiveSuffix)
	}
	if s.broken == nil {
		s.saved(s.applied, received.data)
	}
	return s.broken
}

// encode returns the current state in the format of the file.
func (s *State) encode(installed bool, interrupt <-chan struct{}) (raft.Snapshot, []byte, error) {
	if !s.mu.lock("MarshalBinary", interrupt) {
		return raft.Snapshot{}, nil, node.ErrStopped
	}
	defer s.mu.unlock()
	if s.broken != nil {
		return raft.Snapshot{}, nil, s.broken
	}
	data := snapshotContent{snapshot: s.applied, installed: installed}.header()
	err := callMachine("MarshalBinary", func() (err error) {
		data, err = appendMarshaled(data, s.machine)
		return err
	})
	return s.applied, appendChecksum(data), err
}

// appendMarshaled appends the result of MarshalBinary to b. The wrapper of package cluster does that
// itself, because commands would wait for a second copy of the state.
func appendMarshaled(b []byte, m node.Machine) ([]byte, error) {
	if wrapper, ok := m.(interface{ AppendMarshaled([]byte) ([]byte, error) }); ok {
		return wrapper.AppendMarshaled(b)
	}
	state, err := m.MarshalBinary()
	return append(b, state...), err
}

// restore is the inverse of encode. The caller must hold mu, or own s.
func (s *State) restore(data []byte) error {
	content, err := decodeSnapshotContent(data)
	if err != nil {
		return err
	}
	s.applied, s.installed = content.snapshot, content.installed
	return callMachine("UnmarshalBinary", func() error { return s.machine.UnmarshalBinary(content.state) })
}
