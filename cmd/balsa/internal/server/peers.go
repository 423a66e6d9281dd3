package server

import (
	"context"

	"balsa/gossip/cluster"
	"balsa/raft/node"
)

// inbound handles the requests of other nodes: see [cluster.Service]. There may be no Raft node yet.
type inbound struct{ *server }

var _ cluster.Service = inbound{}

// Execute runs a command that another node has forwarded to the leader. Without a Raft node
// it returns nil, which the caller treats as an unknown outcome. In practice this does not
// happen: nodes forward commands only to a leader, and a leader has a Raft node.
func (s inbound) Execute(ctx context.Context, command []byte) []byte {
	m := s.member.Load()
	if m == nil {
		return nil
	}
	return m.store.Execute(ctx, command)
}

// CheckSnapshot adds nothing to the checks of package cluster.
func (inbound) CheckSnapshot(context.Context, node.SnapshotOffer) error { return nil }
