package mutants

// logMutants break log replication (§5.3).
var logMutants = []Mutant{
	{
		Name: "no-heartbeats", Rule: "append.heartbeat",
		File:     "raft/leader.go",
		Old:      `		c.beginRound() // rule:append.heartbeat`,
		New:      `		// rule:append.heartbeat`,
		Why:      "An idle leader sends no heartbeats, so its followers start elections.",
		lab:      "disk-loses-log-and-marker/17",
		KilledBy: and(replayed("append.heartbeat", "Liveness"), simulated("Liveness", 10, "any")),
	},
	{
		Name: "heartbeats-are-not-checked", Rule: "append.heartbeat",
		File: "raft/follower.go",
		Old:  `	if !c.log.matches(request.Prev) { // rule:append.consistency`,
		New: `	if len(request.Entries) == 0 {
		c.commitTo(min(request.LeaderCommit, c.log.last))
	}
	if !c.log.matches(request.Prev) { // rule:append.consistency`,
		Why:      "A follower commits up to the heartbeat's commitIndex without checking its log, so it can commit conflicting entries.",
		lab:      "snapshot-replaces-a-log-that-contradicts-it/10",
		KilledBy: explored("heartbeats", "State Machine Safety"),
	},
	{
		Name: "previous-term-is-not-compared", Rule: "append.consistency",
		File:     "raft/follower.go",
		Old:      `	if !c.log.matches(request.Prev) { // rule:append.consistency`,
		New:      `	if request.Prev.Index > c.log.last { // rule:append.consistency`,
		Why:      "A follower checks only the index of the preceding entry, not its term, so it appends entries after a conflicting one.",
		lab:      "append.consistency/11",
		KilledBy: and(replayed("append.consistency", "Log Matching"), explored("three-terms", "Log Matching")),
	},
	{
		Name: "every-append-truncates-log", Rule: "append.truncate",
		File: "raft/follower.go",
		Old:  `	appended := c.appendMissing(request.Entries)`,
		New: `	if request.Prev.Index >= c.log.start.Index && request.Prev.Index < c.log.last {
		c.truncateFrom(request.Prev.Index + 1)
	}
	appended := c.appendMissing(request.Entries)`,
		Why:      "AppendEntries always truncates the log after the preceding entry, so a delayed message removes acknowledged entries.",
		lab:      "append.truncate/6",
		KilledBy: and(replayed("append.truncate", "Core"), consequence(safety+"|Assertion", 10, "any")),
	},
	{
		Name: "compacted-entries-appended-again", Rule: "append.new",
		File: "raft/follower.go",
		Old: `		if c.log.matches(e.ID()) {
			continue
		}
		if e.Index <= c.log.last { // rule`,
		New: `		if term, known := c.log.term(e.Index); known && term == e.Term {
			continue
		}
		if e.Index <= c.log.last { // rule`,
		Why:      "A follower appends entries from a delayed message that a snapshot has already replaced.",
		KilledBy: simulated("Assertion", 20, "any"),
	},
	{
		Name: "only-first-entry-appended", Rule: "append.new",
		File:     "raft/follower.go",
		Old:      `		c.appendToLog(entries[i:]...) // rule:append.new`,
		New:      `		c.appendToLog(entries[i]) // rule:append.new`,
		Why:      "A follower appends only the first entry of a message but acknowledges all of them.",
		lab:      "replication/3",
		KilledBy: consequence(safety+"|Assertion", 10, "any"),
	},
	{
		Name: "existing-entries-appended-again", Rule: "append.new",
		File: "raft/follower.go",
		Old: `		if c.log.matches(e.ID()) {
			continue
		}
		if e.Index <= c.log.last { // rule:append.truncate`,
		New:      `		if e.Index <= c.log.last { // rule:append.truncate`,
		Why:      "A follower replaces entries that it already has, so a duplicated message removes the entries after them.",
		lab:      "append.new/6",
		KilledBy: and(replayed("append.new", "Core"), simulated("Assertion|Durability", 10, "any")),
	},
	{
		Name: "truncated-entries-overwritten-in-place", Rule: "append.new",
		File:     "raft/log.go",
		Old:      `		l.tail = slices.Clone(l.tail[:n])`,
		New:      `		l.tail = l.tail[:n]`,
		Why:      "New entries overwrite truncated ones in memory, although these may still be in use for sending, writing or applying.",
		KilledBy: tested("raft", "TestSubmittedEntriesDoNotChange", "FAIL"),
	},
	{
		Name: "follower-commits-unverified-entries", Rule: "append.commit",
		File: "raft/follower.go",
		Old: `	verified := c.noteVerified(lastNew)             // verified.go
	c.commitTo(min(request.LeaderCommit, verified)) // rule:append.commit`,
		New: `	c.noteVerified(lastNew) // verified.go
	c.commitTo(min(request.LeaderCommit, c.log.last)) // rule:append.commit`,
		Why:      "A follower commits entries after those that the message has verified; they may come from a deposed leader.",
		lab:      "append.commit/8",
		KilledBy: and(replayed("append.commit", "State Machine Safety"), simulated(safety+"|Assertion", 20, "any")),
	},
	{
		Name: "verified-index-kept-in-next-term", Rule: "append.commit",
		File:     "raft/core.go",
		Old:      `		c.verifiedIndex, c.leaderRound = 0, 0`,
		New:      `		c.leaderRound = 0`,
		Why:      "A follower that matches the log of one leader assumes that it also matches the log of the next.",
		lab:      "late-completion/16",
		KilledBy: simulated(safety+"|Core", 30, "any"),
	},
	{
		Name: "read-reply-commits-unverified-entries", Rule: "append.commit",
		File:     "raft/follower_reads.go",
		Old:      `	c.commitTo(min(reply.Index, c.verifiedIndex))`,
		New:      `	c.commitTo(min(reply.Index, c.log.last))`,
		Why:      "A follower commits up to the index in a read reply without knowing whether its log matches the leader's.",
		KilledBy: tested("raft", "TestReadReplyCommitsOnlyVerifiedEntries", "commitIndex = 3, want 1"),
	},
	{
		Name: "reply-acknowledges-whole-log", Rule: "append.reply",
		File: "raft/follower.go",
		Old:  `	reply.Success, reply.MatchIndex = true, lastNew // rule:append.reply`,
		New: `	lastNew = c.log.last
	reply.Success, reply.MatchIndex = true, lastNew // rule:append.reply`,
		Why:      "A follower acknowledges its whole log, including entries of a deposed leader that the message has not verified.",
		lab:      "commit-only-verified/17",
		KilledBy: simulated("Match Index|Durability", 25, "any"),
	},
	{
		Name: "match-index-is-last-sent", Rule: "append.reply",
		File:     "raft/leader.go",
		Old:      `	p.acknowledged(reply.MatchIndex, c.log.start.Index)`,
		New:      `	p.acknowledged(p.next-1, c.log.start.Index)`,
		Why:      "The leader sets matchIndex to the last entry it has sent, not to the one that the follower has acknowledged.",
		lab:      "reply-acknowledges-one-message/7",
		KilledBy: simulated("Match Index|Durability", 10, "any"),
	},
	{
		Name: "next-index-never-decreases", Rule: "append.backup",
		File:     "raft/progress.go",
		Old:      `	p.next = max(next, p.match+1) // rule:append.backup`,
		New:      `	p.next = max(p.next, p.match+1) // rule:append.backup`,
		Why:      "The leader does not decrease nextIndex after a rejection, so it sends the same message forever.",
		KilledBy: and(replayed("append.backup", "Liveness"), simulated("Liveness", 10, "any")),
	},
	{
		Name: "next-index-below-match-index", Rule: "append.backup",
		File:     "raft/progress.go",
		Old:      `	p.next = max(next, p.match+1) // rule:append.backup`,
		New:      `	p.next = next // rule:append.backup`,
		Why:      "After a rejection, the leader sets nextIndex below entries that the follower has already acknowledged.",
		KilledBy: tested("raft", "TestReplyNeverMovesMatchIndexBack", "FAIL"),
	},
	{
		Name: "stale-rejection-accepted", Rule: "append.backup",
		File: "raft/progress.go",
		Old: `	case prev <= p.match:
		return false // a late reply: the logs match there
`,
		New:      ``,
		Why:      "A delayed rejection makes the leader probe a follower whose log is already known to match.",
		KilledBy: tested("raft", "TestLateRejectionIsIgnored", "want replicate"),
	},
	{
		Name: "full-disks-get-no-entries", Rule: "append.full-disk",
		File:     "raft/room.go",
		Old:      `	return p.room == NoRoom || p.room == OnlyReserve && !c.quorumLacksRoom() // rule:append.full-disk`,
		New:      `	return p.room >= OnlyReserve // rule:append.full-disk`,
		Why:      "When most disks are full, the leader sends nothing to them, so it cannot commit the deletions that would free space.",
		KilledBy: scripted("full-disks", "FAIL"),
	},
	{
		Name: "new-leader-drops-uncommitted-entries", Rule: "append.only",
		File: "raft/leader.go",
		Old: `	c.failReads()
	c.role, c.leader = Leader, c.id`,
		New: `	c.failReads()
	if known := max(c.commitIndex, 1); c.log.last > known {
		c.truncateFrom(known + 1)
	}
	c.role, c.leader = Leader, c.id`,
		Why:      "A new leader removes the entries after its own commitIndex, although some of them may be committed.",
		lab:      "single-server/10",
		KilledBy: consequence(safety, 20, "any"),
	},
	{
		Name: "match-index-decreases", Rule: "match.monotonic",
		File:     "raft/progress.go",
		Old:      `	p.match = max(p.match, i) // rule:match.monotonic`,
		New:      `	p.match = i // rule:match.monotonic`,
		Why:      "A delayed acknowledgement decreases matchIndex.",
		KilledBy: and(replayed("match.monotonic", "Match Monotonic"), simulated("Match Monotonic", 10, "any")),
	},
	{
		Name: "stale-loaded-entries-are-sent", Rule: "append.only",
		File: "raft/old_entries.go",
		Old: `	for _, e := range entries {
		if !c.log.matches(e.ID()) {
			return
		}
	}
	c.sendAppendEntries(to, p, entries)`,
		New:      `	c.sendAppendEntries(to, p, entries)`,
		Why:      "The leader sends entries that it has loaded from disk without checking that they are still in its log.",
		KilledBy: tested("raft", "TestStaleLoadedEntriesAreNotSent", "which its log does not hold"),
	},
	{
		Name: "impossible-acknowledgement-accepted", Rule: "append.reply",
		File:     "raft/leader.go",
		Old:      `	if reply.Success && reply.MatchIndex > c.log.last || reply.Round > c.round {`,
		New:      `	if false {`,
		Why:      "The leader accepts an acknowledgement of entries that it does not have or of a round that it has not started.",
		KilledBy: tested("raft", "TestAcknowledgementBeyondLogIsIgnored", "is beyond the last entry"),
	},
}

