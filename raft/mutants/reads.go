package mutants

// readMutants let a read miss earlier writes (§8, thesis 6.4).
var readMutants = []Mutant{
	{
		Name: "read-before-commit-in-current-term", Rule: "read.ownterm",
		File: "raft/read.go",
		Old: `	if term, _ := c.log.term(c.commitIndex); term != c.currentTerm { // rule:read.ownterm thesis 6.4
		return
	}`,
		New:      ``,
		Why:      "A new leader answers reads before it has committed an entry of its own term, when its commitIndex may still be too low.",
		lab:      "read-after-election/15",
		KilledBy: and(simulated("Linearizable Reads", 10, "any"), explored("reads", "Linearizable Reads")),
	},
	{
		Name: "read-index-is-last-applied", Rule: "read.index",
		File:     "raft/read.go",
		Old:      `		index:      c.commitIndex, // rule:read.index`,
		New:      `		index:      c.lastApplied, // rule:read.index`,
		Why:      "The leader uses lastApplied as the read index, so a read can miss entries that an earlier leader has committed and acknowledged.",
		lab:      "read-after-election/15",
		KilledBy: simulated("Linearizable Reads", 10, "any"),
	},
	{
		Name: "follower-reads-at-own-commit-index", Rule: "read.index",
		File:     "raft/follower_reads.go",
		Old:      `	c.out.Reads = append(c.out.Reads, ReadResult{ID: reply.ID, Index: reply.Index})`,
		New:      `	c.out.Reads = append(c.out.Reads, ReadResult{ID: reply.ID, Index: c.commitIndex})`,
		Why:      "A follower asks the leader for a read index but then uses its own commitIndex, which may be older.",
		lab:      "read/15",
		KilledBy: simulated("Linearizable Reads", 10, "any"),
	},
	{
		Name: "reads-without-quorum", Rule: "read.quorum",
		File: "raft/read.go",
		Old: `	c.reads = leaderReads{
		confirming:`,
		New: `	for _, r := range c.reads.waiting {
		c.answerRead(r, c.commitIndex)
	}
	c.reads.waiting = nil
	c.reads = leaderReads{
		confirming:`,
		Why:      "A leader answers reads without confirming that it still leads, so a deposed leader misses writes that its successor has committed.",
		lab:      "read-on-deposed-leader/16",
		KilledBy: and(simulated("Confirmation", 10, "any"), explored("reads", "Linearizable Reads")),
	},
	{
		Name: "earlier-round-confirms-read", Rule: "read.quorum",
		File:     "raft/read.go",
		Old:      `		round:      c.round + 1,   // rule:read.quorum`,
		New:      `		round:      c.round, // rule:read.quorum`,
		Why:      "A reply to a message that the leader sent before the read arrived confirms the read.",
		lab:      "read-on-deposed-leader/17",
		KilledBy: and(simulated("Confirmation", 10, "any"), explored("reads-and-heartbeats", "Linearizable Reads")),
	},
	{
		Name: "round-number-reused", Rule: "read.quorum",
		File: "raft/confirm.go",
		Old:  `	c.round++`,
		New: `	if c.round == 0 || len(c.reads.confirming) == 0 {
		c.round++
	}
	c.reads.round = min(c.reads.round, c.round)`,
		Why:      "Two rounds have the same number, so a late reply to the first confirms a read that belongs to the second.",
		lab:      "read-on-deposed-leader/17",
		KilledBy: explored("reads-and-heartbeats", "Linearizable Reads"),
	},
	{
		Name: "follower-reads-from-unverified-log", Rule: "read.verified",
		File:     "raft/follower_reads.go",
		Old:      `	if c.verifiedIndex < reply.Index && reply.Index <= c.commitIndex { // rule:read.verified`,
		New:      `	if false { // rule:read.verified`,
		Why:      "A follower serves a read before it has compared its log with the leader's. If another server has forgotten committed entries, the read returns values that the cluster does not have.",
		KilledBy: tested("raft", "TestFollowerReadWaitsUntilLogIsVerified", "verified only up to"),
	},
	{
		Name: "diverged-server-continues", Rule: "diverge.detect",
		File:     "raft/diverged.go",
		Old:      `			if contradicts(e.ID()) { // rule:diverge.detect`,
		New:      `			if false { // rule:diverge.detect`,
		Why:      "A server does not notice that the leader's entries conflict with its committed ones, so it continues to vote, and to serve local reads from another history.",
		KilledBy: tested("raft", "TestConflictWithCommittedEntryIsDetected", "the conflict is not detected"),
	},
	{
		Name: "read-does-not-wait-for-apply", Rule: "read.wait",
		File:     "raft/node/reads.go",
		Old:      `		if c.index > i { // rule:read.wait`,
		New:      `		if false { // rule:read.wait`,
		Why:      "A node serves a read before its state machine has applied the read index.",
		KilledBy: tested("raft/node", "TestReadWaitsForStateMachine", "before the state machine"),
	},
}
