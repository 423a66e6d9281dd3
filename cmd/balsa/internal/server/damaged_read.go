package server

import (
	"fmt"

	"balsa/kv"
	"balsa/raft/logstore"
)

// foundDamage adds a remedy to the error of a read that has found damage. The first one is logged,
// and remains in the status of this node. The status does not name the key, because clients without
// a right for it can read the status. The node continues, because it may have the only copy of the other keys.
func (s *server) foundDamage(err error, log *logstore.Store) error {
	withRemedy := func(err error) error {
		return s.explainLateDamage(fmt.Errorf("%w. Other keys may still be readable. To repair node %d, stop it first", err, s.cfg.ID), log)
	}
	warning := fmt.Sprintf("node %d cannot read some of its data: %v", s.cfg.ID, withRemedy(kv.ErrCorrupt))
	if s.damage.CompareAndSwap(nil, &warning) {
		s.log.Error(warning, "error", err)
	}
	return withRemedy(err)
}
