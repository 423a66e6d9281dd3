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
	// searchers is how many live nodes, on average, look for missing members in each round. Gossip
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
		if alive := s.aliveInGossip(); rand.IntN(max(len(alive), searchers)) < searchers {
			s.findOneMember(ctx, alive)
		}
		if !sleepAbout(ctx, missingInterval) {
			return
		}
	}
}

// findOneMember stops at the first missing member that answers, because its table usually contains
// the others. The order is random, in case a firewall blocks that member's gossip port.
func (s *Server) findOneMember(ctx context.Context, alive map[raft.NodeID]bool) {
	configuration, _ := s.configuration()
	for _, m := range pickRandom(configuration.Members, len(configuration.Members)) {
		if m.ID == s.cfg.ID || alive[m.ID] {
			continue
		}
		if r, err := s.askReport(ctx, m.ID); err == nil && r.GossipAddr != "" { // otherwise it is probably down
			s.Gossip.Join(ctx, r.GossipAddr)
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
