package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"balsa/raft"
)

// receiver is the state of the incoming snapshot: see snapshot_receive.go. It accepts one at a time, and refuses
// new offers until that one is installed or discarded.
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
	offer  SnapshotOffer
	writer SnapshotSink
	// failed is the error of the writer, if any. The cause may have been temporary, such
	// as a full disk: the next offer asks the state machine how much of the snapshot it
	// has.
	failed error
}

func newReceiver(n *Node) *receiver {
	return &receiver{node: n, turn: make(chan struct{}, 1), lastCall: time.Now()}
}

var _ SnapshotReceiver = (*Node)(nil)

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

// fail records an error of the writer.
func (r *receiver) fail(c *incomingSnapshot, err error) error {
	c.failed = fmt.Errorf("node: receiving a snapshot failed: %w", err)
	r.node.cfg.Logger.Warn("receiving a snapshot failed; it resumes when the leader offers the snapshot again",
		"from", c.offer.From, "offset", c.writer.Position().Offset, "error", err)
	r.report()
	return c.failed
}

// report publishes the progress of the current snapshot.
func (r *receiver) report() {
	c := r.current
	r.progress.Store(&SnapshotProgress{
		From: c.offer.From, Snapshot: c.offer.Snapshot,
		Offset: c.writer.Position().Offset, Size: c.offer.Size, Err: c.failed,
	})
}

// discard deletes a snapshot that the core does not need.
func (r *receiver) discard(c *incomingSnapshot) {
	if err := c.writer.Discard(); err != nil {
		r.node.cfg.Logger.Warn("cannot delete a snapshot that is not needed", "error", err)
	}
	r.finished()
}

// discardStalled deletes what an interrupted snapshot has left, even before a restart. If that fills the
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
	if writer, err := r.node.cfg.StateMachine.Receive(SnapshotOffer{}); err == nil { // it deletes any other snapshot
		r.discard(&incomingSnapshot{writer: writer})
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

// Snapshots returns the progress of the snapshots that this node is sending or
// receiving. One that waits for its turn to be sent has neither Snapshot nor Size. The
// call does not block.
func (n *Node) Snapshots() []SnapshotProgress {
	all := n.snapshotSender.progress()
	// Skip an interrupted snapshot if the log has caught up in the meantime.
	if p := n.receiver.progress.Load(); p != nil && p.Snapshot.Last.Index > raft.Index(n.commitIndex.Load()) {
		all = append(all, *p)
	}
	return all
}
