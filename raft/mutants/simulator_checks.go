package mutants

import (
	"slices"
)

// simulatorCheck is a property that the simulator or the model checker checks in addition
// to the five of Figure 3.
type simulatorCheck struct{ name, requires string }

// figure3 lists the properties of Figure 3.
var figure3 = []simulatorCheck{
	{"Election Safety", "At most one leader is elected in a term."},
	{"Leader Append-Only", "A leader never overwrites or deletes entries of its own log."},
	{"Log Matching", "If two logs have an entry with the same index and term, they are equal up to that entry."},
	{"Leader Completeness", "A committed entry is in the logs of the leaders of all later terms."},
	{"State Machine Safety", "No two servers apply different entries at the same index."},
}

// Requirement returns the sentence that a property of the simulator or the model checker
// consists of, or "".
func Requirement(property string) string {
	for _, c := range slices.Concat(figure3, simulatorChecks) {
		if c.name == property {
			return c.requires
		}
	}
	return ""
}

// simulatorChecks lists the properties that the checks of the mutants name.
var simulatorChecks = []simulatorCheck{
	{"Liveness", "Once the faults have ended, the cluster recovers, and no server starts an unnecessary election."},
	{"Check Quorum", "A leader steps down if it gets no replies from a majority."},
	{"Linearizable Reads", "A read sees every entry that was known to be committed when the read started."},
	{"Exactly Once", "A client's request takes effect once, however often it is sent, and every response reports that effect."},
	{"Confirmation", "A read is answered only after a quorum has replied to a round that started after the read. No reply belongs to a round that has not started."},
	{"Term Durability", "A server sends no message in a term that it could forget in a crash."},
	{"Vote Durability", "A server sends no vote that it could forget in a crash."},
	{"One Vote", "A server votes at most once per term, even if it restarts."},
	{"Election Quorum", "A leader has votes from a quorum, and from the members' own data directories."},
	{"Campaign", "Only voters start elections."},
	{"Retirement", "A leader steps down once its own removal is committed."},
	{"Transfer", "A leader transfers leadership only to a server that has its whole log, and steps down for a membership change only if it is no longer a voter."},
	{"Durability", "Acknowledged entries are on the disk of the server that acknowledged them, committed entries on those of a quorum."},
	{"Match Index", "matchIndex covers only entries that the follower has on disk."},
	{"Match Monotonic", "matchIndex never decreases."},
	{"Commit Monotonic", "commitIndex never decreases."},
	{"Configuration", "A leader makes one membership change at a time, after committing an entry of its own term. A removed data directory is not added again."},
	{"One Change", "The log has at most one configuration after the latest committed one."},
	{"Disjoint Quorums", "The quorums of a configuration in force overlap with those of the last committed configuration in its log, and of the next committed one."},
	{"Apply", "A state machine receives committed entries, in order, one batch at a time."},
	{"Snapshots", "A snapshot is labeled correctly, never replaces a newer state, and removes no entries that follow it."},
	{"Compaction", "Compaction deletes only entries whose effects the state machine has on disk."},
	{"Restart", "A server can restart after every crash."},
	{"Core", "The core detects no violated invariant."},
	{"Core Liveness", "The core keeps the invariants that it needs for progress, and does nothing in a tick in which " +
		"it must only wait."},
	{"Assertion", "The core does not panic."},
}
