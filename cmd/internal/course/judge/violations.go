package judge

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
)

// The simulator finds consequences, and different mistakes can have the same one. So a violation gets a rule
// only if the server is seen to break it, in this step or in an earlier one (see causes.go).

// These stand for a rule that the judge does not know. They have no text, so the student is told only
// what has happened.
var (
	unknownInReplication = &rule{3, ""}
	unknownInSafety      = &rule{5, ""}
)

// simulatorRules are the rules behind the violations that the simulator finds, as far as the violation alone tells.
var simulatorRules = map[string]*rule{
	"Election Safety": needsMajority, "Election Quorum": needsMajority, "One Vote": oneVote,
	"Term Durability": saves, "Vote Durability": saves, "Durability": unknownInReplication,
	"Log Matching": unknownInReplication, "Leader Append-Only": appendOnly, "Match Index": unknownInReplication,
	"State Machine Safety": unknownInReplication, "Leader Completeness": unknownInSafety,
	"Linearizable Reads": freshReads, "Exactly Once": appendsOnce,
}

// misuse must be identical to the type of that name in package sim, which explains its fields.
type misuse = struct {
	UnsavedEntry                         raft.Index
	MisplacedEntry                       bool
	IgnoredCommand                       bool
	UncommittedSnapshot, UnsavedSnapshot bool
}

// reportingHost is the simulator's host.
type reportingHost interface{ Misuse() misuse }

// violated returns the failure for the first violation of a run.
func (c *cluster) violated(v sim.Violation) *failure {
	var found misuse
	for _, host := range c.hosts { // only one server has run since the last check
		found = cmp.Or(found, host.Misuse())
	}
	r := simulatorRules[v.Rule]
	switch {
	case r == nil:
		r = stops
	case found.UnsavedEntry != 0:
		r = saves
	}
	detail, _, _ := strings.Cut(v.Detail, "\n")
	detail = notDurable.ReplaceAllString(detail, "$1 sends its $3 in term $2, but its saved $4")
	detail = quorum.ReplaceAllString(detail, "a majority$1")
	return &failure{rule: r, detail: detail, violation: &v, misuse: found}
}

// Words of the simulator that the course does not use.
var (
	notDurable = regexp.MustCompile(`^(n\d) sends \S+ t(\d+) (\w+) .*, its durable (.*)`)
	quorum     = regexp.MustCompile(`a quorum( of the disks)? of voters \[.*?\]`)
)

// trackCommit notes a leader that commits up to an entry of an earlier term.
func (s step) trackCommit() {
	if s.now == nil || s.now.Role != raft.Leader {
		return
	}
	if raisesCommit(s) && !hasCommittedInTerm(s.now) {
		s.c.oldCommits = append(s.c.oldCommits, len(s.c.moves))
	}
}

// explainViolation narrows down the rule for a violation that the simulator has found in this step.
func (s step) explainViolation(f *failure) {
	leads := s.now.Role == raft.Leader
	switch violation := f.violation.Rule; {
	case f.rule == freshReads:
		s.explainStaleRead(f)
	case f.rule == needsMajority && !leads:
		f.rule = leaderSends
	case f.rule == needsMajority && s.before.Role == raft.Follower:
		f.rule = candidateCounts
	case f.rule == needsMajority && s.c.contacts[s.now.ID].again:
		f.rule = leadsOnce
		f.detail = fmt.Sprintf("%s has stepped down, and now wins term %d a second time", s.now.ID, s.now.CurrentTerm)
	case f.rule == unknownInSafety && slices.Contains(s.c.oldCommits, f.violation.CausedAt):
		f.rule = ownTerm
	case f.rule != unknownInReplication:
	case violation == "Durability" && leads && raisesCommit(s):
		f.rule = commitsStored
	case violation == "Match Index" && leads && s.before.Role != raft.Leader:
		f.rule = resetsMatch
	case violation == "Match Index" && !maps.Equal(s.now.MatchIndex, s.before.MatchIndex):
		f.rule = tracksMatch
	case violation == "State Machine Safety" && !leads:
		s.explainCommit(f)
	}
}

// explainCommit finds the rule for a wrong CommitIndex on a follower or a candidate.
func (s step) explainCommit(f *failure) {
	commit := s.now.CommitIndex
	switch request, isAppend := s.received.Body.(*raft.AppendEntries); {
	case commit > 0 && commit == s.c.commitsInNew[s.now.ID]: // the simulator notices that only after the first call
		f.rule = startsUncommitted
		f.detail = fmt.Sprintf("%s sets CommitIndex to %s when it starts. So %s", s.now.ID, showIndex(commit), f.detail)
	case !raisesCommit(s) || s.move.kind == installSnapshot:
	case !isAppend || s.received.Term < s.now.CurrentTerm || !holds(s.before.Log, request.Prev):
		f.rule = commitsIfAccepted
	case commit > request.LeaderCommit:
		f.rule = leaderFirst
	case commit > lastInMessage(request):
		f.rule = commitsKnown
	}
}
