package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"balsa/raft"
	"balsa/raft/node"
)

// Remove removes a member for good, even one that is down. A removed replica stops with a
// [*RemovedError].
//
// If the member is a running voter, and a new node is waiting for a vote, Remove waits until that node
// has kept up for Config.Autopilot.StabilizationTime, by default 10 s. Then it replaces one voter with
// the other in a single change. If ctx ends before that, the error is [raft.ErrChangePending]. If
// the new node fails before that, it is [raft.ErrNoLiveMajority], and the member keeps its vote.
//
// For an ID that is no member, and for the last voter if no node can replace it, the error is
// [raft.ErrInvalidChange]. Only after [node.ErrOutcomeUnknown] may a failed call have removed the member.
// A leader may have passed its vote to the new node, though.
func (r *Replica) Remove(ctx context.Context, id raft.NodeID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	removal := &removal{Replica: r, id: id}
	remove := func() error {
		_, err := r.onLeader(ctx, binary.LittleEndian.AppendUint64(nil, uint64(id)), removal.local, removal.forward)
		if err != nil && ctx.Err() != nil && removal.postponed != nil && !errors.Is(err, node.ErrOutcomeUnknown) {
			return fmt.Errorf("%w (%w)", removal.postponed, ctx.Err()) // the last attempt was only cut short
		}
		return err
	}
	if id == r.server.cfg.ID {
		defer context.AfterFunc(r.server.removed, cancel)() // no leader answers any more
		err := r.server.Leave(ctx, remove)
		if err == nil {
			r.stop(&RemovedError{removedMessage(id)})
		}
		return err
	}
	err := remove()
	if (err == nil || errors.Is(err, node.ErrOutcomeUnknown)) && r.server.ConfirmRemoval(ctx, removal.member) { // so that Status shows it
		return nil
	}
	return err
}

// remove removes the member whose ID the request contains.
func (r *Replica) remove(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) != 8 {
		return nil, fmt.Errorf("%w: the request has %d bytes", raft.ErrInvalidChange, len(request))
	}
	err := r.server.Remove(ctx, raft.NodeID(binary.LittleEndian.Uint64(request)))
	if errors.Is(err, raft.ErrNoTransferTarget) || errors.Is(err, node.ErrTransferFailed) {
		return nil, raft.ErrTransferring // so that the caller tries again
	}
	return nil, err
}

// removal is the state of a call of Remove between its attempts.
type removal struct {
	*Replica
	id raft.NodeID
	// member is the one with that ID when the request was last sent.
	member raft.Member
	// postponed is the last [raft.ErrChangePending].
	postponed error
}

// local is the operation of the request.
func (r *removal) local(ctx context.Context, request []byte) ([]byte, error) {
	_, err := r.remove(ctx, request)
	r.note(err)
	return nil, err
}

func (r *removal) note(err error) {
	if errors.Is(err, raft.ErrChangePending) {
		r.postponed = err
	}
}

// forward is the forwarder of the request.
func (r *removal) forward(ctx context.Context, leader raft.NodeID, request []byte) (reply []byte, sent bool, err error) {
	_, configuration := r.node.Configuration()
	r.member, _ = configuration.Member(r.id)
	reply, sent, err = r.server.Transport.ForwardChange(ctx, leader, request)
	_, answer := decodeReply(reply)
	r.note(answer)
	return reply, sent, err
}
