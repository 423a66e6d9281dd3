package judge

import (
	"maps"
	"slices"
	"testing"

	"balsa/linearizability_test/level"
)

// Parts of the one-file Raft.
const (
	countsVoter    = "s.votes[voter] = true"
	beginsTerm     = "s.waiting, s.confirming = nil, nil"
	onHeartbeat    = "HeartbeatTimeout() {\n\ts.broadcast()"
	choosesNext    = "next := s.NextIndex[peer]"
	raisesNext     = "s.NextIndex[peer] = s.MatchIndex[peer] + 1"
	countsCopies   = "copies >= s.majority()"
	savesEntries   = "}\n\ts.Save()"
	notesRound     = "s.repliedRound[peer] = max(s.repliedRound[peer], reply.Round)"
	queuesRead     = "s.waiting = append(s.waiting, id)"
	startsReads    = "for _, id := range s.waiting {\n\t\ts.round++"
	remembersRead  = "s.confirming = append(s.confirming, read)"
	sendsRound     = remembersRead + "\n\t\ts.broadcast()"
	hasConfirmed   = "s.repliedRound[peer] >= oldest.round"
	lacksMajority  = "replies < s.majority()"
	forgetsOldest  = "s.confirming = s.confirming[1:]"
	appendsNoop    = "s.appendToLog(raft.EntryNoop, nil)"
	appendsCommand = "s.appendToLog(raft.EntryCommand, command)"
)

// withField is replace for a server with another field, which a new leader sets to a value.
func withField(name, kind, value string, texts ...string) []string {
	return append(texts, "*course.State\n", "*course.State\n"+name+" "+kind+"\n", beginsTerm, beginsTerm+"\ns."+name+" = "+value)
}

func withMap(name, kind string, texts ...string) []string {
	return withField(name, kind, kind+"{}", texts...)
}

