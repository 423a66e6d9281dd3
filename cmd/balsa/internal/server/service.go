package server

import (
	"context"

	"balsa/raft/node"
)

// service is this server's [cluster.Service]. There may be no Raft node yet.
type service struct {
	*server
	executor // the member's kv.Store, or noStore
}

// executor runs the commands that other nodes forward to the leader.
type executor interface {
	Execute(ctx context.Context, command []byte) []byte
}

// noStore is the executor while no Raft node runs. Nodes forward commands only to a leader, so it is rarely called.
type noStore struct{}

// Execute returns nil, which the caller treats as an unknown outcome.
func (noStore) Execute(context.Context, []byte) []byte { return nil }

// CheckSnapshot adds nothing to the checks of package cluster.
func (service) CheckSnapshot(context.Context, node.SnapshotOffer) error { return nil }
