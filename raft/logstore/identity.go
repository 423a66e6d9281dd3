package logstore

import (
	"errors"

	"balsa/raft"
)

// Identity identifies the node that owns the store. Nodes exchange it in the handshake
// of every connection.
type Identity struct {
	// NodeID is the node's ID, chosen by the operator.
	NodeID raft.NodeID
	// InstanceID is the ID of the data directory, drawn at random when the store is
	// created. A node whose disk was wiped returns with a new one.
	InstanceID raft.InstanceID
	// ClusterID is the UUID of the cluster, drawn when the cluster is bootstrapped. It
	// is zero until the node belongs to a cluster.
	ClusterID [16]byte
}

// Identity returns the identity of the store's node.
func (s *Store) Identity() Identity { return *s.identity.Load() }

// Empty reports whether this node has never belonged to a cluster: it has no cluster
// ID, no term or vote, and no log.
func (s *Store) Empty() bool {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.empty()
}

func (s *Store) empty() bool {
	return s.Identity().ClusterID == [16]byte{} && s.hard == raft.HardState{} && s.last.Load() == 0
}

var errNoClusterID = errors.New("the cluster id is zero")

// Bootstrap makes this node one of the first members of a new cluster. In one atomic
// operation it stores the cluster's ID and the initial state, which is the same on all
// of these members. The entries must begin at index 1. Bootstrap fails
// if the store is not empty.
func (s *Store) Bootstrap(clusterID [16]byte, hs raft.HardState, entries []raft.Entry) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.checkUsable(); err != nil {
		return err
	}
	if clusterID == [16]byte{} {
		return errNoClusterID
	}
	if !s.empty() {
		return errNotEmpty
	}
	w := raft.Write{HardState: hs, Entries: entries}
	if n := len(entries); n > 0 {
		w.Marker = entries[n-1].ID()
	}
	return s.setIdentity(clusterID, []raft.Write{w})
}

// Join stores the ID of the cluster that this node has joined. Joining the same cluster
// again changes nothing; joining another one fails.
func (s *Store) Join(clusterID [16]byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.checkUsable(); err != nil {
		return err
	}
	if clusterID == [16]byte{} {
		return errNoClusterID
	}
	switch stored := s.Identity().ClusterID; stored {
	case clusterID:
		return nil
	case [16]byte{}:
		return s.setIdentity(clusterID, nil)
	default:
		return &wrongClusterError{dir: s.dir, stored: stored, given: clusterID}
	}
}

// setIdentity stores the cluster ID together with writes, as one atomic operation.
func (s *Store) setIdentity(clusterID [16]byte, writes []raft.Write) error {
	id := s.Identity()
	id.ClusterID = clusterID
	s.batch.Reset()
	if s.damagedFrom != 0 {
		s.addDeletionFrom(s.damagedFrom)
	}
	s.addRecord(identityKey, encodeIdentity(id))
	if err := s.saveWithIdentity(id, writes); err != nil {
		return err
	}
	s.identity.Store(&id)
	if s.damagedFrom != 0 {
		if err := s.failed(s.marker.setDamaged(0)); err != nil {
			return err
		}
		s.damagedFrom = 0
	}
	return nil
}