// caseMistakes need five servers, a repeated or lost message, or several open requests. The fixed
// cases must find them, so that the result does not depend on the seeds.
var caseMistakes = map[string]struct {
	stage int
	rule  *rule
	texts []string
}{
	"one-vote-wins":        {1, needsMajority, replace("len(s.votes) >= s.majority()", "true")},
	"refusal-counts-later": {1, needsMajority, replace(" || !reply.Granted", "", countsVoter, "s.votes[voter] = reply.Granted\nif !reply.Granted {\nreturn\n}")},
	"heartbeats-to-voters": {1, heartbeats, replace(choosesNext, "if !s.votes[peer] {\nreturn\n}\n"+choosesNext)},

	"counts-acknowledgements": {2, commitsStored, withMap("acks", "map[raft.Index]int", raisesNext, raisesNext+"\ns.acks[reply.MatchIndex]++", countsCopies, "1+s.acks[n] >= s.majority()")},
	"one-set-for-all-writes":  {2, commitsStored, replace("s.MatchIndex[peer] >= n", "s.MatchIndex[peer] > s.CommitIndex", "s.CommitIndex = n", "s.CommitIndex = s.last().Index")},
	"commits-to-reply":        {2, commitsStored, replace("s.CommitIndex = n", "for _, peer := range s.Peers {\ns.CommitIndex = max(s.CommitIndex, s.MatchIndex[peer])\n}")},
	"entries-sent-once": {2, replicates, withMap("sent", "map[raft.NodeID]raft.Index", "s.NextIndex[peer]--", "s.NextIndex[peer]--\ns.sent[peer] = 0",
		"if reply.Success {", "if reply.Success {\nif reply.MatchIndex > s.MatchIndex[peer] {\ns.sent[peer] = 0\n}",
		choosesNext, choosesNext+"\nentries := s.Log[next:]\nif s.sent[peer] == s.last().Index {\nentries = nil\n}\ns.sent[peer] = s.last().Index", "s.Log[next:],", "entries,")},
	"duplicate-unanswered": {2, answersAppend, replace("for _, entry := range",
		"if n := len(request.Entries); n > 0 && s.matches(request.Entries[n-1].ID()) {\nreturn\n}\n"+
			"for _, entry := range")},
	"counts-old-replies": {2, oldAppend, replace("if m.Term < s.CurrentTerm", "if _, isReply := m.Body.(*raft.AppendEntriesReply); !isReply && m.Term < s.CurrentTerm")},

	"saves-first-entry": {3, saves, replace(savesEntries, "}", "s.Log = append(s.Log, entry)", "s.Log = append(s.Log, entry)\nif entry.Index == request.Prev.Index+1 {\ns.Save()\n}")},

	"own-term-on-any-follower": {4, ownTerm, withField("reached", "bool", "false", "s.maybeCommit()", "if s.Log[s.MatchIndex[peer]].Term == s.CurrentTerm {\ns.reached = true\n}\ns.maybeCommit()", "s.Log[n].Term == s.CurrentTerm", "s.reached")},

	"counts-replies-of-round": {5, countsServers, withMap("acks", "map[uint64]int", notesRound, "for round := range reply.Round {\ns.acks[round+1]++\n}", lacksMajority, "1+s.acks[oldest.round] < s.majority()")},
	"any-follower-confirms":   {5, countsServers, replace(lacksMajority, "replies < 2")},
	"one-set-for-all-reads": {5, countsServers, withMap("acks", "map[raft.NodeID]bool", notesRound, "if len(s.confirming) > 0 && reply.Round == s.round {\ns.acks[peer] = true\n}",
		hasConfirmed, "s.acks[peer]", forgetsOldest, forgetsOldest+"\nif len(s.confirming) == 0 {\nclear(s.acks)\n}")},
	"only-last-reply-is-new":  {5, countsServers, replace("s.finishReads()", "if reply.Round == s.round {\ns.finishReads()\n}", hasConfirmed, "s.repliedRound[peer] > 0")},
	"latest-read-only":        {5, remembersReads, replace(remembersRead, "s.confirming = []pendingRead{read}")},
	"first-read-only":         {5, remembersReads, replace(forgetsOldest, "s.confirming = nil")},
	"one-read-awaits-noop":    {5, remembersReads, replace(queuesRead, "s.waiting = []uint64{id}")},
	"needs-exact-round":       {5, remembersReads, replace(hasConfirmed, "s.repliedRound[peer] == oldest.round")},
	"late-vote-elects-again":  {5, winsOnce, replace("s.Role != raft.Candidate ||", "s.Role == raft.Follower ||")},
	"heartbeat-omits-round":   {5, repeatsRound, replace(onHeartbeat, "HeartbeatTimeout() {\nround := s.round\ns.round = 0\ns.broadcast()\ns.round = round")},
	"round-copied-once":       {5, answersReads, withField("seen", "[2]uint64", "[2]uint64{}", "round := request.Round", "round := request.Round\nif now := [2]uint64{uint64(s.CurrentTerm), round}; s.seen == now {\nround = 0\n} else {\ns.seen = now\n}")},
	"read-needs-four-of-five": {5, answersReads, replace(lacksMajority, "replies < len(s.Peers)")},
	"keeps-old-reads":         {5, answersReads, replace(beginsTerm, "")},
	"noop-confirms-read":      {5, freshReads, replace("s.startReads()\n\ts.finishReads()", "for len(s.waiting) > 0 && s.Log[s.CommitIndex].Term == s.CurrentTerm {\ns.AnswerRead(s.waiting[0], s.CommitIndex)\ns.waiting = s.waiting[1:]\n}\ns.finishReads()")},
	"joins-round":             {5, needsNewRound, replace("s.round++", "if len(s.confirming) == 0 {\ns.round++\n}")},
	"oldest-confirms-all":     {5, needsNewRound, replace(forgetsOldest, "for _, read := range s.confirming[1:] {\ns.AnswerRead(read.id, read.index)\n}\ns.confirming = nil")},
	"shares-read-index":       {5, readsAtCommit, replace(remembersRead, "if len(s.confirming) > 0 {\nread.index = s.confirming[0].index\n}\n"+remembersRead)},
}

var onlyHeartbeats = replace(sendsRound, remembersRead, appendsNoop+"\n\ts.broadcast()", appendsNoop, appendsCommand+"\n\ts.broadcast()", appendsCommand, "--\n\t\ts.sendAppendEntries(peer)", "--")

