package logstore

import (
	"errors"
	"fmt"
	"uuid"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// How the store handles lost and damaged entries, when it is opened and when a read
// finds damage.

// createMarker creates the marker of a new store.
func (s *Store) createMarker(stored storedMarker, id Identity) error {
	if err := s.checkUnused(stored); err != nil {
		return err
	}
	return s.marker.write(markerState{identity: id})
}

// checkUnused checks a marker that has no log. It may be empty, if a crash has interrupted an
// earlier creation of the store.
func (s *Store) checkUnused(stored storedMarker) error {
	empty := markerState{identity: stored.newest.state.identity}
	empty.identity.ClusterID = [16]byte{}
	if stored.newest.state != empty {
		return &MarkerError{Dir: s.dir, File: stored.name, Problem: "belongs to a log that no longer exists"}
	}
	return nil
}

// verify compares an existing log with its marker, and removes the entries that cannot be trusted.
func (s *Store) verify(stored storedMarker, o Options) error {
	stored, err := s.loadMarker(stored, o)
	if err != nil {
		return err
	}
	// A marker of another log is rejected here, before anything is changed.
	newest, err := s.newerState(stored.newest.state)
	if err != nil {
		return err
	}
	if err := s.findEnd(); err != nil {
		return err
	}
	lostFrom, err := s.loadSequence()
	if err != nil {
		return err
	}
	if err := s.removeDamaged(lostFrom, o.ForRecovery); err != nil {
		return err
	}
	if err := s.checkFirstEntry(); err != nil {
		return err
	}
	return s.reconcileMarker(newest, stored.copied, o.ForRecovery)
}

// loadMarker checks the marker of an existing log, and takes over its state.
func (s *Store) loadMarker(stored storedMarker, o Options) (storedMarker, error) {
	switch {
	case stored.problem != "" && !o.ForRecovery:
		return stored, &MarkerError{Dir: s.dir, File: stored.name, Problem: stored.problem}
	case stored.problem != "":
		s.log.Warn("the log's tail marker "+stored.problem+": it is unknown whether the log is complete", "file", stored.name)
	case stored.flawed:
		s.log.Warn("a part of the log's tail marker is damaged: using the rest; no entries are lost with it",
			"file", stored.name)
	}
	if stored.newest.number == 0 {
		stored.newest.state = markerState{identity: s.Identity()}
	}
	s.marker.known = stored.newest.state
	s.marker.unknown = stored.problem != ""
	return stored, nil
}

// removeDamaged truncates the log at the entry that the marker records as damaged, or at lostFrom,
// whichever comes first. Either may be zero.
func (s *Store) removeDamaged(lostFrom raft.Index, recovery bool) error {
	if s.marker.known.damaged <= s.start.Load().Index { // the entry was compacted since
		s.marker.known.damaged = 0
	}
	known := s.marker.state()
	switch {
	case lostFrom != 0 && (known.damaged == 0 || lostFrom < known.damaged):
		return s.truncate(lostFrom, errBatchesLost, recovery)
	case known.damaged != 0:
		return s.truncate(known.damaged, errDamaged, recovery)
	}
	return nil
}

func (s *Store) markerError(problem string) error {
	return &MarkerError{Dir: s.dir, File: s.marker.name, Problem: problem}
}

// truncate removes the damaged entry and all later ones; the leader then sends them
// again. The marker still records the previous end of the log, so the core knows which
// entries are lost.
//
// If the cluster has no other voter, no server could send the entries again. The
// entries after the damage may then be the only copy, so the operator must decide what
// to do.
func (s *Store) truncate(from raft.Index, cause error, recovery bool) error {
	s.last.Store(min(s.last.Load(), uint64(from)-1))
	s.sequence.last = raft.EntryID{}
	if recovery {
		s.damagedFrom = from // Recover removes them
		return nil
	}
	others, err := s.hasOtherVoters()
	if err != nil {
		return err
	}
	if !others {
		return &CorruptError{Dir: s.dir, Index: from, Err: cause, remedy: remedyAlone}
	}
	s.log.Warn("the log has a damaged entry: truncating the log there; the leader will send the removed entries again",
		"file", s.dir, "entry", uint64(from))
	// Clear the index first. After a crash in between, the next read of the entry records it again.
	// The other way round, the next start would look for other voters in the truncated log.
	if err := s.marker.setDamaged(0); err != nil {
		return err
	}
	s.flushed.Store(min(s.flushed.Load(), s.last.Load()))
	s.batch.Reset()
	s.addDeletionFrom(from)
	return s.writeBatch(pebble.Sync)
}

var errDamaged = fmt.Errorf("%w: the entry was found damaged when it was read", raft.ErrCorrupt)

// addDeletionFrom removes the entries and configurations with this index and above, and
// with them the traces of lost batches.
func (s *Store) addDeletionFrom(from raft.Index) {
	for _, prefix := range []byte{entryPrefix, configurationPrefix} {
		s.addRangeDeletion(prefix, from, ^raft.Index(0))
	}
	if s.sequence.number > 0 {
		s.addRangeDeletion(sequencePrefix, 0, raft.Index(s.sequence.number))
	}
}

// newerState resolves differences between log and marker in identity, term and vote.
//
// The newer value is always the correct one: these values only move forward, and both
// files record only values that were valid. Within the same term, one of them may lack
// a vote that the other has. The vote counts, because a server never takes back a vote
// in the same term.
func (s *Store) newerState(marked markerState) (newest markerState, err error) {
	log := markerState{identity: s.Identity(), hard: s.hard}
	newest.last = marked.last
	if newest.identity, err = s.newerIdentity(log, marked); err != nil {
		return newest, err
	}
	newest.hard, err = s.newerHardState(log.hard, marked.hard)
	return newest, err
}

// reconcileMarker updates log and marker with the result of newerState, and with the marker's copy.
func (s *Store) reconcileMarker(newest markerState, copied copiedEntries, recovery bool) error {
	last, err := s.lastID()
	if err != nil {
		return s.recordDamage(err)
	}
	if len(copied.entries) > 0 && copied.previous == last && s.damagedFrom == 0 {
		if err := s.appendCopied(copied.entries, newest.hard); err != nil {
			return err
		}
		last = newest.last
	}
	if !older(last, newest.last) { // otherwise raft.New detects that the log is older
		newest.last = last
	}
	logged := markerState{identity: s.Identity(), hard: s.hard}
	s.identity.Store(&newest.identity)
	s.hard, s.sequence.last = newest.hard, last
	if recovery {
		newest.damaged = s.marker.known.damaged
		s.marker.known = newest
		return nil
	}
	if newest.identity != logged.identity || newest.hard != logged.hard {
		s.log.Warn("the log has lost the newest term, vote or cluster id: restoring them from the tail marker",
			"file", s.dir, "term", uint64(newest.hard.CurrentTerm), "stored", uint64(logged.hard.CurrentTerm))
		s.batch.Reset()
		s.addRecord(identityKey, encodeIdentity(newest.identity))
		s.addRecord(hardStateKey, encodeHardState(newest.hard))
		if err := s.writeBatch(pebble.Sync); err != nil {
			return err
		}
	}
	// The core regards all stored entries as durable and may acknowledge them without
	// another write. So the marker must include them now.
	return s.marker.write(newest)
}

// appendCopied appends the entries of the marker's copy. Usually a crash has interrupted their write, so this is no
// sign of damage. The marker keeps its copy until they are durable in the log.
func (s *Store) appendCopied(entries []raft.Entry, hard raft.HardState) error {
	s.log.Info("completing the last write to the log from the copy in its tail marker",
		"file", s.dir, "first", uint64(entries[0].Index), "entries", len(entries))
	after := batchState{last: raft.Index(s.last.Load())}
	s.batch.Reset()
	s.addEntries(entries, &after)
	s.addRecord(hardStateKey, encodeHardState(hard)) // the log may also have lost the term of the entries
	s.sequence.last = after.lastID
	if err := s.writeBatch(pebble.Sync); err != nil {
		return err
	}
	s.last.Store(uint64(after.last))
	return s.flush() // after Open, Size expects all entries in table files
}

// newerIdentity returns the newer of two identities. The node and instance IDs never
// change. The cluster ID changes when a node joins its first cluster, and when a
// cluster is recovered, which begins a new term.
func (s *Store) newerIdentity(log, marked markerState) (Identity, error) {
	a, b := log.identity, marked.identity
	if a.NodeID != b.NodeID || a.InstanceID != b.InstanceID {
		return a, s.markerError(fmt.Sprintf("belongs to node %d, instance %s, but the log belongs to node %d, instance %s",
			uint64(b.NodeID), uuid.UUID(b.InstanceID), uint64(a.NodeID), uuid.UUID(a.InstanceID)))
	}
	none := [16]byte{}
	switch {
	case a.ClusterID == b.ClusterID, b.ClusterID == none, a.ClusterID != none && log.hard.CurrentTerm > marked.hard.CurrentTerm:
		return a, nil
	case a.ClusterID == none, log.hard.CurrentTerm < marked.hard.CurrentTerm:
		return b, nil
	}
	return a, s.markerError(fmt.Sprintf("belongs to cluster %s, but the log belongs to cluster %s",
		uuid.UUID(b.ClusterID), uuid.UUID(a.ClusterID)))
}

// newerHardState returns the newer of two hard states; see newerState.
func (s *Store) newerHardState(log, marked raft.HardState) (raft.HardState, error) {
	switch {
	case log.CurrentTerm > marked.CurrentTerm:
		return log, nil
	case log.CurrentTerm < marked.CurrentTerm:
		return marked, nil
	case log.VotedFor != raft.None && marked.VotedFor != raft.None && log.VotedFor != marked.VotedFor:
		return log, s.markerError(fmt.Sprintf("records a vote for %s in term %d, but the log records one for %s",
			marked.VotedFor, marked.CurrentTerm, log.VotedFor))
	}
	log.VotedFor = max(log.VotedFor, marked.VotedFor) // they are equal, or one of them is None
	return log, nil
}

// lastID returns the ID of the last entry.
func (s *Store) lastID() (raft.EntryID, error) {
	start, last := *s.start.Load(), raft.Index(s.last.Load())
	if last == start.Index {
		return start, nil
	}
	entries, err := s.readEntries(last, last, 0)
	if err != nil {
		return raft.EntryID{}, err
	}
	return entries[0].ID(), nil
}

// recordDamage handles an error from reading an entry. If the entry is damaged, it
// records the index in the marker, and adds to the error what happens at the next
// start. It does not record damage that Pebble reports: Pebble does not say which
// entries are affected.
func (s *Store) recordDamage(err error) error {
	corrupt, ok := errors.AsType[*CorruptError](err)
	if !ok || corrupt.Index == 0 || !errors.Is(corrupt.Err, raft.ErrCorrupt) {
		return err
	}
	others, votersErr := s.hasOtherVoters()
	if votersErr != nil {
		return err
	}
	corrupt.remedy = remedyAlone
	if others {
		corrupt.remedy = remedyOthers
	}
	if known := s.marker.state(); known.damaged == 0 || corrupt.Index < known.damaged {
		if err := s.marker.setDamaged(corrupt.Index); err != nil {
			return errors.Join(corrupt, err)
		}
	}
	return corrupt
}

// hasOtherVoters reports whether the latest configuration has a voter other than this node.
func (s *Store) hasOtherVoters() (bool, error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: []byte{configurationPrefix}, UpperBound: prefixEnd(configurationPrefix),
	})
	if err != nil {
		return false, s.readError(0, err)
	}
	defer it.Close()
	if !it.Last() {
		return false, s.readError(0, it.Error())
	}
	latest, err := configurationAt(it)
	if err != nil {
		return false, s.readError(latest.Index, err)
	}
	self := s.Identity()
	for _, m := range latest.Configuration.Members {
		if (m.Voter || m.OldVoter) && m.ID != self.NodeID {
			return true, nil
		}
	}
	return false, nil
}
