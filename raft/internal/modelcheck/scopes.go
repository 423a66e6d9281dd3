package modelcheck

// Scopes returns the scopes that the tests explore. The limits of each are as small as
// its purpose allows.
func Scopes() []Scope {
	change := func(c ...Change) []Change { return c }
	return []Scope{
		// Elections.
		{Name: "elections", Why: "elections, with crashes at every point",
			Voters: 3, Terms: 2, Crashes: 1, StepsDown: true, Window: 1},
		{Name: "refusals", Why: "rejected votes, replies of a newer term, duplicate messages",
			Voters: 3, Terms: 1, Crashes: 1, Duplicates: 1, Refusals: true, StaleAnswers: true, StepsDown: true, Window: 1},
		{Name: "five-voters", Why: "votes counted twice, which matter only with more than three voters",
			Voters: 5, Terms: 1, Duplicates: 1, Window: 1},
		{Name: "pre-votes", Why: "delayed PreVote messages",
			Voters: 3, Terms: 1, PreVotes: true, Window: 1},
		{Name: "refused-elections", Effort: Thorough, Why: "elections and refusals combined",
			Voters: 3, Terms: 2, Crashes: 1, Refusals: true, StaleAnswers: true, StepsDown: true, Window: 1},
		{Name: "pre-votes-again", Effort: Nightly, Why: "PreVotes of an earlier term",
			Voters: 3, Terms: 2, PreVotes: true, Window: 1},
		{Name: "five-voters-again", Effort: Nightly, Why: "votes of an earlier term, with five voters",
			Voters: 5, Terms: 2, Duplicates: 1, Window: 1},

		// The log.
		{Name: "log", Why: "conflicting logs",
			Voters: 3, Terms: 2, Commands: 2, StepsDown: true, Window: 1},
		{Name: "three-terms", Why: "leaders that are elected again",
			Voters: 3, Terms: 3, StepsDown: true, Window: 1},
		{Name: "figure-8", Effort: Thorough, Why: "entries of an earlier term on a majority",
			Voters: 3, Terms: 4, StepsDown: true, Window: 1},
		{Name: "copies", Why: "late and duplicate messages",
			Voters: 3, Terms: 1, Commands: 1, Heartbeats: 1, Duplicates: 1, Window: 2},
		{Name: "heartbeats", Why: "heartbeats between entries, in two terms",
			Voters: 3, Terms: 2, Commands: 1, Heartbeats: 1, Window: 2},
		{Name: "slow-disks", Why: "slow writes that a crash can prevent",
			Voters: 3, Terms: 2, Writes: 2, Crashes: 1, Window: 1},
		{Name: "transfers", Why: "leadership transfers, with late TimeoutNow messages",
			Voters: 3, Terms: 2, Commands: 1, Transfers: 1, Window: 1},
		{Name: "copies-and-crashes", Effort: Thorough, Why: "copies, with a crash",
			Voters: 3, Terms: 1, Commands: 1, Heartbeats: 1, Duplicates: 1, Crashes: 1, Window: 2},
		{Name: "log-and-crashes", Effort: Thorough, Why: "two commands, two terms, a crash",
			Voters: 3, Terms: 2, Commands: 2, Crashes: 1, StepsDown: true, Window: 1},
		{Name: "three-terms-and-a-command", Effort: Thorough, Why: "logs of equal length and different terms",
			Voters: 3, Terms: 3, Commands: 1, StepsDown: true, Window: 1},
		{Name: "slow-disks-and-commands", Effort: Thorough, Why: "slow-disks, with a command",
			Voters: 3, Terms: 2, Commands: 1, Writes: 2, Crashes: 1, Window: 1},
		{Name: "four-terms", Effort: Nightly, Why: "Figure 8 with a command and a crash",
			Voters: 3, Terms: 4, Commands: 1, Crashes: 1, Window: 1},
		{Name: "three-terms-and-crashes", Effort: Nightly, Why: "two commands in three terms, with a crash",
			Voters: 3, Terms: 3, Commands: 2, Crashes: 1, StepsDown: true, Window: 1},

		// Reads.
		{Name: "reads", Why: "a read while the leader changes",
			Voters: 3, Terms: 2, Reads: 1, StepsDown: true, Window: 1},
		{Name: "reads-and-commands", Effort: Thorough, Why: "a read during a command",
			Voters: 3, Terms: 2, Commands: 1, Reads: 1, Window: 1},
		{Name: "reads-and-heartbeats", Effort: Thorough, Why: "a read and replies to an earlier round",
			Voters: 3, Terms: 2, Reads: 1, Heartbeats: 1, Window: 1},
		{Name: "two-reads", Effort: Nightly, Why: "two reads that could be confused",
			Voters: 3, Terms: 2, Commands: 1, Reads: 2, Window: 1},

		// Leaders that combine messages, as those of servers do.
		{Name: "batched-log", Effort: Thorough, Why: "conflicting logs, while entries wait for replies",
			Voters: 3, Terms: 2, Commands: 2, StepsDown: true, Window: 2, Batches: true},
		{Name: "batched-copies", Why: "late and duplicate messages, while commitIndex waits for a tick",
			Voters: 3, Terms: 1, Commands: 1, Heartbeats: 1, Duplicates: 1, Window: 2, Batches: true},
		{Name: "batched-reads", Why: "a read on a follower that has not been sent commitIndex",
			Voters: 3, Terms: 1, Commands: 1, Reads: 1, Window: 2, Batches: true},

		// Snapshots.
		{Name: "snapshots", Why: "late and reordered snapshots",
			Voters: 3, Terms: 2, Commands: 1, Compactions: 2, Window: 1},
		{Name: "snapshots-and-crashes", Why: "crashes between installing a snapshot and replacing the log",
			Voters: 3, Terms: 1, Commands: 1, Compactions: 2, Crashes: 1, Window: 1},
		{Name: "snapshots-ahead", Effort: Nightly, Why: "snapshots while entries are in flight",
			Voters: 3, Terms: 2, Commands: 2, Compactions: 2, Window: 2},

		// Disks that lose data.
		{Name: "losses", Why: "a disk that loses the end of its log",
			Voters: 3, Terms: 2, Losses: 1, Window: 1},
		{Name: "losses-and-commands", Effort: Nightly, Why: "losses, with a command and a crash",
			Voters: 3, Terms: 2, Commands: 1, Crashes: 1, Losses: 1, StepsDown: true, Window: 1},
		{Name: "losses-and-snapshots", Effort: Thorough, Why: "lost entries that return with a snapshot",
			Voters: 3, Terms: 2, Commands: 1, Compactions: 1, Losses: 1, Window: 1},

		// Members.
		{Name: "growing", Why: "from two voters to three, starting with a learner",
			Voters: 2, NonMembers: 1, Terms: 1, Changes: change(Add, Promote), MaxChanges: 2, Window: 1},
		{Name: "shrinking", Why: "from three voters to two, and to one",
			Voters: 3, Terms: 1, Changes: change(Remove), MaxChanges: 2, Window: 1},
		{Name: "one-remains", Why: "two voters removed in one change",
			Voters: 3, Terms: 2, Changes: change(RemoveOthers), MaxChanges: 1, Window: 1},
		{Name: "promotion", Why: "from two voters to three, while the leader changes",
			Voters: 2, Learners: 1, Terms: 2, Changes: change(Promote), MaxChanges: 1, Window: 1},
		{Name: "changes", Effort: Thorough, Why: "from two voters to three and back, while the leader changes",
			Voters: 2, Learners: 1, Terms: 2, Changes: change(Promote, Remove), MaxChanges: 2, Window: 1},
		{Name: "removal-and-crashes", Effort: Thorough, Why: "removal of a voter, while leaders change and crash",
			Voters: 3, Terms: 2, Changes: change(Remove), MaxChanges: 1, Crashes: 1, Window: 1},
		{Name: "four-servers", Effort: Nightly, Why: "two leaders that each make a change",
			Voters: 3, Learners: 1, Terms: 2, Changes: change(Promote, Remove), MaxChanges: 2, Window: 1},
	}
}
