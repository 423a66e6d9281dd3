package node

import (
	"context"
	"fmt"

	"balsa/raft"
)

// Receiving a snapshot (§7). The transport's goroutine does all the disk writes, and passes the complete snapshot
// on to the loop:
//
//	receiver ---> loop: does the core need it? ---> applier: Install ---> loop
//	                         | no
//	                         +---> Discard

// OfferSnapshot accepts or refuses a snapshot; see [SnapshotReceiver]. It returns
// ErrSnapshotRefused, wrapped with the reason, an error of [StateMachine].Receive, or
// ErrStopped.
func (n *Node) OfferSnapshot(ctx context.Context, offer SnapshotOffer) (Position, error) {
	r := n.receiver
	if err := r.enter(ctx); err != nil {
		return Position{}, err
	}
	defer r.leave()
	if err := r.checkOffer(offer); err != nil {
		return Position{}, err
	}
	if c := r.current; c != nil && c.offer.ID == offer.ID && c.failed == nil {
		return c.writer.Position(), nil
	}
	r.current = nil // Receive invalidates its writer
	writer, err := n.cfg.StateMachine.Receive(offer)
	if err != nil {
		return Position{}, fmt.Errorf("node: cannot receive a snapshot: %w", err)
	}
	r.current = &incomingSnapshot{offer: offer, writer: writer}
	position := writer.Position()
	r.report()
	n.cfg.Logger.Info("receiving a snapshot", "from", offer.From, "last", offer.Snapshot.Last.Index,
		"offset", position.Offset, "bytes", offer.Size)
	return position, nil
}

// SnapshotChunk stores the next chunk of the snapshot that was accepted last; see
// [SnapshotReceiver]. It returns ErrSnapshotRefused, ErrStopped, or an error of the
// state machine's writer. After an error of the writer, the snapshot must be offered again.
func (n *Node) SnapshotChunk(ctx context.Context, id SnapshotID, chunk Chunk) error {
	r := n.receiver
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	c, err := r.find(id)
	if err != nil {
		return err
	}
	if len(chunk.Data) > MaxChunk {
		return fmt.Errorf("node: a chunk has %d bytes, more than %d", len(chunk.Data), MaxChunk)
	}
	if err := c.writer.Write(chunk); err != nil {
		return r.fail(c, err)
	}
	r.report()
	return nil
}

// FinishSnapshot completes the snapshot after the last chunk; see [SnapshotReceiver].
// It returns the same errors as SnapshotChunk.
func (n *Node) FinishSnapshot(ctx context.Context, id SnapshotID) error {
	r := n.receiver
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	c, err := r.find(id)
	if err != nil {
		return err
	}
	if err := c.writer.Finish(); err != nil {
		return r.fail(c, err)
	}
	r.current = nil // the loop owns it from here on
	r.submitted.Store(true)
	return n.inbox.snapshotReceived(c)
}

// snapshotsReceived passes complete snapshots to the core, each as if it had arrived in
// a single InstallSnapshot message (§7).
func (l *loop) snapshotsReceived(received []*incomingSnapshot) {
	for _, c := range received {
		offer := c.offer
		l.receive(raft.Message{
			From: offer.From, To: offer.To, Term: offer.Term,
			Body: &raft.InstallSnapshot{Snapshot: offer.Snapshot},
		})
		if wanted, ok := l.core.Installing(); ok && wanted.Last == offer.Snapshot.Last {
			l.installing = c
			continue
		}
		l.publish() // publishes the new commitIndex, before the snapshot is offered again
		l.node.goroutines.Go(func() { l.node.receiver.discard(c) })
	}
}

// install starts the installation when the core requests it. The snapshot is always
// l.installing: the core knows only the one that snapshotsReceived has passed to it.
func (l *loop) install(snapshot *raft.Snapshot) {
	if snapshot != nil {
		l.node.apply.add(applyJob{install: l.installing})
		l.watchApplier(snapshot.Last.Index)
	}
}

// installSnapshot replaces the state machine's state. The applier calls it.
func (n *Node) installSnapshot(c *incomingSnapshot) error {
	if err := n.cfg.StateMachine.Install(c.writer); err != nil {
		return fmt.Errorf("installing a snapshot failed: %w", err)
	}
	n.appliedIndex.Store(uint64(c.offer.Snapshot.Last.Index))
	n.inbox.snapshotInstalled()
	return nil
}

// snapshotInstalled tells the core that the state machine now holds the snapshot, and
// completes the proposals and reads that waited for an entry that it covers.
func (l *loop) snapshotInstalled() {
	last := l.installing.offer.Snapshot.Last.Index
	l.installing = nil
	l.core.Installed()
	l.waiters.covered(last)
	l.reads.finishReads(last)
	l.publish() // publishes the new commitIndex, before the snapshot is offered again
	l.node.receiver.finished()
}
