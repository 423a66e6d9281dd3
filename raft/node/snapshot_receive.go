package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"balsa/raft"
)

// receiver receives the snapshots that leaders offer, one at a time. The transport's
// goroutines call it and do all the disk writes. It passes complete snapshots on to the
// loop:
//
//	receiver ---> loop: does the core need it? ---> applier: Install ---> loop
//	                         | no
//	                         +---> Discard
//
// Until the snapshot is installed or discarded, the receiver refuses new offers.
type receiver struct {
	node *Node

	// turn holds a token while a call uses current. It is not a mutex, so that a call
	// that waits for a slow disk can stop waiting when its connection ends.
	turn chan struct{}
	// current is the snapshot that is being received, or nil.
	current *incomingSnapshot
	// lastCall is when a leader last called, or the node started. It is zero after discardStalled.
	lastCall time.Time
	// submitted reports whether the loop has a snapshot that is neither installed nor
	// discarded.
	submitted atomic.Bool
	// progress is the progress of the snapshot that was accepted last, or nil.
	progress atomic.Pointer[SnapshotProgress]
}

// incomingSnapshot is a snapshot that is being received or was received completely.
type incomingSnapshot struct {
	offer SnapshotOffer
	sink  SnapshotSink
	// failed is the error of the sink, if any. The cause may have been temporary, such
	// as a full disk: the next offer asks the state machine how much of the snapshot it
	// has.
	failed error
}

func newReceiver(n *Node) *receiver {
	return &receiver{node: n, turn: make(chan struct{}, 1), lastCall: time.Now()}
}

// enter waits until no other call uses current, and reserves it until leave is called.
// It fails if ctx has ended. Without that check, an offer from a closed connection
// could replace a newer one, or its last chunk could arrive after the new connection
// was told to begin with it.
func (r *receiver) enter(ctx context.Context) error {
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := ctx.Err(); err != nil { // both cases were ready
		r.leave()
		return err
	}
	r.lastCall = time.Now()
	return nil
}

func (r *receiver) leave() { <-r.turn }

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
		return c.sink.Position(), nil
	}
	r.current = nil // Receive invalidates its sink
	sink, err := n.cfg.StateMachine.Receive(offer)
	if err != nil {
		return Position{}, fmt.Errorf("node: cannot receive a snapshot: %w", err)
	}
	r.current = &incomingSnapshot{offer: offer, sink: sink}
	position := sink.Position()
	r.report()
	n.cfg.Logger.Info("receiving a snapshot", "from", offer.From, "last", offer.Snapshot.Last.Index,
		"offset", position.Offset, "bytes", offer.Size)
	return position, nil
}

// checkOffer returns the reason to refuse an offer, or nil. A leader offers a snapshot after it
// has received a reply of this node, which therefore knows its term. So an offer that a process
// sends by mistake cannot displace the snapshot of the leader.
func (r *receiver) checkOffer(offer SnapshotOffer) error {
	n, last := r.node, offer.Snapshot.Last
	refused := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrSnapshotRefused, fmt.Sprintf(format, args...))
	}
	leader := n.Leader()
	switch term, commit := raft.Term(n.term.Load()), raft.Index(n.commitIndex.Load()); {
	case n.isStopping():
		return ErrStopped
	case offer.To != n.cfg.ID:
		return refused("it is addressed to %s, this is %s", offer.To, n.cfg.ID)
	case last.Term > offer.Term:
		return refused("it ends with %s, which is newer than the leader's term %d", last, offer.Term)
	case offer.Term != term:
		return refused("it comes from the leader of term %d, the current term is %d", offer.Term, term)
	case leader != raft.None && leader != offer.From:
		return refused("it comes from %s, but this node follows %s", offer.From, leader)
	case last.Index <= commit:
		return refused("it ends with entry %d, and this node has already committed entry %d", last.Index, commit)
	case r.submitted.Load():
		return refused("another snapshot is being installed")
	}
	c := r.current
	if c != nil && c.offer.From == offer.From && c.offer.Term == offer.Term && last.Index < c.offer.Snapshot.Last.Index {
		return refused("a newer one, up to entry %d, is being received", c.offer.Snapshot.Last.Index)
	}
	return nil
}

// SnapshotChunk stores the next chunk of the snapshot that was accepted last; see
// [SnapshotReceiver]. It returns ErrSnapshotRefused, ErrStopped, or an error of the
// state machine's sink. After an error of the sink, the snapshot must be offered again.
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
	if err := c.sink.Write(chunk); err != nil {
		return r.fail(c, err)
	}
	r.report()
	return nil
}

