package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/raft/sim/probe"
	"balsa/raft/view"
)

// instrumented skips a test unless the core is instrumented. Package instrument runs the
// tests of this package with such a core.
func instrumented(t *testing.T) {
	t.Helper()
	if len(probe.Mutants()) == 0 {
		t.Skip("needs the instrumented core: TestInstrumentedCore in cmd/internal/lab/instrument runs it")
	}
}

func readRun(t *testing.T, file string) Run {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../raft/testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	run, err := ReadScript(filepath.Base(file), text)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// replay repeats a run with a mutant.
func replay(t *testing.T, run Run, mutant string) Run {
	t.Helper()
	var actions []string
	for _, s := range run.Steps[1:] {
		actions = append(actions, s.View.Step.Action)
	}
	again, err := Replay(run.Scenario, strings.Join(actions, "\n"), mutant)
	if err != nil {
		t.Fatal(err)
	}
	return again
}

// decisions returns the highlighted lines of a run, with their values.
func decisions(run Run) []string {
	var all []string
	for _, s := range run.Steps {
		if d := s.Decision; d != nil {
			l := d.Lines[d.Highlighted]
			text := fmt.Sprintf("%s %s: %s %s | %s %s", d.Rule, d.Function, l.Change, strings.TrimSpace(l.Text), l.Values, l.Result)
			all = append(all, strings.Join(strings.Fields(text), " "))
		}
	}
	return all
}

func TestDecisionShowsRuleAndValues(t *testing.T) {
	instrumented(t)
	// The patterns have * in place of local variables, so that those can be renamed.
	for _, test := range []struct{ file, mutant, want string }{
		{"scripts/figure-8", "", "commit.ownterm maybeCommit: if * != c.currentTerm { | if 2 != 4 { yes"},
		{"scripts/figure-8", "figure-8", "commit.ownterm maybeCommit: - if * != c.currentTerm { |"},
		{"lessons/03-forgotten-vote", "", "vote.once handleRequestVote: c.votedFor == None | * = n1 == n3 || n1 == None no"},
		{"lessons/09-deposed-leader", "", "finishReads: if len(c.reads.confirming) == 0 || c.confirmedRound() < c.reads.round { | if 1 == 0 || 2 < 3 { yes"},
		{"lessons/09-deposed-leader", "no-heartbeats", "append.heartbeat tickLeader: - c.beginRound() |"},
	} {
		run := readRun(t, test.file)
		if test.mutant != "" {
			run = replay(t, run, test.mutant)
		}
		want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(test.want), `\*`, ".+") + "$")
		if got := decisions(run); !slices.ContainsFunc(got, want.MatchString) {
			t.Errorf("%s with mutant %q: the decisions are\n%s\nwithout\n%s", test.file, test.mutant, strings.Join(got, "\n"), test.want)
		}
	}
}

func TestMutantChangesRunUntilDisabled(t *testing.T) {
	instrumented(t)
	run := readRun(t, "lessons/07-figure-8")
	broken := replay(t, run, "figure-8")
	if v := broken.Steps[len(broken.Steps)-1].Violations; len(v) == 0 || v[0].Guarantee != "Leader Completeness" {
		t.Errorf("without the rule, the violations are %+v, want one of Leader Completeness", v)
	}
	again := replay(t, run, "")
	if v := again.Steps[len(again.Steps)-1].Violations; len(v) > 0 || len(again.Steps) != len(run.Steps) {
		t.Errorf("with the rule, the run has %d steps and ends with %+v", len(again.Steps), v)
	}
}

// At its end, a lesson offers to repeat the run without its rule. The author explains what
// goes wrong then.
func TestLessonsNeedTheirRules(t *testing.T) {
	instrumented(t)
	for _, run := range scriptRuns(t) {
		if !strings.HasSuffix(run.Title, "?") {
			continue
		}
		broken := replay(t, run, run.Mutant)
		explained := false
		for i, s := range run.Steps {
			if s.Broken == "" {
				continue
			}
			explained = true
			same := reflect.DeepEqual(broken.Steps[i].View, s.View)
			if same && !slices.ContainsFunc(broken.Steps[:i+1], goesWrong) {
				t.Errorf("%s: step %d is the same without the rule, but the text is %q", run.Name, i, s.Broken)
			}
		}
		if broken.Off == nil {
			t.Errorf("%s cannot show the code that its mutant changes", run.Name)
		}
		if run.Mutant == "" || !explained {
			t.Errorf("%s does not explain what goes wrong without its rule: add a line that begins with !", run.Name)
		}
	}
}

