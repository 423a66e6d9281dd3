package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"balsa/gossip"
)

// setWaitingFor records what this server is waiting for, and logs every change. Start has logged the first reason.
func (s *Server) setWaitingFor(what error) {
	if old := s.waitingFor.Swap(&what); (*old).Error() != what.Error() && !s.joined.Load() {
		s.log.Info(s.describeWait(what).Error())
	}
}

// Reasons of [Server.NotJoined].
var (
	// ErrNoClusterFound means that no seed belongs to a cluster.
	ErrNoClusterFound = errors.New("no seed belongs to a cluster yet")
	// ErrIDInUse means that the cluster has a member with the ID of this node and another data directory.
	ErrIDInUse = errors.New("the ID belongs to a member with another data directory")
)

// NotJoined describes what this server is waiting for before its Raft node can start, and what its operator can
// do. It never returns nil.
func (s *Server) NotJoined() error {
	if s.joined.Load() {
		return errors.New("starting")
	}
	w, reason := s.cfg.Wording, *s.waitingFor.Load()
	if restored := s.restoredNodes(); s.restored || len(restored) > 0 && errors.Is(reason, ErrNoClusterFound) {
		return cmp.Or(s.InitRefusal(), fmt.Errorf("node %d was restored or recovered, and waits for %s",
			cmp.Or(restored...), w.init()))
	}
	// This comes before the advice to remove a member, because a restart is harmless.
	err := fmt.Errorf("%w. The data directory is empty: if this node should have data, do not use %s, "+
		"but check %s, or mount its volume and restart it", s.describeWait(reason), w.init(), w.setting("DataDir"))
	if errors.Is(reason, ErrNoClusterFound) {
		err = fmt.Errorf("%w. If all nodes have lost their data, restore a backup", err)
	}
	return w.WithAdvice(err)
}

func (s *Server) describeWait(reason error) error {
	w := s.cfg.Wording
	noCluster := errors.Is(reason, ErrNoClusterFound)
	switch {
	case s.loopbackProblem != "" && noCluster: // the seeds are probably right
		reason = describedError{reason, s.loopbackProblem}
	case s.loopbackProblem != "" && !errors.Is(reason, ErrIDInUse):
		reason = fmt.Errorf("%w; %s", reason, s.loopbackProblem)
	case noCluster:
		reason = fmt.Errorf("%w (see %s and %s)", reason, w.setting("Seeds"), w.setting("Gossip.Cluster"))
	}
	if noCluster {
		return fmt.Errorf("waiting to join a cluster, or for %s to create one: %w", w.init(), reason)
	}
	return fmt.Errorf("waiting to be added to a cluster: %w", reason)
}

// pendingError returns the reason that a member gives for not adding this server.
func pendingError(message string) error {
	if strings.Contains(message, idInUse) {
		return describedError{ErrIDInUse, message}
	}
	return errors.New(message)
}

// noMemberFound returns the reason to wait if the seeds lead to no live member of a cluster.
func noMemberFound(seedClusters []gossip.UUID, others []gossip.Member) error {
	if len(seedClusters) > 0 {
		// This is not an ErrNoClusterFound, because the advice for that error leads to a new cluster.
		return fmt.Errorf("a seed belongs to cluster %s, but this node reaches none of its members now: "+
			"start, recover or restore that cluster", seedClusters[0])
	}
	if len(others) > 0 {
		return fmt.Errorf("%w; node %d at %s does, so to join that cluster, give this node that address as a seed",
			ErrNoClusterFound, others[0].ID, others[0].GossipAddr)
	}
	return ErrNoClusterFound
}
