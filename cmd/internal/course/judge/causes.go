package judge

import (
	"slices"

	"balsa/raft/sim"
)

// A step that breaks a rule can be harmless: after a wrong Prev, the leader may just back up. So the checks in
// messages.go and logs.go do not fail a run. But if a server later seems to break a rule because of such a
// step, the student is shown that step and its rule.

// cause is a step that can explain a later failure.
type cause struct {
	*failure
	// message is the one that is wrong, if any.
	message *flight
	// inLog is set if a log is wrong. Unlike a wrong message, no heartbeat makes up for that.
	inLog bool
	// step counts from 1.
	step int
}

// afterWrongLog are the rules that can seem broken after a server has damaged its log.
var afterWrongLog = []*rule{
	unknownInReplication, unknownInSafety, reportsMatch, tracksMatch, commitsStored, appendsOnce, grantsVote, wins,
}

// consequences maps the rule of a cause to the rules that can seem broken later as a result.
var consequences = map[*rule][]*rule{
	sendsTerm: {campaigns, grantsVote, wins, heartbeats, needsMajority, leaderSends, oneVote, saves,
		quiet, replicates, commits, learnsCommit},
	sendsOwnLog: {quiet, replicates, commits, learnsCommit, answersReads, nextInRange,
		unknownInReplication, appendsOnce, reportsMatch, commitsKnown},
	nextInRange:   {quiet, replicates, commits, learnsCommit, answersReads},
	sendsFromNext: {learnsCommit},
	sendsCommit:   {learnsCommit},
	limitsCommit:  {unknownInReplication},

	answersAppend: {replicates, commits, answersReads},
	acceptsPrev:   {quiet, replicates, commits, learnsCommit, answersReads},
	reportsPrev:   {replicates},
	reportsMatch:  {quiet, replicates, commits},

	removesConflict:  afterWrongLog,
	appendsUnchanged: afterWrongLog,
	keepsLog:         afterWrongLog,
	appendsInTerm:    append([]*rule{answersReads}, afterWrongLog...),
}

// noteCauses notes what a step has done wrong without failing the run.
func (s step) noteCauses() {
	note := func(c cause) {
		if c.failure != nil {
			c.step = len(s.c.moves)
			s.c.causes = append(s.c.causes, c)
		}
	}
	note(cause{failure: s.checkLog(), inLog: true})
	for _, m := range s.sent {
		note(cause{failure: s.checkMessage(m.Message), message: m})
	}
	note(cause{failure: s.checkReply()})
}

// upToCause returns a failed run up to the step that explains it, or else the whole run.
func (c *cluster) upToCause() *cluster {
	i := slices.IndexFunc(c.causes, c.isExplainedBy)
	if i < 0 {
		return c
	}
	broken := c.causes[i].rule
	first := c.causes[slices.IndexFunc(c.causes, func(other cause) bool { return other.rule == broken })]
	shorter := newCluster(c.stage, len(c.nodes))
	shorter.repeat(c.moves[:first.step], false)
	if shorter.failure = first.failure; first.step < len(c.moves) {
		shorter.failure.detail += ". The run fails later: " + c.failure.detail
	}
	return shorter
}

func (c *cluster) failsByWrongLog() bool {
	return slices.ContainsFunc(c.causes, func(wrong cause) bool { return wrong.inLog && c.isExplainedBy(wrong) })
}

func (c *cluster) isExplainedBy(wrong cause) bool {
	later := c.moves[wrong.step:]
	switch {
	case !slices.Contains(consequences[wrong.rule], c.failure.rule):
		return false
	case wrong.inLog:
		return true
	case c.failure.expected:
		// The run has stalled. If time has passed since this message, a correct heartbeat would
		// have ended the stall, so the message is not the cause. A leader that steps down sends no heartbeat.
		return !slices.ContainsFunc(later, func(m move) bool {
			stepDown, _ := c.stepDownOf(m.node)
			return m.verb == sim.Ticks && (stepDown == 0 || c.moves[stepDown-1].id != m.id)
		})
	}
	return len(later) == 0 || wrong.message != nil && slices.ContainsFunc(later, func(m move) bool {
		return (m.verb == sim.Deliver || m.verb == sim.Copy) && m.origin == wrong.message.origin &&
			wrong.message.is(m.node, m.to, m.kind)
	})
}
