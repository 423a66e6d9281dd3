package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// checkJavaScript applies edits (pairs of old and new text) to a correct server, and checks the result. code maps each
// source position to the text of that line.
func checkJavaScript(t *testing.T, edits ...string) (r result, out string, code map[string]string) {
	t.Helper()
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs node")
	}
	s := student{T: t, dir: t.TempDir()}
	if _, err := s.run("start", "your-raft", "--language", "other"); err != nil {
		t.Fatal(err)
	}
	text := s.read("testdata/javascript/server.mjs")
	for pair := range slices.Chunk(edits, 2) {
		if strings.Count(text, pair[0]) != 1 {
			t.Fatalf("the server must contain %q once", pair[0])
		}
		text = strings.Replace(text, pair[0], pair[1], 1)
	}
	writeFile(t, filepath.Join(s.dir, "your-raft", "server.mjs"), text)
	writeFile(t, filepath.Join(s.dir, "your-raft", "program.json"), `{"command": ["node", "server.mjs"]}`)
	code = map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		code[fmt.Sprint("server.mjs:", i+1)] = strings.TrimSpace(line)
	}
	r, out = s.checkWith("1")
	return r, out, code
}

// isLine reports whether a line contains the wanted text. An empty text means that there must be no line.
func isLine(code, want string) bool {
	return strings.Contains(code, want) && (code == "") == (want == "")
}

func TestOnlyReportedLinesAreShown(t *testing.T) {
	level.CI(t)
	const (
		replies   = "this.send(m.From, 'RequestVoteReply'"
		appends   = "for (const e of m.Entries)"
		truncates = "s.Log.length = m.Prev.Index + 1\n" + appends
		throws    = "s.missing.field = 1\n" + replies
		resets    = "this.resetTimer() // always\n" + replies
		condition = "this.actions.push({Do: 'Line', File: 'server.mjs', Line: Number(new Error().stack.match(/:(\\d+):/)[1]), Result: true, State: structuredClone(s)}) // reported\n"
		file      = "File: 'server.mjs'"
	)
	reported := regexp.MustCompile(`this\.(send|save|resetTimer|answer)\(|s\.missing|// reported`)
	for name, test := range map[string]struct {
		edits []string
		// faulty is text expected in the line blamed for the mistake. shown is text expected in the last step's line.
		faulty, shown string
	}{
		"an action":               {[]string{replies, resets}, "// always", "// always"},
		"an action in a function": {[]string{replies, resets, file, file + ", Function: 'f', First: 6, Last: 130"}, "// always", "// always"},
		"an action in a library":  {[]string{replies, "this.actions.push({Do: 'ResetElectionTimer'}, {Do: 'Line', File: 'gone.js', Line: 1})\n" + replies}, "", ""},
		"a field":                 {[]string{"MatchIndex: end", "MatchIndex: s.Log.length - 1"}, "MatchIndex: s.Log", "MatchIndex: s.Log"},
		"a change before Save":    {[]string{appends, truncates}, "", ""},
		"a change before a line with State": {
			[]string{"m.LeaderCommit, end", "m.LeaderCommit, s.Log.length - 1", file, file + ", State: structuredClone(this.s)"}, "", "Success: true",
		},
		"a change before a condition":     {[]string{"if (m.Success) {", "s.MatchIndex[m.From] = s.Log.length - 1\n" + condition + "if (m.Success) {"}, "", ""},
		"an exception after a condition":  {[]string{replies, condition + throws, "server.report(error, 1)", ""}, "", ""},
		"an exception":                    {[]string{replies, throws}, "s.missing", "s.missing"},
		"an exception with the only line": {[]string{replies, throws, "this.report(new Error(), 3)", ""}, "s.missing", "s.missing"},
		"an exception without its line":   {[]string{replies, throws, "server.report(error, 1)", ""}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			r, out, code := checkJavaScript(t, test.edits...)
			f := r.Failure
			if f == nil || len(f.Steps) == 0 {
				t.Fatalf("want a failed run: %s", out)
			}
			if shown := code[f.Steps[len(f.Steps)-1].Line]; !isLine(code[f.Line], test.faulty) || !isLine(shown, test.shown) || f.Code != "" && f.Code != code[f.Line] {
				t.Errorf("the mistake is in %q, and the step shows %q; want %q and %q: %+v", code[f.Line], shown, test.faulty, test.shown, f)
			}
			for _, place := range regexp.MustCompile(`server\.mjs:\d+`).FindAllString(out, -1) {
				if !reported.MatchString(code[place]) {
					t.Errorf("%s is shown, but was never reported: %s", place, code[place])
				}
			}
		})
	}
}