func TestLessonWithoutJointConfigurationHasTwoLeaders(t *testing.T) {
	instrumented(t)
	run := readRun(t, "lessons/12-joint")
	broken := replay(t, run, run.Mutant)
	leaders := 0
	for _, s := range broken.Steps[len(broken.Steps)-1].View.Servers {
		if s.Role == "leader" {
			leaders++
		}
	}
	if leaders != 2 {
		t.Errorf("the lesson ends with %d leaders, want 2", leaders)
	}
}

// The mutated function also calculates when a quorum has last replied, which is tick 11.
func TestDecisionShowsCallFromRule(t *testing.T) {
	instrumented(t)
	run := readRun(t, "lessons/01-one-copy")
	d := replay(t, run, run.Mutant).Steps[run.Start].Decision
	if got := d.Lines[d.Highlighted].Values; got != "return 3" {
		t.Errorf("n1 commits entry 3, but the page shows %q", got)
	}
}

// A heading about the rule that is off comes with the mutant's line, whatever the lab's own heading is.
func TestDecisionForBrokenRuleIsChangedLine(t *testing.T) {
	instrumented(t)
	run := readRun(t, "scripts/heartbeat-keeps-the-vote")
	s := replay(t, run, run.Mutant).Steps[14]
	d := s.Changed
	if d == nil || s.Server != "n2" || !strings.Contains(d.Lines[d.Highlighted].Text, "c.votedFor = None") {
		t.Errorf("%q is decided on %q by %+v", run.Steps[14].Broken, s.Server, d)
	}
}

func TestDecisionsOfScripts(t *testing.T) {
	instrumented(t)
	serverName := regexp.MustCompile(`\bn\d`)
	for _, run := range scriptRuns(t) {
		for i, s := range run.Steps {
			if s.deciding != "" && (s.Decision == nil) != (s.deciding == "none") {
				t.Errorf("%s: step %d selects %q, but is decided by %+v", run.Name, i, s.deciding, s.Decision)
			}
			if s.Server != "" && serverName.MatchString(s.Heading) && !strings.Contains(s.Heading, s.Server) {
				t.Errorf("%s: step %d shows a line of %s, which %q does not mention", run.Name, i, s.Server, s.Heading)
			}
			if d := s.Decision; d != nil && d.Function == "isSpared" && d.Lines[d.Highlighted].Result == "no" {
				t.Errorf("%s: step %d is decided by the disk space of a follower that has enough", run.Name, i)
			}
		}
	}
}

func TestDecisionBelongsToStep(t *testing.T) {
	instrumented(t)
	for _, test := range []struct {
		file       string
		step       int
		server, is string
	}{
		{"lessons/03-forgotten-vote", 8, "n2", "vote.once"},
		{"lessons/04-figure-7", 9, "n5", "vote.uptodate"}, // n6 and n7 answer later
	} {
		if s := readRun(t, test.file).Steps[test.step]; s.Server != test.server || s.Decision == nil || s.Decision.Rule != test.is {
			t.Errorf("%s: step %d is decided on %q by %+v, want %s and the rule %q", test.file, test.step, s.Server, s.Decision, test.server, test.is)
		}
	}
	// n2 wins only the old half of a joint quorum.
	run := replay(t, readRun(t, "lessons/12-joint"), "")
	if d := run.Steps[15].Decision; d != nil {
		t.Errorf("a step with two deliveries is decided by %+v", d)
	}
	run.Steps = run.Steps[:15]
	for _, action := range []string{"deliver n2>n3 PreVote", "deliver n3>n2 PreVoteReply"} {
		run.Steps = append(run.Steps, Step{View: view.View{Step: &view.Step{Action: action}}})
	}
	if d := replay(t, run, "").Steps[16].Decision; d != nil && d.Lines[d.Highlighted].Result != "no" {
		t.Errorf("n2 does not win, but the step is decided by %+v", d)
	}
}

// With this mutant, the leader sends the same entries again and again.
func TestMutantWithEndlessMessagesStops(t *testing.T) {
	instrumented(t)
	replay(t, readRun(t, "lessons/01-one-copy"), "next-index-never-decreases")
}

func TestReplayRejectsUnknownMutant(t *testing.T) {
	if _, err := Replay(readRun(t, "scripts/election").Scenario, "elect n1", "no-such-mutant"); err == nil {
		t.Error("Replay accepts an unknown mutant")
	}
}
