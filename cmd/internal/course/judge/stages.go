package judge

import "slices"

// Stage is a part of the course. Each needs only the chapters of the book up to its own.
type Stage struct {
	Name    string
	Chapter int
	// Hints say what to add, in more and more detail.
	Hints []string
	cases []testCase
}

// The numbers of the stages that add faults or rules.
const (
	replicationStage = iota + 2
	crashStage
	safetyStage
	readStage
)

// Stages are the stages 1 to 5.
var Stages = []Stage{
	{"Elections", 2, []string{
		"This stage is about ElectionTimeout, the cases for RequestVote and its reply, a HeartbeatTimeout that sends an empty AppendEntries to all Peers, and the case for AppendEntries. You can ignore logs.",
		"Begin Receive with the rule for all messages: if m.Term is newer, adopt it, clear VotedFor, and become a follower. After that, a message is either of the current term or out of date.",
		"Keep the votes in a set of servers, and begin a new set for each election, with your own vote. A reply counts only if you are still a candidate, it is of the current term, and it is granted.",
		"Find every call of ResetElectionTimer. Two are enough: one where you grant a vote, and one for an AppendEntries, after you have refused an earlier term and before you check Prev.",
	}, electionCases},
	{"Replication", 3, []string{
		"A new leader sets NextIndex to len(Log) and MatchIndex to 0 for all Peers. Write one function that sends a follower Log[NextIndex:], with the entry before as Prev and its own CommitIndex as LeaderCommit, and use it for heartbeats, too.",
		"A follower first checks Prev. Then it goes through the entries: it skips those that it has, and cuts its log only where the terms differ. It raises CommitIndex to LeaderCommit, but not beyond the last entry of the message. Its reply has MatchIndex or RejectedPrev.",
		"After Success, the leader raises MatchIndex to that of the reply, sets NextIndex to MatchIndex+1, and commits the highest index that a majority has. A rejection is news only if its RejectedPrev is NextIndex-1: then set NextIndex to RejectedPrev, but at least to 1, and send again. Ignore other rejections, which are old or repeated.",
	}, replicationCases},
	{"Crashes", 4, []string{
		"The host no longer saves for you. Find every line that changes CurrentTerm, VotedFor or Log.",
		"There are at least five: a new election, a newer term, a granted vote, entries from the leader, and Propose.",
		"Save stores the values that it finds, so call it after the last change in a method. Saving too often does no harm.",
	}, crashCases},
	{"Safety", 5, []string{
		"Now every server starts elections, whatever its log is. Add the two rules of §5.4: one for votes, one for commitment.",
		"A candidate sends its last entry as LastLog. A voter compares the terms of the last entries first, and the indexes only if the terms are equal.",
		"A leader moves CommitIndex to n only if Log[n].Term is its current term. That commits the entries before n, too.",
	}, safetyCases},
	{"Reads", 6, []string{
		"A leader's CommitIndex can be too low for two reasons: it is new and does not know what its predecessor has committed, or it has been replaced and does not know that.",
		"A new leader appends a no-op, and answers no read before an entry of its term is committed.",
		"In Read, increment a counter, add the read to a list with this number, and send the counter as Round in every AppendEntries. Followers copy Round from requests of the current term. When a majority has replied in your term with that Round or a later one, answer with CommitIndex.",
	}, readCases},
}

// laterHints are the rules that the first hint of their stage does not cover, by the index of the hint that does.
var laterHints = [][]*rule{
	1: {adoptsTerm, heedsCandidates, forgetsVote, oldTerm, termGrows, oneVote, checksPrev, keepsEntries, reportsMatch,
		restriction, sendsLastLog, executesOnce, repeatsResult, sendsSnapshot,
		prevInRange, acceptsPrev, removesConflict, appendsUnchanged, keepsLog, answersAppend, reportsPrev,
		commitsKnown, leaderFirst, commitsIfAccepted},
	2: {needsMajority, candidateCounts, wins, tracksMatch, nextInRange, commitsStored, commits, ownTerm,
		freshReads, countsServers, needsNewRound, readsAtCommit, remembersReads, repeatsRound,
		matchesEntry, failsSurely, keepsSuffix, discardsLog, installs},
	3: {resetsTimer, keepsTimer},
}

// hint returns the index of the first hint of a stage that helps with a rule.
func (r *rule) hint(stage int) int {
	if r.chapter != stageOf(stage).Chapter {
		return 0
	}
	return max(0, slices.IndexFunc(laterHints, func(rules []*rule) bool { return slices.Contains(rules, r) }))
}
