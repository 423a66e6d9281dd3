package node

import (
	"context"

	"balsa/raft"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [raft.ErrBusy].
var ErrBusy = raft.ErrBusy

// Deprecated: Use [raft.ErrTooLarge].
var ErrTooLarge = raft.ErrTooLarge

// Deprecated: Use [raft.NotLeaderError].
type NotLeaderError = raft.NotLeaderError

// Deprecated: Use [Node.ReadIndex], which does not depend on clocks.
func (n *Node) LeaseRead(ctx context.Context) (raft.Index, error) { return n.ReadIndex(ctx) }
