package cluster

import (
	"context"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

// missingInterval is the time between two rounds of findMissingMembers.
const missingInterval = 2 * time.Second

// findMissingMembers tells gossip where members are that it does not show as alive.
//
// Gossip finds other nodes through the seeds, and those that it knew before. A node that has no
// seeds, or whose seeds have all moved while it was down, finds none. But it knows the RPC
// addresses of the members from Raft's configuration. One member that still has its address is
// enough: it answers with its gossip address.
func (s *Server) findMissingMembers(ctx context.Context) {
	for {
		configuration, _ := s.configuration()
		for _, m := range configuration.Members {
			if m.ID == s.cfg.ID || s.isAliveInGossip(m.ID) {
				continue
			}
			if r, err := s.askReport(ctx, m.ID); err == nil && r.GossipAddr != "" { // otherwise it is probably down
				s.Gossip.Join(ctx, r.GossipAddr)
			}
		}
		if !sleepAbout(ctx, missingInterval) {
			return
		}
	}
}

func (s *Server) isAliveInGossip(id raft.NodeID) bool {
	return slices.ContainsFunc(s.Gossip.Members(), func(m gossip.Member) bool {
		return m.ID == uint64(id) && m.Status == gossip.StatusAlive
	})
}