// FinishSnapshot completes the transfer after the last chunk; see [SnapshotReceiver].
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
	if err := c.sink.Finish(); err != nil {
		return r.fail(c, err)
	}
	r.current = nil // the loop owns it from here on
	r.submitted.Store(true)
	return n.inbox.snapshotReceived(c)
}

// find returns the snapshot that is being received if it has the given ID.
func (r *receiver) find(id SnapshotID) (*incomingSnapshot, error) {
	switch c := r.current; {
	case r.node.isStopping():
		return nil, ErrStopped
	case c == nil || c.offer.ID != id:
		return nil, fmt.Errorf("%w: it was not offered, or another one was offered since", ErrSnapshotRefused)
	case c.failed != nil:
		return nil, c.failed
	default:
		return c, nil
	}
}

// fail records an error of the sink.
func (r *receiver) fail(c *incomingSnapshot, err error) error {
	c.failed = fmt.Errorf("node: receiving a snapshot failed: %w", err)
	r.node.cfg.Logger.Warn("receiving a snapshot failed; the transfer resumes when the leader offers the snapshot again",
		"from", c.offer.From, "offset", c.sink.Position().Offset, "error", err)
	r.report()
	return c.failed
}

// report publishes the progress of the current snapshot.
func (r *receiver) report() {
	c := r.current
	r.progress.Store(&SnapshotProgress{
		From: c.offer.From, Snapshot: c.offer.Snapshot,
		Offset: c.sink.Position().Offset, Size: c.offer.Size, Err: c.failed,
	})
}

// discard deletes a snapshot that the core does not need.
func (r *receiver) discard(c *incomingSnapshot) {
	if err := c.sink.Discard(); err != nil {
		r.node.cfg.Logger.Warn("cannot delete a snapshot that is not needed", "error", err)
	}
	r.finished()
}

// discardStalled deletes what an interrupted transfer has left, even before a restart. If that fills the
// disk, no leader offers the snapshot that would replace it.
func (r *receiver) discardStalled() {
	select {
	case r.turn <- struct{}{}:
		defer r.leave()
	default:
		return // a call is in progress
	}
	if r.lastCall.IsZero() || time.Since(r.lastCall) < fullDiskPause || r.submitted.Load() {
		return
	}
	r.current, r.lastCall = nil, time.Time{}
	if sink, err := r.node.cfg.StateMachine.Receive(SnapshotOffer{}); err == nil { // it deletes any other snapshot
		r.discard(&incomingSnapshot{sink: sink})
	}
}

// finished records that the submitted snapshot was installed or discarded.
func (r *receiver) finished() {
	r.progress.Store(nil)
	r.submitted.Store(false)
}

// close waits for calls in progress. Later calls are refused, because the node is
// stopping.
func (r *receiver) close() {
	r.turn <- struct{}{}
	defer r.leave()
	r.current = nil
}

// snapshotsReceived passes complete snapshots to the core, each as if it had arrived in
// a single InstallSnapshot message (§7).
func (l *loop) snapshotsReceived(received []*incomingSnapshot) {
	for _, c := range received {
		offer := c.offer
		l.step(raft.Message{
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

// snapshotInstalled tells the core that the state machine now holds the snapshot, and
// completes the proposals and reads that waited for an entry that it covers.
func (l *loop) snapshotInstalled() {
	last := l.installing.offer.Snapshot.Last.Index
	l.installing = nil
	l.core.Installed()
	l.waiters.covered(last)
	l.reads.applied(last)
	l.publish() // publishes the new commitIndex, before the snapshot is offered again
	l.node.receiver.finished()
}

// installSnapshot replaces the state machine's state. The applier calls it.
func (n *Node) installSnapshot(c *incomingSnapshot) error {
	if err := n.cfg.StateMachine.Install(c.sink); err != nil {
		return fmt.Errorf("installing a snapshot failed: %w", err)
	}
	n.appliedIndex.Store(uint64(c.offer.Snapshot.Last.Index))
	n.inbox.snapshotInstalled()
	return nil
}

// Snapshots returns the progress of the snapshots that this node is sending or
// receiving. One that waits for its turn to be sent has neither Snapshot nor Size. The
// call does not block.
func (n *Node) Snapshots() []SnapshotProgress {
	all := n.senders.progress()
	// Skip an interrupted transfer if the log has caught up in the meantime.
	if p := n.receiver.progress.Load(); p != nil && p.Snapshot.Last.Index > raft.Index(n.commitIndex.Load()) {
		all = append(all, *p)
	}
	return all
}

var _ SnapshotReceiver = (*Node)(nil)
