package logstore

import (
	"errors"
	"fmt"
	"slices"

	"balsa/raft"
)

var errSameClusterID = errors.New("a recovered cluster needs a new id, not that of the lost cluster")

// Recover makes a new cluster with this node as its only member, after the old cluster
// has permanently lost its majority. In one atomic operation it stores the ID of the
// new cluster and appends a configuration, in the next term and without a vote. In this
// configuration, this node is the only voter and all other members are removed. The
// node must not be running, and the store must be opened with [Options].ForRecovery.
//
// Recover keeps all entries, even those that may never have been committed: they may
// have been, and a client may have been told so. Entries that were committed without
// this node are lost.
//
// Recover only one node of the cluster. The others must join the new cluster with empty
// data directories. Otherwise two logs with different ends could each continue with an
// entry of the same index and term, which violates the Log Matching property (Figure
// 3). The new cluster ID enforces this: servers of the old cluster do not know it, and
// cannot connect.
//
// The arguments state and installed are the results of the state machine's
// AppliedState. The log may end before this state, if it has lost entries that were
// applied, or if a crash came after a snapshot was installed and before the log was
// reset. Recover then resets the log to the state, as [raft.New] would do. For a state
// that was restored from a backup, the store can even be empty.
//
// Entries that the log has lost are not recovered. A damaged entry and all entries
// after it are removed. The tail marker is updated to the new cluster.
//
// Recover fails with [ErrNothingToRecover] if there is no log, and with
// [raft.ErrStateBeyondLog] if the state cannot belong to the same server.
func (s *Store) Recover(clusterID [16]byte, state raft.Snapshot, installed bool) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.checkUsable(); err != nil {
		return err
	}
	id := s.Identity()
	switch clusterID {
	case [16]byte{}:
		return errNoClusterID
	case id.ClusterID:
		return errSameClusterID
	}

	var old raft.Configuration
	last := raft.Index(s.last.Load())
	reset, err := s.resetFor(state, installed)
	if err != nil {
		return err
	}
	if reset != nil {
		old, last = reset.Configuration.Configuration, reset.Last.Index
	} else if configurations, err := s.configurations(); err != nil {
		return err
	} else if n := len(configurations); n > 0 {
		old = configurations[n-1].Configuration
	}
	if last == 0 {
		return ErrNothingToRecover
	}

	hs := raft.HardState{CurrentTerm: max(s.hard.CurrentTerm, state.Last.Term) + 1}
	e := raft.NewEntry(raft.EntryID{Term: hs.CurrentTerm, Index: last + 1}, raft.EntryConfiguration, soleVoterConfiguration(old, id).Encode())
	return s.setIdentity(clusterID, []raft.Write{{HardState: hs, Marker: e.ID(), Reset: reset, Entries: []raft.Entry{e}}})
}

// resetFor returns the snapshot if the log must be reset to it, and otherwise nil.
func (s *Store) resetFor(state raft.Snapshot, installed bool) (*raft.Snapshot, error) {
	lost, err := s.lostEntry()
	if err != nil || !installed && lost == (raft.EntryID{}) || state.Last.Index < s.start.Load().Index {
		return nil, err
	}
	if held, err := s.holds(state.Last); held || err != nil {
		return nil, err
	}
	if state.Last.Term > s.hard.CurrentTerm && !s.empty() {
		// A server stores the term of an entry before it applies the entry or installs
		// a snapshot with it.
		return nil, fmt.Errorf("%w: the state machine holds the state after entry %s, but the log has never reached its term",
			raft.ErrStateBeyondLog, state.Last)
	}
	return &state, nil
}

// lostEntry returns the entry that the log ended with before it lost entries, or zero
// if it has lost none.
func (s *Store) lostEntry() (raft.EntryID, error) {
	last, err := s.lastID()
	if known := s.marker.state(); err == nil && older(last, known.last) {
		return known.last, nil
	}
	return raft.EntryID{}, err
}

// soleVoterConfiguration returns the configuration in which this server is the only
// member, and all other members of old are removed.
func soleVoterConfiguration(old raft.Configuration, id Identity) raft.Configuration {
	survivor := raft.Member{ID: id.NodeID, Instance: id.InstanceID, Voter: true}
	if m, ok := old.Member(id.NodeID); ok && m.Instance == id.InstanceID {
		survivor.Address = m.Address
	}
	removed := slices.Clone(old.Removed)
	for _, m := range old.Members {
		removed = append(removed, raft.RemovedMember{ID: m.ID, Instance: m.Instance})
	}
	removed = slices.DeleteFunc(removed, func(r raft.RemovedMember) bool {
		return r == raft.RemovedMember{ID: id.NodeID, Instance: id.InstanceID}
	})
	if n := len(removed) - raft.MaxRemoved; n > 0 {
		removed = slices.Delete(removed, 0, n)
	}
	return raft.Configuration{Members: []raft.Member{survivor}, Removed: removed}
}
