package kv

import (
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
	if c.reads() || s.sessions.mayExpireAlone(c.key) {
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

// nextVersion takes a key away from the session that owns it, and returns the version that the command writes.
func (s *State) nextVersion(
	batch *pebble.Batch, i raft.Index, c command, current keyVersion, o *outcome,
) (next keyVersion, err error) {
	if err := s.endAlone(batch, current); err != nil {
		return next, err
	}
	next = keyVersion{revision: i, owner: c.owner}
	if c.lifetime != 0 {
		if err := s.openSession(batch, i, c, o); err != nil {
			return next, err
		}
		next.owner = i
	}
	if current.owner != 0 {
		// Otherwise, a session that creates and deletes many keys would grow until it ends.
		err = batch.Delete(ownedKey(current.owner, c.key), nil)
	}
	return next, err
}
