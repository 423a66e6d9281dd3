package logstore

import (
	"balsa/raft"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [ErrNotEmpty].
var ErrNotPristine = ErrNotEmpty

// Deprecated: Use [MarkerError].
type WitnessError = MarkerError

// Deprecated: Use [Store.SyncMarker].
func (s *Store) Attest() error { return s.SyncMarker() }

// Deprecated: Use [Store.Bootstrap].
func (s *Store) Found(clusterID [16]byte, hs raft.HardState, entries []raft.Entry) error {
	return s.Bootstrap(clusterID, hs, entries)
}

// Deprecated: Use [Store.Empty].
func (s *Store) Pristine() bool { return s.Empty() }
