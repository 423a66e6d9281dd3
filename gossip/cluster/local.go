package cluster

import (
	"cmp"
	"context"

	"balsa/raft"
)

// Status returns what this node knows, without asking others: the leader, the term, the members in
// Configuration, and LastApplied. So it works without a majority, and may be outdated. Until the node
// has joined a cluster, only ID is set.
func (r *Replica) Status(ctx context.Context) (raft.Status, error) {
	if err := cmp.Or(r.checkRunning(), ctx.Err()); err != nil {
		return raft.Status{}, err
	}
	if !r.hasStarted() {
		return raft.Status{ID: r.server.cfg.ID}, nil
	}
	return r.node.Status(ctx)
}

// ReadLocal is like [Replica.Read], but asks no other node, so it works without a majority. The state
// may lack any number of acknowledged commands. After a crash it goes back to the last snapshot, and a new
// node has its own initial state, until a leader has brought them up to date.
func (r *Replica) ReadLocal(ctx context.Context, f func()) error {
	if err := cmp.Or(r.checkRunning(), checkContext(ctx)); err != nil {
		return err
	}
	return r.state.ViewContext(ctx, f)
}
