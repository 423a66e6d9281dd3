package cluster

import "balsa/rpc"

// A node on loopback without seeds begins a cluster if its directory is empty or restored. If that was a mistake,
// the members of its real cluster still call it.

// CalledByOtherCluster returns a node of another cluster that takes this server for one of its members. It
// returns none unless Open has begun the cluster.
//
// That cluster is then probably a mistake. But any process can make such a call, so it must not stop a cluster
// that clients have come to depend on. To learn when to call this method, pass a Config.RPC.OnWrongCluster to [Open].
func (s *Server) CalledByOtherCluster() (caller rpc.Identity, called bool) {
	if c := s.otherCluster.Load(); c != nil && s.bootstrappedAlone {
		return *c, true
	}
	return rpc.Identity{}, false
}

func (s *Server) calledByOtherCluster(caller rpc.Identity) {
	if !s.joined.Load() && !s.restored {
		return // that cluster may just have added this node
	}
	s.otherCluster.CompareAndSwap(nil, &caller)
	if tellOwner := s.cfg.RPC.OnWrongCluster; tellOwner != nil {
		tellOwner(caller)
	}
}
