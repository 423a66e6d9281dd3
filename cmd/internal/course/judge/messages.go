package judge

import (
	"bytes"
	"slices"

	"balsa/raft"
)

// A message that contradicts its sender's state can be harmless: after a wrong Prev, the leader may
// just back up. So it fails no run by itself. But if the run fails later, the student is shown the
// message, because the receiver that seems to break a rule has only believed it.

// wrongMessage is a message that contradicts the state of its sender.
type wrongMessage struct {
	*failure
	// step counts from 1.
	step int
	// explains reports whether a failure can be a consequence.
	explains func(*failure) bool
}

func inReplication(f *failure) bool { return f.rule.chapter == replicates.chapter }

// checkMessages compares the messages of a step with the state of their sender.
func (s step) checkMessages() {
	for _, m := range s.sent {
		if f, explains := s.checkMessage(m.Message); f != nil {
			s.c.wrongMessages = append(s.c.wrongMessages, wrongMessage{f, len(s.c.moves), explains})
		}
	}
}

func (s step) checkMessage(m raft.Message) (_ *failure, explains func(*failure) bool) {
	now := s.now
	if refusesOld := s.received.Body != nil && s.received.Term < now.CurrentTerm; m.Term != now.CurrentTerm && !refusesOld {
		f := sendsTerm.broken("%s sends its %s with Term=%d, but its CurrentTerm is %d", now.ID, kindOf(m), m.Term, now.CurrentTerm)
		return s.here(f, changes(hasSent(m))), func(f *failure) bool {
			return f.violation != nil && f.rule != stops || f.expected && f.rule.chapter <= replicates.chapter
		}
	}
	if request, ok := m.Body.(*raft.AppendEntries); ok && now.Role == raft.Leader {
		if f := s.checkEntries(m, request); f != nil {
			return f, inReplication
		}
		return s.checkLeaderCommit(m, request)
	}
	return nil, nil
}

func (s step) checkEntries(m raft.Message, request *raft.AppendEntries) *failure {
	now := s.now
	if !holds(now.Log, request.Prev) {
		if f := checkNextIndex(now); f != nil && request.Prev.Index+1 == now.NextIndex[m.To] {
			return f
		}
		return s.here(sendsOwnLog.broken("%s sends Prev=%s to %s, but %s", now.ID, request.Prev, m.To, s.ownEntry(request.Prev.Index)), changes(hasSent(m)))
	}
	for _, e := range request.Entries {
		switch {
		case !holds(now.Log, e.ID()):
			return s.here(sendsOwnLog.broken("%s sends the entry %s to %s, but %s", now.ID, e.ID(), m.To, s.ownEntry(e.Index)), changes(hasSent(m)))
		case e.Index > now.Snapshot.Last.Index && (e.Kind != now.Log[e.Index].Kind || !bytes.Equal(e.Data, now.Log[e.Index].Data)):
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

func (s step) checkLeaderCommit(m raft.Message, request *raft.AppendEntries) (_ *failure, explains func(*failure) bool) {
	// A leader may leave out what the follower could not commit anyway, as etcd does.
	least := min(s.before.CommitIndex, s.before.MatchIndex[m.To], s.now.MatchIndex[m.To], request.Prev.Index+raft.Index(len(request.Entries)))
	var r *rule
	switch {
	case request.LeaderCommit > s.now.CommitIndex:
		r, explains = limitsCommit, func(f *failure) bool { return f.rule == leaderFirst || f.rule == commitsKnown }
	case request.LeaderCommit < least:
		r, explains = sendsCommit, func(f *failure) bool { return f.rule == learnsCommit }
	default:
		return nil, nil
	}
	f := r.broken("%s sends LeaderCommit=%s to %s, but its CommitIndex is %d", s.now.ID, showIndex(request.LeaderCommit), m.To, s.now.CommitIndex)
	return s.here(f, blame{values: []value{hasSent(m)}, field: "LeaderCommit"}), explains
}

// hasSent tells one message of a step from the others.
func hasSent(m raft.Message) value {
	return func(s step) any {
		return slices.ContainsFunc(s.outbox, func(other raft.Message) bool {
			other.Term = m.Term
			return other.To == m.To && describeMessage(other) == describeMessage(m)
		})
	}
}

// upToCause returns a failed run up to the first wrong message that explains it, or else the whole run.
func (c *cluster) upToCause() *cluster {
	for _, m := range c.wrongMessages {
		if m.explains(c.failure) {
			shorter := newCluster(c.stage, len(c.nodes))
			shorter.repeat(c.moves[:m.step], false)
			shorter.failure = m.failure
			return shorter
		}
	}
	return c
}
