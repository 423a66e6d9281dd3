package judge

import (
	"balsa/raft"
	"balsa/raft/course"
)

// calls counts the calls of a Host in one step.
type calls struct{ resets, sends, answers int }

// countingHost lets the judge see the calls that leave no trace in a State.
type countingHost struct {
	course.Host
	c *cluster
}

func (h countingHost) ResetElectionTimer() {
	h.c.latest.resets++
	h.Host.ResetElectionTimer()
}

func (h countingHost) Send(to raft.NodeID, body raft.Body) {
	h.c.latest.sends++
	h.Host.Send(to, body)
	h.c.latest.outbox = append(h.c.latest.outbox, raft.Message{To: to, Body: body})
}

func (h countingHost) AnswerRead(id uint64, index raft.Index) {
	h.c.latest.answers++
	h.c.latest.readIndex = index
	h.c.latest.readID = max(h.c.latest.readID, id)
	h.Host.AnswerRead(id, index)
}

// checkTimer checks that a message resets the election timer if Figure 2 says so, and only then.
// The host itself resets it for a new election, and for a leader that steps down.
func (s step) checkTimer() *failure {
	before, now, m := &s.before, s.now, s.received
	if m.Body == nil || before.Role == raft.Leader || now.Role == raft.Leader {
		return nil
	}
	kind, old := kindOf(m), m.Term < before.CurrentTerm
	switch hearsLeader := (kind == appendEntries || kind == installSnapshot) && !old; {
	case s.resets == 0 && hearsLeader:
		return resetsTimer.broken("%s hears from the leader of term %d, and does not reset its election timer", now.ID, m.Term)
	case s.resets == 0 && s.grants() && (before.VotedFor != m.From || m.Term > before.CurrentTerm):
		return resetsTimer.broken("%s grants its vote, and does not reset its election timer", now.ID)
	case s.resets == 0, hearsLeader, s.grants():
		return nil
	case old:
		return keepsTimer.broken("%s is in term %d, and resets its election timer for a message of term %d", now.ID, now.CurrentTerm, m.Term)
	case m.Term > before.CurrentTerm || now.Role != before.Role: // etcd does that, too
		if kind == requestVote {
			s.c.advice = append(s.c.advice, "A newer term resets the election timer even if you refuse the vote. Some implementations do that, but Figure 2 does not: a candidate that cannot win then delays the others.")
		}
		return nil
	case kind == requestVote:
		return keepsTimer.broken("%s refuses its vote, but resets its election timer", now.ID)
	}
	return keepsTimer.broken("%s resets its election timer for a reply", now.ID)
}
