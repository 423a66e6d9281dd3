package cluster

import (
	"context"
	"math/rand/v2"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

const (
	// missingInterval is the time between two rounds of findMissingMembers.
	missingInterval = 2 * time.Second
	// searchers is how many live nodes, on average, look for a missing member in each round. Gossip
	// tells the others. If hundreds asked, they would overload a member that was only slow.
	searchers = 3
)

// findMissingMembers tells gossip where members are that it does not show as alive.
//
// Gossip finds other nodes through the seeds, and those that it knew before. A node that has no
// seeds, or whose seeds have all moved while it was down, finds none. But it knows the RPC
// addresses of the members from Raft's configuration. One member that still has its address is
// enough: it answers with its gossip address.
func (s *Server) findMissingMembers(ctx context.Context) {
	for {
		configuration, _ := s.configuration()
		alive := s.aliveInGossip()
		for _, m := range configuration.Members {
			if m.ID == s.cfg.ID || alive[m.ID] || rand.IntN(max(len(alive), searchers)) >= searchers {
				continue
			}
			if r, err := s.askReport(ctx, m.ID); err == nil && r.GossipAddr != "" { // otherwise it is probably down
				s.Gossip.Join(ctx, r.GossipAddr)
				alive = s.aliveInGossip()
			}
		}
		if !sleepAbout(ctx, missingInterval) {
			return
		}
	}
}

// aliveInGossip returns the set of nodes that gossip shows as alive, including this one.
func (s *Server) aliveInGossip() map[raft.NodeID]bool {
	members := s.Gossip.Members()
	alive := make(map[raft.NodeID]bool, len(members))
	for _, m := range members {
		if m.Status == gossip.StatusAlive {
			alive[raft.NodeID(m.ID)] = true
		}
	}
	return alive
}
