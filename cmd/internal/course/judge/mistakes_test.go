package judge

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/internal/lab/instrument"
	"balsa/linearizability_test/level"
	"balsa/raft/platform"
)

// verdict is what a student should be told.
type verdict struct {
	stage int
	rule  *rule
	// code is a part of the line to show. It is empty if no line is at fault, because one is missing.
	code string
	// earlier is a part of the result of the faulty step, unless that is the last one.
	earlier string
}

// near begins a code that may be correct. It is the line of the faulty step, but not that of the failure.
const near = "near: "

// switchedMistakes are those that the server figure2 has a switch for.
var switchedMistakes = map[string]verdict{
	"no-retry":              {1, campaigns, `"no-retry"`, ""},
	"own-vote-not-counted":  {1, wins, near + "if !s.majority(votes)", ""},
	"count-replies":         {1, needsMajority, near + "if !s.majority(votes)", ""},
	"votes-kept":            {1, needsMajority, near + "if !s.majority(votes)", ""},
	"stale-vote":            {1, oldTerm, `"stale-vote"`, ""},
	"vote-cleared":          {1, oneVote, "s.VotedFor = raft.None", ""},
	"term-of-reply-ignored": {1, adoptsTerm, `"term-of-reply-ignored"`, ""},
	"timer-any-vote":        {1, keepsTimer, "s.ResetElectionTimer()", ""},
	"timer-not-reset":       {1, resetsTimer, near + `"timer-not-reset"`, ""},

	"ping-pong":           {2, quiet, near + "s.Send(p, &raft.AppendEntries{Prev", ""},
	"heartbeat-unchecked": {2, checksPrev, near + "checks && s.Log[b.Prev.Index].Term", ""},
	"index-panic":         {2, prevInRange, `"index-panic"`, ""},
	"next-below-one":      {2, nextInRange, "s.NextIndex[p]--", ""},
	"always-truncate":     {2, keepsEntries, `"always-truncate"`, ""},
	"no-backup":           {2, replicates, `"no-backup"`, ""},
	"commit-own-last":     {2, commitsKnown, "min(b.LeaderCommit, s.last().Index)", ""},
	"commit-on-append":    {2, leaderFirst, "max(s.CommitIndex, lastNew)", ""},
	"match-own-last":      {2, tracksMatch, "s.MatchIndex[p] = s.last().Index", ""},
	"match-kept":          {2, resetsMatch, near + "s.Role = raft.Leader", ""},
	"stale-reply":         {2, oldAppend, `"stale-reply"`, ""},

	"candidacy-unsaved": {3, saves, near + "s.CurrentTerm++", ""},
	"term-unsaved":      {3, saves, near + "s.CurrentTerm = m.Term", ""},
	"vote-unsaved":      {3, saves, near + "s.VotedFor = m.From", ""},
	"log-unsaved":       {3, saves, near + "append(s.Log[:e.Index], e)", ""},
	"proposal-unsaved":  {3, saves, near + "append(s.Log, raft.NewEntry", "n1 leads"},

	"longest-log": {4, restriction, "upToDate = b.LastLog.Index >= mine.Index", ""},
	"figure-8":    {4, ownTerm, `"figure-8"`, "commits"},

	"no-noop":            {5, answersReads, "", ""},
	"local-read":         {5, freshReads, near + `"local-read"`, ""},
	"any-reply-confirms": {5, freshReads, near + "if !s.majority(n)", ""},
	"early-read":         {5, freshReads, `"early-read"`, ""},
}

// edit is a mistake in the one-file Raft: each text is followed by its replacement.
type edit struct {
	texts []string
	verdict
}

// comment matches what is removed before an edit, so that edits need not quote comments.
var comment = regexp.MustCompile(`(?m)^\t*//.*\n| +//.*`)

func replace(texts ...string) []string { return texts }

const (
	comparesLogs  = "theirs.Term > mine.Term ||\n\t\ttheirs.Term == mine.Term && theirs.Index >= mine.Index"
	comparesPrev  = "!s.matches(request.Prev)"
	refusesOld    = "s.Send(m.From, &raft.RequestVoteReply{Granted: false})"
	rejectsOld    = "s.Send(m.From, &raft.AppendEntriesReply{Success: false})"
	followsLeader = "s.Role = raft.Follower\n\ts.ResetElectionTimer()"
	backsUp       = "if rejectedPrev == s.NextIndex[peer]-1 && rejectedPrev > s.MatchIndex[peer] {"
)

