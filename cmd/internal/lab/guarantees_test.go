package lab

import (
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
	if v := run.Steps[13].Risks; len(v) != 1 || v[0].Guarantee != "Election Safety" ||
		v[0].Found != 13 || v[0].Caused != 5 {
		t.Errorf("after the second vote: %+v", v)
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
		if last := run.Steps[len(run.Steps)-1]; len(last.Violations)+len(last.Risks) > 0 {
			t.Errorf("%s: %+v, %+v", run.Name, last.Violations, last.Risks)
		}
	}
}

// The leader's disk contains the entry, and nothing is lost yet. The disks of the others lack it.
func TestMutantThatCommitsEarlyIsOnlyRisk(t *testing.T) {
	instrumented(t)
	run := readRun(t, "lessons/01-one-copy")
	if s := replay(t, run, run.Mutant).Steps[run.Start]; len(s.Violations) > 0 || len(s.Risks) == 0 {
		t.Errorf("the violations are %+v, and the risks %+v", s.Violations, s.Risks)
	}
}

// The second votes also violate an invariant of the core, which belongs to another guarantee.
func TestMutantShowsMostTellingRiskFirst(t *testing.T) {
	instrumented(t)
	run := readRun(t, "lessons/split-vote")
	if v := replay(t, run, run.Mutant).Steps[8].Risks; len(v) == 0 || v[0].Guarantee != "Election Safety" {
		t.Errorf("the risks are %+v", v)
	}
}

func TestMutantsRiskIsASentence(t *testing.T) {
	instrumented(t)
	for _, test := range []struct {
		lesson string
		step   int
		want   string
	}{
		{"05-late-message", 7, "A leader has committed"},
		{"snapshot", 17, "n3 wants to install"},
	} {
		run := readRun(t, "lessons/"+test.lesson)
		v := replay(t, run, run.Mutant).Steps[test.step].Risks
		if len(v) == 0 || !strings.HasPrefix(v[0].Text, test.want) {
			t.Errorf("%s: the risks are %+v, want %q", test.lesson, v, test.want)
		}
	}
}
