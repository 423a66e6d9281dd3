package kv

import (
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"balsa/kv/changes"
	"balsa/raft"
)

// A session can own millions of keys, and no other entry is applied while one deletes them. So each
// entry does a limited amount of work, and the leader proposes the next one at once if keys are left.
//
// The sessions that have ended take turns. If one were finished before the next began, a session with
// a million keys would keep every other key from expiring for seconds, and a series of them forever.
//
// Work is measured in keys. The limits are constants, because all replicas must delete the same keys
// in the same entry.
const (
	// maxEnded is the work of one entry. The beginning of a turn counts as one key.
	maxEnded = 1000
	// bytesPerKey is the size that counts as one more key. The owner of a key is stored with its value,
	// so to delete a key means to read its value.
	bytesPerKey = 4 << 10
	// shortTurn is the work of the first turn of a session, and of every turn if many sessions wait.
	shortTurn = 10
	// maxCloseWork is the work that closes may do in long turns between two advances of the clock.
	maxCloseWork = 10 * maxEnded
)

// turns is a heap of the sessions that have had a turn and still own keys. The first one has waited
// longest for its next turn.
type turns struct{ deadlines }

func (t *turns) Less(i, j int) bool {
	a, b := t.deadlines[i], t.deadlines[j]
	return a.used < b.used || a.used == b.used && a.id < b.id
}

// heapOf returns the heap that a session with a lifetime belongs in.
func (all *sessions) heapOf(s *session) heap.Interface {
	if s.closed && !all.deletesInOldOrder() {
		return &all.byTurn
	}
	return &all.byDeadline
}

// hasBacklog reports whether there are sessions that have ended, and whose keys are still to be deleted.
func (all *sessions) hasBacklog() bool { return all.isDue() || all.byTurn.Len() > 0 }

// deletion is the work of one entry that ends sessions. It finds their keys in the store, so all
// earlier entries must have been committed: see searches.
type deletion struct {
	state *State
	all   *sessions
	batch *pebble.Batch
	index raft.Index
	// cursors has the cursors that this entry has written, which the store does not show yet.
	cursors map[raft.Index][]byte
}

func (s *State) newDeletion(batch *pebble.Batch, i raft.Index) *deletion {
	return &deletion{state: s, all: s.sessions, batch: batch, index: i, cursors: map[raft.Index][]byte{}}
}

// takeTurns does the work of an entry that advances the clock. First, the sessions that are due get a
// short turn each, which is enough for most. Those with more keys share the rest of the work equally.
// Half of it is reserved for them, so neither group can stop the other.
func (d *deletion) takeTurns() error { // rule:expiry.turns balsa
	all, work, reserved := d.all, maxEnded, 0
	if all.byTurn.Len() > 0 {
		reserved = maxEnded / 2
	}
	for work >= reserved+shortTurn && all.isDue() {
		done, err := d.turn(all.byDeadline[0], shortTurn)
		if err != nil {
			return err
		}
		work -= done
	}
	for work >= shortTurn && all.byTurn.Len() > 0 {
		share := max(shortTurn, maxEnded/all.byTurn.Len())
		done, err := d.turn(all.byTurn.deadlines[0], min(work, share))
		if err != nil {
			return err
		}
		work -= done
	}
	return d.setCloseWork(0)
}

// closeInTurn does the work of an entry that closes a session. Usually the session gets all of it, so
// that its keys are gone when the client gets the response. But a thousand such entries would delay
// the next advance of the clock by seconds, so after maxCloseWork, a close gets only a short turn.
func (d *deletion) closeInTurn(closing *session) error {
	work := maxEnded
	if d.all.closeWork >= maxCloseWork {
		work = shortTurn
	}
	done, err := d.turn(closing, work)
	switch {
	case err != nil:
		return err
	case d.all.expiring() == 0:
		return d.setCloseWork(0) // the clock is not needed, so no advance may come to reset it
	case done > shortTurn:
		return d.setCloseWork(d.all.closeWork + done)
	}
	return nil
}

