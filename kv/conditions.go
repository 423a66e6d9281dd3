package kv

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// mayWrite checks the conditions of a command that writes a key. If one fails, it sets the outcome.
// It reads the key's current version only if the command depends on it.
func (s *State) mayWrite(
	batch *pebble.Batch, i raft.Index, c command, o *outcome,
) (current keyVersion, ok bool, err error) {
	if c.owner != 0 && !s.canOwn(c.owner) {
		*o = outcome{code: outcomeSessionEnded}
		return current, false, nil
	}
	if c.reads() || s.sessions.putReads(c.key) {
		if current, err = s.liveVersion(batch, i, c.key); err != nil {
			return current, false, err
		}
	}
	if c.kind.compares() && current.revision != c.expected {
		*o = outcome{code: outcomeConflict, revision: current.revision}
		return current, false, nil
	}
	// If the key already has a session of its own, the new one replaces it.
	if c.lifetime != 0 && !current.expiresAlone() && s.sessions.expiring() >= maxExpiringKeys {
		*o = outcome{code: outcomeTooManySessions}
		return current, false, nil
	}
	return current, true, nil
}

// putReads reports whether a put that has no lifetime must read the current version of its key.
func (all *sessions) putReads(key []byte) bool {
	if all.putsDetach() {
		return all.mayExpireAlone(key)
	}
	return all.owned.mayContain(key)
}

// nextVersion takes the current version of a key away from its session, and returns the version that the command
// writes. Unless the command names a session or a lifetime, the key stays with a session that can own it. Otherwise,
// one mistaken put would turn a lock into a key that is never released.
func (s *State) nextVersion(
	batch *pebble.Batch, i raft.Index, c command, current keyVersion, o *outcome,
) (next keyVersion, err error) {
	if current.owner != 0 {
		// Otherwise, a session that creates and deletes many keys would grow until it ends.
		if err := errors.Join(s.sessions.disown(batch, current.owner, c.key), s.endAlone(batch, current)); err != nil {
			return next, err
		}
	}
	next = keyVersion{revision: i, owner: c.owner}
	switch {
	case c.lifetime != 0:
		next.owner = i
		err = s.openSession(batch, i, c, o)
	case c.owner == 0 && s.canOwn(current.owner) && !s.sessions.putsDetach(): // rule:expiry.kept balsa
		next.owner = current.owner
	}
	return next, err
}
