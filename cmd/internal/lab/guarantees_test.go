package lab

import (
	"slices"
	"strings"
	"testing"

	"balsa/raft/sim"
)

// A server that forgets its vote elects a second leader in term 2.
const forgottenVote = `back-up n3
timeout n1
deliver n1>n3 PreVote
deliver n3>n1 PreVoteReply
deliver n1>n3 RequestVote
deliver n3>n1 RequestVoteReply
lose-all
restore-all n3 unsafe
start n3
timeout n2
deliver n2>n3 PreVote
deliver n3>n2 PreVoteReply
deliver n2>n3 RequestVote
deliver n3>n2 RequestVoteReply
deliver n2>n3 AppendEntries
tick n1 times=3
deliver n1>n3 AppendEntries`

func TestRunContinuesAfterViolation(t *testing.T) {
	scenario, err := sim.ParseWorld("world nodes=3", "")
	if err != nil {
		t.Fatal(err)
	}
	run, err := Replay(scenario.String(), forgottenVote, "")
	if err != nil {
		t.Fatal(err)
	}
	if n := len(run.Steps); n != 18 {
		t.Fatalf("the run has %d steps, want 18", n)
	}
	if s := run.Steps[13]; len(s.Violations) > 0 || !strings.Contains(s.Mistake, "but has voted for n1") {
		t.Errorf("the second vote has the violations %+v, and the mistake %q", s.Violations, s.Mistake)
	}
	if v := run.Steps[14].Violations; len(v) != 1 || v[0].Guarantee != "Election Safety" ||
		v[0].Found != 14 || v[0].Caused != 6 {
		t.Errorf("after the second election: %+v", v)
	}
	if last := run.Steps[17].View.Step.Heading; !strings.HasPrefix(last, "n3 stops itself: ") {
		t.Errorf("n3 hears from two leaders: %q", last)
	}
}

func TestScriptsKeepGuarantees(t *testing.T) {
	for _, run := range scriptRuns(t) {
		if i := slices.IndexFunc(run.Steps, goesWrong); i >= 0 {
			t.Errorf("%s: %+v, %s", run.Name, run.Steps[i].Violations, run.Steps[i].Mistake)
		}
	}
}

// goesWrong reports whether a step breaks a rule or a guarantee.
func goesWrong(s Step) bool { return s.Mistake != "" || s.violates() }

// None of these steps has done any harm yet.
func TestMutantsMistakeNamesNoGuarantee(t *testing.T) {
	instrumented(t)
	for _, test := range []struct {
		lesson string
		step   int
		want   string
	}{
		{"01-one-copy", 1, "n1 commits"},
		{"split-vote", 8, "vote of n2"}, // the second votes also violate an invariant of the core
		{"05-late-message", 7, "A leader has committed"},
		{"snapshot", 17, "n3 wants to install"},
	} {
		run := readRun(t, "lessons/"+test.lesson)
		s := replay(t, run, run.Mutant).Steps[test.step]
		if len(s.Violations) > 0 || !strings.Contains(s.Mistake, test.want) {
			t.Errorf("%s: got %+v and the mistake %q, want only %q", test.lesson, s.Violations, s.Mistake, test.want)
		}
	}
}
