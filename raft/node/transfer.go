package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"balsa/raft"
)

// ErrTransferFailed means that the target did not become leader within an election
// timeout. This node continues to lead, or leads again; no data is lost.
var ErrTransferFailed = errors.New("the transfer of leadership failed: this node still leads; " +
	"check that the target is running and connected, then try again or choose another node")

// transferRequest is a request to transfer leadership and the channel for its result.
type transferRequest struct {
	ctx  context.Context
	to   raft.NodeID
	done chan error // receives exactly one result, or none if the node stops
}

// TransferLeadership transfers leadership to a voter and returns when this node follows
// another leader. For raft.None it chooses the voter that has applied the most. Success
// does not guarantee that the chosen node leads, only that another node does. During the
// transfer, proposals fail with raft.ErrTransferring. It fails with
//
//   - raft.ErrNoLeader: this node does not lead
//   - raft.ErrTransferring: a transfer is already in progress
//   - raft.ErrNoTransferTarget: the target is this node or not a voter, or no other
//     voter responds
//   - ErrTransferFailed: the target did not become leader
//   - ErrOutcomeUnknown: the context ended or the node stopped during the transfer
//   - ErrStopped: the node had stopped before the transfer began
func (n *Node) TransferLeadership(ctx context.Context, to raft.NodeID) error {
	r := &transferRequest{ctx: ctx, to: to, done: make(chan error, 1)}
	if err := n.inbox.transfer(r); err != nil {
		return err
	}
	return n.wait(ctx, r.done)
}

// pendingTransfer is a transfer in progress.
type pendingTransfer struct {
	request *transferRequest
	term    raft.Term // the term in which this node led when the transfer began
	to      raft.NodeID
}

func (l *loop) transferLeadership(requests []*transferRequest) {
	for _, r := range requests {
		if r.ctx.Err() != nil {
			continue // the caller has given up, and nothing was done
		}
		to := r.to
		if to == raft.None {
			to = l.successor(func(follower) bool { return true })
		}
		if err := l.core.TransferLeadership(to); err != nil {
			r.done <- err
			continue
		}
		l.transfers = append(l.transfers, pendingTransfer{r, l.core.Term(), l.core.TransferringTo()})
	}
}

// settleTransfers reports the results of completed transfers.
func (l *loop) settleTransfers() {
	l.transfers = slices.DeleteFunc(l.transfers, func(p pendingTransfer) bool {
		done, err := p.settle(l.core)
		if done {
			p.request.done <- err
		}
		return done
	})
}

// settle reports whether the transfer has ended, and its result.
func (p pendingTransfer) settle(core *raft.Core) (bool, error) {
	failed := fmt.Errorf("%w (the target was %s)", ErrTransferFailed, p.to)
	switch {
	case core.Role() != raft.Leader:
		return core.Leader() != raft.None, nil
	case core.Term() != p.term: // this node lost leadership and won it back
		return true, failed
	case core.TransferringTo() != p.to: // the core has aborted the transfer
		return true, failed
	}
	return false, nil
}
