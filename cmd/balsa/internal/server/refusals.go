package server

import (
	"sync"

	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/rpc"
)

// refusals remembers why connections to other nodes were refused. The statistics of the transport show only
// that a peer is unreachable, and the overview would then blame the network for a wrong certificate.
type refusals struct {
	mu   sync.Mutex
	last map[raft.NodeID]refusal
}

type refusal struct {
	overview.Refusal
	// connections is [rpc.PeerStats.Connections] at that time. A later connection makes the refusal obsolete.
	connections uint64
}

// refused is [rpc.Config.OnRefused].
func (s *server) refused(peer raft.NodeID, reason *rpc.Refusal) {
	s.refusals.add(peer, reason, s.transport.Stats().Peers[peer])
}

func (r *refusals) add(peer raft.NodeID, reason *rpc.Refusal, stats rpc.PeerStats) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[raft.NodeID]refusal{}
	}
	r.last[peer] = refusal{
		Message: reason.Message, Certificate: reason.Code == rpc.WrongCertificate,
		connections: stats.Connections,
	}
}

// current returns the refusals of those members that have been unreachable ever since.
func (r *refusals) current(members []raft.NodeID, peers map[raft.NodeID]rpc.PeerStats) map[uint64]overview.Refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := map[uint64]overview.Refusal{}
	for _, id := range members {
		if last, ok := r.last[id]; ok && peers[id].Unreachable && peers[id].Connections == last.connections {
			found[uint64(id)] = last.Refusal
		}
	}
	return found
}
