package server

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/raft/view"
)

// A snapshot would replace a diverged history unnoticed, because it has no earlier entries to
// compare. So before a server accepts one, it asks the sender for the terms of those entries.
//
// Only committed entries are compared. They are the same on all servers, deposed leaders included
// (State Machine Safety, Figure 3), so a difference is a proof. What is unknown proves nothing.

// comparingNode is a Raft node that also stops if a snapshot conflicts with its committed entries.
type comparingNode struct {
	*node.Node
	conflict atomic.Pointer[raft.DivergedError]
	// warned is the last term in which the conflict with an unknown leader was logged.
	warned atomic.Uint64
}

// Err returns the reason why the node has stopped.
func (n *comparingNode) Err() error {
	if conflict := n.conflict.Load(); conflict != nil {
		return conflict
	}
	return n.Node.Err()
}

// compareSnapshot returns an error if a snapshot must not be accepted. If it proves that this
// server has diverged, it also stops the Raft node.
func (s *server) compareSnapshot(ctx context.Context, m *member, offer node.SnapshotOffer) error {
	status, err := m.node.Status(ctx)
	if err != nil {
		return err
	}
	own := s.appliedTerms(m, status)
	if len(own) == 0 {
		return nil
	}
	sender := s.askSender(ctx, offer.From)
	last := offer.Snapshot.Last
	index, found := firstConflict(own, append(upTo(slices.Concat(sender.CompactedTerms, sender.Terms), last.Index), runOf(last)))
	if !found {
		return nil
	}
	if status, err = m.node.Status(ctx); err != nil { // another leader may have been elected meanwhile
		return err
	}
	conflict := &raft.DivergedError{Leader: offer.From, Term: offer.Term, Index: index}
	listed, isMember := status.Configuration.Member(offer.From)
	switch {
	case offer.Term != status.CurrentTerm || status.Leader != raft.None && status.Leader != offer.From:
		// The sender does not lead, so it is probably the one that has diverged.
	case isMember && gossip.UUID(listed.Instance).String() == sender.InstanceID:
		m.node.conflict.Store(conflict)
		_ = m.node.Stop() // watch handles the error
	case m.node.warned.Swap(uint64(offer.Term)) != uint64(offer.Term):
		s.log.Warn("refusing the snapshot of a leader that this node cannot identify as a member: "+
			"see \"Diverged logs\" in docs/operations.md", "reason", conflict)
	}
	return fmt.Errorf("%w: %w", node.ErrSnapshotRefused, conflict)
}

// The sender of a snapshot waits for the reply to its offer during these attempts.
const (
	senderAttempts = 3
	senderTimeout  = 3 * time.Second
)

// askSender returns the report of the sender of a snapshot. It is empty if the sender does not
// answer, because a follower must be able to catch up even so.
func (s *server) askSender(ctx context.Context, id raft.NodeID) *overview.Report {
	for range senderAttempts {
		asking, cancel := context.WithTimeout(ctx, senderTimeout)
		answer, err := s.reports.askOne(asking, id)
		cancel()
		if err == nil {
			return answer.Report
		}
	}
	s.log.Warn("the sender of a snapshot does not report the terms of its log, so this node cannot check that it has the same history", "from", id)
	return &overview.Report{}
}

// appliedTerms returns what is known about the terms of the entries that this server has applied,
// also before a crash.
func (s *server) appliedTerms(m *member, status raft.Status) (known []view.Run) {
	log := append(s.compactedTerms(), runs(status.Terms, status.LastIndex)...)
	inState, _ := m.state.Applied()
	// The file may be left from another cluster, and the log may not have caught up with a snapshot.
	for _, id := range []raft.EntryID{inState, m.state.recorded()} {
		if slices.ContainsFunc(upTo(log, id.Index), func(r view.Run) bool { return r.Term == uint64(id.Term) && r.Last == uint64(id.Index) }) {
			known = append(known, upTo(log, id.Index)...)
		}
	}
	if inState.Index != 0 {
		known = append(known, runOf(inState))
	}
	return known
}

func (s *server) compactedTerms() []view.Run { return runs(s.logStore.CompactedTerms()) }

func runOf(id raft.EntryID) view.Run {
	return view.Run{Term: uint64(id.Term), First: uint64(id.Index), Last: uint64(id.Index)}
}

// upTo returns the runs without the entries after last.
func upTo(all []view.Run, last raft.Index) (kept []view.Run) {
	for _, r := range all {
		if r.Last = min(r.Last, uint64(last)); r.First <= r.Last {
			kept = append(kept, r)
		}
	}
	return kept
}

// firstConflict returns an entry of own that a log with the other runs cannot have. Both lists may
// have gaps: in one log, all entries of a term precede those of a higher term.
func firstConflict(own, other []view.Run) (index raft.Index, found bool) {
	for _, a := range own {
		for _, b := range other {
			if a.Term < b.Term && a.Last >= b.First || b.Term < a.Term && b.Last >= a.First {
				return raft.Index(min(max(a.First, b.First), a.Last)), true
			}
		}
	}
	return 0, false
}
