package cluster

import (
	"fmt"
	"slices"

	"balsa/gossip"
	"balsa/raft"
	"balsa/rpc"
)

// What the transport asks this server about its peers, and what it reports about their connections.

// clusterID returns the cluster ID for handshakes. It is zero until this server has joined a
// cluster.
func (s *Server) clusterID() [16]byte {
	if !s.joined.Load() {
		return [16]byte{}
	}
	return s.logStore.Identity().ClusterID
}

// resolve returns the addresses at which a node may be reached, the most likely one first. The
// data directory that Raft's configuration lists decides which node in gossip is meant.
func (s *Server) resolve(id raft.NodeID) []string {
	if !s.mayConnect(id) {
		return nil
	}
	configuration, _ := s.configuration()
	member, _ := configuration.Member(id)
	member.ID = id // it may be unknown
	return s.AddressesOf(member)
}

// AddressesOf returns the RPC addresses of a node that need not be a member yet, the most likely one
// first. Its entry in the configuration may be outdated, and so may be gossip, so there are several.
func (s *Server) AddressesOf(member raft.Member) []string {
	var addrs []string
	for _, addr := range slices.Concat(
		s.Gossip.Addresses(uint64(member.ID), gossip.UUID(member.Instance)),
		[]string{member.Address},
		s.Gossip.Addresses(uint64(member.ID), gossip.UUID{}),
	) {
		if addr != "" && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// configuration returns Raft's configuration, and whether it is committed. Before the Raft
// node runs, it returns the last configuration in the log.
func (s *Server) configuration() (configuration raft.Configuration, committed bool) {
	status := s.lastStatus.Load()
	if m := s.member.Load(); m != nil {
		index, c := m.node.Configuration()
		return c, status != nil && index <= status.CommitIndex
	}
	if status != nil {
		return status.Configuration, false
	}
	return raft.Configuration{}, false
}

// admit rejects connections from servers that were removed from the cluster.
//
// It accepts all other servers, even if they are not members or have a member's ID with
// another data directory, because this node may not know the latest configuration yet (§6).
// This is safe: Raft counts only the votes of the data directories that the configuration
// lists. A server that has lost its disk learns the reason when it asks to join (see
// Admission).
func (s *Server) admit(peer rpc.Identity) error {
	configuration, committed := s.configuration()
	if committed && configuration.Excludes(peer.Node, peer.Instance) {
		return &rpc.Refusal{Code: rpc.Removed, Message: removedMessage(peer.Node)}
	}
	return nil
}

// isMember reports whether Raft's configuration lists a peer with its data directory, or with any if
// Instance is zero. The leader counts, too. A node that has just joined knows no configuration until the
// leader connects to it.
func (s *Server) isMember(peer rpc.Identity) (member, known bool) {
	configuration, _ := s.configuration()
	m, ok := configuration.Member(peer.Node)
	anyInstance := peer.Instance == raft.InstanceID{}
	return ok && (anyInstance || m.Instance == peer.Instance) || s.isLastLeader(peer), len(configuration.Members) > 0
}

// isLastLeader reports whether this node follows a peer, or did until it lost contact. A node that is catching up
// may not have the entry that adds its leader yet, and the transport gives only members time for large messages.
func (s *Server) isLastLeader(peer rpc.Identity) bool {
	return uint64(peer.Node) == s.lastLeader.Load() && peer.Instance != raft.InstanceID{} &&
		len(s.Gossip.Addresses(uint64(peer.Node), gossip.UUID(peer.Instance))) > 0
}

func (s *Server) isVoter(id raft.NodeID) bool {
	configuration, _ := s.configuration()
	return configuration.IsVoter(id)
}

// idInUse is the part of wrongInstance that all versions send.
const idInUse = "is already a member with another data directory"

func wrongInstance(id raft.NodeID) string {
	return fmt.Sprintf("node %d %s: start it with that directory, or give a new node a different ID; "+
		"if the directory is lost, remove node %[1]d from the cluster, which needs a majority, and this node joins", id, idInUse)
}

func removedMessage(id raft.NodeID) string {
	return fmt.Sprintf("node %d was removed from this cluster and cannot rejoin with its current data directory: "+
		"to add it again, set that directory aside, and let it join as a new node", id)
}

// refused is called when a peer rejects a connection.
func (s *Server) refused(peer raft.NodeID, refusal *rpc.Refusal) {
	if refusal.Code == rpc.Removed {
		notify(s.rejected)
	}
	if tellOwner := s.cfg.RPC.OnRefused; tellOwner != nil {
		tellOwner(peer, refusal)
	}
}

// receiving tells the Raft node that a peer is alive: a part of a long message has arrived.
func (s *Server) receiving(peer raft.NodeID) {
	if m := s.member.Load(); m != nil {
		m.node.Receiving(peer)
	}
}

// connectionLost tells the Raft node that the connection to a peer broke: its process may
// have ended.
func (s *Server) connectionLost(peer raft.NodeID) {
	if s.closing.Load() {
		s.lostWhileClosing.Store(peer, true)
	}
	if m := s.member.Load(); m != nil {
		m.node.ConnectionLost(peer)
	}
}
