package kv

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// lastSkipped returns the last revision that a new cluster skips, if the state of the old one ends with
// the given revision: the current time, in microseconds since 1970. A cluster never writes a million keys
// per second for long, so these revisions are higher than all that any cluster has assigned before, if no
// clock was wrong. This is important for the tokens of locks, with which other systems refuse a late write.
//
// To skip a fixed number of revisions would be simpler. But a second cluster that is restored from the
// same backup would then begin with the same revisions as the first one. Clients of the first one could
// write to the second one with their tokens, and have higher ones than its own clients.
//
// Revisions stay exact in JSON, whose numbers often have only 53 bits, until the year 2255.
func lastSkipped(old raft.Index, now time.Time) raft.Index {
	if last := raft.Index(max(0, now.UnixMicro())); last > old {
		return last
	}
	// A clock is or was wrong. These are more revisions than a cluster assigns in a year.
	return old + 1<<40
}

// BeginCluster makes this state the first one of a new cluster. The node must not be
// running, and the state must be reopened afterwards, with the new cluster ID. It is
// used to recover a cluster that has lost its majority, and to restore a backup. In both
// cases the old cluster may have acknowledged later writes, which are now lost, but
// clients still know their revisions and sessions. So that none of these gets another
// meaning, BeginCluster does the following:
//
//   - It advances the applied index to [lastSkipped], as if a snapshot without changes had
//     been installed. Example: the state ends with entry 100, and a client knows its key
//     at revision 103. If new writes got the revisions 101 to 103, the client's
//     compare-and-set with revision 103 could succeed and overwrite another client's
//     value.
//   - It records that the skipped revisions are lost. Otherwise, a read that requires
//     revision 103 would succeed without that write.
//   - It ends all sessions, because a client that held a lock must not find it again. Their
//     keys remain, with new revisions, and in a new session for each old one. Nobody renews
//     those, so the keys expire after their whole lifetime, as if their owners had crashed.
//
// The first two are one atomic step, after which the old cluster cannot use the state. If
// BeginCluster is interrupted later, [OpenState] completes it.
//
// now is the current time. If it is earlier than when another cluster began with the same backup, the
// revisions can be lower than those of the other one; see [State.BeginClusterAbove].
func (s *State) BeginCluster(cluster [16]byte, now time.Time) error {
	return s.BeginClusterAbove(cluster, now, 0)
}

// BeginClusterAbove is like [State.BeginCluster]. In addition, all new revisions are higher than the given
// one, whatever the time is. Revisions cannot be lowered later, so the caller must reject absurd ones.
func (s *State) BeginClusterAbove(cluster [16]byte, now time.Time, revision raft.Index) error {
	if err := s.beginUse(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	if err := s.beginCluster(Identity{Cluster: cluster, Node: s.identity.Node}, now, revision); err != nil {
		return fmt.Errorf("kv: cannot begin a new cluster with the state store in %s: %w", s.dir, err)
	}
	return nil
}

func (s *State) beginCluster(identity Identity, now time.Time, above raft.Index) error {
	old, err := s.Applied()
	if err != nil {
		return err
	}
	if old.Index == 0 {
		return errors.New("it is empty")
	}
	gaps, err := readLost(s.db)
	if err != nil {
		return err
	}
	next := raft.EntryID{Term: old.Term, Index: max(lastSkipped(old.Index, now), above)}
	gaps = append(gaps, lostRevisions{after: old.Index, last: next.Index})

	// Delete received tables first: they contain the old identity.
	if err := s.receiver.clear(); err != nil {
		return err
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	if err := errors.Join(batch.Set(identityKey, encodeIdentity(identity), nil), batch.Set(lostKey, encodeLost(gaps), nil)); err != nil {
		return err
	}
	if err := errors.Join(s.commitAsInstalled(batch, next), s.flush()); err != nil {
		return err
	}
	return s.endOldSessions()
}

// StoredCluster returns the ID of the cluster that the state store in dir belongs to. It is for a
// node that has lost its log, which normally provides the ID. It ignores opts.Identity.
func StoredCluster(dir string, opts Options) ([16]byte, error) {
	s, err := openStore(dir, opts)
	if err != nil {
		return [16]byte{}, err
	}
	defer s.changes.Close()
	identity, err := readIdentity(s.db)
	if err := errors.Join(err, s.closePebble()); err != nil {
		return [16]byte{}, fmt.Errorf("kv: cannot read the identity of the state store in %s: %w", dir, err)
	}
	return identity.Cluster, nil
}

// commitAsInstalled commits a batch. The state then ends with the given entry, as if it was
// a snapshot that was installed.
func (s *State) commitAsInstalled(batch *pebble.Batch, last raft.EntryID) error {
	applied, installed := make([]byte, entryIDSize), make([]byte, entryIDSize)
	encodeEntryID(applied, appliedKey, last)
	encodeEntryID(installed, installedKey, last)
	if err := errors.Join(batch.Set(appliedKey, applied, nil), batch.Set(installedKey, installed, nil)); err != nil {
		return err
	}
	if err := s.storeBatch(batch); err != nil {
		return err
	}
	s.setApplied(last)
	return nil
}

// endOldSessions ends the sessions of earlier clusters, if there are any, and moves their keys
// to new ones. The state is in use only after that.
//
// All these keys and their values can be larger than the memory, so they are written in several
// batches. The old sessions are deleted in the last one. After an interruption, endOldSessions
// begins again: a key that was renewed before then belongs to a new session.
func (s *State) endOldSessions() error {
	gaps, err := readLost(s.db)
	if err != nil || len(gaps) == 0 {
		return err
	}
	end := gaps[len(gaps)-1].after + 1 // of the old sessions
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: sessionKey(0), UpperBound: sessionKey(end)})
	if err != nil {
		return readError(err)
	}
	found := iter.First()
	if err := iter.Close(); err != nil || !found {
		return readError(err)
	}
	if err := s.renewExpiring(end); err != nil {
		return err
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	if err := errors.Join(
		batch.DeleteRange(sessionKey(0), sessionKey(end), nil),
		batch.DeleteRange(ownedKey(0, nil), ownedKey(end, nil), nil),
		batch.DeleteRange(cursorKey(0), cursorKey(end), nil),
	); err != nil {
		return err
	}
	return errors.Join(s.storeBatch(batch), s.flush())
}

// renewExpiring calls renewKey for the keys of all sessions before end.
func (s *State) renewExpiring(end raft.Index) (err error) {
	if _, err := s.allSessions(); err != nil {
		return err
	}
	defer s.forgetSessions()
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: ownedKey(0, nil), UpperBound: ownedKey(end, nil)})
	if err != nil {
		return readError(err)
	}
	defer func() { err = errors.Join(err, readError(iter.Close())) }()
	for ok := iter.First(); ok; {
		batch, last := s.db.NewBatch(), s.applied
		for full := false; ok && !full && err == nil; ok = iter.Next() {
			owner, key := raft.Index(binary.BigEndian.Uint64(iter.Key()[1:])), iter.Key()[ownedHeader:]
			last.Index, err = s.renewKey(batch, owner, key, end, last.Index)
			full = batch.Len() >= s.chunkBytes
		}
		if err == nil {
			err = s.commitAsInstalled(batch, last)
		}
		if err := errors.Join(err, batch.Close()); err != nil {
			return err
		}
	}
	return readError(iter.Error())
}

