package docs_test

import (
	"fmt"
	"strings"
	"testing"
)

// fault is a failure that a cluster must handle.
type fault struct {
	event     string // the fault itself
	expected  string // the expected behavior
	uncovered string // why no test injects it; empty if one must
}

// faultGroups lists all faults by topic. They are numbered consecutively, from 1.
var faultGroups = []struct {
	title  string
	faults []fault
}{
	{"Crashes", []fault{
		{event: "Before a vote is on disk", expected: "The vote has not been sent."},
		{event: "After a vote is on disk, before it is sent", expected: "After the restart, the server can vote only for the same candidate."},
		{event: "After appending an entry, before syncing it", expected: "The entry may be lost, but it was not acknowledged."},
		{event: "After the sync, before the acknowledgement", expected: "The entry is kept. The leader sends it again, without effect."},
		{event: "The leader, with an entry that no other server has", expected: "The entry may be overwritten. Its client is told that the outcome is unknown."},
		{event: "After committing an entry, before applying it", expected: "The entry is applied once, after the restart."},
		{event: "While entries are applied", expected: "Either both the effects and the applied index are stored, or neither."},
		{event: "While conflicting entries are replaced", expected: "The log contains either the old or the new entries, without a gap."},
		{event: "While a snapshot is created or received", expected: "The previous state is still complete."},
		{event: "At any step of installing a snapshot", expected: "The server has either the old or the new state, and a log that matches it."},
		{event: "While the log is compacted", expected: "The log still starts where the snapshot ends."},
		{event: "All servers at once, under load", expected: "No acknowledged write is lost."},
		{event: "A random server, twice per second, for a long time", expected: "No guarantee is violated, and the cluster recovers."},
		{event: "One server again and again, shortly after each start", expected: "The others continue without an election."},
	}},
	{"Disks", []fault{
		{event: "The last record of the write-ahead log is incomplete", expected: "The record was not acknowledged and is dropped."},
		{event: "A bit flips in the log", expected: "The node detects it and never serves the wrong value."},
		{event: "The end of the log is truncated, deleted or damaged, as if it had never been written",
			expected: "The tail marker shows the loss, and has a copy of the last write. A server that has lost more " +
				"does not lead until it has recovered the entries, and votes only for candidates that have them."},
		{event: "The data directory is replaced by an older copy", expected: "If only the log is older, the server detects the loss and recovers, or does not start. If the whole directory is, only a leader to which it had acknowledged later entries notices. Otherwise acknowledged writes can be lost; a server that has applied them stops serving when it sees the conflict."},
		{event: "The data directory is deleted", expected: "The cluster rejects the server until it is added as a new one."},
		{event: "Two processes use the same data directory", expected: "The second one exits with an error."},
		{event: "The data directories of two servers are swapped", expected: "Neither server starts."},
		{event: "A block of the store is damaged", expected: "Reading it returns an error, never wrong data."},
		{event: "A snapshot is damaged on the network or on disk", expected: "The snapshot is rejected before it replaces anything."},
		{event: "The disk returns an outdated version of a block", expected: "Unprotected in the log: the checksum of an entry covers its position, but an old block from the same position passes. An outdated block of the tail marker loses no entries, but can hide that the log has lost its end.",
			uncovered: "Detecting this would require a hash chain through the log."},
		{event: "The disk is full", expected: "The server continues with a reserve. Clients notice nothing while most voters have room; otherwise only deletions are accepted."},
		{event: "A sync fails", expected: "The server exits at once and acknowledges nothing more."},
		{event: "The disk returns read errors", expected: "The server exits. It sends no incomplete data."},
		{event: "The leader's disk is slow", expected: "If the disks of a majority are much faster, it transfers leadership. Otherwise writes take longer, without an election."},
		{event: "A follower's disk is slow", expected: "The other servers are not slowed down."},
		{event: "A disk hangs without an error", expected: "The other servers continue."},
		{event: "The file system becomes read-only", expected: "The server exits with a clear message."},
		{event: "The system allows few open files, or none are left", expected: "Ports accept only as many connections as leave enough for the files of the node, and continue after errors."},
	}},
	{"Time", []fault{
		{event: "The wall clock jumps", expected: "Nothing changes."},
		{event: "The leader is paused until another one is elected, and resumes", expected: "It does not answer reads from its old state."},
		{event: "A follower is paused and resumes", expected: "It does not depose the leader."},
		{event: "The CPU is busy with other work", expected: "Everything is slower, but no guarantee is violated."},
		{event: "Clocks run at different speeds", expected: "No guarantee is violated."},
	}},
	{"Network", []fault{
		{event: "Messages are lost, duplicated, delayed and reordered", expected: "No guarantee is violated."},
		{event: "A minority that includes the leader is partitioned", expected: "The majority elects a new leader. The minority accepts neither writes nor consistent reads."},
		{event: "The leader is partitioned while reads are in progress", expected: "The reads fail, or the new leader answers them."},
		{event: "A follower can send but receives nothing", expected: "It does not depose the leader."},
		{event: "The leader can send but receives nothing", expected: "It steps down, and another leader is elected."},
		{event: "Two of three servers cannot reach each other, but both reach the third", expected: "There is one stable leader."},
		{event: "All servers reach only one, which is not the leader", expected: "The leader steps down, and that server is elected."},
		{event: "The only server that all others reach lacks entries", expected: "There may be no leader until the network is repaired. Nothing is lost."},
		{event: "The servers form a chain, and each reaches only its neighbors", expected: "A server that reaches a majority leads."},
		{event: "Links fail and recover all the time", expected: "No guarantee is violated, and the cluster recovers."},
		{event: "Each server reaches a different majority", expected: "There is one stable leader."},
		{event: "A connection is dead, but neither end gets an error", expected: "The connection is closed after a timeout."},
		{event: "A peer accepts connections but never reads", expected: "The queue for it is bounded, and messages to other peers are not delayed."},
		{event: "Bytes are corrupted on the network", expected: "The checksum detects it, and the connection is closed."},
		{event: "A snapshot is sent over a slow link that breaks", expected: "The transfer resumes where it stopped, and does not delay heartbeats."},
	}},
	{"Members and versions", []fault{
		{event: "Two membership changes at once", expected: "The second one is rejected until the first is complete."},
		{event: "A new leader changes the members before it has committed an entry", expected: "The change is rejected."},
		{event: "The leader is removed; a removed server keeps campaigning", expected: "The others elect a new leader, and the removed server does not disturb them."},
		{event: "A network partition during a membership change", expected: "No acknowledged write is lost."},
		{event: "A snapshot with an older configuration replaces a log with a newer one", expected: "The server uses the correct configuration."},
		{event: "Two clusters are bootstrapped whose nodes know each other's addresses", expected: "They stay separate."},
		{event: "Gossip reports a live server as dead, or receives false information", expected: "Raft still works correctly."},
		{event: "A rolling upgrade", expected: "Old and new servers work together. New kinds of writes are rejected until all servers know them."},
	}},
	{"Clients and untrusted input", []fault{
		{event: "Invalid HTTP requests: bad bodies, keys and headers, clients that never finish", expected: "They are rejected with the reason, and use only limited resources."},
		{event: "Too many connections or requests", expected: "New connections replace idle ones. Requests beyond the limit are rejected with the advice to retry later. Health checks pass."},
		{event: "Invalid data on the port for other nodes", expected: "The connection is closed. The process keeps running, with limited memory."},
		{event: "More requests than the cluster can handle", expected: "Every queue is bounded. Clients that do not send or read do not prevent others."},
		{event: "A link is so slow that a large command takes longer than a heartbeat interval", expected: "Writes take longer, but there are no elections."},
		{event: "Valid messages of a process that is not a member, which no server can send", expected: "They are ignored and logged. The leader stays the same."},
		{event: "One client fills the queues or the memory of the nodes", expected: "Other clients keep their locks, and can release and hand them over. The lock of a dead client expires."},
	}},
	{"State machines", []fault{
		{event: "The leader's state machine is slow or stuck", expected: "It warns. If another voter has applied clearly more, it transfers leadership. If all are slow, writes take longer, without an election."},
	}},
}

