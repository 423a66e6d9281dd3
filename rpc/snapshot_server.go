package rpc

import (
	"cmp"
	"errors"
	"fmt"

	"balsa/raft"
	"balsa/raft/node"
)

// snapshotService is the service for a snapshot: an offer, the chunks, and the end.
// Only the node can decide whether the calls belong together, because it
// may have accepted another leader's offer in the meantime. The node serializes the
// calls of all connections.
//
// Chunks need no checksum of their own, because the frame's CRC-32C covers all of their
// fields. It detects every error burst of up to 32 bits, and misses one in four billion
// other errors, of those that TCP's checksum has missed before. Errors on either side's
// disk can only be detected by the checksums of the state machine.
type snapshotService struct {
	in *inbound
	// chunkErr is the first error of a chunk since the offer. The sender may call Finish before it learns of it.
	chunkErr error
}

// Offer returns whether the snapshot is wanted, and from which position.
func (s *snapshotService) Offer(o *offer, v *snapshotReply) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodOffer, &err)
	t := s.in.t
	if o.From != s.in.peer.Node || o.To != t.config.Node {
		err := fmt.Errorf("%w: a snapshot from %s to %s was offered on the connection from %s to %s",
			errBadFrame, o.From, o.To, s.in.peer.Node, t.config.Node)
		s.in.fail(err)
		return err
	}
	s.chunkErr = nil
	position, err := t.config.Handler.OfferSnapshot(s.in.ctx, *o)
	if err == nil {
		err = raft.CheckSize("the position", len(position.After), node.MaxPosition)
	}
	*v = snapshotReplyOf(err)
	if err == nil {
		v.Status, v.Position = statusSendFrom, position
	}
	return nil
}

// Chunk passes a chunk to the node.
func (s *snapshotService) Chunk(p *chunkBody, v *snapshotReply) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodChunk, &err)
	err = s.in.t.config.Handler.SnapshotChunk(s.in.ctx, p.ID, p.Chunk)
	*v, s.chunkErr = snapshotReplyOf(err), cmp.Or(s.chunkErr, err)
	if v.Status == statusAccepted {
		s.in.t.received.snapshotBytes.Add(uint64(len(p.Chunk.Data)))
	}
	return nil
}

// Finish returns when the node has the whole snapshot on disk.
func (s *snapshotService) Finish(id *finish, v *snapshotReply) (err error) {
	defer s.in.t.recoverPanic(s.in.conn, methodFinish, &err)
	if err = s.chunkErr; err == nil {
		err = s.in.t.config.Handler.FinishSnapshot(s.in.ctx, *id)
	}
	*v = snapshotReplyOf(err)
	if v.Status == statusAccepted {
		s.in.t.received.snapshots.Add(1)
	}
	return nil
}

// snapshotReplyOf converts an error of the node to a reply.
func snapshotReplyOf(err error) snapshotReply {
	switch {
	case err == nil:
		return snapshotReply{Status: statusAccepted}
	case errors.Is(err, node.ErrSnapshotRefused):
		return snapshotReply{Status: statusRejected, Text: err.Error()}
	}
	return snapshotReply{Status: statusFailed, Text: err.Error()}
}
