package kv

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/kv/changes"
	"balsa/raft"
)

// Apply applies entries to the store. If it returns an error, it may have applied the
// first ones, and [State.Applied] tells which. The first entry must directly follow the
// last applied one, and there must be no gaps; otherwise an entry would be skipped or
// applied twice. Configurations are stored for later snapshots. Other entries that are
// not commands, such as no-ops, only advance the applied index.
//
// The results are of type *outcome, or nil for entries that are not commands. Only
// [Store] interprets them.
//
// Apply fails if it does not know one of the commands, because a newer version has
// proposed it. A server that skipped the command would differ from the others from then
// on. This one stops, and a newer version continues with the same entries.
//
// When Apply returns, the effects are visible to readers. They are durable once
// [State.FlushedIndex] has reached them; until then, only the Raft log has them on
// disk.
func (s *State) Apply(entries []raft.Entry) (results []any, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	if err := s.beginUse(); err != nil {
		return nil, err
	}
	defer s.inUse.RUnlock()

	if err := s.checkContiguous(entries); err != nil {
		return nil, err
	}
	outcomes, results := make([]outcome, len(entries)), make([]any, len(entries))
	for begin := 0; begin < len(entries); {
		end := begin + 1
		for end < len(entries) && !searches(&entries[end]) { // rule:expiry.committed balsa
			end++
		}
		end = begin + batchLength(entries[begin:end])
		if err := s.applyBatch(entries[begin:end], outcomes[begin:end], results[begin:end]); err != nil {
			return nil, err
		}
		begin = end
	}
	return results, nil
}

// applyBatch applies entries in one atomic step: all of them or, if it returns an error, none.
func (s *State) applyBatch(entries []raft.Entry, outcomes []outcome, results []any) (err error) {
	batch := s.newBatch(entries)
	defer batch.Close()
	defer func() {
		if err != nil {
			s.forgetSessions() // the copy contains changes that were not committed
		}
	}()
	if err := s.applyEntries(batch, entries, outcomes, results); err != nil {
		return err
	}
	last := entries[len(entries)-1].ID()
	// The applied index is in the same batch as the effects, so a crash cannot separate
	// them.
	op := batch.SetDeferred(len(appliedKey), entryIDSize) // rule:apply.once thesis 3.8
	copy(op.Key, appliedKey)
	encodeEntryID(op.Value, op.Key, last)
	s.visible.Store(uint64(last.Index))
	if err := errors.Join(op.Finish(), s.storeBatch(batch), s.failure.err()); err != nil {
		return fmt.Errorf("kv: applying entries up to %s: %w", last, err)
	}
	if s.sessions != nil {
		s.opened.Store(int64(len(s.sessions.byID)))
		s.expiring.Store(int64(s.sessions.expiring()))
		s.overdue.setAny(s.sessions.hasOverdue())
	}
	s.publish(entries) // rule:watch.order balsa
	s.setApplied(last)
	return nil
}

// applyEntries adds the effects of the entries to the batch and sets their results. All
// outcomes share one allocation, because a follower does not use them.
func (s *State) applyEntries(batch *pebble.Batch, entries []raft.Entry, outcomes []outcome, results []any) error {
	if _, err := s.allSessions(); err != nil {
		return err
	}
	s.batch.begin(len(entries))
	for i := range entries {
		switch e := &entries[i]; e.Kind {
		case raft.EntryCommand:
			if err := s.applyCommand(batch, e, &outcomes[i]); err != nil {
				return err
			}
			results[i] = &outcomes[i]
		case raft.EntryConfiguration:
			record := encodeConfiguration(e.Index, e.Data) // rule:snap.config §7
			if err := batch.Set(configurationKey, record, nil); err != nil {
				return err
			}
			s.batch.configuration = e.Index
		}
	}
	return nil
}

// applyCommand adds the effect of one command to the batch. It returns an error only if
// the store has failed or does not know the command; if the command fails, that is
// recorded in its outcome. The outcome depends only on the bytes of the command and the
// replicated state.
func (s *State) applyCommand(batch *pebble.Batch, e *raft.Entry, o *outcome) error { // rule:apply.deterministic §2
	c, err := decodeCommand(e.Data)
	if err == nil && c.kind.version() > s.newest {
		err = fmt.Errorf("%w: kind %d", errUnknownCommand, c.kind)
	}
	if err != nil { // rule:apply.known balsa
		return fmt.Errorf("entry %d needs a newer version of balsa: install it and start this node again; no data is lost (%w)", e.Index, err)
	}
	switch {
	case !c.kind.isRequest():
		return s.applyBookkeeping(batch, e, c, o)
	case c.request != (RequestID{}):
		return s.applyOnce(batch, e, c, o)
	}
	return s.applyRequest(batch, e.Index, c, o)
}

