package cluster

import (
	"errors"
	"fmt"
	"strings"

	"balsa/gossip"
	"balsa/gossip/internal/startover"
)

// setWaitingFor records what this server is waiting for, and logs every change.
func (s *Server) setWaitingFor(what error) {
	if old := s.waitingFor.Swap(&what); old == nil || (*old).Error() != what.Error() {
		s.log.Info("waiting to be added to a cluster: " + what.Error())
	}
}

// emptyDataDir comes before any advice to create a cluster or to remove a member, because a restart is harmless.
const emptyDataDir = "the data directory is empty, so if this node should have data, mount its volume and restart it"

// Reasons of [Server.NotJoined].
var (
	// ErrNoClusterFound means that gossip has not found enough other nodes to join or to bootstrap a cluster.
	ErrNoClusterFound = errors.New("no cluster member found yet")
	// ErrTooFewFounders means that gossip has found enough nodes to bootstrap a cluster, but too few of them
	// have Config.BootstrapExpect. It wraps ErrNoClusterFound.
	ErrTooFewFounders error = describedError{ErrNoClusterFound, "too few nodes were started to bootstrap a cluster"}
	// ErrIDInUse means that the cluster has a member with the ID of this node and another data directory.
	ErrIDInUse = errors.New("the ID belongs to a member with another data directory")
)

// NotJoined describes what this server is waiting for before its Raft node can start. It never returns nil.
func (s *Server) NotJoined() error {
	coordinator, reason := s.coordinator.Load(), s.waitingFor.Load()
	switch {
	case s.joined.Load() || coordinator == nil:
		return errors.New("starting")
	case reason != nil:
		return fmt.Errorf("waiting to be added to a cluster: %w", *reason)
	case s.cfg.BootstrapExpect == 0:
		return fmt.Errorf("waiting to be added to a cluster: %w", ErrNoClusterFound)
	case s.Gossip.SeenCluster() != gossip.UUID{}: // so more founders would not help
	case s.lacksFounders():
		return describedError{ErrTooFewFounders, coordinator.State()}
	case len(s.Gossip.Members()) < s.cfg.BootstrapExpect:
		return describedError{ErrNoClusterFound, coordinator.State()}
	}
	return errors.New(coordinator.State())
}

// pendingError returns the reason that a member gives for not adding this server.
func pendingError(message string) error {
	if strings.Contains(message, idInUse) {
		return describedError{ErrIDInUse, message}
	}
	return errors.New(message)
}

// noMemberFound returns the reason to wait if gossip shows no live member of a cluster.
func (s *Server) noMemberFound() error {
	if cluster := s.Gossip.SeenCluster(); cluster != (gossip.UUID{}) {
		// This is not an ErrNoClusterFound, because the advice for that error leads to a new cluster.
		return fmt.Errorf("this node has seen cluster %s, but reaches none of its members now; "+
			"start, recover or restore that cluster. %s", cluster, startover.Advice(s.Gossip.Members()))
	}
	if s.lacksFounders() {
		return describedError{ErrTooFewFounders, "the other nodes are waiting for more nodes to bootstrap one with, but this node was started only to join"}
	}
	return ErrNoClusterFound
}

// lacksFounders reports whether gossip shows the situation of [ErrTooFewFounders].
func (s *Server) lacksFounders() bool {
	var alive, founders, expect int
	for _, m := range s.Gossip.Members() {
		if m.Status != gossip.StatusAlive {
			continue
		}
		alive++
		if m.Expect > 0 {
			founders, expect = founders+1, max(expect, m.Expect)
		}
	}
	return founders < expect && expect <= alive
}
