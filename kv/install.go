package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
	"balsa/raft/node"
)

// Install replaces the whole state with a snapshot that was received and finished. The
// change is atomic, and on disk when Install returns. After a crash, there is either
// the new state, or the old one and the received snapshot. As in Apply, an error of the
// disk is fatal.
func (s *State) Install(from node.SnapshotSink) error {
	w, ok := from.(*snapshotWriter)
	if !ok || w.r != s.receiver {
		return errors.New("kv: cannot install a snapshot that this state has not received")
	}
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	if err := w.checkUsable(); err != nil {
		return err
	}
	if !w.finished() {
		return errors.New("kv: cannot install a snapshot before it is finished")
	}
	last := w.snapshot.Last
	if last.Index <= s.applied.Index { // needs no lock: only the caller changes it
		return fmt.Errorf("kv: cannot install a snapshot up to entry %s: entry %s has already been applied", last, s.applied)
	}
	if err := s.replaceTables(w.paths(), last); err != nil {
		return fmt.Errorf("kv: installing a snapshot up to entry %s: %w", last, err)
	}
	w.r.writer = nil
	w.r.remove()
	return s.checkVersion(s.db)
}

// replaceTables replaces everything in the store with the given tables.
//
// It flushes first, because Pebble would do that anyway, but would wait forever if the
// disk failed. It blocks readers, because for a moment Pebble has removed the old
// tables and the new ones are not visible yet: a reader would find no keys.
func (s *State) replaceTables(tables []string, last raft.EntryID) error {
	if err := s.Flush(); err != nil {
		return err
	}
	s.inUse.Lock()
	defer s.inUse.Unlock()
	_, err := s.db.IngestAndExcise(context.Background(), tables, nil, nil, allKeys)
	if err != nil {
		s.failure.report(err)
	}
	if err := s.failure.err(); err != nil {
		return err
	}
	s.forgetSessions() // allSessions reads those of the snapshot
	s.changed.Store(true)
	s.changes.Reset(uint64(last.Index))
	s.setApplied(last)
	return nil
}

// AppliedState describes the state, and reports whether it is exactly the one that
// Install wrote. The record of an installation contains the last entry of the snapshot.
// It becomes invalid without another write, as soon as a later entry is applied.
func (s *State) AppliedState() (held raft.Snapshot, installed bool, err error) {
	if err := s.beginUse(); err != nil {
		return raft.Snapshot{}, false, err
	}
	defer s.inUse.RUnlock()
	if applied, _ := s.Applied(); applied.Index == 0 {
		return raft.Snapshot{}, false, nil
	}
	if held, err = readAppliedState(s.db); err != nil {
		return raft.Snapshot{}, false, err
	}
	last, err := readEntryID(s.db, installedKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return held, false, nil
	}
	return held, last == held.Last, err
}
