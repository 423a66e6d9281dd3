package check

import "balsa/raft"

// Sent checks that a message promises nothing that its sender would forget in a crash
// at this moment (thesis 3.8). The sender's disk has the hard state durable and the log
// up to last.
func Sent(report Report, m raft.Message, durable raft.HardState, last raft.Index) {
	switch {
	case durable.CurrentTerm+ahead(m) < m.Term:
		report("Term Durability", "%s sends %s, its durable term is %d", m.From, m, durable.CurrentTerm)
		return // then its vote in this term is not durable either
	case durable.CurrentTerm > m.Term:
		return // promises of earlier terms stay valid, because the sender never acts in them again
	}
	switch body := m.Body.(type) {
	case *raft.RequestVote:
		if !body.PreVote && durable.VotedFor != m.From {
			report("Vote Durability", "%s sends %s, its durable vote is for %s", m.From, m, durable.VotedFor)
		}
	case *raft.RequestVoteReply:
		if body.Granted && !body.PreVote && durable.VotedFor != m.To {
			report("Vote Durability", "%s sends %s, its durable vote is for %s", m.From, m, durable.VotedFor)
		}
	case *raft.AppendEntriesReply:
		if body.Success && last < body.MatchIndex {
			report("Durability", "%s sends %s, its disk ends at %d", m.From, m, last)
		}
	}
}

// ahead returns by how much the term of a message may exceed the durable term of its
// sender. A PreVote carries the term that the sender would begin. So does the reply
// that grants it, whose sender may still be in an earlier term.
func ahead(m raft.Message) raft.Term {
	switch body := m.Body.(type) {
	case *raft.RequestVote:
		if body.PreVote {
			return 1
		}
	case *raft.RequestVoteReply:
		if body.PreVote && body.Granted {
			return m.Term
		}
	}
	return 0
}

// Written checks that a write neither decreases the durable term nor changes the vote
// within a term.
func Written(report Report, id raft.NodeID, before, after raft.HardState) {
	switch {
	case after.CurrentTerm < before.CurrentTerm:
		report("Term Durability", "the durable term of %s decreases from %d to %d", id, before.CurrentTerm, after.CurrentTerm)
	case after.CurrentTerm == before.CurrentTerm && before.VotedFor != raft.None && after.VotedFor != before.VotedFor:
		report("One Vote", "the durable vote of %s in term %d changes from %s to %s", id, before.CurrentTerm, before.VotedFor, after.VotedFor)
	}
}

// Applies checks that a server applies committed entries in order, and only entries
// that are on its own disk.
func Applies(report Report, id raft.NodeID, a raft.Apply, applied, committed, durable raft.Index) {
	switch {
	case a.First != applied+1 || a.Last < a.First:
		report("Apply", "%s is about to apply %d..%d after %d", id, a.First, a.Last, applied)
	case a.Last > committed:
		report("Apply", "%s is about to apply %d..%d, its commitIndex is %d", id, a.First, a.Last, committed)
	case a.Last > durable:
		report("Durability", "%s is about to apply %d..%d, its disk ends at %d", id, a.First, a.Last, durable)
	}
}
