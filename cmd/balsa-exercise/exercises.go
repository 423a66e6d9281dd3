package main

// exercise is a file of package raft with a bug, for the reader to find.
type exercise struct {
	// Rule is the rule that the bug breaks, and the name of the exercise.
	Rule string
	// Mutant is the name of the bug.
	Mutant string
	// Read lists the sections of the book that explain the rule and the code around the bug.
	// The tests in docs/internal check that they exist.
	Read []string
	// Title and Report describe the symptom, not the cause. The report also contains the
	// purpose of the rule.
	Title, Report string
	// Outcome is what the run shows at its end, if it violates no guarantee.
	Outcome string
	// How is the last hint. It describes the missing condition or step. A test checks the identifiers
	// in it, so put backquotes around those that look like ordinary words.
	How string
	// Doc replaces the comment above the changed function, which would explain the bug.
	Doc string
	// Spoiler is a part of the other comments that would explain it. The copy lacks them.
	Spoiler string
}

// exercises has one exercise for each rule in Figure 2 and in sections 5.4 and 6 to 8 of the
// paper, in reading order, and then for the three rules of chapter 8.
var exercises = []exercise{
	{
		Rule: "append.heartbeat", Mutant: "no-heartbeats",
		Read:    []string{"docs/book/02-elections.md#counting-the-votes"},
		Title:   "An idle cluster elects one leader after another",
		Outcome: "The followers start elections, although n1 leads.",
		Report: "As long as clients write, everything is fine. At night, when no requests arrive, the followers " +
			"start election after election, although the leader is healthy. It should let them know that it is alive.",
		How: "When the heartbeat interval has elapsed, tickLeader must also send something: beginRound starts a round of AppendEntries.",
		Doc: "tickLeader advances the leader's time by one tick.",
	},
	{
		Rule: "timer.reset", Mutant: "heartbeats-do-not-reset-election-timer",
		Read:    []string{"docs/book/02-elections.md#when-to-reset-the-timer"},
		Title:   "Followers start elections although they hear from the leader",
		Outcome: "n2 has started an election, although the heartbeats of n1 arrive.",
		Report: "The leader sends its heartbeats on time, and they arrive. The followers start elections nevertheless. " +
			"An election should only begin if there is no leader.",
		How:     "A message from the leader of the current term proves that there is a leader. The follower must then wait for a whole election timeout again.",
		Spoiler: "for four reasons only",
	},
	{
		Rule: "term.adopt", Mutant: "vote-kept-in-next-term",
		Read: []string{
			"docs/book/02-elections.md#compare-the-terms-first",
			"docs/book/02-elections.md#votes",
		},
		Title:   "Some servers can never be elected",
		Outcome: "n2 and n3 are up, but neither can win.",
		Report: "Each new term is a new election with new votes. In this cluster, however, a server keeps voting for the same candidate. " +
			"If that one fails, the others cannot agree on a leader.",
		How: "A vote belongs to one term. When currentTerm increases, votedFor must become None.",
		Doc: "adoptTerm moves to a newer term.",
	},
	{
		Rule: "term.reject", Mutant: "append-of-old-term-accepted",
		Read:    []string{"docs/book/02-elections.md#compare-the-terms-first"},
		Title:   "A deposed leader still gives orders",
		Outcome: "n1 gives orders again, and the others stop themselves.",
		Report: "A leader was cut off for a while, and the others have elected a new one. When the connection returns, " +
			"they accept the old leader's entries again. Terms should tell them which of the two leaders is outdated.",
		How: "The entries of an earlier term must not be handled at all. The reply carries the current term, so an empty AppendEntriesReply is enough to make the old leader step down.",
		Doc: "replyToOldTerm handles a message from an earlier term.",
	},
	{
		Rule: "term.monotonic", Mutant: "term-decreases",
		Read:  []string{"docs/book/02-elections.md#compare-the-terms-first"},
		Title: "A server returns to an earlier term",
		Report: "A server was in term 3, and then in term 2 again. There it had already voted, but it no longer knows. " +
			"Terms are Raft's clock: everything relies on this clock not running backwards.",
		How: "A server must not follow the leader of an earlier term, nor adopt that term. It replies with an empty AppendEntriesReply, which carries the current term.",
		Doc: "replyToOldTerm handles a message from an earlier term.",
	},
	{
		Rule: "elect.start", Mutant: "candidate-does-not-vote-for-itself",
		Read: []string{
			"docs/book/02-elections.md#starting-an-election",
			"docs/book/02-elections.md#votes",
		},
		Title: "A candidate helps its rival",
		Report: "Two servers start an election at the same time. One of them gets two votes of three and wins. So does the other one. " +
			"A server should have one vote in each term, even if it is a candidate itself.",
		How:     "A candidate counts its own vote, so it must also record it in votedFor. Otherwise it can give the same vote to another candidate.",
		Doc:     "startElection begins a new term as a candidate (§5.2). The caller supplies the request,\nso that an extension can mark it: see handleTimeoutNow.",
		Spoiler: "Only adoptTerm, startElection and grantVote",
	},
	{
		Rule: "elect.retry", Mutant: "candidate-waits-forever",
		Read: []string{
			"docs/book/02-elections.md#when-no-candidate-wins",
			"docs/book/08-timing.md#the-server-that-comes-back",
		},
		Title:   "After a split vote, there is no leader",
		Outcome: "All servers are candidates, but none of them tries again.",
		Report: "Sometimes two candidates get the same number of votes, and neither wins. This should only cost some time. " +
			"In this cluster, both then wait until an operator restarts them.",
		How: "An election timeout also ends an election without a result. A candidate is no exception: it must start the next election.",
	},
	{
		Rule: "elect.majority", Mutant: "half-is-a-majority",
		Read: []string{
			"docs/book/01-replicated-logs.md#when-to-say-ok",
			"docs/book/02-elections.md#counting-the-votes",
		},
		Title: "Two servers, two leaders",
		Report: "The connection between the two servers of a small cluster is lost. Both become leader. " +
			"The number of votes that a candidate needs should make this impossible, because any two majorities have a server in common.",
		How:     "More than half is not the same as at least half. Calculate `need` for 2, 3 and 4 voters: it must be 2, 2 and 3.",
		Spoiler: "decides with more than half",
	},
	{
		Rule: "vote.once", Mutant: "votes-for-every-candidate",
		Read:  []string{"docs/book/02-elections.md#votes"},
		Title: "A server votes for two candidates",
		Report: "There are three votes and two candidates, and both of them win. One server has voted twice in the same term. " +
			"Two leaders in one term put different entries into the same place of the log.",
		How: "A server that has already voted for another candidate must refuse, whether or not it knows a leader. Read the condition canVote as a table: what is the result if votedFor is another server, and `leader` is None?",
	},
	{
		Rule: "elect.yield", Mutant: "vote-cleared-on-step-down",
		Read: []string{
			"docs/book/02-elections.md#counting-the-votes",
			"docs/book/02-elections.md#why-a-term-has-at-most-one-leader",
		},
		Title: "A candidate gives up and votes again",
		Report: "A candidate hears from the leader of its term, becomes a follower, and is then willing to vote for a third server in the same term. " +
			"Giving up is right. Voting again is not.",
		How:     "A candidate that becomes a follower in the same term calls adoptTerm with that term. The vote may be cleared only if the term is really newer.",
		Doc:     "adoptTerm sets the current term.",
		Spoiler: "Within the same term its vote does not change",
	},
	{
		Rule: "elect.announce", Mutant: "new-leader-waits-for-heartbeat",
		Read: []string{
			"docs/book/02-elections.md#counting-the-votes",
			"docs/book/faster.md#not-waiting-for-replies",
		},
		Title: "A new leader keeps its victory to itself",
		Report: "A server wins an election. The other candidates find out much later, and some start another election in the meantime. " +
			"No data is lost, but the cluster needs longer than necessary to serve its clients.",
		How: "Nothing may hold back the first messages of a leader. It has to begin a round at once, with beginRound, not at the next heartbeat.",
		Doc: "becomeLeader starts this server's leadership. It sets every nextIndex to just past the\nend of its log (Figure 2) and appends a no-op entry.",
	},
	{
		Rule: "term.persist", Mutant: "term-sent-before-durable",
		Read: []string{
			"docs/book/04-crashes.md#store-first-then-speak",
			"docs/book/11-core.md#the-output",
		},
		Title: "After a power failure, a server is in an earlier term",
		Report: "A server sent messages in term 2. Then the power failed, and now it believes that it is in term 1. " +
			"Other servers have seen these messages and rely on them.",
		How:     "A message may leave at once only if its term is already on disk. Compare durableTerm with currentTerm, and use sendAfterWrite for the other messages.",
		Spoiler: "if the current term is not durable yet",
	},
	{
		Rule: "vote.persist", Mutant: "vote-sent-before-durable",
		Read: []string{
			"docs/book/04-crashes.md#store-first-then-speak",
			"docs/book/11-core.md#the-output",
		},
		Title:   "After a power failure, a server votes again",
		Report:  "A server gives its vote to a candidate. Then the power fails. After the restart, the server remembers the term but not the vote, and votes for another candidate.",
		How:     "The vote is on its way to the candidate before it is on disk. There is a way to send a message that waits for the write: see how startElection sends the candidate's own vote.",
		Spoiler: "Both are durable before any message",
	},
	{
		Rule: "append.consistency", Mutant: "previous-term-is-not-compared",
		Read:  []string{"docs/book/03-replication.md#the-consistency-check"},
		Title: "Two logs differ in the middle",
		Report: "Two servers have the same last entry, but different entries before it. " +
			"With each message, a follower should check that its log is equal to the leader's up to that point.",
		How: "It is not enough that the follower has some entry at the position before the new ones. It must be the same entry, so its term must match, too: see raftLog.matches.",
	},
	{
		Rule: "append.truncate", Mutant: "every-append-truncates-log",
		Read:  []string{"docs/book/03-replication.md#remove-only-what-conflicts"},
		Title: "A late message makes entries disappear",
		Report: "A follower has acknowledged three entries. Then an older message arrives late, which contains only the first of them. Now the follower has one entry. " +
			"An entry may be removed only if the leader has a different one in its place.",
		How:     "A message that ends before the end of the log does not mean that the rest is wrong. appendMissing already removes the entries that conflict, and no others.",
		Spoiler: "Entries are removed only if they conflict",
	},
	{
		Rule: "append.new", Mutant: "existing-entries-appended-again",
		Read:  []string{"docs/book/03-replication.md#remove-only-what-conflicts"},
		Title: "A repeated message makes entries disappear",
		Report: "The network delivers a message twice. The second time, the follower replaces entries that it has already acknowledged, and loses those after them. " +
			"Messages may arrive any number of times: the second time, nothing should change.",
		How: "Before it compares positions, appendMissing must skip the entries that the log already contains: see raftLog.matches.",
		Doc: "appendMissing appends the entries that this log lacks, and reports whether there were\nany.",
	},
	{
		Rule: "append.backup", Mutant: "next-index-never-decreases",
		Read: []string{
			"docs/book/03-replication.md#repairing-a-log",
			"docs/book/faster.md#stepping-back-by-whole-terms",
			"docs/book/faster.md#not-waiting-for-replies",
		},
		Title:   "A follower that is behind never catches up",
		Outcome: "n3 is back, but it still lacks the entries after number 2.",
		Report: "A server returns after a while. The leader sends it the newest entries, and it refuses them, because it lacks those before. " +
			"The leader sends the same entries again, and again.",
		How:     "After a rejection, nextIndex (p.next) has to move back to the position that the caller has calculated. It may be lower than the current one, but not below the entries that are known to match.",
		Spoiler: "and sets nextIndex to next",
	},
	{
		Rule: "match.monotonic", Mutant: "match-index-decreases",
		Read: []string{
			"docs/book/03-replication.md#the-reply",
			"docs/book/faster.md#not-waiting-for-replies",
		},
		Title:   "The leader forgets what a follower has",
		Outcome: "After the late reply, n1 has a lower matchIndex for n2 than before.",
		Report: "Two replies of a follower overtake each other on the way. After the second one, the leader believes that the follower has fewer entries than it has acknowledged. " +
			"What is stored stays stored.",
		How:     "A reply may be older than the one before it. matchIndex (p.match) may only increase.",
		Doc:     "acknowledged records that the follower's log matches up to index i. The leader's log\nbegins after logStart.",
		Spoiler: "It decreases only if the follower reports",
	},
	{
		Rule: "log.persist", Mutant: "entries-acknowledged-before-durable",
		Read: []string{
			"docs/book/04-crashes.md#store-first-then-speak",
			"docs/book/11-core.md#the-output",
			"docs/book/13-real-server.md#the-heartbeat-that-overtakes-a-write",
		},
		Title: "After a power failure, an acknowledged entry is gone",
		Report: "The leader counts the servers that have stored an entry. One of them loses power, and after the restart the entry is missing. " +
			"The leader has already told the client that the write is safe.",
		How:     "A reply that acknowledges new entries must wait until they are on disk. The last parameter of `answer` decides about that.",
		Spoiler: "The reply waits for the disk if it acknowledges",
	},
	{
		Rule: "append.commit", Mutant: "follower-commits-unverified-entries",
		Read:  []string{"docs/book/03-replication.md#committing"},
		Title: "A follower commits an entry that the leader does not have",
		Report: "A follower still has an entry of an earlier leader at the end of its log. The new leader would replace it soon. " +
			"But the follower has already committed it, and executed it.",
		How: "leaderCommit is a position in the leader's log. The follower's log is known to be equal only up to the last entry of the message, so it must not commit more than that.",
	},
	{
		Rule: "commit.majority", Mutant: "half-of-the-copies-commit",
		Read:  []string{"docs/book/03-replication.md#committing"},
		Title: "A write is confirmed too early",
		Report: "A client gets a confirmation, then one server fails, and the write is gone. " +
			"A committed entry should survive, because every later majority contains a server that has it.",
		How:     "The result must be a value that more than half of the servers have reached. Try it with the values 1, 2, 3 and 4: three of the four servers have reached 2, but only two have reached 3.",
		Doc:     "quorumValue returns the highest value that enough servers have reached. The function of\nreturns the value of a server. An empty set returns the maximum, so that it never limits\na joint quorum.",
		Spoiler: "decides with more than half",
	},
	{
		Rule: "commit.monotonic", Mutant: "commit-index-decreases",
		Read:  []string{"docs/book/03-replication.md#committing"},
		Title: "A follower forgets that an entry is committed",
		Report: "A message that was sent some time ago arrives, and the follower returns to an older commitIndex. " +
			"Committed means that it can never be undone, so this number should only grow.",
		How: "commitTo has to ignore every index that is not higher than commitIndex, not only an equal one.",
		Doc: "commitTo sets commitIndex to i.",
	},
	{
		Rule: "apply.order", Mutant: "applies-before-commit",
		Read: []string{
			"docs/book/03-replication.md#committing",
			"docs/book/13-real-server.md#waiting-without-standing-still",
		},
		Title: "A client reads a value that was never written",
		Report: "A server executes a command, and a moment later another leader replaces this entry in the log. The command cannot be taken back. " +
			"State machines should execute only what is final.",
		How: "An entry may be applied only if it is both committed and on disk.",
		Doc: "nextApply returns the next entries to apply, once the host has applied the previous ones.",
	},
	{
		Rule: "vote.uptodate", Mutant: "longest-log-wins",
		Read:  []string{"docs/book/05-safety.md#who-may-lead"},
		Title: "The longest log wins, and a committed write is lost",
		Report: "A server with a long log of old entries that were never committed becomes leader. It overwrites a shorter log, which contained a committed write. " +
			"The votes should only allow leaders that have all committed entries.",
		How: "The term of the last entry is more important than the length of the log. The length decides only if the last terms are equal.",
		Doc: "upToDate reports whether a log that ends with the given entry is at least as up-to-date\nas this server's log (§5.4.1).",
	},
	{
		Rule: "commit.ownterm", Mutant: "figure-8",
		Read:  []string{"docs/book/05-safety.md#when-a-majority-is-not-enough"},
		Title: "On three of five servers, and still lost",
		Report: "This is Figure 8 of the paper. An entry of an earlier term is on a majority of the servers, the leader commits it, and another server replaces it. " +
			"This is the most famous pitfall of Raft.",
		How: "A leader must not commit an entry of an earlier term because a majority has it. If the term of entry `n` is not the current one, it has to wait until an entry of its own term is on a majority. That commits all entries before it.",
		Doc: "maybeCommit advances commitIndex to the highest entry that a quorum of servers has\nstored.",
	},
	{
		Rule: "member.joint", Mutant: "no-joint-configuration",
		Read: []string{
			"docs/book/10-membership.md#why-one-step-is-not-enough",
			"docs/book/10-membership.md#joint-consensus",
		},
		Title: "A membership change creates two clusters",
		Report: "Several voters are replaced in one step. Some servers already use the new list, the others still use the old one. " +
			"Both groups have a majority, and neither needs the other.",
		How:     "If the voters change, the next configuration must contain both lists, so that each decision needs a majority of both: see enterJoint.",
		Doc:     "after returns the configuration that results from applying a change to c, which must not\nbe joint.",
		Spoiler: "a change of the voters takes two steps",
	},
	{
		Rule: "member.leave", Mutant: "joint-configuration-left-too-early",
		Read: []string{
			"docs/book/10-membership.md#joint-consensus",
			"docs/book/10-membership.md#the-two-steps-in-code",
		},
		Title: "The leader ends a membership change too early",
		Report: "During a membership change, decisions need a majority of the old and of the new voters. The leader ends this phase before a majority knows that it has begun. " +
			"Then old and new voters can again decide independently.",
		How:     "The next step has to wait until the latest configuration is committed: compare its index with commitIndex.",
		Doc:     "configurationCommitted takes the next step of a membership change.",
		Spoiler: "a change of the voters takes two steps",
	},
	{
		Rule: "member.self", Mutant: "removed-leader-stays",
		Read:    []string{"docs/book/10-membership.md#a-leader-can-remove-itself"},
		Title:   "A leader that was removed continues to lead",
		Outcome: "n1 has committed its own removal, and still leads.",
		Report:  "An operator removes a node in order to switch it off. It happens to be the leader, and it does not give up leadership, although it is no longer a member.",
		How:     "When the new configuration is committed and this server is not a voter in it, the leader has to step down: see stepDownAndTransfer.",
		Spoiler: "stepDownAndTransfer ends the leadership",
	},
	{
		Rule: "snap.applied", Mutant: "compacts-unapplied-entries",
		Read:  []string{"docs/book/09-snapshots.md#what-to-keep"},
		Title: "Entries are deleted before they take effect",
		Report: "After the log was compacted, some writes are neither in the log nor in the state machine. " +
			"The state machine should replace the deleted part of the log.",
		How: "Committed is not the same as applied. Only entries whose effect is in the state machine may be deleted.",
		Doc: "Compact deletes the log entries up to index i, as far as possible. It returns the last\nentry deleted.",
	},
	{
		Rule: "snap.stale", Mutant: "stale-snapshot-installed",
		Read:   []string{"docs/book/09-snapshots.md#receiving-a-snapshot"},
		Title:  "A snapshot brings back old data",
		Report: "A snapshot was on its way for a long time. Meanwhile, the follower has received newer entries. When the snapshot arrives, the follower replaces its state with an older one.",
		How:    "A snapshot that ends at or before commitIndex contains nothing new and needs a case of its own. It must not be installed, only acknowledged.",
	},
	{
		Rule: "snap.suffix", Mutant: "snapshot-drops-later-entries",
		Read: []string{
			"docs/book/09-snapshots.md#receiving-a-snapshot",
			"docs/book/09-snapshots.md#installing-takes-time",
		},
		Title:  "A snapshot removes newer entries",
		Report: "A follower has all entries of a snapshot, and some more, which it has acknowledged. It installs the snapshot, and the newer entries are gone.",
		How:    "If the log contains the last entry of the snapshot, the entries after it are still valid, wherever the log ends. This concerns two places: the arrival of a snapshot, and the end of its installation.",
	},
	{
		Rule: "snap.order", Mutant: "log-dropped-before-snapshot-installed",
		Read:    []string{"docs/book/09-snapshots.md#installing-takes-time"},
		Title:   "A crash during an installation costs all data",
		Report:  "A server receives a snapshot, and crashes while it is being installed. Now it has neither the snapshot nor its old log, and does not start any more.",
		How:     "While the snapshot is being installed, the log must stay as it is. `Installed` replaces it when the state machine has the snapshot on disk.",
		Spoiler: "Only now is the log replaced",
	},
	{
		Rule: "commit.noop", Mutant: "no-noop-after-election",
		Read:    []string{"docs/book/06-reads.md#the-leader-may-not-know-what-is-committed"},
		Title:   "After an election, the cluster answers no reads",
		Outcome: "n1 leads and all messages have arrived, but the read gets no answer.",
		Report: "A new leader has been elected, but until a client writes something, reads get no answer. " +
			"The new leader does not know yet which entries its predecessor has committed.",
		How:     "A new leader must append an entry of its own term at once, even if there is nothing to write: an EntryNoop. When that is committed, so are all entries before it.",
		Doc:     "becomeLeader starts this server's leadership. It sets every nextIndex to just past the\nend of its log (Figure 2). The first round of messages announces the new leader.",
		Spoiler: "A new leader appends one",
	},
	{
		Rule: "prevote.term", Mutant: "prevote-recorded-as-vote",
		Read:  []string{"docs/book/08-timing.md#the-server-that-comes-back"},
		Title: "A poll changes a vote",
		Report: "A server has voted for the leader of its term. Another server merely asks whether it could win the " +
			"next term, and afterwards the first one has voted for two servers in one term.",
		How: "The answer to a PreVote promises nothing, so it must leave votedFor as it is.",
		Doc: "answerPreVote replies whether this server would vote for the sender in the term of the\nrequest.",
	},
	{
		Rule: "member.disrupt", Mutant: "votes-despite-live-leader",
		Read:    []string{"docs/book/08-timing.md#the-server-that-cannot-hear-the-leader"},
		Title:   "One broken link deposes a healthy leader",
		Outcome: "n3 has won with the vote of n2, although n2 had just heard from its leader n1.",
		Report: "One follower cannot reach the leader, but all other links work. The leader has a majority, and is " +
			"replaced all the same. The servers that still hear it should prevent that, unless the leader itself " +
			"has handed over: requests with Transfer must still be answered.",
		How: "A server must ignore the request if it knows a leader, and electionElapsed is still below ElectionTicks.",
		Doc: "sticksToLeader reports whether m is a vote request that must be ignored.",
	},
	{
		Rule: "elect.check-quorum", Mutant: "no-check-quorum",
		Read:    []string{"docs/book/08-timing.md#the-leader-that-should-go"},
		Title:   "A leader that can commit nothing blocks the cluster",
		Outcome: "For more than three election timeouts, only n2 has replied to n1. Yet n1 still leads.",
		Report: "One of five servers is down, and the leader reaches only one follower, so it commits nothing. The " +
			"three followers are a majority, but one of them keeps hearing its leader, so they never elect another. " +
			"The leader should give up after an election timeout: between ElectionTicks and twice that.",
		How: "If `now` is an election timeout past lastContact, tickLeader must step down: call becomeFollower " +
			"with the current term and None as the leader, and return.",
		Doc: "tickLeader advances the leader's time by one tick.",
	},
}
