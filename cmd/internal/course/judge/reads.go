package judge

import (
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// A read fails a run only if it is stale or gets no answer. Rounds and replies merely explain such a
// failure, because a server may confirm its reads in another way, for example through its log.

var (
	answersReads = &rule{6, "A leader answers every read once more than half of all servers have confirmed it, " +
		"itself included, even if no client writes. For that, a new leader appends a no-op and forgets the reads of " +
		"its earlier terms, and followers copy Round into each of their replies."}
	winsOnce = &rule{6, "Only a candidate counts votes. If a late vote makes a leader begin its term again, it " +
		"forgets its open reads."}
	remembersReads = &rule{6, "Several reads can be open at once, and each needs an answer. Keep them all in a list, " +
		"each with its round. A reply counts for the reads of its Round and of all earlier rounds."}
	repeatsRound = &rule{6, "The messages of a round, or their replies, can be lost. So every AppendEntries, even " +
		"a heartbeat, carries the leader's latest Round."}

	freshReads = &rule{6, "A leader answers a read only when it has committed an entry of its own term, and a " +
		"majority has replied in this term to messages that it sent after Read was called. So a new leader forgets " +
		"the replies of its earlier terms, and followers copy Round only from messages of their current term."}
	countsServers = &rule{6, "More than half of all servers must confirm a read, the leader included. Count servers, " +
		"not replies, because a reply can be repeated or late: keep each follower's highest Round, and count the " +
		"followers that have reached the read's round."}
	needsNewRound = &rule{6, "A read cannot join a round that is in progress, because a follower may have replied " +
		"before the read arrived. Each read waits for a round that begins after its own call of Read."}
	readsAtCommit = &rule{6, "The index of a read is the leader's CommitIndex, taken after this call of Read, and " +
		"after an entry of the leader's own term is committed."}
)

// clientRead is a call of Read.
type clientRead struct {
	// step counts from 1.
	step   int
	server raft.NodeID
	term   raft.Term
	// round is the highest Round that the server has sent since, and heartbeatRound the Round of its last heartbeat.
	round, heartbeatRound uint64
	// wonAgain is a later step in which the server has taken a late vote for a new victory, or 0.
	wonAgain int
}

// trackReads brings the run's reads up to date after a step.
func (s step) trackReads() {
	if s.move.verb == sim.Read {
		s.c.reads = append(s.c.reads, &clientRead{step: len(s.c.moves), server: s.move.node, term: s.before.CurrentTerm})
	}
	for _, r := range s.c.reads {
		if s.now == nil || s.now.ID != r.server || s.now.CurrentTerm != r.term {
			continue
		}
		if s.move.kind == voteReply && len(s.now.Log) > len(s.before.Log) {
			r.wonAgain = len(s.c.moves)
		}
		for _, m := range s.sent {
			if request, ok := m.Body.(*raft.AppendEntries); ok {
				r.round = max(r.round, request.Round)
				if s.move.verb == sim.Ticks {
					r.heartbeatRound = request.Round
				}
			}
		}
	}
}

// read gives a leader a read, and lets it answer all its reads with the help of some servers.
func (c *cluster) read(leader raft.NodeID, group ...raft.NodeID) {
	c.act(sim.Read, leader)
	c.finishReads(leader, group...)
}

func (c *cluster) finishReads(leader raft.NodeID, group ...raft.NodeID) {
	c.await(leader, group, func() *failure { return c.unanswered(leader) })
}

func isAnsweredRead(r sim.Request) bool { return r.Kind == sim.Get && r.Outcome == sim.Done }

// unanswered returns a failure unless a leader has answered all reads of its term.
func (c *cluster) unanswered(leader raft.NodeID) *failure {
	if c.store != nil {
		c.apply(leader)
	}
	answered, lastAnswer := map[int]bool{}, 0 // by step
	for _, r := range c.hand.Requests() {
		if isAnsweredRead(r) && r.Node == int(leader) {
			answered[r.Began], lastAnswer = true, max(lastAnswer, r.Ended)
		}
	}
	l := c.states[leader]
	for _, r := range c.reads {
		switch {
		case r.server != leader || r.term != l.CurrentTerm || answered[r.step]:
		case lastOf(l).Term != l.CurrentTerm:
			return answersReads.broken("%s has no entry of its term, and does not answer the read", leader)
		case r.wonAgain > 0:
			return winsOnce.broken("%s already leads when a vote arrives in step %d, but appends another entry. It does not answer the read of step %d", leader, r.wonAgain, r.step)
		case lastAnswer > r.step:
			return remembersReads.broken("%s answers another read, but not the read of step %d", leader, r.step)
		case r.heartbeatRound < r.round:
			return repeatsRound.broken("%s has sent Round=%d, but its heartbeats have Round=%d. It does not answer the read of step %d", leader, r.round, r.heartbeatRound, r.step)
		case r != c.reads[len(c.reads)-1] && lastAnswer > 0 && hasCommittedInTerm(l):
			return remembersReads.broken("%s has answered an earlier read, but not the reads from step %d on", leader, r.step)
		default:
			return answersReads.broken("%s does not answer the read of step %d", leader, r.step)
		}
	}
	return nil
}

// explainStaleRead narrows down the rule for a stale read that the simulator has found in this step.
func (s step) explainStaleRead(f *failure) {
	if s.readID == 0 || s.now.Role != raft.Leader || !hasCommittedInTerm(s.now) {
		return
	}
	r := s.c.reads[s.readID-1] // the simulator numbers the reads from 1
	followers := s.c.confirmations(r)
	switch {
	case 2*(followers+1) > len(s.c.nodes):
		f.rule = readsAtCommit
		return
	case followers > 0:
		f.rule = countsServers
	case s.answers > 1:
		f.rule = needsNewRound
	}
	f.detail += fmt.Sprintf(". Replies to messages sent since the Read in step %d have come from %d of its %d followers", r.step, followers, len(s.now.Peers))
}

// confirmations counts the followers from which the server of a read has received a reply
// to a message that it sent after the read had arrived.
func (c *cluster) confirmations(r *clientRead) int {
	later := c.moves[r.step-1:]
	// sentIn finds the move that sent the message of m, or returns -1 if that was before the read.
	sentIn := func(m move) int {
		return slices.IndexFunc(later, func(other move) bool { return other.id == m.origin.move })
	}
	followers := map[raft.NodeID]bool{}
	for _, m := range later {
		if m.kind != appendReply || m.to != r.server || m.verb == sim.Lose {
			continue
		}
		if request := sentIn(m); request >= 0 && sentIn(later[request]) >= 0 {
			followers[m.node] = true
		}
	}
	return len(followers)
}