// designs are correct variations of the one-file Raft.
var designs = map[string][]string{
	"only-heartbeats":     onlyHeartbeats,
	"one-round-at-a-time": replace(startsReads, "if len(s.confirming) > 0 || len(s.waiting) == 0 {\nreturn\n}\ns.round++\ndefer s.broadcast()\nfor _, id := range s.waiting {", sendsRound, remembersRead),
	"one-read-at-a-time": append(replace(startsReads, "if len(s.confirming) > 0 || len(s.waiting) == 0 {\nreturn\n}\nfor _, id := range s.waiting[:1] {\ns.round++",
		"s.waiting = nil", "s.waiting = s.waiting[1:]"), onlyHeartbeats...),
	"round-per-heartbeat": replace("s.round++", "", "round: s.round}", "round: s.round + 1}", sendsRound, remembersRead, onHeartbeat, "HeartbeatTimeout() {\ns.round++\ns.broadcast()"),
	"repeats-oldest-round": replace(hasConfirmed, "s.repliedRound[peer] == oldest.round", notesRound, "s.repliedRound[peer] = reply.Round",
		onHeartbeat, "HeartbeatTimeout() {\nlatest := s.round\ns.round = 0\nif len(s.confirming) > 0 {\ns.round = s.confirming[0].round\n}\ns.broadcast()\ns.round = latest"),
	"noop-for-each-read":  replace(appendsNoop, "", queuesRead, appendsNoop+"\ns.confirming = append(s.confirming, pendingRead{id: id, index: s.last().Index})\ns.broadcast()", lacksMajority, "s.CommitIndex < oldest.index"),
	"noop-for-first-read": replace(appendsNoop, "", queuesRead, queuesRead+"\nif s.last().Term != s.CurrentTerm {\n"+appendsNoop+"\n}"),
	"pipelined": replace(choosesNext, choosesNext+"\ns.NextIndex[peer] = s.last().Index + 1", raisesNext, "",
		backsUp, "if rejectedPrev > s.MatchIndex[peer] {", "s.NextIndex[peer]--", "s.NextIndex[peer] = s.MatchIndex[peer] + 1"),
	"never-refuses": replace(refusesOld, "", rejectsOld, "", "s.Send(candidate,", "if !canVote || !upToDate {\nreturn\n}\ns.Send(candidate,", notesRound, "if reply.Success {\n"+notesRound+"\n}"),
	"checks-quorum": withMap("silent", "map[raft.NodeID]int", notesRound, notesRound+"\ns.silent[peer] = 0",
		onHeartbeat, "HeartbeatTimeout() {\nheard := 1\nfor _, peer := range s.Peers {\n"+
			"if s.silent[peer]++; s.silent[peer] < 6 {\nheard++\n}\n}\n"+
			"if heard < s.majority() {\ns.Role = raft.Follower\nreturn\n}\ns.broadcast()"),
}

func TestCasesTellMistakesFromDesigns(t *testing.T) {
	level.CI(t)
	edits := map[string]edit{}
	for name, mistake := range caseMistakes {
		edits[name] = edit{texts: mistake.texts}
	}
	for name, texts := range designs {
		edits[name] = edit{texts: texts}
	}
	wrong, correct := maps.Clone(caseMistakes), maps.Clone(designs)
	addCheckQuorum(wrong)
	addCheckQuorum(correct)
	arguments := append([]string{"0"}, slices.Sorted(maps.Keys(wrong))...)
	for _, name := range slices.Sorted(maps.Keys(correct)) {
		seeds := level.Pick("2", "2", "400")
		if designs[name] == nil { // it has CheckQuorum added
			seeds = "20"
		}
		arguments = append(arguments, seeds, name)
	}
	reports := checkWithProbes(t, writeServers(t, edits), "mistakes", arguments)
	for name, want := range wrong {
		r := reports[name]
		if f := r.Failure; f == nil || r.Passed+1 != want.stage || f.Rule != want.rule.text || len(f.Steps) > 40 || f.Link == "" {
			t.Errorf("%s: want stage %d and the rule %q, within 40 steps of a case: %s", name, want.stage, want.rule.text, show(r))
		} else {
			t.Logf("%s: %d steps of %s: %s [%s]", name, len(f.Steps), f.Run, f.Detail, f.Code)
		}
	}
	for name := range correct {
		if r := reports[name]; r.Passed != len(Stages) || len(r.Advice) > 0 {
			t.Errorf("%s: want all stages, and no advice: %s", name, show(r))
		}
	}
}
