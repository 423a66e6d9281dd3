package kv

import (
	"container/heap"
	"hash/crc32"
)

// The effects of entries in earlier state versions. You can skip this file when you study the store.
//
// A migration cannot replace this code. All replicas must give an entry the same effect, even one that
// applies the entry years later. Besides, every new cluster begins with firstVersion, and one silent
// member keeps it there. So the behaviour in this file must never change.
//
// Old states can also contain a key with a lifetime of its own whose session is missing, because earlier
// releases could end the session and keep the key. endAlone, disown and renewKey accept that. If they returned
// an error, all nodes would stop at the next write of the key, and again after each restart.

// evictsInOldOrder reports whether used and unused sessions still share one limit, maxOldSessions.
func (all *sessions) evictsInOldOrder() bool { return all.version < versionUnusedSessions }

const maxOldSessions = 10_000

// toEvictInOldOrder is what toEvict replaces: at the limit, the least recently used session ends. unused
// and used are the first ones in their queues, or nil.
func toEvictInOldOrder(unused, used *session, total int) *session {
	switch {
	case total < maxOldSessions:
		return nil
	case used == nil || unused != nil && unused.used < used.used:
		return unused
	}
	return used
}

// deletesInOldOrder reports whether the sessions that have ended do not take turns yet. In that case:
//
//   - They all stay in byDeadline, where the closed ones come first.
//   - Deleting a key is the same amount of work, whatever its size.
//   - One entry ends all idle sessions, however many there are.
//   - No key is overdue: a key exists until its session's deletion reaches it.
func (all *sessions) deletesInOldOrder() bool { return all.version < versionFairDeletion }

// closeInOldOrder is what closeInTurn replaces: every close gets the work of a whole entry.
func (d *deletion) closeInOldOrder(closing *session) error {
	work := maxEnded
	ended, err := d.endSession(closing, &work)
	if ended || err != nil {
		return err
	}
	closing.closed = true
	heap.Fix(&d.all.byDeadline, closing.position)
	return closing.save(d.batch)
}

// endOneByOne is what takeTurns replaces: an entry finishes each session that is due before it begins
// with the next.
func (d *deletion) endOneByOne() error {
	for work := maxEnded; work > 0 && d.all.isDue(); {
		if ended, err := d.endSession(d.all.byDeadline[0], &work); !ended || err != nil {
			return err
		}
	}
	return nil
}

// putsDetach reports whether a write that names no session still takes its key away from any session. A put then
// does not read its key, so the old session still lists it.
func (all *sessions) putsDetach() bool { return all.version < versionKeptSession }

// mayExpireAlone reports whether a key may have a lifetime of its own. Even while putsDetach is true, a put reads
// such a key. The answer is wrong for a key with the checksum of another one, but the same on all replicas.
func (all *sessions) mayExpireAlone(key []byte) bool {
	return len(all.single) > 0 && all.single[crc32.Checksum(key, castagnoli)] > 0
}

// raise raises the version, and moves the closed sessions to the heap in which they then belong.
func (all *sessions) raise(to StateVersion) {
	all.version = max(all.version, to)
	for !all.deletesInOldOrder() && all.isDue() && all.byDeadline[0].closed { // these come first
		heap.Push(&all.byTurn, heap.Pop(&all.byDeadline))
	}
}
