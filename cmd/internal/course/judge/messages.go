package judge

import (
	"cmp"
	"slices"

	"balsa/raft"
)

// checkMessage compares a message with the state of its sender. causes.go uses the result, and that of checkReply.
func (s step) checkMessage(m raft.Message) *failure {
	now := s.now
	if refusesOld := s.received.Body != nil && s.received.Term < now.CurrentTerm; m.Term != now.CurrentTerm && !refusesOld {
		return s.here(sendsTerm.broken("%s sends its %s with Term=%d, but its CurrentTerm is %d", now.ID, kindOf(m), m.Term, now.CurrentTerm), changes(hasSent(m)))
	}
	if request, ok := m.Body.(*raft.AppendEntries); ok && now.Role == raft.Leader {
		return cmp.Or(s.checkEntries(m, request), s.checkCommit(m, request))
	}
	return nil
}

func (s step) checkEntries(m raft.Message, request *raft.AppendEntries) *failure {
	now := s.now
	if !holds(now.Log, request.Prev) {
		if f := checkNextIndex(now); f != nil && request.Prev.Index+1 == now.NextIndex[m.To] {
			return f
		}
		f := sendsOwnLog.broken("%s sends Prev=%s to %s, but %s", now.ID, request.Prev, m.To, s.ownEntry(request.Prev.Index))
		return s.here(f, changes(hasSent(m)))
	}
	for _, e := range request.Entries {
		switch {
		case !holds(now.Log, e.ID()):
			return s.here(sendsOwnLog.broken("%s sends the entry %s to %s, but %s", now.ID, e.ID(), m.To, s.ownEntry(e.Index)), changes(hasSent(m)))
		case e.Index > now.Snapshot.Last.Index && !isSameEntry(e, now.Log[e.Index]):
			return s.here(sendsOwnLog.broken("%s sends the entry %s to %s, but not with the Kind and Data in its own log", now.ID, e.ID(), m.To), changes(hasSent(m)))
		}
	}
	return nil
}

func (s step) ownEntry(i raft.Index) string {
	if i >= raft.Index(len(s.now.Log)) {
		return "its own log ends with " + lastOf(s.now).String()
	}
	return "its own entry at that index is " + s.now.Log[i].ID().String()
}

// checkCommit checks that a message lets the follower commit neither too much nor too little.
func (s step) checkCommit(m raft.Message, request *raft.AppendEntries) *failure {
	now, r := s.now, limitsCommit
	// A leader may cap LeaderCommit at what the follower is able to commit, as etcd does.
	switch least := min(s.before.CommitIndex, s.before.MatchIndex[m.To], now.MatchIndex[m.To]); {
	case request.LeaderCommit > now.CommitIndex:
	case len(request.Entries) == 0 && request.Prev.Index < least:
		f := sendsFromNext.broken("%s sends a heartbeat with Prev=%s to %s, but its MatchIndex[%s] is %d", now.ID, request.Prev, m.To, m.To, now.MatchIndex[m.To])
		return s.here(f, changes(hasSent(m)))
	case request.LeaderCommit < min(least, lastInMessage(request)):
		r = sendsCommit
	default:
		return nil
	}
	f := r.broken("%s sends LeaderCommit=%s to %s, but its CommitIndex is %d", now.ID, showIndex(request.LeaderCommit), m.To, now.CommitIndex)
	return s.here(f, blame{values: []value{hasSent(m)}, field: "LeaderCommit"})
}

// hasSent returns a value that becomes true when a step sends m, and ignores the step's other messages.
func hasSent(m raft.Message) value {
	return func(s step) any {
		return slices.ContainsFunc(s.outbox, func(other raft.Message) bool {
			other.Term = m.Term
			return other.To == m.To && describeMessage(other) == describeMessage(m)
		})
	}
}

// checkReply compares a follower's reply to an AppendEntries with that message.
func (s step) checkReply() *failure {
	request, ok := s.received.Body.(*raft.AppendEntries)
	if !ok || s.received.Term != s.now.CurrentTerm || s.c.stage < replicationStage {
		return nil
	}
	id, hasPrev := s.now.ID, holds(s.before.Log, request.Prev)
	i := slices.IndexFunc(s.sent, func(f *flight) bool { return f.is(id, s.received.From, appendReply) })
	if i < 0 {
		return s.here(answersAppend.broken("%s does not reply to its leader %s", id, s.received.From), blame{})
	}
	switch reply := s.sent[i].Body.(*raft.AppendEntriesReply); {
	case reply.Success && reply.MatchIndex < lastInMessage(request):
		f := reportsMatch.broken("%s reports MatchIndex=%d for a message that ends with entry %d",
			id, reply.MatchIndex, lastInMessage(request))
		return s.here(f, blame{values: []value{sends}, field: "MatchIndex"})
	case reply.Success:
	case hasPrev:
		f := acceptsPrev.broken("%s rejects the message, although it has the entry %s", id, request.Prev)
		return s.here(f, blame{corrected: acknowledges, about: []string{"Prev"}})
	case reply.RejectedPrev != request.Prev.Index && reply.Hint == (raft.EntryID{}):
		f := reportsPrev.broken("%s answers Prev=%s with Success=false RejectedPrev=%s",
			id, request.Prev, showIndex(reply.RejectedPrev))
		return s.here(f, changes(sends))
	}
	return nil
}