// reportedMistakes are from the Students' Guide to Raft, and the last from pull request 18 of andreev-io/little-raft.
var reportedMistakes = map[string]edit{
	"compares-lengths":       {replace(comparesLogs, "theirs.Index >= mine.Index"), verdict{4, restriction, "upToDate :=", ""}},
	"checks-only-entries":    {replace(comparesPrev, "len(request.Entries) > 0 && ("+comparesPrev+")"), verdict{2, checksPrev, "if len(request.Entries) > 0 &&", ""}},
	"commits-to-log-end":     {replace("min(request.LeaderCommit, verified)", "min(request.LeaderCommit, s.last().Index)"), verdict{2, commitsKnown, "min(request.LeaderCommit, s.last().Index)", ""}},
	"timer-on-old-leader":    {replace(rejectsOld, "s.ResetElectionTimer() // old\n"+rejectsOld), verdict{1, keepsTimer, "// old", ""}},
	"next-decremented-twice": {replace(backsUp, "{"), verdict{2, nextInRange, "s.NextIndex[peer]--", ""}},
}

// misleadingMistakes are those next to which a correct line, or an earlier stage, is easily blamed.
var misleadingMistakes = map[string]edit{
	"ignores-vote":              {replace("canVote := s.VotedFor == raft.None || s.VotedFor == candidate", "canVote := true"), verdict{1, oneVote, "", ""}},
	"forgets-to-record":         {replace("s.VotedFor = candidate\n", ""), verdict{1, oneVote, "", ""}},
	"sends-last-committed":      {replace("LastLog: s.last()", "LastLog: s.Log[s.CommitIndex].ID()"), verdict{4, sendsLastLog, "s.Log[s.CommitIndex]", ""}},
	"refuses-with-round":        {replace(rejectsOld, "s.Send(m.From, &raft.AppendEntriesReply{Round: m.Body.(*raft.AppendEntries).Round})"), verdict{5, freshReads, near + "replies < s.majority()", ""}},
	"rejects-and-goes-on":       {replace("})\n\t\treturn", "})\nif request.Prev.Index > s.last().Index {\nreturn\n}"), verdict{2, checksPrev, near + "append(s.Log, entry)", ""}},
	"compares-in-two-lines":     {replace(comparesLogs, "theirs.Index >= mine.Index\nif theirs.Term > mine.Term {\nupToDate = theirs.Term > mine.Term\n}"), verdict{4, restriction, near + "if theirs.Term >", ""}},
	"next-never-raised":         {replace(raisesNext, ""), verdict{2, replicates, "", ""}},
	"heartbeat-with-wrong-prev": {replace("next := s.NextIndex[peer]", "next := s.NextIndex[peer]\nif next > s.last().Index {\ns.Send(peer, &raft.AppendEntries{Prev: raft.EntryID{Index: next, Term: s.CurrentTerm}, LeaderCommit: s.CommitIndex})\nreturn\n}"), verdict{2, sendsOwnLog, near + "Index: next,", ""}},
	"commits-a-variable":        {replace("s.CommitIndex = max(s.CommitIndex, min(request.LeaderCommit, verified))", "n := min(request.LeaderCommit, s.last().Index)\ns.CommitIndex = n"), verdict{2, commitsKnown, near + "s.CommitIndex = n", ""}},
	"sends-no-last-log":         {replace("LastLog: s.last()", ""), verdict{4, sendsLastLog, near + "RequestVote{}", ""}},
}