const faultsIntroduction = `# Faults

This page lists the faults that balsa must handle, the expected behavior, and the tests
that inject them: Go tests, scripts for the Raft core, the simulator, and nemeses that
attack real processes under load
([` + "`linearizability_test`" + `](../../linearizability_test)).

The last column is generated from comments such as "Fault 34." in a test, in a script or
above the name of a nemesis. To update the page, run
` + "`go test ./docs/internal -run Faults -update`" + `. A test fails if the page is out of date, if a fault
has neither a test nor a reason, or if a comment names an unknown fault.
`

func TestFaultsAreCovered(t *testing.T) {
	page, problems := faultsPage(findMarkers(t, ".."))
	for _, problem := range problems {
		t.Error(problem)
	}
	checkPage(t, "design/faults.md", page)
}

// faultsPage generates docs/design/faults.md from the markers, and returns problems with them.
func faultsPage(found []marker) (page string, problems []string) {
	places := map[string][]string{}
	for _, m := range found {
		if m.fault != "" {
			places[m.fault] = append(places[m.fault], m.link())
		}
	}
	var b strings.Builder
	b.WriteString(faultsIntroduction)
	number := 0
	for _, group := range faultGroups {
		fmt.Fprintf(&b, "\n## %s\n\n| Number | Fault | Expected behavior | Tests |\n|---|---|---|---|\n", group.title)
		for _, f := range group.faults {
			number++
			id := fmt.Sprint(number)
			where := strings.Join(places[id], ", ")
			switch {
			case f.uncovered != "" && where != "":
				problems = append(problems, fmt.Sprintf("fault %s has tests, but also a reason for having none", id))
			case f.uncovered != "":
				where = "Not covered. " + f.uncovered
			case where == "":
				problems = append(problems, fmt.Sprintf("fault %s has neither a test nor a reason: %s", id, f.event))
			}
			delete(places, id)
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", id, f.event, f.expected, where)
		}
	}
	for id, where := range places {
		problems = append(problems, fmt.Sprintf("%s: unknown fault %s", strings.Join(where, ", "), id))
	}
	return b.String(), problems
}