// applyRequest adds the effect of a write or a transaction to the batch.
func (s *State) applyRequest(batch *pebble.Batch, i raft.Index, c command, o *outcome) error {
	s.writes.Add(1)
	if c.kind == commandTransaction {
		return s.applyTransaction(batch, i, c.transaction, o)
	}
	return s.applyWrite(batch, i, c, o)
}

// applyWrite adds the effect of a command that writes a key to the batch. Its entry has index i.
func (s *State) applyWrite(batch *pebble.Batch, i raft.Index, c command, o *outcome) error {
	s.batch.key = storedKey(s.batch.key[:0], c.key)
	current, ok, err := s.mayWrite(batch, i, c, o)
	if ok && c.kind.updates() {
		c.value, ok, err = s.newValue(c, current, o)
	}
	if !ok {
		return err
	}
	next, err := s.nextVersion(batch, i, c, current, o)
	if err != nil {
		return err
	}
	*o = outcome{code: outcomeApplied, revision: i}
	if !c.kind.deletes() {
		return s.setKey(batch, c, next)
	}
	if current.revision == 0 {
		return nil
	}
	o.existed = true
	s.batch.changes = append(s.batch.changes, changes.Change{Revision: uint64(i), Key: c.key, Deleted: true})
	return batch.Delete(s.batch.key, nil)
}

// setKey adds the new version of a key to the batch, and to the changes that watches will report.
func (s *State) setKey(batch *pebble.Batch, c command, next keyVersion) error {
	s.batch.changes = append(s.batch.changes, changes.Change{
		Revision:  uint64(next.revision),
		Key:       c.key,
		Value:     c.value,
		Session:   uint64(next.owner),
		TTLMillis: uint32(c.lifetime),
	})
	if next.owner != 0 {
		s.sessions.owned.add(c.key)
		if err := setOwned(batch, next.owner, c.key); err != nil {
			return err
		}
	}
	op := batch.SetDeferred(len(s.batch.key), next.headerSize()+len(c.value))
	copy(op.Key, s.batch.key)
	encodeValue(op.Value, op.Key, next, c.value)
	return op.Finish()
}

// applyBookkeeping adds the effect of a command for a session, the clock or the state version to the batch.
func (s *State) applyBookkeeping(batch *pebble.Batch, e *raft.Entry, c command, o *outcome) error {
	switch c.kind {
	case commandOpenSession, commandOpenExpiring, commandOpenFor:
		return s.openSession(batch, e.Index, c, o)
	case commandRenew:
		return s.renewSession(batch, e.Index, raft.Index(c.request.Session), o)
	case commandCloseSession:
		return s.closeSession(batch, e.Index, raft.Index(c.request.Session), o)
	case commandAdvanceClock:
		return s.applyClock(batch, e.Index, c.elapsed, o)
	case commandAdvanceInTerm:
		if c.term != e.Term { // rule:expiry.term balsa
			c.elapsed = 0 // another leader may have counted since
		}
		return s.applyClock(batch, e.Index, c.elapsed, o)
	case commandRaiseVersion:
		return s.raiseVersion(batch, e.Index, c.raising, o)
	}
	panic(fmt.Sprintf("kv: the state machine does not implement command kind %d", c.kind))
}

// storeBatch writes a batch to Pebble, without a sync: the Raft log has its entries.
func (s *State) storeBatch(batch *pebble.Batch) error {
	size := batch.Len()
	s.committing.Lock()
	err := batch.Commit(pebble.NoSync)
	s.committing.Unlock()
	if err == nil && size > 2*s.memTableBytes {
		return s.flush() // it copies each value four times, so the next batch must not add to that
	}
	return err
}

// publish adds the changes of a committed batch to the history. A client that has read
// the state up to some index can watch from there, so the history must include this batch
// before the applied index does.
func (s *State) publish(entries []raft.Entry) {
	size := 0
	for i := range entries {
		size += entries[i].Size()
	}
	// An update can keep far more memory than its entry has bytes.
	kept := 0
	for i := range s.batch.changes {
		c := &s.batch.changes[i]
		kept += len(c.Key) + len(c.Value)
		if c.Expired { // its key is in no entry
			size += len(c.Key)
		}
	}
	size = max(size, kept)
	if len(s.batch.changes) > 0 {
		s.changed.Store(true)
	}
	s.changes.Add(s.batch.changes, uint64(entries[len(entries)-1].Index), size)
}

// checkContiguous rejects entries that do not directly follow the last applied one.
func (s *State) checkContiguous(entries []raft.Entry) error {
	previous := s.applied // needs no lock: only the caller, the applier, changes it
	for i := range entries {
		id := entries[i].ID()
		if id.Index != previous.Index+1 || id.Term < previous.Term {
			return fmt.Errorf("kv: cannot apply entry %s after entry %s", id, previous)
		}
		previous = id
	}
	return nil
}
