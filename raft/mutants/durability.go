package mutants

// durabilityMutants let a crash erase state that other servers rely on (thesis 3.8).
var durabilityMutants = []Mutant{
	{
		Name: "vote-sent-before-durable", Rule: "vote.persist",
		File:     "raft/election.go",
		Old:      `	c.sendAfterWrite(candidate, c.currentTerm, &RequestVoteReply{Granted: true}) // rule:vote.persist`,
		New:      `	c.send(candidate, &RequestVoteReply{Granted: true}) // rule:vote.persist`,
		Why:      "A server sends its vote before the vote is on disk, so it can crash, forget it, and vote for another candidate in the same term.",
		KilledBy: and(replayed("vote.persist", "Vote Durability"), simulated("Term Durability|Vote Durability", 10, "any")),
	},
	{
		Name: "vote-not-written", Rule: "vote.persist",
		File: "raft/election.go",
		Old: `	c.votedFor = candidate
	c.hardStateDirty = true`,
		New:      `	c.votedFor = candidate`,
		Why:      "A vote in a term that is already on disk is kept only in memory.",
		KilledBy: and(simulated("Vote Durability", 10, "any"), explored("elections", "Vote Durability")),
	},
	{
		Name: "vote-ignored-on-restart", Rule: "vote.persist",
		File:     "raft/core.go",
		Old:      `		votedFor:    state.HardState.VotedFor,`,
		New:      ``,
		Why:      "A restarted server ignores the vote that it has on disk.",
		lab:      "disk-loses-log-and-marker/12",
		KilledBy: explored("elections", "One Vote"),
	},
	{
		Name: "vote-request-sent-before-durable", Rule: "term.persist",
		File:     "raft/election.go",
		Old:      `		c.sendAfterWrite(id, c.currentTerm, request) // rule:term.persist`,
		New:      `		c.out.Send = append(c.out.Send, Message{From: c.id, To: id, Term: c.currentTerm, Body: request}) // rule:term.persist`,
		Why:      "A candidate requests votes before its new term is on disk, so after a crash it can start the same term again with a different log.",
		lab:      "vote-request-waits-for-log-sync/1",
		KilledBy: simulated("Term Durability", 10, "any"),
	},
	{
		Name: "term-sent-before-durable", Rule: "term.persist",
		File: "raft/host.go",
		Old: `	if c.durableTerm < c.currentTerm {
		c.sendAfterWrite(to, term, body)
		return
	}
`,
		New:      ``,
		Why:      "A server sends messages in a term that is not on disk yet and that it can forget in a crash.",
		lab:      "term.persist/4",
		KilledBy: and(replayed("term.persist", "Term Durability"), simulated("Term Durability", 10, "any")),
	},
	{
		Name: "term-not-written", Rule: "term.persist",
		File: "raft/core.go",
		Old: `		c.hardStateDirty = true
		c.verifiedIndex`,
		New:      `		c.verifiedIndex`,
		Why:      "A new term is written to disk only if something else has to be written, too.",
		lab:      "vote-request-waits-for-log-sync/1",
		KilledBy: simulated("Term Durability|Vote Durability", 20, "any"),
	},
	{
		Name: "entries-acknowledged-before-durable", Rule: "log.persist",
		File:     "raft/follower.go",
		Old:      `	c.answer(leader, reply, appended) // rule:log.persist`,
		New:      `	c.answer(leader, reply, false) // rule:log.persist`,
		Why:      "A follower acknowledges entries before they are on disk, so the leader counts copies that a crash can erase.",
		lab:      "log.persist/1",
		KilledBy: and(replayed("log.persist", "Durability"), simulated("Durability", 10, "any")),
	},
	{
		Name: "heartbeat-reply-acknowledges-unsynced-entries", Rule: "log.persist",
		File:     "raft/follower.go",
		Old:      `		reply.MatchIndex = min(lastNew, c.log.durable)`,
		New:      `		reply.MatchIndex = lastNew`,
		Why:      "The reply to a heartbeat does not wait for the disk, but acknowledges entries that are still being written.",
		lab:      "slow-follower-disk/4",
		KilledBy: simulated("Durability", 10, "any"),
	},
	{
		Name: "leader-counts-unsynced-entries", Rule: "log.persist",
		File:     "raft/leader.go",
		Old:      `		return uint64(c.log.durable)`,
		New:      `		return uint64(c.log.last)`,
		Why:      "The leader counts its own copy of an entry before the entry is on its disk.",
		lab:      "power-failure/8",
		KilledBy: consequence(safety, 50, "crash,partition,disk"),
	},
	{
		Name: "stale-write-marks-new-entries-durable", Rule: "persist.aba",
		File: "raft/log.go",
		Old: `	for k := range l.inFlight { // rule:persist.aba balsa
		l.inFlight[k].last = min(l.inFlight[k].last, kept)
	}`,
		New:      ``,
		Why:      "When a write of entries completes that have been replaced in the meantime, the new entries count as durable.",
		lab:      "late-completion/17",
		KilledBy: simulated("Durability|Core", 80, "any"),
	},
	{
		Name: "truncation-not-written", Rule: "append.truncate",
		File: "raft/log.go",
		Old: `		if l.truncate == 0 || i < l.truncate {
			l.truncate = i
		}`,
		New:      ``,
		Why:      "Conflicting entries are removed from the log in memory, but not from the log on disk.",
		lab:      "figure-7/9",
		KilledBy: simulated("Durability", 10, "any"),
	},
	{
		Name: "applies-unsynced-entries", Rule: "apply.order",
		File:     "raft/host.go",
		Old:      `	end := min(c.commitIndex, c.log.durable)`,
		New:      `	end := c.commitIndex`,
		Why:      "A server applies entries that are not on its own disk yet, so after a crash its state machine can be ahead of its log.",
		lab:      "joint-completed-by-next-leader/4",
		KilledBy: explored("slow-disks", "Durability"),
	},
}