func TestWrongMessageIsShownWhenItIsSent(t *testing.T) {
	level.CI(t)
	for want, edits := range map[string][]string{
		"but its own log ends with":       {"Prev: this.entryID(next - 1)", "Prev: {...this.entryID(next - 1), Index: next < s.Log.length ? next - 1 : next}"},
		"n1 sends Prev=1/t2 to n2":        {"Prev: this.entryID(next - 1)", "Prev: {Index: next - 1, Term: s.CurrentTerm}"},
		"but its own entry at that index": {"s.Log.slice(next)", "s.Log.slice(next).map(e => ({...e, Term: s.CurrentTerm}))"},
		"not with the Kind and Data":      {"s.Log.slice(next)", "s.Log.slice(next).map(e => ({...e, Data: ''}))"},
		"sends LeaderCommit=2":            {"LeaderCommit: s.CommitIndex", "LeaderCommit: s.Log.length - 1"},
		"sends LeaderCommit=0":            {"LeaderCommit: s.CommitIndex, ", ""},
		"a heartbeat with Prev=0/t0":      {"Prev: this.entryID(next - 1)", "Prev: this.entryID(next < s.Log.length ? next - 1 : 0)"},
		"its RequestVote with Term=1":     {"{LastLog:", "{Term: this.s.CurrentTerm - 1, LastLog:"},
		"with Term=1":                     {"Round: this.round", "Round: this.round, Term: s.Log[next - 1].Term"},
	} {
		r, _, code := checkJavaScript(t, edits...)
		if f := r.Failure; f == nil || !strings.Contains(f.Detail, want) || !strings.Contains(code[f.Steps[len(f.Steps)-1].Line], "this.send(p, ") {
			t.Errorf("want %q, in the step and the line that send the message: %+v", want, f)
		}
	}
}

func TestHarmlessMessageFailsNoStageAndHidesNoMistake(t *testing.T) {
	level.CI(t)
	const noop = "this.append('no-op', '')"
	wrongPrev := []string{noop, "for (const p of this.peers) this.send(p, 'AppendEntries', {Prev: {...this.last(), Term: s.CurrentTerm}})\n" + noop}
	for want, edits := range map[string][]string{
		`"solved": true`:                  nil,
		"A leader commits an entry only":  {"this.majority(p => s.MatchIndex[p] >= n)", "true"},
		"that accepts the message raises": {"Math.min(m.LeaderCommit, end)", "0"},
	} {
		if r, out, _ := checkJavaScript(t, append(edits, wrongPrev...)...); !strings.Contains(out, want) {
			t.Errorf("want %q: %+v", want, r.Failure)
		}
	}
}

func TestRuleIsOneThatServerBreaks(t *testing.T) {
	level.CI(t)
	for want, edits := range map[string][]string{
		"and all that follow it":     {"s.Log.splice(e.Index, Infinity, e)", "s.Log[e.Index] = e"},
		"Leave CommitIndex as it is": {"New() {}", "New() { this.s.CommitIndex = this.s.Log.length - 1 }"},
	} {
		if r, out, _ := checkJavaScript(t, edits...); r.Failure == nil || !strings.Contains(r.Failure.Rule, want) {
			t.Errorf("want a rule with %q: %s", want, out)
		}
	}
}

func TestNullIsReportedAsNull(t *testing.T) {
	level.CI(t)
	for want, edits := range map[string][]string{
		"reports MatchIndex=null":            {"MatchIndex: end", "MatchIndex: NaN"},
		"null for LeaderCommit (n1, step 3)": {"LeaderCommit: s.CommitIndex", "LeaderCommit: NaN"},
		"Prev=1/tnull":                       {"Prev: this.entryID(next - 1)", "Prev: {Index: next - 1, Term: NaN}"},
		"null for NextIndex[n2]":             {"s.MatchIndex[m.From] + 1", "NaN"},
		"null for Log[…].Index":              {"{Index: this.s.Log.length,", "{Index: NaN,"},
		"Success=false RejectedPrev=null":    {"RejectedPrev: m.Prev.Index", "RejectedPrev: NaN"},
		"null for To":                        {"this.send(p, 'RequestVote'", "this.send(NaN, 'RequestVote'"},
	} {
		if r, out, _ := checkJavaScript(t, edits...); r.Failure == nil || !strings.Contains(out, want) {
			t.Errorf("want %q: %+v", want, r.Failure)
		}
	}
}

func TestNullForUnsetFieldIsNoMistake(t *testing.T) {
	level.CI(t)
	unset := []string{"...fields", "MatchIndex: null, RejectedPrev: null, LeaderCommit: null, Prev: null, ...fields"}
	if r, out, _ := checkJavaScript(t, unset...); !r.Solved || len(r.Advice) > 0 {
		t.Errorf("want all stages, and no advice: %s", out)
	}
	if r, out, _ := checkJavaScript(t, append(unset, "MatchIndex: end", "MatchIndex: 0")...); r.Solved || strings.Contains(r.Failure.Detail, "null") {
		t.Errorf("want a failure without null: %s", out)
	}
}

func TestFourServersOnlyGiveAdvice(t *testing.T) {
	level.CI(t)
	const helpsOfFour = "p => this.peers.length === 3 && p === 4 || "
	for want, edits := range map[string][]string{
		"when it counts votes":     {") > this.peers.length + 1", ") >= this.peers.length + 1"},
		"when it commits an entry": {"p => s.MatchIndex", helpsOfFour + "s.MatchIndex"},
		"when it answers a read":   {"p => this.rounds", helpsOfFour + "this.rounds"},
		"has 3 of 4 votes":         {") > this.peers.length + 1", ") > this.peers.length + 1 + 2 * (this.peers.length % 2)"},
		"does not work in a":       {"New() {}", "New() { if (this.peers.length === 3) process.exit(1) }"},
	} {
		if r, _, _ := checkJavaScript(t, edits...); !r.Solved || passedCases(r) != len(r.Cases) || len(r.Advice) != 1 || !strings.Contains(r.Advice[0], want) {
			t.Errorf("want all stages, and the advice %q: %q, %+v", want, r.Advice, r.Failure)
		}
	}
}
