package raft

import (
	"bytes"
	"fmt"
)

// A server whose log has diverged from the leader's.
//
// Raft guarantees that every leader has all committed entries, but only if no server forgets
// what it has acknowledged. recovering.go detects most losses. This one it cannot detect:
//
//  1. C is down. A leads, and commits entry 7 together with B.
//  2. A and B stop. An operator replaces the whole data directory of B by an older copy.
//  3. B and C elect a leader, which commits another entry 7.
//  4. A starts. Its state machine has applied an entry that the leader does not have.
//
// No rule of Raft repairs this. A must not answer clients, because the cluster has continued
// with another history. And it must not take the leader's log, because it has the only copy of
// writes that were acknowledged. So its [Guard] reports the conflict, and the host stops it.
//
// Not every case shows. The core cannot compare a snapshot with its log, so the host must ask the
// leader for the terms of its compacted entries, which it may not know any more. And if B has also
// forgotten a term, that term can have two leaders, whose entries differ only in their data. This
// shows only if A is sent such an entry.

// DivergedError means that the log of this server conflicts with that of a leader which is a
// member of its cluster. The host must stop the server, keep its data, and not start it again.
// It wraps [ErrImpossibleMessage].
type DivergedError struct {
	// Leader leads Term.
	Leader NodeID
	Term   Term
	// Index is an entry at which the logs differ. They may differ earlier, too.
	Index Index
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("the log of this node conflicts at entry %d with that of node %d, the leader of term %d", e.Index, e.Leader, e.Term)
}

func (e *DivergedError) Unwrap() error { return ErrImpossibleMessage }

// WasApplied tells the guard an entry that this server applied before its restart. The core
// knows only of those whose effects the state machine had on disk.
func (g *Guard) WasApplied(id EntryID) {
	if g.core.log.matches(id) {
		g.applied = id.Index
	}
}

// checkCommitted checks that a message from a leader agrees with the committed entries of this
// server (Leader Completeness, §5.4).
func (g *Guard) checkCommitted(m Message) error {
	c := g.core
	if m.Term < c.currentTerm {
		return nil // a deposed leader can have other entries
	}
	committed := max(c.commitIndex, g.applied)
	contradicts := func(id EntryID) bool {
		wellFormed := id.Index > 1 && id.Term > 0 && id.Term <= m.Term // entry 1 is the same everywhere
		return wellFormed && c.log.contradicts(id, committed)
	}
	switch body := m.Body.(type) {
	case *AppendEntries:
		if contradicts(body.Prev) {
			return g.conflict(m, min(body.Prev.Index, committed))
		}
		for _, e := range body.Entries {
			if contradicts(e.ID()) { // rule:diverge.detect balsa
				return g.conflict(m, min(e.Index, committed))
			}
		}
	case *ReadIndexReply:
		for _, f := range c.forwardedReads.waiting {
			if f.id == body.ID && body.Index > 0 && body.Index < f.committed {
				return g.conflict(m, f.committed)
			}
		}
	}
	return nil
}

// contradicts reports whether a log with the given entry must differ from this one, up to index
// end. Terms never decrease along a log, so this can also show outside of the known entries.
func (l *raftLog) contradicts(id EntryID, end Index) bool {
	if id.Index < l.start.Index {
		return id.Term > l.start.Term
	}
	term, _ := l.term(min(id.Index, end))
	return id.Term < term || id.Term > term && id.Index <= end
}

// CheckStored checks that the entries of an AppendEntries equal the stored ones with the same
// index and term (Log Matching, §5.3). The core compares only indexes and terms. Call it for a
// message that [Guard.Check] has accepted, with entries that the host has read from its log.
func (g *Guard) CheckStored(m Message, stored []Entry) error {
	request, ok := m.Body.(*AppendEntries)
	if !ok || m.Term < g.core.currentTerm {
		return nil
	}
	for _, own := range stored {
		i := own.Index - request.Prev.Index - 1
		if i >= Index(len(request.Entries)) {
			continue
		}
		if e := request.Entries[i]; e.Term == own.Term && (e.Kind != own.Kind || !bytes.Equal(e.Data, own.Data)) {
			return g.conflict(m, e.Index)
		}
	}
	return nil
}

// conflict returns the error for a message whose sender has another entry at index i. Only a
// member that can be the leader is a reason to stop this server.
func (g *Guard) conflict(m Message, i Index) error {
	c := g.core
	if member, ok := c.log.configuration().Member(m.From); !ok || m.Instance != member.Instance {
		g.conflicting = senderOf(m)
		return impossible("its log conflicts with that of this server at entry %d, and it is not a known member", i)
	}
	if m.Term == c.currentTerm {
		if c.leader != None && c.leader != m.From {
			return impossible("%s leads term %d", c.leader, m.Term)
		}
		if g.term == m.Term && g.leader == m.From && i <= c.verifiedIndex {
			return impossible("it contradicts its earlier messages at entry %d", i)
		}
	}
	return &DivergedError{Leader: m.From, Term: m.Term, Index: i}
}