// moreMistakes are of the same kinds. They run at night.
var moreMistakes = map[string]edit{
	"timer-on-old-candidate": {replace(refusesOld, "s.ResetElectionTimer() // old\n"+refusesOld), verdict{1, keepsTimer, "// old", ""}},
	"timer-on-reply":         {replace("s.votes[voter] = true", "s.votes[voter] = true\ns.ResetElectionTimer() // reply"), verdict{1, keepsTimer, "// reply", ""}},
	"timer-before-logs":      {replace("if canVote && upToDate {", "if canVote {\ns.ResetElectionTimer() // early\n}\nif canVote && upToDate {"), verdict{1, keepsTimer, "// early", ""}},
	"timer-after-check":      {replace(followsLeader, "s.Role = raft.Follower", "for _, entry := range", "s.ResetElectionTimer()\nfor _, entry := range"), verdict{1, resetsTimer, near + comparesPrev, ""}},
	"timer-only-heartbeats":  {replace(followsLeader, "s.Role = raft.Follower\nif len(request.Entries) == 0 {\ns.ResetElectionTimer()\n}"), verdict{1, resetsTimer, "if len(request.Entries) == 0", ""}},
	"timer-not-for-vote":     {replace("s.Save()\n\t\ts.ResetElectionTimer()", "s.Save()"), verdict{1, resetsTimer, "", ""}},
	"steps-down-in-own-term": {replace("m.Term > s.CurrentTerm", "m.Term >= s.CurrentTerm"), verdict{1, oneVote, "m.Term >= s.CurrentTerm", ""}},
	"keeps-vote":             {replace("s.VotedFor = raft.None\n", ""), verdict{1, forgetsVote, near + "s.CurrentTerm = m.Term", ""}},
	"votes-twice":            {replace("s.VotedFor == raft.None || s.VotedFor == candidate", "s.VotedFor != s.ID"), verdict{1, oneVote, "canVote :=", ""}},
	"counts-refusals":        {replace(" || !reply.Granted", ""), verdict{1, needsMajority, "", ""}},
	"counts-old-votes":       {replace("if m.Term < s.CurrentTerm", "if _, isVote := m.Body.(*raft.RequestVoteReply); !isVote && m.Term < s.CurrentTerm"), verdict{1, oldTerm, "!isVote", ""}},

	"heartbeat-returns-early": {replace("if "+comparesPrev, "if len(request.Entries) == 0 {\ns.Send(leader, &raft.AppendEntriesReply{Success: true, MatchIndex: request.Prev.Index, Round: request.Round})\nreturn\n}\nif "+comparesPrev), verdict{2, learnsCommit, "if len(request.Entries) == 0", "n"}},
	"ignores-prev-term":       {replace(comparesPrev, "request.Prev.Index > s.last().Index"), verdict{2, checksPrev, near + "append(s.Log, entry)", ""}},
	"ignores-conflicts": {replace("!s.matches(entry.ID())", "entry.Index > s.last().Index"),
		verdict{2, removesConflict, "if entry.Index >", ""}},
	"truncates-always":    {replace("for _, entry := range", "s.Log = s.Log[:request.Prev.Index+1]\nfor _, entry := range"), verdict{2, keepsEntries, "s.Log[:request.Prev.Index+1]", ""}},
	"reports-log-end":     {replace("MatchIndex: verified", "MatchIndex: s.last().Index"), verdict{2, reportsMatch, "MatchIndex: s.last().Index", ""}},
	"next-past-end":       {replace("s.MatchIndex[peer] + 1", "s.MatchIndex[peer]+2"), verdict{2, nextInRange, "s.MatchIndex[peer]+2", "n1"}},
	"next-begins-at-zero": {replace("s.NextIndex[peer] = s.last().Index + 1", "s.NextIndex[peer] = 0"), verdict{2, nextInRange, "s.NextIndex[peer] = 0", ""}},
	"next-not-set":        {replace("s.NextIndex[peer] = s.last().Index + 1", ""), verdict{2, nextInRange, near + "s.Role = raft.Leader", ""}},
	"match-past-end":      {replace("reply.MatchIndex)", "reply.MatchIndex+1)"), verdict{2, tracksMatch, "reply.MatchIndex+1", ""}},
	"match-wraps": {replace("s.MatchIndex[peer] = 0", "s.MatchIndex[peer] = s.CommitIndex - 1"),
		verdict{2, resetsMatch, "s.CommitIndex - 1", ""}},
	"commits-on-minority": {replace("copies >= s.majority()", "copies >= s.majority()-1"), verdict{2, commitsStored, near + "copies >= s.majority()-1", ""}},
	"commits-on-all":      {replace("copies >= s.majority()", "copies > s.majority()"), verdict{2, commits, near + "copies > s.majority()", ""}},
	"rejects-without-prev": {replace("RejectedPrev: request.Prev.Index, ", ""),
		verdict{2, reportsPrev, near + "s.Send(leader", ""}},

	"entries-unsaved": {replace("}\n\ts.Save()", "}"), verdict{3, saves, near + "append(s.Log, entry)", ""}},

	"no-restriction":    {replace("theirs, mine := request.LastLog, s.last()", "", comparesLogs, "true"), verdict{4, restriction, near + "s.VotedFor = candidate", ""}},
	"compares-terms":    {replace(comparesLogs, "theirs.Term >= mine.Term"), verdict{4, restriction, "upToDate :=", ""}},
	"needs-both":        {replace(comparesLogs, "theirs.Term >= mine.Term && theirs.Index >= mine.Index"), verdict{4, restriction, "upToDate :=", ""}},
	"compares-in-func":  {replace(comparesLogs, "s.isFresh(theirs, mine)", "func (s *server) becomeLeader", "func (s *server) isFresh(a, b raft.EntryID) bool {\nreturn a.Term > b.Term || a.Index >= b.Index\n}\nfunc (s *server) becomeLeader"), verdict{4, restriction, "return a.Term > b.Term", ""}},
	"sends-own-term":    {replace("LastLog: s.last()", "LastLog: raft.EntryID{Index: s.last().Index, Term: s.CurrentTerm}"), verdict{4, sendsLastLog, "LastLog: raft.EntryID", ""}},
	"commits-old-terms": {replace(" && s.Log[n].Term == s.CurrentTerm", ""), verdict{4, ownTerm, near + "if copies >= s.majority()", "commits"}},

	"round-not-copied": {replace("MatchIndex: verified, Round: round", "MatchIndex: verified"), verdict{5, answersReads, near + "Success: true, MatchIndex: verified", "n2"}},
	"keeps-old-rounds": {replace("s.round, s.repliedRound = 0, map[raft.NodeID]uint64{}", "s.round = 0\nif s.repliedRound == nil {\ns.repliedRound = map[raft.NodeID]uint64{}\n}"), verdict{5, freshReads, near + "replies < s.majority()", ""}},
	"reads-before-noop": {replace("s.Log[s.CommitIndex].Term != s.CurrentTerm", "false", "oldest.index", "s.CommitIndex"),
		verdict{5, freshReads, near + "s.AnswerRead", ""}},
	"reads-alone": {replace("replies < s.majority()", "replies < s.majority()-1"), verdict{5, freshReads, near + "replies < s.majority()-1", ""}},
}

