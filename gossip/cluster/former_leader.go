package cluster

import (
	"context"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// abandonFormerLeaders ends the forwarded requests that wait for a node which no longer leads.
//
// A leader that is suspended or cut off, or whose disk has stalled, neither answers nor rejects a
// request. The caller would wait until its timeout, long after another node has begun to lead. A
// healthy leader that has transferred its leadership still answers, so it gets some time for that.
func (s *Server) abandonFormerLeaders(ctx context.Context, n *node.Node) {
	var current raft.NodeID
	var due <-chan time.Time
	former := map[raft.NodeID]bool{}
	for {
		changed := n.Changed() // before the leader is read, so that no change is missed
		if leader := n.Leader(); leader != raft.None && leader != current {
			s.lastLeader.Store(uint64(leader))
			former[current] = true
			delete(former, leader)
			current, due = leader, time.After(2*s.cfg.Node.Election)
		}
		select {
		case <-changed:
		case <-due:
			for id := range former {
				s.Transport.AbandonForwarded(id)
			}
			clear(former)
		case <-ctx.Done():
			return
		}
	}
}
