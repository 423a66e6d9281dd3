package mutants

// missing is a known mistake or a change of the code for which there is no mutant.
type missing struct {
	// entry describes the mistake or the change.
	entry string
	// why is the reason.
	why string
}

// notExpressed lists the known mistakes that balsa cannot make with a small change.
var notExpressed = []missing{
	{"a crash stores the new term, but not the vote", "Term and vote are one value (raft.HardState) and one record on disk, so a crash cannot separate them. vote-kept-in-next-term has the same effect: a new term with an old vote."},
	{"a mistake in reads that rely on a lease", "balsa has no such reads."},
	{"retries are detected when a request arrives", "balsa detects retries only when it applies entries, not when it receives requests. retry-executed-again and store-executes-retries remove that check."},
	{"the API reports a write as failed because its leader has stepped down", "proposals-dropped-on-step-down has this bug in the node. The tests of package api check the HTTP responses."},
}

// equivalent lists changes to a rule's line that violate no property, so they are not bugs.
var equivalent = []missing{
	{"member.on-append: servers switch to a configuration when it is committed, not when it is appended", "If all servers do so, the algorithm is still correct: etcd switches when it applies the entry. configuration-takes-effect-too-late changes only one place."},
	{"a repeated vote is granted without looking at the log", "After voting, a server accepts entries in that term only from the candidate it voted for, so the log check has the same result the second time."},
	{"elect.retry: startElection does not reset the timer", "The PreVote has just reset the timer, so the next attempt only starts slightly earlier."},
	{"elect.announce: a new leader does not start a round", "It still sends its no-op at once; the round only adds a number. new-leader-waits-for-heartbeat delays the no-op, too."},
	{"snap.stale alone: a server does not recognize an old snapshot", "The entries in it are committed, so the log contains the last one or starts after it, and the next case (snap.suffix) ignores the snapshot. stale-snapshot-installed removes both checks."},
	{"snap.suffix alone: a snapshot is installed although the log holds its last entry", "Core.Installed checks again before it drops the log. snapshot-drops-later-entries removes both checks."},
	{"the log check fails for entries before the start of the log", "This costs only a round trip, because the follower's hint points the leader to the start of the log. The real bug in this place is compacted-entries-appended-again."},
}