// writeServers writes one package with figure2 and with a file for each edit, so that one build is
// enough. Its variable Mistake selects the server.
func writeServers(t *testing.T, edits map[string]edit) (dir string) {
	dir = t.TempDir()
	read := func(folder string) string {
		text, err := platform.ReadText(filepath.Join(folder, "server.go"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name+".go"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	declared, choice := regexp.MustCompile(`\b(server|New|pendingRead)\b`), ""
	for i, name := range slices.Sorted(maps.Keys(edits)) {
		text := comment.ReplaceAllString(read("../../onefile"), "")
		for pair := range slices.Chunk(edits[name].texts, 2) {
			if strings.Count(text, pair[0]) != 1 {
				t.Fatalf("%s: the server must contain %q once", name, pair[0])
			}
			text = strings.Replace(text, pair[0], pair[1], 1)
		}
		write(name, declared.ReplaceAllString(text, fmt.Sprint("${1}", i)))
		choice += fmt.Sprintf("case %q: return New%d(state, host); ", name, i)
	}
	write("server", strings.Replace(read("testdata/figure2"), "return &server{", "switch Mistake { "+choice+"}; return &server{", 1))
	return dir
}

func TestMistakesAreFoundAtTheirLine(t *testing.T) {
	level.CI(t)
	edits, verdicts := maps.Clone(reportedMistakes), maps.Clone(switchedMistakes)
	maps.Copy(edits, misleadingMistakes)
	maps.Copy(edits, neighbours)
	if level.Pick(false, false, true) {
		maps.Copy(edits, moreMistakes)
		maps.Copy(edits, moreNeighbours)
	}
	for name, e := range edits {
		verdicts[name] = e.verdict
	}
	addCheckQuorum(verdicts)
	dir, names := writeServers(t, edits), slices.Sorted(maps.Keys(verdicts))
	reports := checkWithProbes(t, dir, "mistakes", names)
	for _, name := range names {
		t.Run(name, func(t *testing.T) { verdicts[name].check(t, reports[name], dir) })
	}
}

// addCheckQuorum expects the same of each server if it also has CheckQuorum.
// That doubles the time, so it is for the night.
func addCheckQuorum[V any](servers map[string]V) {
	if level.Pick(false, false, true) {
		for name, want := range maps.Clone(servers) {
			servers[name+"+CheckQuorum"] = want
		}
	}
}

// checkWithProbes runs a program of testdata with the servers of a folder, for some of their mistakes.
func checkWithProbes(t *testing.T, dir, program string, mistakes []string) (reports map[string]Report) {
	const root = "../../../.."
	overlay, _, err := instrument.Build{Server: dir}.Generate(root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	command := exec.Command("go", append([]string{"run", "-overlay", overlay, "./cmd/internal/course/judge/testdata/" + program}, mistakes...)...)
	command.Dir = root
	out, err := command.CombinedOutput()
	if err != nil || json.Unmarshal(out, &reports) != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return reports
}

func isProposal(s Step) bool { return strings.HasPrefix(s.Event, "Propose") }

func (want verdict) check(t *testing.T, r Report, dir string) {
	f, steps := r.Failure, 30
	if strings.HasSuffix(t.Name(), "+CheckQuorum") { // the run may include the heartbeats before a step-down
		steps = 40
	}
	if f == nil || r.Passed+1 != want.stage || f.Rule != want.rule.text || len(f.Steps) > steps || f.Link == "" {
		t.Fatalf("want stage %d and the rule %q within %d steps: %s", want.stage, want.rule.text, steps, show(r))
	}
	if (f.Guarantee != "") != strings.Contains(f.Summary, "guarantee") {
		t.Errorf("the guarantee is %q, but the summary is: %s", f.Guarantee, f.Summary)
	}
	if strings.Contains(f.Summary, "breaks") && want.stage == readStage && !slices.ContainsFunc(f.Steps, isProposal) {
		t.Errorf("a read is said to be stale, but nothing was written: %s", show(r))
	}
	faulty, code := f.faultyStep(), ""
	line := f.Steps[faulty-1].Line
	if file, number, found := strings.Cut(line, ":"); found {
		text, err := os.ReadFile(filepath.Join(dir, file))
		var n int
		if _, bad := fmt.Sscan(number, &n); err != nil || bad != nil {
			t.Fatalf("there is no line %s", line)
		}
		code = strings.TrimSpace(strings.Split(string(text), "\n")[n-1])
	}
	wanted, isNear := strings.CutPrefix(want.code, near)
	if !strings.Contains(code, wanted) || wanted == "" && code != "" {
		t.Errorf("the line is %q, want %q: %s", code, wanted, show(r))
	}
	if isNear && f.Line+f.Code != "" || !isNear && (f.Line != line || f.Code != code && !strings.Contains(f.Detail, f.Line)) {
		t.Errorf("the failure names %q, want %q: %s", f.Code, want.code, show(r))
	}
	if (f.Cause > 0) != (want.earlier != "") || !strings.Contains(f.Steps[faulty-1].Result, want.earlier) {
		t.Errorf("the cause is step %d, want one with %q: %s", f.Cause, want.earlier, show(r))
	}
	if slices.ContainsFunc(f.Steps[faulty:], func(s Step) bool { return s.Line != "" }) {
		t.Errorf("%s is not the last line of the steps: %s", line, show(r))
	}
	if !strings.HasSuffix(f.Link, fmt.Sprint("/", faulty)) {
		t.Errorf("the link does not open step %d: %s", faulty, f.Link)
	}
	if strings.Contains(f.Detail, "durable") || strings.Contains(f.Detail, "quorum") {
		t.Errorf("%q has words of the simulator", f.Detail)
	}
	if want.rule == keepsTimer && !strings.Contains(Stages[r.Passed].Hints[r.Hint], "ResetElectionTimer") {
		t.Errorf("hint %d is not about the timer", r.Hint)
	}
	t.Logf("%d steps of %s: %s [%s]", len(f.Steps), f.Run, f.Detail, code)
}