// renewKey moves a key that is listed as one of a session to the session that replaces it, or deletes the key if its
// session had ended. The new cluster's revisions begin at or after end. It returns the last one that was assigned.
func (s *State) renewKey(
	batch *pebble.Batch, owner raft.Index, key []byte, end, revision raft.Index,
) (last raft.Index, err error) {
	stored := storedKey(nil, key)
	record, err := read(s.db, stored)
	if errors.Is(err, pebble.ErrNotFound) {
		return revision, nil
	}
	if err != nil {
		return 0, err
	}
	current, value, err := decodeValue(stored, record)
	if err != nil || current.owner != owner {
		return revision, err
	}
	old := s.sessions.byID[owner]
	if old == nil || old.hasEnded(s.sessions.clock) { // for nil, see endAlone
		return revision, batch.Delete(stored, nil)
	}
	if old.used < end {
		revision++
		if err := s.replaceSession(batch, old, revision); err != nil {
			return 0, err
		}
	}
	if !current.expiresAlone() { // otherwise, the key's revision is the number of its session
		revision++
	}
	next := keyVersion{revision: revision, owner: old.used}
	record = make([]byte, next.headerSize()+len(value))
	encodeValue(record, stored, next, value)
	return revision, errors.Join(setOwned(batch, next.owner, key), batch.Set(stored, record, nil))
}

// replaceSession opens a session with the given number in place of an old one. It records that number as the last use
// of the old session, so that its remaining keys follow the first ones, even after an interruption.
func (s *State) replaceSession(batch *pebble.Batch, old *session, id raft.Index) error {
	renewed := *old
	renewed.id = id
	renewed.serial = 0
	renewed.answer = outcome{code: outcomeApplied, revision: id}
	renewed.used = id
	renewed.usedAt = s.sessions.clock
	old.used = id
	return errors.Join(renewed.save(batch), old.save(batch))
}

// lostRevisions is a range of revisions that were lost with an earlier cluster: those
// greater than after, up to and including last.
type lostRevisions struct{ after, last raft.Index }

// checkNotLost returns [ErrRevisionLost] if the revision was lost with an earlier
// cluster.
func (s *State) checkNotLost(revision raft.Index) error {
	if err := s.beginUse(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	gaps, err := readLost(s.db)
	for _, gap := range gaps {
		if gap.after < revision && revision <= gap.last {
			return ErrRevisionLost
		}
	}
	return err
}

func readLost(from pebble.Reader) ([]lostRevisions, error) {
	record, err := read(from, lostKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeLost(record)
}

// encodeLost returns the record of all ranges of lost revisions, in ascending order.
func encodeLost(gaps []lostRevisions) []byte {
	record := make([]byte, checksumSize, checksumSize+16*len(gaps))
	for _, gap := range gaps {
		record = binary.LittleEndian.AppendUint64(record, uint64(gap.after))
		record = binary.LittleEndian.AppendUint64(record, uint64(gap.last))
	}
	appendChecksum(lostKey, record)
	return record
}

func decodeLost(record []byte) ([]lostRevisions, error) {
	payload, err := verifyChecksum(lostKey, record)
	if err != nil {
		return nil, err
	}
	if len(payload)%16 != 0 {
		return nil, fmt.Errorf("%w (record %q has %d bytes)", ErrCorrupt, lostKey, len(record))
	}
	var gaps []lostRevisions
	for ; len(payload) > 0; payload = payload[16:] {
		gaps = append(gaps, lostRevisions{
			after: raft.Index(binary.LittleEndian.Uint64(payload)),
			last:  raft.Index(binary.LittleEndian.Uint64(payload[8:])),
		})
	}
	return gaps, nil
}
