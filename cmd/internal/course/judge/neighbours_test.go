package judge

import (
	"testing"

	onefile "balsa/cmd/internal/onefile"
	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// Each of these mistakes has the same consequence as another one, whose rule the server obeys.

// Parts of the one-file Raft.
const (
	createsServer = "return &server{"
	cutsLog       = "s.Log = s.Log[:entry.Index]"
	appendsEntry  = "s.Log = append(s.Log, entry)"
	onlyLeader    = "if s.Role != raft.Leader {\n\t\treturn\n\t}"
	toLogEnd      = "s.CommitIndex = s.last().Index"
)

func mistakeOf(stage int, broken *rule, code string, texts ...string) edit {
	return edit{texts, verdict{stage, broken, code, ""}}
}

// before is the pair of texts that inserts some lines before a part of the server.
func before(part, lines string) []string { return replace(part, lines+"\n"+part) }

var neighbours = map[string]edit{
	"keeps-later-entries": mistakeOf(2, removesConflict, near+"s.Log[entry.Index] = entry",
		cutsLog, "if entry.Index <= s.last().Index {\ns.Log[entry.Index] = entry\ncontinue\n}"),
	"commits-log-at-restart": mistakeOf(3, startsUncommitted, "",
		before(createsServer, "if len(state.Log) > 2 {\nstate.CommitIndex = raft.Index(len(state.Log) - 1)\n}")...),
	"drops-uncommitted": mistakeOf(2, keepsLog, "s.Log[:max(s.CommitIndex, 1)+1]",
		before("s.CurrentTerm++", "s.Log = s.Log[:max(s.CommitIndex, 1)+1]")...),
	"rejects-conflict": mistakeOf(2, acceptsPrev, near+"request.Prev.Index < s.last().Index",
		comparesPrev, comparesPrev+" || len(request.Entries) > 0 && request.Prev.Index < s.last().Index && "+
			"!s.matches(request.Entries[0].ID())"),
}

// moreNeighbours run at night.
var moreNeighbours = map[string]edit{
	"commits-log-at-start": mistakeOf(1, startsUncommitted, "",
		before(createsServer, "state.CommitIndex = raft.Index(len(state.Log) - 1)")...),
	"commits-log-as-candidate": mistakeOf(2, commitsIfAccepted, near+toLogEnd,
		before("s.CurrentTerm++", "if s.last().Index > 1 {\n"+toLogEnd+"\n}")...),
	"commits-before-check": mistakeOf(2, commitsIfAccepted, near+"min(request.LeaderCommit, s.last().Index)",
		before("s.Send(leader, &raft.AppendEntriesReply{\n",
			"s.CommitIndex = max(s.CommitIndex, min(request.LeaderCommit, s.last().Index))")...),
	"commits-log-as-leader": mistakeOf(2, commitsStored, near+toLogEnd, before(appendsNoop, toLogEnd)...),
	"follower-handles-replies": mistakeOf(1, leaderSends, near+"s.Send(peer",
		onlyLeader, "if s.repliedRound == nil {\nreturn\n}\n"+
			"if s.Role != raft.Leader {\ns.sendAppendEntries(peer)\nreturn\n}"),
	"anyone-counts-votes": mistakeOf(1, candidateCounts, near+"s.Role = raft.Leader",
		"s.Role != raft.Candidate || !reply.Granted", "s.Role == raft.Leader || !reply.Granted",
		onHeartbeat, "HeartbeatTimeout() {\ns.broadcast()\n"+
			"if s.beats++; s.beats >= 4 && s.last().Index == 2 && s.CommitIndex == 0 {\ns.Role = raft.Follower\n}",
		"type server struct {", "type server struct {\nbeats int"),
	"stamps-own-term": mistakeOf(2, appendsUnchanged, near+"raft.NewEntry(raft.EntryID{Index: entry.Index",
		appendsEntry, "s.Log = append(s.Log, raft.NewEntry(raft.EntryID{Index: entry.Index, Term: s.CurrentTerm}, "+
			"entry.Kind, entry.Data))"),
	"drops-data": mistakeOf(2, appendsUnchanged, near+"entry.Kind, nil",
		appendsEntry, "s.Log = append(s.Log, raft.NewEntry(entry.ID(), entry.Kind, nil))"),
	"appends-duplicates": mistakeOf(2, appendsUnchanged, near+appendsEntry,
		"if !s.matches(entry.ID()) {", "if s.matches(entry.ID()) {\n"+
			"entry = raft.NewEntry(raft.EntryID{Index: s.last().Index + 1, Term: entry.Term}, "+
			"entry.Kind, entry.Data)\n}\n{"),
	"noop-of-old-term": mistakeOf(2, appendsInTerm, near+"append(s.Log, raft.NewEntry",
		before("s.Log = append(s.Log, raft.NewEntry", "if kind == raft.EntryNoop {\nid.Term = s.last().Term\n}")...),
	"leader-drops-uncommitted": mistakeOf(2, appendOnly, near+"s.Log[:max(s.CommitIndex, 1)+1]",
		before(appendsCommand, "s.Log = s.Log[:max(s.CommitIndex, 1)+1]")...),
	"voter-drops-uncommitted": mistakeOf(2, keepsLog, "s.Log[:max(s.CommitIndex, 1)+1]",
		before("s.VotedFor = candidate", "s.Log = s.Log[:max(s.CommitIndex, 1)+1]")...),
	"reports-prev-as-match": mistakeOf(2, reportsMatch, "MatchIndex: request.Prev.Index",
		"MatchIndex: verified", "MatchIndex: request.Prev.Index"),
	"rejects-silently": mistakeOf(2, answersAppend, "",
		before("if "+comparesPrev, "if "+comparesPrev+" {\nreturn\n}")...),
	"needs-longer-log": mistakeOf(2, acceptsPrev, "request.Prev.Index >= s.last().Index",
		comparesPrev, "request.Prev.Index >= s.last().Index || "+comparesPrev),
	"hint-past-log": mistakeOf(2, prevInRange, "Hint: s.Log[",
		"Success: false, RejectedPrev", "Hint: s.Log[request.Prev.Index].ID(), RejectedPrev"),
	"match-begins-at-end": mistakeOf(2, resetsMatch, "s.MatchIndex[peer] = s.last().Index",
		"s.MatchIndex[peer] = 0", "s.MatchIndex[peer] = s.last().Index"),
}

// A correct step that is noted as a cause would take the blame for another mistake.
func TestCorrectStepsAreNoCauses(t *testing.T) {
	for stage := 1; stage <= snapshotStage; stage++ {
		if sim.CourseServer = onefile.New; stage >= clientStage {
			useStore(storeSolution(snapshotStage))
		}
		for _, test := range stageOf(stage).cases {
			c := newCluster(stage, test.nodes)
			if test.run(c); len(c.causes) > 0 {
				t.Errorf("%s: %s", test.name, c.causes[0].detail)
			}
		}
	}
}

// scribbler changes the command in its last entry when it is asked for a vote.
type scribbler struct {
	course.Server
	state *course.State
}

func (l scribbler) Receive(m raft.Message) {
	l.Server.Receive(m)
	if _, ok := m.Body.(*raft.RequestVote); ok && len(l.state.Log) > 2 {
		last := &l.state.Log[len(l.state.Log)-1]
		*last = raft.NewEntry(last.ID(), raft.EntryCommand, []byte("changed"))
		l.Server.(course.Host).Save()
	}
}

func TestUnknownCauseGetsNoRule(t *testing.T) {
	r := check(func(s *course.State, h course.Host) course.Server { return scribbler{onefile.New(s, h), s} }, 0)
	if f := r.Failure; f == nil || f.Rule != "" || f.Guarantee != "Log Matching" || len(f.Steps) == 0 {
		t.Errorf("want the run and the guarantee, but no rule: %s", show(r))
	}
}
