package kv

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// Only sessions expire. A session with a lifetime ends when it has not been used for that long,
// and the keys that belong to it are deleted with it. A key with a lifetime of its own belongs to
// a session that was opened for it alone, and whose number is the key's revision.
//
// The limits are constants, not settings, because all replicas must decide alike.
const (
	// MinLifetime and MaxLifetime limit the lifetime of a session.
	MinLifetime = 2 * time.Second
	MaxLifetime = 30 * 24 * time.Hour

	// maxExpiringSessions is the maximum number of sessions with a lifetime. Each needs about
	// 250 bytes of memory on every node.
	maxExpiringSessions = 200_000
	// maxExpiringKeys is the count from which no more can be opened for a single key. It is lower, so that
	// many keys with a lifetime of their own do not make locks impossible.
	maxExpiringKeys = 180_000
	// maxStep is the most by which one entry advances the replicated clock while there are
	// sessions with a lifetime.
	maxStep milliseconds = 2000
)

// deadline returns the time on the replicated clock at which the session ends.
//
// An entry that advances the clock counts time that has passed before it was proposed. Example:
// the clock is advanced at 10:00:00 and at 10:00:02, and a client renews its session in between,
// at 10:00:01.9. The second entry adds 2 s, although only 0.1 s have passed since the renewal. So
// the longest step is added to each lifetime.
func (s *session) deadline() milliseconds {
	if s.closed {
		return 0
	}
	return s.usedAt + s.lifetime + maxStep // rule:expiry.margin balsa
}

// hasEnded reports whether the session is due, at a time on the replicated clock. Its requests are
// then rejected, even if some of its keys are still to be deleted.
func (s *session) hasEnded(clock milliseconds) bool { return s.lifetime != 0 && s.deadline() <= clock }

// isDue reports whether the first session in byDeadline has ended.
func (all *sessions) isDue() bool {
	return len(all.byDeadline) > 0 && all.byDeadline[0].hasEnded(all.clock)
}

// expiring returns the number of sessions with a lifetime, including those whose keys are being deleted.
func (all *sessions) expiring() int { return len(all.byDeadline) + all.byTurn.Len() }

// ExpiringSessions returns the number of sessions with a lifetime, including one for each key with its own
// lifetime. Once open has reached limit, new keys with a lifetime fail with [ErrTooManySessions].
//
// It does not read the disk, so open is -1 after a start or a snapshot, until the next entry is applied.
func (s *State) ExpiringSessions() (open, limit int) {
	return int(s.expiring.Load()), maxExpiringKeys
}

// deadlines is a heap of the sessions with a lifetime. The first one ends next. Sessions with the
// same deadline end in the order of their numbers, so that all replicas delete the same keys in
// the same entry.
type deadlines []*session

func (d deadlines) Len() int { return len(d) }

func (d deadlines) Less(i, j int) bool { // rule:expiry.order balsa
	if a, b := d[i].deadline(), d[j].deadline(); a != b {
		return a < b
	}
	return d[i].id < d[j].id
}

func (d deadlines) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].position, d[j].position = i, j
}

// Push implements [heap.Interface].
func (d *deadlines) Push(s any) {
	added := s.(*session)
	added.position = len(*d)
	*d = append(*d, added)
}

// Pop implements [heap.Interface].
func (d *deadlines) Pop() any {
	last := len(*d) - 1
	s := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	return s
}

// renewSession records that a session was used.
func (s *State) renewSession(batch *pebble.Batch, i, id raft.Index, o *outcome) error {
	renewed := s.sessions.find(id)
	if renewed == nil {
		o.code = outcomeSessionNotFound
		return nil
	}
	*o = outcome{code: outcomeApplied, revision: i}
	s.sessions.use(renewed, i)
	return renewed.save(batch)
}

// canOwn reports whether a session can own another key.
func (s *State) canOwn(id raft.Index) bool {
	owner := s.sessions.find(id)
	// A session for a single key ends when that key is replaced.
	return owner != nil && owner.lifetime != 0 && !owner.alone
}

// setOwned adds a key to those of a session.
func setOwned(batch *pebble.Batch, session raft.Index, key []byte) error {
	stored := ownedKey(session, key)
	return batch.Set(stored, encodeRecord(stored, nil), nil)
}

// endAlone ends the session that was opened for this version of the key alone, if there is one.
// Otherwise, a key that is written again and again with a long lifetime would soon have too many
// sessions.
//
// The session may be missing: see old_versions.go.
func (s *State) endAlone(batch *pebble.Batch, current keyVersion) error {
	ending := s.sessions.byID[current.owner]
	if !current.expiresAlone() || ending == nil {
		return nil
	}
	return s.sessions.end(batch, ending)
}

// countOwned counts the keys of a session, up to a limit.
func countOwned(ctx context.Context, from pebble.Reader, session raft.Index, limit int) (keys int, err error) {
	iter, err := from.NewIter(ownedRange(session))
	if err != nil {
		return 0, readError(err)
	}
	defer func() { err = errors.Join(err, readError(iter.Close())) }()
	for ok := iter.First(); ok && keys < limit; ok = iter.Next() {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		stored := storedKey(nil, iter.Key()[ownedHeader:])
		record, closer, err := get(from, stored)
		if errors.Is(err, pebble.ErrNotFound) {
			continue
		}
		if err != nil {
			return 0, err
		}
		current, _, err := decodeValue(stored, record)
		if err := errors.Join(err, closer.Close()); err != nil {
			return 0, err
		}
		if current.owner == session {
			keys++
		}
	}
	return keys, readError(iter.Error())
}

// ownedRange returns the range of the records that list the keys of a session.
func ownedRange(session raft.Index) *pebble.IterOptions {
	return &pebble.IterOptions{LowerBound: ownedKey(session, nil), UpperBound: ownedKey(session+1, nil)}
}