// logLossMutants break the recovery of a server whose disk has lost log entries.
var logLossMutants = []Mutant{
	{
		Name: "marker-ignored", Rule: "recover.vote",
		File: "raft/recovering.go",
		Old: `	if moreUpToDate(last, marker) == last {
		return EntryID{}
	}
	return marker`,
		New:      `	return EntryID{}`,
		Why:      "A server ignores the tail marker, so it does not notice lost log entries and votes for candidates that lack them.",
		lab:      "disk-loses-log-and-marker/12",
		KilledBy: and(explored("losses", "Durability"), tested("raft", "TestRecoveringServerVotesOnlyForCompleteLogs", "granted = true, want false")),
	},
	{
		Name: "recovering-server-ignores-lost-entries", Rule: "recover.vote",
		File:     "raft/election.go",
		Old:      `		mine = moreUpToDate(mine, c.recoverTo) // rule:recover.vote`,
		New:      `		mine = c.log.lastID() // rule:recover.vote`,
		Why:      "A server that has lost entries compares only its remaining log with a candidate's, so it votes for candidates that lack them, too.",
		lab:      "disk-loses-the-end-of-the-log/12",
		KilledBy: and(explored("losses", "Leader Completeness"), tested("raft", "TestRecoveringServerVotesOnlyForCompleteLogs", "granted = true, want false")),
	},
	{
		Name: "recovering-server-never-votes", Rule: "recover.vote",
		File:     "raft/election.go",
		Old:      `		mine = moreUpToDate(mine, c.recoverTo) // rule:recover.vote`,
		New:      `		return false // rule:recover.vote`,
		Why:      "A server that has lost entries rejects every candidate, even those that have the entries, so the cluster may stay without a leader.",
		KilledBy: tested("raft", "TestRecoveringServerVotesOnlyForCompleteLogs", "granted = false, want true"),
	},
	{
		Name: "recovering-server-campaigns", Rule: "recover.campaign",
		File:     "raft/core.go",
		Old:      `	return !c.recovering() && // rule:recover.campaign`,
		New:      `	return true && // rule:recover.campaign`,
		Why:      "A server that has lost entries starts elections and can become leader without them.",
		lab:      "disk-loses-the-end-of-the-log/13",
		KilledBy: and(explored("losses", "Leader Completeness"), tested("raft", "TestRecoveringServerDoesNotCampaign", "has lost entries starts an election")),
	},
	{
		Name: "leader-report-of-loss-ignored", Rule: "recover.notice",
		File:     "raft/recovering.go",
		Old:      `	if moreUpToDate(c.recoverTo, acknowledged) != c.recoverTo {`,
		New:      `	if false {`,
		Why:      "A server ignores the leader's report of a loss, so it does not notice a loss that its marker does not show, for example after a restore from a backup.",
		lab:      "disk-loses-log-and-marker/12",
		KilledBy: tested("raft", "TestLeaderReportsLossWithoutMarker", "starts an election although the leader has reported"),
	},
	{
		Name: "leader-does-not-report-loss", Rule: "recover.notice",
		File:     "raft/recovering.go",
		Old:      `	return EntryID{Term: term, Index: p.match}`,
		New:      `	return EntryID{Term: 0 * term}`,
		Why:      "The leader does not tell a server what it has acknowledged, so a loss that its marker does not show stays unnoticed.",
		lab:      "disk-loses-log-and-marker/17",
		KilledBy: scripted("disk-loses-log-and-marker", "FAIL"),
	},
	{
		Name: "lost-entries-are-counted", Rule: "recover.match",
		File:     "raft/recovering.go",
		Old:      `		p.forgetMatch(min(reply.RejectedPrev, c.log.last)) // rule:recover.match`,
		New:      `		// rule:recover.match`,
		Why:      "The leader keeps counting the entries that a follower has reported as lost.",
		KilledBy: tested("raft", "TestLeaderResetsMatchIndexAfterLoss", "which is on two disks of five"),
	},
	{
		Name: "recovery-ends-too-early", Rule: "recover.complete",
		File:     "raft/recovering.go",
		Old:      `	if c.recovering() && lostTail(c.log.lastID(), c.recoverTo) == (EntryID{}) { // rule:recover.complete`,
		New:      `	if c.recovering() { // rule:recover.complete`,
		Why:      "A server considers itself recovered as soon as it has received some of the lost entries.",
		lab:      "disk-loses-the-end-of-the-log/12",
		KilledBy: and(explored("losses", "Durability"), tested("raft", "TestRecoveringServerDoesNotCampaign", "starts an election")),
	},
	{
		Name: "recovery-never-ends", Rule: "recover.complete",
		File: "raft/recovering.go",
		Old: `		c.recoverTo = EntryID{}
		c.trace`,
		New:      `		c.trace`,
		Why:      "A server that has received all lost entries still starts no elections, so after losses on two of three servers no leader can be elected.",
		KilledBy: tested("raft", "TestRecoveringServerDoesNotCampaign", "never starts an election"),
	},
	{
		Name: "recovery-requires-identical-entry", Rule: "recover.complete",
		File:     "raft/recovering.go",
		Old:      `	if c.recovering() && lostTail(c.log.lastID(), c.recoverTo) == (EntryID{}) { // rule:recover.complete`,
		New:      `	if c.recovering() && c.log.lastID() == c.recoverTo { // rule:recover.complete`,
		Why:      "A server recovers only if it receives exactly the entry it lost, which never happens if another leader has replaced it.",
		KilledBy: tested("raft", "TestLaterTermReplacesLostEntries", "never starts an election"),
	},
	{
		Name: "marker-moves-back-during-recovery", Rule: "recover.complete",
		File:     "raft/host.go",
		Old:      `		c.out.Write.Marker = moreUpToDate(c.log.lastID(), c.recoverTo)`,
		New:      `		c.out.Write.Marker = c.log.lastID()`,
		Why:      "The first write after a loss moves the marker back to the shortened log, so after another crash the server does not know about the loss.",
		lab:      "disk-loses-what-was-applied/13",
		KilledBy: tested("raft", "TestMarkerStaysUntilRecovered", "the marker is"),
	},
}