// turn deletes keys of a session, and returns the work that it has done. A large value can make that
// more than the given work. If keys are left, the session goes to the end of the line.
func (d *deletion) turn(s *session, work int) (done int, err error) {
	left := work
	ended, err := d.endSession(s, &left)
	if ended || err != nil {
		return work - left, err
	}
	heap.Remove(d.all.heapOf(s), s.position)
	s.closed, s.used = true, d.index
	heap.Push(&d.all.byTurn, s)
	return work - left, s.save(d.batch)
}

// endSession deletes the keys of a session and then the session, and subtracts that from work. It
// returns false if work was not enough.
func (d *deletion) endSession(ending *session, work *int) (ended bool, err error) {
	*work--
	if ending.lifetime != 0 {
		if more, err := d.deleteOwned(ending.id, work); more || err != nil {
			return false, err
		}
	}
	return true, d.all.end(d.batch, ending)
}

// deleteOwned deletes keys of a session, and reports whether there are more.
//
// It continues at the session's cursor. Pebble keeps a tombstone for each deleted record, so a search
// from the beginning would step over all keys of earlier turns, and the total cost would be quadratic.
// The result would be the same, because a session that has ended gets no new keys.
func (d *deletion) deleteOwned(session raft.Index, work *int) (more bool, err error) {
	stored := cursorKey(session)
	cursor, written := d.cursors[session]
	if !written {
		if cursor, err = readPayload(d.state.db, stored); err != nil {
			return false, err
		}
	}
	iter, err := d.state.db.NewIter(ownedRange(session))
	if err != nil {
		return false, readError(err)
	}
	defer func() {
		d.state.visited += iter.Stats().InternalStats.PointCount
		err = errors.Join(err, readError(iter.Close()))
	}()
	for ok := iter.SeekGE(ownedKey(session, cursor)); ok; ok = iter.Next() {
		key := slices.Clone(iter.Key()[ownedHeader:]) // the changes keep it
		if *work <= 0 {
			d.cursors[session] = key
			return true, d.batch.Set(stored, encodeRecord(stored, key), nil)
		}
		size, err := d.deleteOwnedKey(session, key)
		if err != nil {
			return false, err
		}
		*work--
		if !d.all.deletesInOldOrder() {
			*work -= size / bytesPerKey
		}
	}
	if err := readError(iter.Error()); err != nil || cursor == nil {
		return false, err
	}
	return false, d.batch.Delete(stored, nil)
}

// deleteOwnedKey deletes a key that is listed as one of a session, unless another put has replaced it.
// It returns the size of the key and its value.
func (d *deletion) deleteOwnedKey(session raft.Index, key []byte) (size int, err error) {
	s := d.state
	s.batch.key = storedKey(s.batch.key[:0], key)
	current, size, err := s.storedVersion()
	if err != nil {
		return 0, err
	}
	if current.owner == session { // rule:expiry.owner balsa
		return len(key) + size, s.expire(d.batch, d.index, session, key)
	}
	return len(key) + size, d.all.disown(d.batch, session, key)
}

// expire deletes a key because its session has ended. s.batch.key must contain its Pebble key.
func (s *State) expire(batch *pebble.Batch, i, session raft.Index, key []byte) error {
	s.batch.changes = append(s.batch.changes, changes.Change{Revision: uint64(i), Key: key, Deleted: true, Expired: true})
	return errors.Join(batch.Delete(s.batch.key, nil), s.sessions.disown(batch, session, key))
}

// setCloseWork changes sessions.closeWork. It decides what the next close does, so it is replicated.
func (d *deletion) setCloseWork(work int) error {
	if work == d.all.closeWork {
		return nil
	}
	d.all.closeWork = work
	return d.batch.Set(closeWorkKey, encodeRecord(closeWorkKey, binary.LittleEndian.AppendUint64(nil, uint64(work))), nil)
}

func readCloseWork(from pebble.Reader) (int, error) {
	payload, err := readPayload(from, closeWorkKey)
	if err != nil || payload == nil {
		return 0, err
	}
	if len(payload) != 8 {
		return 0, fmt.Errorf("%w (record %q has %d bytes)", ErrCorrupt, closeWorkKey, checksumSize+len(payload))
	}
	return int(binary.LittleEndian.Uint64(payload)), nil
}
