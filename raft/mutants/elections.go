package mutants

// electionMutants elect the wrong server, several, or none (§5.1, §5.2).
var electionMutants = []Mutant{
	{
		Name: "newer-term-in-reply-ignored", Rule: "term.adopt",
		File: "raft/pre_vote.go",
		Old: `	switch body := m.Body.(type) {
	case *RequestVote:
		return body.PreVote
	case`,
		New: `	switch body := m.Body.(type) {
	case *AppendEntriesReply:
		return true
	case *RequestVote:
		return body.PreVote
	case`,
		Why:      "A leader ignores a newer term in an AppendEntriesReply and treats the reply as one of its own term.",
		KilledBy: tested("raft", "TestNewerTermIsAdopted", "after AppendEntriesReply"),
	},
	{
		Name: "vote-kept-in-next-term", Rule: "term.adopt",
		File:     "raft/core.go",
		Old:      `		c.currentTerm, c.votedFor = term, None`,
		New:      `		c.currentTerm = term`,
		Why:      "A server keeps votedFor when it enters a new term, so it can vote there only for the same candidate.",
		KilledBy: and(replayed("term.adopt", "Liveness"), simulated("Liveness", 20, "any")),
	},
	{
		Name: "append-of-old-term-accepted", Rule: "term.reject",
		File: "raft/core.go",
		Old: `	case *AppendEntries: // rule:term.reject §5.1
		c.send(m.From, &AppendEntriesReply{})`,
		New: `	case *AppendEntries: // rule:term.reject
		c.handleAppendEntries(m, body)`,
		Why: "A server accepts AppendEntries from an older term, so a deposed leader can overwrite committed entries.",
		lab: "stuck-in-a-later-term/9",
		KilledBy: and(replayed("term.reject", "Assertion"),
			consequence(safety+"|Assertion", 20, "duplicate,leader-failure,partition")),
	},
	{
		Name: "old-term-vote-request-not-answered", Rule: "vote.reject",
		File:     "raft/core.go",
		Old:      `		c.send(m.From, &RequestVoteReply{PreVote: body.PreVote})`,
		New:      ``,
		Why:      "A server does not answer RequestVote from an older term, so the candidate never learns the newer term and cannot win in it.",
		KilledBy: tested("raft", "TestOldRequestIsAnsweredWithCurrentTerm", "RequestVote of term 2 is not answered"),
	},
	{
		Name: "old-term-append-not-answered", Rule: "term.reject",
		File:     "raft/core.go",
		Old:      `		c.send(m.From, &AppendEntriesReply{})`,
		New:      ``,
		Why:      "A server does not answer AppendEntries from an older term, so the old leader never learns the newer term and keeps sending.",
		KilledBy: tested("raft", "TestOldRequestIsAnsweredWithCurrentTerm", "AppendEntries of term 2 is not answered"),
	},
	{
		Name: "term-decreases", Rule: "term.monotonic",
		File: "raft/core.go",
		Old: `	case *AppendEntries: // rule:term.reject §5.1
		c.send(m.From, &AppendEntriesReply{})`,
		New: `	case *AppendEntries: // rule:term.reject
		c.currentTerm, c.votedFor, c.hardStateDirty = m.Term, None, true
		c.handleAppendEntries(m, body)`,
		Why:      "A server that receives AppendEntries from an older term returns to that term, in which it may already have voted.",
		lab:      "term.monotonic/8",
		KilledBy: and(replayed("term.monotonic", "Term Durability"), simulated("Term Durability|Assertion", 10, "any")),
	},
	{
		Name: "old-votes-are-counted", Rule: "reply.term",
		File: "raft/core.go",
		Old:  `	default: // rule:reply.term`,
		New: `	case *RequestVoteReply:
		if !body.PreVote {
			c.handleRequestVoteReply(m, body)
		}
	default: // rule:reply.term`,
		Why:      "A candidate counts votes from an earlier term, although the voters may vote for another candidate in this one.",
		KilledBy: and(simulated("Election Quorum", 40, "any"), explored("elections", "Election Safety")),
	},
	{
		Name: "old-acknowledgements-are-counted", Rule: "reply.term",
		File: "raft/core.go",
		Old:  `	default: // rule:reply.term`,
		New: `	case *AppendEntriesReply:
		c.handleAppendEntriesReply(m, body)
	default: // rule:reply.term`,
		Why:      "A leader counts acknowledgements from an earlier term, although the follower may have lost these entries to another leader since.",
		KilledBy: tested("raft", "TestRepliesToEarlierTermDoNotCount", "from a reply of term 2"),
	},
	{
		Name: "timeouts-are-all-equal", Rule: "timer.random",
		File:     "raft/core.go",
		Old:      `c.cfg.ElectionTicks + c.cfg.Random(c.cfg.ElectionTicks) //`,
		New:      `c.cfg.ElectionTicks //`,
		Why:      "Election timeouts are not random, so all servers campaign at the same time and split the votes every time.",
		KilledBy: tested("raft", "TestServersInLockstepElectLeader", "no leader of 3 servers"),
	},
	{
		Name: "heartbeats-do-not-reset-election-timer", Rule: "timer.reset",
		File:     "raft/follower.go",
		Old:      `	c.resetElectionTimer() // rule:timer.reset §5.2` + "\n",
		New:      ``,
		Why:      "AppendEntries does not reset the election timer, so followers campaign against a healthy leader.",
		KilledBy: and(replayed("timer.reset", "Liveness"), simulated("Liveness", 20, "any")),
	},
	{
		Name: "every-vote-request-resets-election-timer", Rule: "timer.reset",
		File: "raft/election.go",
		Old:  `	upToDate := c.upToDate(request.LastLog)`,
		New: `	c.resetElectionTimer()
	upToDate := c.upToDate(request.LastLog)`,
		Why:      "A rejected vote request also resets the election timer, so a candidate that cannot win keeps others from campaigning.",
		KilledBy: tested("raft", "TestOnlyLeaderAndGrantedVoteResetElectionTimer", "of a server that is behind: no election"),
	},
	{
		Name: "deposed-leader-resets-election-timer", Rule: "timer.reset",
		File: "raft/core.go",
		Old:  `		c.send(m.From, &AppendEntriesReply{})`,
		New: `		c.resetElectionTimer()
		c.send(m.From, &AppendEntriesReply{})`,
		Why:      "Messages from a deposed leader reset the election timer and delay the next election.",
		KilledBy: tested("raft", "TestOnlyLeaderAndGrantedVoteResetElectionTimer", "that was deposed: no election"),
	},
	{
		Name: "candidate-does-not-vote-for-itself", Rule: "elect.start",
		File:     "raft/election.go",
		Old:      `	c.votedFor = c.id // rule:elect.start`,
		New:      `	// rule:elect.start`,
		Why:      "A candidate counts its own vote but does not record it, so it can also vote for another candidate.",
		lab:      "elect.start/4",
		KilledBy: and(replayed("elect.start", "One Vote"), consequence(safety, 60, "any")),
	},
	{
		Name: "candidate-waits-forever", Rule: "elect.retry",
		File:     "raft/core.go",
		Old:      `	case c.electionElapsed < c.electionTimeout:`,
		New:      `	case c.electionElapsed < c.electionTimeout || c.role == Candidate:`,
		Why:      "A candidate does not start another election after a split vote.",
		KilledBy: and(replayed("elect.retry", "Liveness"), simulated("Liveness", 120, "any")),
	},
	{
		Name: "half-is-a-majority", Rule: "elect.majority",
		File: "raft/quorum.go",
		Old:  `	need := len(m)/2 + 1`,
		New:  `	need := (len(m) + 1) / 2`,
		Why:  "Half of an even number of voters counts as a majority, so each half can elect a leader.",
		lab:  "elect.majority/1",
		KilledBy: and(replayed("elect.majority", "Election Quorum"), consequence(safety+"|Liveness", 20, "any"),
			tested("raft", "TestCandidateNeedsMoreThanHalfOfVotes", "1 of 2 votes wins")),
	},
	{
		Name: "one-vote-too-few", Rule: "elect.majority",
		File:     "raft/quorum.go",
		Old:      `	need := len(m)/2 + 1`,
		New:      `	need := max(1, len(m)/2)`,
		Why:      "Elections need one vote fewer than a majority, so two of three servers can elect themselves in the same term.",
		lab:      "two-votes-of-five/10",
		KilledBy: consequence(safety, 20, "any"),
	},
	{
		Name: "duplicate-votes-are-counted", Rule: "elect.majority",
		File: "raft/election.go",
		Old: `	if _, voted := c.votesReceived[m.From]; !voted {
		c.votesReceived[m.From] = reply.Granted
	}`,
		New: `	voter := m.From
	for _, id := range c.members {
		if _, voted := c.votesReceived[voter]; voted {
			voter = id
		}
	}
	c.votesReceived[voter] = reply.Granted`,
		Why:      "A candidate counts a duplicated vote as the vote of another server.",
		lab:      "duplicates/9",
		KilledBy: and(consequence(safety, 60, "duplicate,leader-failure,partition"), explored("five-voters", "Election Safety")),
	},
	{
		Name: "prevotes-count-as-votes", Rule: "elect.majority",
		File: "raft/election.go",
		Old: `	c.votesReceived = map[NodeID]bool{}
	c.resetElectionTimer() // rule`,
		New: `	if c.votesReceived == nil {
		c.votesReceived = map[NodeID]bool{}
	}
	c.resetElectionTimer() // rule`,
		Why:      "A candidate keeps the votes it has received when it starts the next election, so PreVotes count as real votes.",
		lab:      "duplicates/3",
		KilledBy: consequence(safety, 25, "any"),
	},
	{
		Name: "joint-election-ignores-old-voters", Rule: "elect.majority",
		File:     "raft/quorum.go",
		Old:      `	case a == voteWon && b == voteWon:`,
		New:      `	case a == voteWon:`,
		Why:      "In a joint configuration, the new voters can elect a leader alone, while the old voters elect another one.",
		KilledBy: simulated("Election Quorum", 90, "any"),
	},
	{
		Name: "new-leader-waits-for-heartbeat", Rule: "elect.announce",
		File: "raft/leader.go",
		Old:  `	c.beginRound()                                                                  // rule:elect.announce`,
		New: `	for _, p := range c.peers {
		p.probeSent = true
	}
	// rule:elect.announce`,
		Why:      "A new leader sends nothing until the next heartbeat, so other servers may campaign in the meantime.",
		KilledBy: tested("raft", "TestNewLeaderSendsAppendEntriesAtOnce", "has been elected and all messages have arrived"),
	},
	{
		Name: "vote-cleared-on-step-down", Rule: "elect.yield",
		File:     "raft/core.go",
		Old:      `	case term > c.currentTerm:`,
		New:      `	case term >= c.currentTerm:`,
		Why:      "A candidate or leader that steps down clears votedFor although the term is the same, so it can vote again.",
		lab:      "elect.yield/7",
		KilledBy: and(replayed("elect.yield", "One Vote"), simulated("One Vote", 20, "any")),
	},
	{
		Name: "candidate-does-not-step-down", Rule: "elect.yield",
		File:     "raft/follower.go",
		Old:      `	case c.role != Follower: // rule:elect.yield`,
		New:      `	case c.role == PreCandidate: // rule:elect.yield`,
		Why:      "A candidate stays a candidate when another server wins the election of its term.",
		KilledBy: tested("raft", "TestCandidateKeepsVoteWhenYielding", "is candidate"),
	},
	{
		Name: "votes-for-every-candidate", Rule: "vote.once",
		File:     "raft/election.go",
		Old:      `		c.votedFor == None // rule:vote.once`,
		New:      `		c.leader == None // rule:vote.once`,
		Why:      "A server votes for several candidates in one term, so two leaders can be elected.",
		lab:      "vote.once/5",
		KilledBy: and(replayed("vote.once", "One Vote"), consequence(safety, 20, "any"), explored("elections", "One Vote")),
	},
	{
		Name: "candidates-vote-for-others", Rule: "vote.once",
		File:     "raft/election.go",
		Old:      `		c.votedFor == None // rule:vote.once`,
		New:      `		c.votedFor == None || c.role >= Candidate // rule:vote.once`,
		Why:      "A candidate or leader votes for another candidate, although it has already voted for itself.",
		lab:      "elect.start/5",
		KilledBy: consequence(safety, 40, "any"),
	},
	{
		Name: "vote-cleared-by-heartbeat", Rule: "vote.once",
		File: "raft/follower.go",
		Old: `		c.failReads()
		c.leader = leader`,
		New: `		c.failReads()
		c.votedFor = None
		c.leader = leader`,
		Why:      "A follower clears votedFor when it first hears from the leader, so it can vote again in the same term.",
		lab:      "heartbeat-keeps-the-vote/16",
		KilledBy: simulated("One Vote", 20, "any"),
	},
	{
		Name: "vote-ignores-log", Rule: "vote.uptodate",
		File:     "raft/election.go",
		Old:      `	return lastLog.Term > mine.Term || // rule:vote.uptodate`,
		New:      `	return true || // rule:vote.uptodate`,
		Why:      "A server votes without comparing logs, so a candidate that lacks committed entries can win and overwrite them.",
		lab:      "disk-loses-the-end-of-the-log/12",
		KilledBy: and(consequence(safety, 20, "any"), explored("elections", "Leader Completeness")),
	},
	{
		Name: "longest-log-wins", Rule: "vote.uptodate",
		File: "raft/election.go",
		Old: `	return lastLog.Term > mine.Term || // rule:vote.uptodate §5.4.1
		lastLog.Term == mine.Term && lastLog.Index >= mine.Index`,
		New: `	return lastLog.Index >= mine.Index
		// rule:vote.uptodate`,
		Why:      "Votes depend only on the last index, so a long log of uncommitted entries beats a shorter one with committed entries of a later term.",
		lab:      "vote.uptodate/10",
		KilledBy: and(replayed("vote.uptodate", "Leader Completeness"), explored("three-terms", "Leader Completeness")),
	},
	{
		Name: "vote-ignores-last-index", Rule: "vote.uptodate",
		File: "raft/election.go",
		Old: `	return lastLog.Term > mine.Term || // rule:vote.uptodate §5.4.1
		lastLog.Term == mine.Term && lastLog.Index >= mine.Index`,
		New: `	return lastLog.Term >= mine.Term
		// rule:vote.uptodate`,
		Why:      "Votes depend only on the last term, so a candidate can win that lacks the last committed entries of that term.",
		lab:      "disk-loses-the-end-of-the-log/12",
		KilledBy: consequence(safety, 20, "any"),
	},
	{
		Name: "prevote-changes-term", Rule: "prevote.term",
		File: "raft/pre_vote.go",
		Old: `	case *RequestVote:
		return body.PreVote
	case`,
		New:      `	case`,
		Why:      "A PreVote request moves its receivers to the next term, so it deposes a healthy leader, which PreVote should prevent.",
		KilledBy: tested("raft", "TestPreVoteChangesNothing", "PreVote was written|a PreVote changed something"),
	},
	{
		Name: "prevote-recorded-as-vote", Rule: "prevote.term",
		File: "raft/pre_vote.go",
		Old:  `	c.sendInTerm(m.From, m.Term, &RequestVoteReply{PreVote: true, Granted: true})`,
		New: `	c.votedFor, c.hardStateDirty = m.From, true
	c.sendInTerm(m.From, m.Term, &RequestVoteReply{PreVote: true, Granted: true})`,
		Why:      "A server records a PreVote as its vote in the current term.",
		lab:      "stale-timeout-now/5",
		KilledBy: and(replayed("prevote.term", "One Vote|Core"), simulated("One Vote|Core", 20, "any")),
	},
	{
		Name: "votes-despite-live-leader", Rule: "member.disrupt",
		File: "raft/pre_vote.go",
		Old:  `		c.leader != None && c.electionElapsed < c.cfg.ElectionTicks // rule:member.disrupt`,
		New:  `		false // rule:member.disrupt`,
		Why:  "A server votes while it hears from a leader, so a removed or partly disconnected server can depose a healthy leader.",
		KilledBy: and(replayed("member.disrupt", "Liveness"), simulated("Liveness", 20, "any"),
			tested("raft", "TestServerSticksToLeaderForOneTimeout", "it is answered")),
	},
	{
		Name: "no-check-quorum", Rule: "elect.check-quorum",
		File: "raft/leader.go",
		Old: `	if c.now-c.lastContact() >= uint64(2*c.cfg.ElectionTicks) { // rule:elect.check-quorum thesis 6.2
		// A leader without a quorum can commit nothing, and the other servers have
		// probably elected a new leader.
		c.trace(Event{Kind: EventQuorumLost})
		c.becomeFollower(c.currentTerm, None)
		return
	}
	c.tickTransfer()`,
		New: `	c.tickTransfer()`,
		Why: "A leader that receives no replies does not step down, so its heartbeats keep the others from electing a leader that can commit.",
		KilledBy: and(replayed("elect.check-quorum", "Check Quorum"),
			tested("raft", "TestLeaderWithoutQuorumStepsDownInItsTerm", "is a leader")),
	},
}
