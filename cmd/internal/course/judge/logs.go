package judge

import (
	"bytes"

	"balsa/raft"
)

// checkLog compares the changes of a log with those that Figure 2 allows. causes.go uses the result.
func (s step) checkLog() *failure {
	before, now := s.before.Log, s.now.Log
	changed := common(before, now) + 1
	switch request, isAppend := s.received.Body.(*raft.AppendEntries); {
	case s.now.Role == raft.Leader:
		if int(changed) == len(before) && len(now) > len(before) && now[changed].Term != s.now.CurrentTerm {
			f := appendsInTerm.broken("%s leads term %d, but appends the entry %s",
				s.now.ID, s.now.CurrentTerm, now[changed].ID())
			return s.here(f, changes(lastEntry))
		}
	case isAppend:
		if s.received.Term == s.now.CurrentTerm && holds(before, request.Prev) {
			return s.checkAppended(request, changed)
		}
	case int(changed) < len(before) && s.move.kind != installSnapshot:
		removed := before[changed].ID()
		f := keepsLog.broken("%s removes its entry %s, although no leader has sent it another", s.now.ID, removed)
		return s.here(f, miswrites(hasEntry(removed)))
	}
	return nil
}

// checkAppended checks a follower's log after a message whose Prev it has. changed is the first index
// at which the log has changed.
func (s step) checkAppended(request *raft.AppendEntries, changed raft.Index) *failure {
	id, before, now := s.now.ID, s.before.Log, s.now.Log
	// A follower may take only the first entries of a message.
	var taken raft.Index
	if reply := s.acknowledgement(); reply != nil {
		taken = reply.MatchIndex
	}
	if int(changed) < len(now) {
		taken = max(taken, changed)
	}
	for _, e := range request.Entries {
		if e.Index < changed && e.Index <= taken && !holds(now, e.ID()) {
			f := removesConflict.broken("%s keeps its entry %s, although the message has %s",
				id, now[e.Index].ID(), e.ID())
			b := blame{corrected: acknowledges, about: []string{"Entries"}, values: []value{lastEntry, sends}}
			return s.here(f, b)
		}
	}
	for _, e := range now[changed:] {
		switch sent, isSent := entryAt(request, e.Index); {
		case isSent && (e.Index <= s.now.Snapshot.Last.Index || isSameEntry(e, sent)):
		case holds(before, e.ID()):
			f := removesConflict.broken("%s replaces its entry %s by %s, but keeps its entry %s after it",
				id, before[changed].ID(), now[changed].ID(), e.ID())
			return s.here(f, changes(hasEntry(before[changed].ID())))
		case isSent && e.Term == sent.Term:
			f := appendsUnchanged.broken("%s appends the entry %s, but not with the Kind and Data in the message",
				id, e.ID())
			return s.here(f, changes(hasEntry(e.ID())))
		default:
			f := appendsUnchanged.broken("%s appends the entry %s, which is not in the message", id, e.ID())
			return s.here(f, changes(hasEntry(e.ID())))
		}
	}
	return nil
}

func hasEntry(id raft.EntryID) value {
	return func(s step) any { return holds(s.now.Log, id) }
}

func isSameEntry(a, b raft.Entry) bool {
	return a.ID() == b.ID() && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
}

func lastInMessage(request *raft.AppendEntries) raft.Index {
	return request.Prev.Index + raft.Index(len(request.Entries))
}

func entryAt(request *raft.AppendEntries, i raft.Index) (e raft.Entry, found bool) {
	if i <= request.Prev.Index || i > lastInMessage(request) {
		return e, false
	}
	return request.Entries[i-request.Prev.Index-1], true
}
