package divergence

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"
	"uuid"

	"balsa/raft"
	"balsa/raft/node"
)

// A snapshot would replace a diverged history unnoticed, because it has no earlier entries to
// compare. So before a node accepts one, it asks the sender for the terms of those entries.
//
// Only committed entries are compared. They are the same on all servers, deposed leaders included
// (State Machine Safety, Figure 3), so a difference is a proof. What is unknown proves nothing.

// report describes a log. Nodes of all versions must understand its JSON form, and ignore further
// fields.
type report struct {
	// InstanceID is the ID of the data directory.
	InstanceID string `json:"instance_id"`
	// Terms are those of the last entries of the log.
	Terms []run `json:"terms,omitempty"`
	// CompactedTerms are those of the entries before the log, while the node sends a snapshot.
	CompactedTerms []run `json:"compacted_terms,omitempty"`
}

// run is a range of entries with the same term.
type run struct {
	Term  raft.Term  `json:"term"`
	First raft.Index `json:"first"`
	Last  raft.Index `json:"last"`
}

// Report returns the JSON object that CheckSnapshot needs from the sender of a snapshot.
func (d *Detector) Report(ctx context.Context) []byte {
	own := report{InstanceID: uuid.UUID(d.log.Identity().InstanceID).String()}
	if r := d.run.Load(); r != nil {
		if status, err := r.node.Status(ctx); err == nil { // a stopped node sends no snapshot
			own.Terms = runs(status.Terms, status.LastIndex)
		}
		if slices.ContainsFunc(r.node.Snapshots(), func(p node.SnapshotProgress) bool { return p.To != raft.None }) {
			own.CompactedTerms = runs(d.log.CompactedTerms())
		}
	}
	encoded, _ := json.Marshal(own) // it has only numbers and a string
	return encoded
}

// CheckSnapshot returns an error if the node must not receive a snapshot. If the snapshot proves that
// the log has diverged, it also stops the node. ask must return the result of Report on the sender.
func (d *Detector) CheckSnapshot(ctx context.Context, offer node.SnapshotOffer, ask func(context.Context) ([]byte, error)) error {
	r := d.run.Load()
	if r == nil {
		return node.ErrSnapshotRefused
	}
	status, err := r.node.Status(ctx)
	if err != nil {
		return err
	}
	own := d.appliedTerms(r.state, status)
	if len(own) == 0 {
		return nil
	}
	sender := d.askSender(ctx, offer.From, ask)
	last := offer.Snapshot.Last
	index, found := firstConflict(own, append(upTo(slices.Concat(sender.CompactedTerms, sender.Terms), last.Index), runOf(last)))
	if !found {
		return nil
	}
	if status, err = r.node.Status(ctx); err != nil { // another leader may have been elected meanwhile
		return err
	}
	conflict := &raft.DivergedError{Leader: offer.From, Term: offer.Term, Index: index}
	listed, isMember := status.Configuration.Member(offer.From)
	switch {
	case offer.Term != status.CurrentTerm || status.Leader != raft.None && status.Leader != offer.From:
		// The sender does not lead, so it is probably the one that has diverged.
	case isMember && uuid.UUID(listed.Instance).String() == sender.InstanceID:
		r.conflict.Store(conflict)
		_ = r.node.Stop() // the owner gets the reason from Err
	case r.warned.Swap(uint64(offer.Term)) != uint64(offer.Term):
		d.logger.Warn("refusing the snapshot of a leader that this node cannot identify as a member: "+
			"see \"Diverged logs\" in docs/run/recovery.md", "reason", conflict)
	}
	return fmt.Errorf("%w: %w", node.ErrSnapshotRefused, conflict)
}

// The sender of a snapshot waits for the reply to its offer during these attempts.
const (
	senderAttempts = 3
	senderTimeout  = 5 * time.Second // four round trips, of up to a second each
)

// askSender returns the report of the sender of a snapshot. It is empty if the sender does not
// answer, because a follower must be able to catch up even so.
func (d *Detector) askSender(ctx context.Context, id raft.NodeID, ask func(context.Context) ([]byte, error)) report {
	for range senderAttempts {
		asking, cancel := context.WithTimeout(ctx, senderTimeout)
		encoded, err := ask(asking)
		cancel()
		var sender report
		if err == nil && json.Unmarshal(encoded, &sender) == nil {
			return sender
		}
	}
	d.logger.Warn("the sender of a snapshot does not report the terms of its log, so this node cannot check that it has the same history", "from", id)
	return report{}
}

// appliedTerms returns what is known about the terms of the entries that this node has applied,
// also before a crash.
func (d *Detector) appliedTerms(state *recordedState, status raft.Status) (known []run) {
	log := append(runs(d.log.CompactedTerms()), runs(status.Terms, status.LastIndex)...)
	inState := *state.last.Load()
	// The file may be left from another cluster, and the log may not have caught up with a snapshot.
	for _, id := range []raft.EntryID{inState, state.beforeStart} {
		if slices.ContainsFunc(upTo(log, id.Index), func(r run) bool { return r.Term == id.Term && r.Last == id.Index }) {
			known = append(known, upTo(log, id.Index)...)
		}
	}
	if inState.Index != 0 {
		known = append(known, runOf(inState))
	}
	return known
}

// runs returns the terms of log entries that end with entry end.
func runs(spans []raft.TermSpan, end raft.Index) []run {
	all := make([]run, len(spans))
	for i, span := range slices.Backward(spans) {
		all[i], end = run{span.Term, span.First, end}, span.First-1
	}
	return all
}

func runOf(id raft.EntryID) run { return run{id.Term, id.Index, id.Index} }

// upTo returns the runs without the entries after last.
func upTo(all []run, last raft.Index) (kept []run) {
	for _, r := range all {
		if r.Last = min(r.Last, last); r.First <= r.Last {
			kept = append(kept, r)
		}
	}
	return kept
}

// firstConflict returns an entry of own that a log with the other runs cannot have. Both lists may
// have gaps: in one log, all entries of a term precede those of a higher term.
func firstConflict(own, other []run) (index raft.Index, found bool) {
	for _, a := range own {
		for _, b := range other {
			if a.Term < b.Term && a.Last >= b.First || b.Term < a.Term && b.Last >= a.First {
				return min(max(a.First, b.First), a.Last), true
			}
		}
	}
	return 0, false
}
