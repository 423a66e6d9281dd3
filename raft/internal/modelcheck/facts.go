package modelcheck

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// violation is a violated guarantee.
type violation struct {
	rule, what string
}

func (v *violation) String() string { return v.rule + ": " + v.what }

// fact is an event at one server that has to be checked against the whole state
// (invariants.go), because it depends on the other servers. What can be checked by
// looking at one server alone is checked here, when it happens.
type fact struct {
	kind  factKind
	term  raft.Term
	index raft.Index
	chain uint64
	node  raft.NodeID
	role  raft.Role
	read  raft.ReadResult
	log   *check.Log
}

type factKind uint8

const (
	factElected   factKind = iota // became leader of term
	factVoted                     // sent a vote for node in term
	factCommitted                 // committed log up to index, in the given role
	factApplied                   // applied entries up to index; chain is the hash of all of them
	factSnapshot                  // took a snapshot up to index and term; its hash is chain
	factCompacted                 // compacted the log up to index and term
	factAnswered                  // answered a read
)

// onEvent records and checks a transition of the core.
func (h *host) onEvent(e raft.Event) {
	switch e.Kind {
	case raft.EventRole:
		switch e.Role {
		case raft.Leader:
			h.facts = append(h.facts, fact{kind: factElected, term: e.Term})
		case raft.PreCandidate, raft.Candidate:
			h.campaigns++
		}
	case raft.EventTruncated:
		if e.Role == raft.Leader {
			h.violated("Leader Append-Only", "%s removes %d..%d of its log while it leads term %d", h.s.id, e.Entry.Index, e.Last, e.Term)
		}
	case raft.EventCommitted:
		if e.Last <= h.commit {
			h.violated("Commit Monotonic", "%s sets commitIndex from %d to %d", h.s.id, h.commit, e.Last)
		}
		h.commit = e.Last
		h.facts = append(h.facts, fact{kind: factCommitted, index: e.Last, term: e.Term, role: e.Role})
	}
}

// attachLogs adds the log to the recorded commits. It is called after each output, when
// h.s.log equals the core's log again.
func (h *host) attachLogs() {
	for i := len(h.facts) - 1; i >= 0; i-- {
		if f := &h.facts[i]; f.kind == factCommitted && f.log == nil {
			log := h.s.log
			f.log = &log
		}
	}
}

// trackWrite updates the copy of the core's log.
func (h *host) trackWrite(w *raft.Write) {
	leads := h.s.core.Role() == raft.Leader
	if leads && h.ledTerm == h.s.core.Term() && (w.TruncateFrom != 0 || w.Reset != nil) {
		h.violated("Leader Append-Only", "%s requests the write %s while it leads term %d", h.s.id, w, h.ledTerm)
	}
	h.writeTo(&h.s.log, w)
}

// writeTo performs a write on a log. If the write replaces the log by a snapshot, the
// state machine already contains that snapshot.
func (h *host) writeTo(log *check.Log, w *raft.Write) {
	if applied := h.s.machine.applied; w.Reset != nil && w.Reset.Last != applied {
		h.violated("Storage", "%s: the write %s begins after a snapshot, but the state machine has applied %s", h.s.id, w, applied)
		return
	}
	if err := log.Write(w, h.s.machine.records); err != nil {
		h.violated("Storage", "%s: the write %s %v", h.s.id, w, err)
	}
}

// checkSent checks that a message contains nothing that is not durable, and records
// votes.
func (h *host) checkSent(m raft.Message) {
	check.Sent(h.violated, m, h.s.disk.hardState, h.s.durable().Last())
	if body, ok := m.Body.(*raft.RequestVoteReply); ok && body.Granted && !body.PreVote {
		h.facts = append(h.facts, fact{kind: factVoted, term: m.Term, node: m.To})
	}
}
