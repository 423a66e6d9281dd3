package cluster

import "balsa/raft"

// A member can take seconds to stop, because it transfers leadership and lets requests finish. If an operator
// resets all nodes at once, new nodes run at the addresses of its peers by then. It must not call them: a node
// that has just created a cluster by itself would stop (see other_cluster.go).

// BeginClose makes a member stop looking for other nodes: it closes gossip in the background, and opens
// connections only to the leader. Call it before StepDown and Close. It does nothing on a server that is
// waiting to join, is leaving or was removed, because Close must tell gossip that such a server has left.
func (s *Server) BeginClose() {
	if !s.joined.Load() || s.leaving.Load() > 0 || s.removed.Err() != nil || s.closing.Swap(true) {
		return
	}
	s.tasks.Go(func() { // it can wait seconds for a node that does not answer, and must not delay StepDown
		if err := s.Gossip.Close(); err != nil {
			s.log.Warn("while stopping: " + err.Error())
		}
	})
}

// mayConnect reports whether this server may open a connection to a peer. While it closes, its running requests
// need the leader. But if the connection to the leader has broken, a new node may have taken that address.
func (s *Server) mayConnect(id raft.NodeID) bool {
	if !s.closing.Load() {
		return true
	}
	_, lost := s.lostWhileClosing.Load(id)
	m := s.member.Load()
	return !lost && m != nil && m.node.Leader() == id
}
