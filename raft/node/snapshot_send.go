package node

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"balsa/raft"
)

// Sending a snapshot to a follower that needs entries which the log no longer holds (§7).
// outgoing_snapshots.go keeps track of the snapshots in progress.

// sendSnapshots starts to send the snapshots that the core requests.
func (l *loop) sendSnapshots(to []raft.NodeID) {
	for _, id := range to {
		l.node.snapshotSender.start(id, l.core.Term())
	}
}

// start begins to send a snapshot. Only the loop calls it.
func (s *snapshotSender) start(to raft.NodeID, term raft.Term) {
	ctx, cancel := context.WithCancel(s.node.running)
	x := &outgoingSnapshot{to: to, term: term, cancel: cancel, progress: SnapshotProgress{To: to}}
	s.mu.Lock()
	s.current[to] = x
	s.mu.Unlock()
	s.node.goroutines.Go(func() {
		defer cancel()
		s.send(ctx, x)
		select {
		case <-time.After(min(pausePerSnapshot*x.took, maxSnapshotPause)):
		case <-ctx.Done():
		}
		s.node.inbox.snapshotEnded(x)
	})
}

// send waits for its turn, takes a snapshot and sends it.
func (s *snapshotSender) send(ctx context.Context, x *outgoingSnapshot) {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return
	}
	log := s.node.cfg.Logger.With("to", x.to)
	began := s.beginTaking(x)
	reader, err := s.node.cfg.StateMachine.Snapshot()
	s.endTaking(x, began)
	if err != nil {
		if ctx.Err() == nil {
			log.Warn("cannot take a snapshot for a follower; trying again if it still needs one", "error", err)
		}
		return
	}
	defer func() {
		if err := reader.Close(); err != nil {
			log.Warn("cannot close a snapshot", "error", err)
		}
	}()
	offer := SnapshotOffer{
		From: s.node.cfg.ID, To: x.to, Term: x.term,
		Snapshot: reader.Snapshot(), Size: reader.Size(),
	}
	if ctx.Err() != nil {
		return // cancelled: the snapshot may contain entries that a later leader has committed
	}
	_, _ = rand.Read(offer.ID[:]) // never fails
	started := s.beginSending(x, offer)
	err = s.offerUntilAccepted(ctx, x, offer, reader)
	s.endSending(ctx, x, offer.Snapshot.Last.Index, started, err)
}

// offerUntilAccepted repeats the offer until the follower has the snapshot or refuses
// it, or until sendAttempts offers in a row have made no progress.
func (s *snapshotSender) offerUntilAccepted(ctx context.Context, x *outgoingSnapshot, offer SnapshotOffer, reader SnapshotSource) error {
	for attempt := 1; ; attempt++ {
		before := x.maxOffset
		err := s.node.cfg.Transport.SendSnapshot(ctx, offer, reader, func(offset uint64) {
			x.maxOffset = max(x.maxOffset, offset)
			s.change(func() { x.progress.Offset = offset })
		})
		switch {
		case err == nil || errors.Is(err, ErrSnapshotRefused):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case x.maxOffset > before:
			attempt = 1
		case attempt >= sendAttempts:
			return err
		}
		s.node.cfg.Logger.Debug("sending a snapshot was interrupted; resuming", "to", x.to, "offset", x.maxOffset, "error", err)
		select {
		case <-time.After(s.node.cfg.Election): // time to reconnect
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// snapshotsEnded tells the core which snapshots are no longer being sent.
func (l *loop) snapshotsEnded(ended []*outgoingSnapshot) {
	for _, x := range ended {
		if l.node.snapshotSender.ended(x) {
			l.core.SnapshotSent(x.to)
		}
	}
}
