package cluster

import (
	"context"

	"balsa/raft"
	"balsa/raft/node"
)

// inbound handles the messages and requests of other nodes. The transport starts before the
// Raft node, so there may be no Raft node yet.
type inbound struct{ *Server }

// Deliver passes messages to the Raft node. If there is none yet, it drops them: Raft
// tolerates lost messages.
func (s inbound) Deliver(messages []raft.Message) {
	if m := s.member.Load(); m != nil {
		m.node.Deliver(messages)
	}
}

// Execute, ChangeMembers and Report pass a request to the service. Before Start they return nil,
// which the caller treats as a failure with an unknown outcome.
func (s inbound) Execute(ctx context.Context, command []byte) []byte {
	if service := s.service.Load(); service != nil {
		return (*service).Execute(ctx, command)
	}
	return nil
}

func (s inbound) ChangeMembers(ctx context.Context, request []byte) []byte {
	if service := s.service.Load(); service != nil {
		return (*service).ChangeMembers(ctx, request)
	}
	return nil
}

// OfferSnapshot passes the offer of a snapshot to the Raft node.
func (s inbound) OfferSnapshot(ctx context.Context, offer node.SnapshotOffer) (node.Position, error) {
	if m := s.member.Load(); m != nil {
		if err := s.checkSnapshot(ctx, offer); err != nil {
			return node.Position{}, err
		}
		return m.node.OfferSnapshot(ctx, offer)
	}
	return node.Position{}, node.ErrSnapshotRefused
}

// SnapshotChunk passes a chunk of a snapshot to the Raft node.
func (s inbound) SnapshotChunk(ctx context.Context, id node.SnapshotID, chunk node.Chunk) error {
	if m := s.member.Load(); m != nil {
		return m.node.SnapshotChunk(ctx, id, chunk)
	}
	return node.ErrSnapshotRefused
}

// FinishSnapshot tells the Raft node that the snapshot is complete.
func (s inbound) FinishSnapshot(ctx context.Context, id node.SnapshotID) error {
	if m := s.member.Load(); m != nil {
		return m.node.FinishSnapshot(ctx, id)
	}
	return node.ErrSnapshotRefused
}

func (s inbound) Report(ctx context.Context) []byte {
	if service := s.service.Load(); service != nil {
		return s.completeReport(ctx, (*service).Report(ctx))
	}
	return nil
}

func (s *Server) checkSnapshot(ctx context.Context, offer node.SnapshotOffer) error {
	if err := (*s.service.Load()).CheckSnapshot(ctx, offer); err != nil {
		return err
	}
	return s.divergence.CheckSnapshot(ctx, offer, func(ctx context.Context) ([]byte, error) {
		return s.Transport.AskReport(ctx, offer.From)
	})
}