// commitMutants commit or apply the wrong entries (§5.3, §5.4.2).
var commitMutants = []Mutant{
	{
		Name: "one-copy-too-few", Rule: "commit.majority",
		File:     "raft/quorum.go",
		Old:      `	return values[(len(values)-1)/2]`,
		New:      `	return values[min(len(values)-1, (len(values)+1)/2)]`,
		Why:      "An entry counts as committed when it is on one server fewer than a majority.",
		lab:      "power-failure/1",
		KilledBy: consequence(safety, 30, "any"),
	},
	{
		Name: "half-of-the-copies-commit", Rule: "commit.majority",
		File: "raft/quorum.go",
		Old: `	// In ascending order, the values from position (n-1)/2 on are more than half of all
	// n.
	return values[(len(values)-1)/2]`,
		New: `	return values[len(values)/2]`,
		Why: "An entry counts as committed when half of an even number of voters has it.",
		lab: "commit.majority/4",
		KilledBy: and(replayed("commit.majority", "Durability"), simulated("Durability|Confirmation", 10, "any"),
			tested("raft", "TestQuorumValueMatchesCounting", "want the highest value")),
	},
	{
		Name: "joint-commit-ignores-old-voters", Rule: "commit.majority",
		File:     "raft/quorum.go",
		Old:      `	return min(q[0].quorumValue(valueOf), q[1].quorumValue(valueOf))`,
		New:      `	return q[0].quorumValue(valueOf)`,
		Why:      "In a joint configuration, the new voters can commit an entry alone, while the old voters elect a leader that lacks it.",
		KilledBy: simulated("Durability|Confirmation", 100, "any"),
	},
	{
		Name: "figure-8", Rule: "commit.ownterm",
		File: "raft/leader.go",
		Old: `	if term, _ := c.log.term(n); term != c.currentTerm { // rule:commit.ownterm §5.4.2
		return
	}
`,
		New:      ``,
		Why:      "A leader commits an entry of an earlier term because a majority stores it, although a server with a later last term can still win an election and replace it.",
		lab:      "commit.ownterm/40",
		KilledBy: and(replayed("commit.ownterm", "Leader Completeness"), explored("figure-8", "Leader Completeness")),
	},
	{
		Name: "commit-index-decreases", Rule: "commit.monotonic",
		File:     "raft/follower.go",
		Old:      `	if i <= c.commitIndex { // rule:commit.monotonic`,
		New:      `	if i == c.commitIndex { // rule:commit.monotonic`,
		Why:      "A delayed message decreases commitIndex.",
		lab:      "leader-removed-and-restarted/15",
		KilledBy: and(replayed("commit.monotonic", "Commit Monotonic"), simulated("Commit Monotonic", 10, "any")),
	},
	{
		Name: "no-noop-after-election", Rule: "commit.noop",
		File:     "raft/leader.go",
		Old:      `	c.appendToLog(NewEntry(EntryID{c.currentTerm, c.log.last + 1}, EntryNoop, nil)) // rule:commit.noop`,
		New:      `	// rule:commit.noop`,
		Why:      "A new leader appends no no-op, so until a client writes it commits no inherited entries and answers no reads.",
		KilledBy: and(replayed("commit.noop", "Core Liveness"), consequence("Liveness", 10, "any")),
	},
	{
		Name: "entry-skipped", Rule: "apply.order",
		File:     "raft/host.go",
		Old:      `	apply := Apply{First: c.applying + 1, Last: end} // rule:apply.order`,
		New:      `	apply := Apply{First: min(c.applying+2, end), Last: end} // rule:apply.order`,
		Why:      "A server skips an entry when it applies the log, so its state machine differs from the others.",
		lab:      "change-needs-commit-in-current-term/1",
		KilledBy: consequence(safety, 10, "any"),
	},
	{
		Name: "applies-before-commit", Rule: "apply.order",
		File:     "raft/host.go",
		Old:      `	end := min(c.commitIndex, c.log.durable)`,
		New:      `	end := c.log.durable`,
		Why:      "A server applies entries before they are committed, although another leader may replace them.",
		lab:      "apply.order/1",
		KilledBy: and(replayed("apply.order", "Apply"), consequence(safety, 10, "any")),
	},
}
