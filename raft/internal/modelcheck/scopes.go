package modelcheck

// allScopes returns the scopes that the tests explore. The limits of each are as small as
// its purpose allows.
func allScopes() []scope {
	change := func(c ...changeKind) []changeKind { return c }
	return []scope{
		// Elections.
		{name: "elections", why: "elections, with crashes at every point",
			voters: 3, terms: 2, crashes: 1, stepsDown: true, window: 1},
		{name: "refusals", why: "rejected votes, replies of a newer term, duplicate messages",
			voters: 3, terms: 1, crashes: 1, duplicates: 1, refusals: true, staleAnswers: true, stepsDown: true, window: 1},
		{name: "five-voters", why: "votes counted twice, which matter only with more than three voters",
			voters: 5, terms: 1, duplicates: 1, window: 1},
		{name: "pre-votes", why: "delayed PreVote messages",
			voters: 3, terms: 1, preVotes: true, window: 1},
		{name: "refused-elections", effort: thorough, why: "elections and refusals combined",
			voters: 3, terms: 2, crashes: 1, refusals: true, staleAnswers: true, stepsDown: true, window: 1},
		{name: "pre-votes-again", effort: nightly, why: "PreVotes of an earlier term",
			voters: 3, terms: 2, preVotes: true, window: 1},
		{name: "five-voters-again", effort: nightly, why: "votes of an earlier term, with five voters",
			voters: 5, terms: 2, duplicates: 1, window: 1},

		// The log.
		{name: "log", why: "conflicting logs",
			voters: 3, terms: 2, commands: 2, stepsDown: true, window: 1},
		{name: "three-terms", why: "leaders that are elected again",
			voters: 3, terms: 3, stepsDown: true, window: 1},
		{name: "figure-8", effort: thorough, why: "entries of an earlier term on a majority",
			voters: 3, terms: 4, stepsDown: true, window: 1},
		{name: "copies", why: "late and duplicate messages",
			voters: 3, terms: 1, commands: 1, heartbeats: 1, duplicates: 1, window: 2},
		{name: "heartbeats", why: "heartbeats between entries, in two terms",
			voters: 3, terms: 2, commands: 1, heartbeats: 1, window: 2},
		{name: "slow-disks", why: "slow writes that a crash can prevent",
			voters: 3, terms: 2, writes: 2, crashes: 1, window: 1},
		{name: "transfers", why: "leadership transfers, with late TimeoutNow messages",
			voters: 3, terms: 2, commands: 1, transfers: 1, window: 1},
		{name: "copies-and-crashes", effort: thorough, why: "copies, with a crash",
			voters: 3, terms: 1, commands: 1, heartbeats: 1, duplicates: 1, crashes: 1, window: 2},
		{name: "log-and-crashes", effort: thorough, why: "two commands, two terms, a crash",
			voters: 3, terms: 2, commands: 2, crashes: 1, stepsDown: true, window: 1},
		{name: "three-terms-and-a-command", effort: thorough, why: "logs of equal length and different terms",
			voters: 3, terms: 3, commands: 1, stepsDown: true, window: 1},
		{name: "slow-disks-and-commands", effort: thorough, why: "slow-disks, with a command",
			voters: 3, terms: 2, commands: 1, writes: 2, crashes: 1, window: 1},
		{name: "four-terms", effort: nightly, why: "Figure 8 with a command and a crash",
			voters: 3, terms: 4, commands: 1, crashes: 1, window: 1},
		{name: "three-terms-and-crashes", effort: nightly, why: "two commands in three terms, with a crash",
			voters: 3, terms: 3, commands: 2, crashes: 1, stepsDown: true, window: 1},

		// Reads.
		{name: "reads", why: "a read while the leader changes",
			voters: 3, terms: 2, reads: 1, stepsDown: true, window: 1},
		{name: "reads-and-commands", effort: thorough, why: "a read during a command",
			voters: 3, terms: 2, commands: 1, reads: 1, window: 1},
		{name: "reads-and-heartbeats", effort: thorough, why: "a read and replies to an earlier round",
			voters: 3, terms: 2, reads: 1, heartbeats: 1, window: 1},
		{name: "two-reads", effort: nightly, why: "two reads that could be confused",
			voters: 3, terms: 2, commands: 1, reads: 2, window: 1},

		// Leaders that combine messages, as those of servers do.
		{name: "batched-log", effort: thorough, why: "conflicting logs, while entries wait for replies",
			voters: 3, terms: 2, commands: 2, stepsDown: true, window: 2, batches: true},
		{name: "batched-copies", why: "late and duplicate messages, while commitIndex waits for a tick",
			voters: 3, terms: 1, commands: 1, heartbeats: 1, duplicates: 1, window: 2, batches: true},
		{name: "batched-reads", why: "a read on a follower that has not been sent commitIndex",
			voters: 3, terms: 1, commands: 1, reads: 1, window: 2, batches: true},

		// Snapshots.
		{name: "snapshots", why: "late and reordered snapshots",
			voters: 3, terms: 2, commands: 1, compactions: 2, window: 1},
		{name: "snapshots-and-crashes", why: "crashes between installing a snapshot and replacing the log",
			voters: 3, terms: 1, commands: 1, compactions: 2, crashes: 1, window: 1},
		{name: "snapshots-ahead", effort: nightly, why: "snapshots while entries are in flight",
			voters: 3, terms: 2, commands: 2, compactions: 2, window: 2},

		// Disks that lose data.
		{name: "losses", why: "a disk that loses the end of its log",
			voters: 3, terms: 2, losses: 1, window: 1},
		{name: "losses-and-commands", effort: nightly, why: "losses, with a command and a crash",
			voters: 3, terms: 2, commands: 1, crashes: 1, losses: 1, stepsDown: true, window: 1},
		{name: "losses-and-snapshots", effort: thorough, why: "lost entries that return with a snapshot",
			voters: 3, terms: 2, commands: 1, compactions: 1, losses: 1, window: 1},

		// Members.
		{name: "growing", why: "from two voters to three, starting with a learner",
			voters: 2, nonMembers: 1, terms: 1, changes: change(changeAdd, changePromote), maxChanges: 2, window: 1},
		{name: "shrinking", why: "from three voters to two, and to one",
			voters: 3, terms: 1, changes: change(changeRemove), maxChanges: 2, window: 1},
		{name: "one-remains", why: "two voters removed in one change",
			voters: 3, terms: 2, changes: change(changeRemoveOthers), maxChanges: 1, window: 1},
		{name: "promotion", why: "from two voters to three, while the leader changes",
			voters: 2, learners: 1, terms: 2, changes: change(changePromote), maxChanges: 1, window: 1},
		{name: "changes", effort: thorough, why: "from two voters to three and back, while the leader changes",
			voters: 2, learners: 1, terms: 2, changes: change(changePromote, changeRemove), maxChanges: 2, window: 1},
		{name: "removal-and-crashes", effort: thorough, why: "removal of a voter, while leaders change and crash",
			voters: 3, terms: 2, changes: change(changeRemove), maxChanges: 1, crashes: 1, window: 1},
		{name: "four-servers", effort: nightly, why: "two leaders that each make a change",
			voters: 3, learners: 1, terms: 2, changes: change(changePromote, changeRemove), maxChanges: 2, window: 1},
	}
}
