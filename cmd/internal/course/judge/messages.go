package judge

import (
	"bytes"
	"cmp"
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// A message that contradicts its sender's state can be harmless: after a wrong Prev, the leader may
// just back up. So such a message alone does not fail a run. But if the receiver later seems to break a
// rule because it trusted the message, the fault is the sender's, so the student is shown the message.

// wrongMessage is a message that contradicts the state of its sender.
type wrongMessage struct {
	*failure
	message *flight
	// step counts from 1.
	step int
}

// consequences maps a rule that a message breaks to the rules that can seem broken later as a result.
var consequences = map[*rule][]*rule{
	sendsTerm:     {campaigns, grantsVote, wins, heartbeats, needsMajority, oneVote, saves, quiet, replicates, commits, learnsCommit},
	sendsOwnLog:   {quiet, replicates, commits, learnsCommit, answersReads, nextInRange, appendOnly, appendsOnce, reportsMatch, commitsKnown},
	nextInRange:   {quiet, replicates, commits, learnsCommit, answersReads},
	sendsFromNext: {learnsCommit},
	sendsCommit:   {learnsCommit},
	limitsCommit:  {leaderFirst, commitsKnown},
}

// checkMessages compares the messages of a step with the state of their sender.
func (s step) checkMessages() {
	for _, m := range s.sent {
		if f := s.checkMessage(m.Message); f != nil {
			s.c.wrongMessages = append(s.c.wrongMessages, wrongMessage{f, m, len(s.c.moves)})
		}
	}
}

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

// checkCommit checks that a message lets the follower commit neither too much nor too little.
func (s step) checkCommit(m raft.Message, request *raft.AppendEntries) *failure {
	now, r := s.now, limitsCommit
	// A leader may cap LeaderCommit at what the follower is able to commit, as etcd does.
	switch least := min(s.before.CommitIndex, s.before.MatchIndex[m.To], now.MatchIndex[m.To]); {
	case request.LeaderCommit > now.CommitIndex:
	case len(request.Entries) == 0 && request.Prev.Index < least:
		f := sendsFromNext.broken("%s sends a heartbeat with Prev=%s to %s, but its MatchIndex[%s] is %d", now.ID, request.Prev, m.To, m.To, now.MatchIndex[m.To])
		return s.here(f, changes(hasSent(m)))
	case request.LeaderCommit < min(least, request.Prev.Index+raft.Index(len(request.Entries))):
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

// upToCause returns a failed run up to the wrong message that explains it, or else the whole run.
func (c *cluster) upToCause() *cluster {
	i := slices.IndexFunc(c.wrongMessages, c.isExplainedBy)
	if i < 0 {
		return c
	}
	broken := c.wrongMessages[i].rule
	first := c.wrongMessages[slices.IndexFunc(c.wrongMessages, func(m wrongMessage) bool { return m.rule == broken })]
	shorter := newCluster(c.stage, len(c.nodes))
	shorter.repeat(c.moves[:first.step], false)
	if shorter.failure = first.failure; first.step < len(c.moves) {
		shorter.failure.detail += ". The run fails later: " + c.failure.detail
	}
	return shorter
}

func (c *cluster) isExplainedBy(wrong wrongMessage) bool {
	later := c.moves[wrong.step:]
	switch {
	case !slices.Contains(consequences[wrong.rule], c.failure.rule):
		return false
	case c.failure.expected:
		// The run has stalled. If time has passed since this message, a correct heartbeat would
		// have ended the stall, so the message is not the cause. A leader that steps down sends no heartbeat.
		return !slices.ContainsFunc(later, func(m move) bool {
			stepDown, _ := c.stepDownOf(m.node)
			return m.verb == sim.Ticks && (stepDown == 0 || c.moves[stepDown-1].id != m.id)
		})
	}
	return len(later) == 0 || slices.ContainsFunc(later, func(m move) bool {
		return (m.verb == sim.Deliver || m.verb == sim.Copy) && m.origin == wrong.message.origin && wrong.message.is(m.node, m.to, m.kind)
	})
}
