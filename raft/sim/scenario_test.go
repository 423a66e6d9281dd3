package sim

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// The replay of a recorded run equals the run, event by event.
func TestReplayMatchesRecording(t *testing.T) {
	seeds := uint64(level.Pick(3, 10, 40))
	for seed := uint64(1); seed <= seeds; seed++ {
		plain, err := Run(Options{Seed: seed, Ticks: 400})
		if err != nil {
			t.Fatal(err)
		}
		s, recorded, err := Record(Options{Seed: seed, Ticks: 400})
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(plain, recorded) {
			t.Fatalf("seed %d: recording changes the run", seed)
		}
		replayed, err := checkScenario(s, nil)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if replayed.Hash != recorded.Hash || replayed.Steps != recorded.Steps || !reflect.DeepEqual(replayed.History, recorded.History) {
			t.Fatalf("seed %d: the replay differs:\n%s\n%s", seed, recorded.Statistics, replayed.Statistics)
		}
		read, err := ParseScenario([]byte(s.String()))
		if err != nil || !reflect.DeepEqual(read, s) {
			t.Fatalf("seed %d: the scenario changes when it is written and parsed (%v)", seed, err)
		}
	}
}

// Restoring disks from old copies violates a guarantee. Of hundreds of actions in the
// run, only a few are needed for that.
func TestShrinkFindsCause(t *testing.T) {
	var s Scenario
	kinds, err := ParseKinds("unsafe-restore")
	for seed := uint64(1); err == nil; seed++ {
		s, _, err = Record(Options{Seed: seed, Nodes: 3, Ticks: 300, Kinds: kinds})
	}
	if !errors.As(err, new(*Violation)) {
		t.Fatal(err)
	}
	short, err := Shrink(s, 5000, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d actions shrink to %d:\n%s", len(s.Actions), len(short.Actions), short)
	if len(s.Actions) < 10*len(short.Actions) || len(short.Actions) > 20 || short.Ending.Rule != s.Ending.Rule {
		t.Errorf("%d actions that violate %s shrink to %d that violate %s", len(s.Actions), s.Ending.Rule, len(short.Actions), short.Ending.Rule)
	}
	if _, err := checkScenario(short, nil); err != nil {
		t.Error(err)
	}
}

// The report of a run tells whether it breaks a guarantee, and links to the shortened run.
func TestShrinkKeepsHarm(t *testing.T) {
	for harm, want := range map[string]int{"": 0, "A read returns an old value.": 1} {
		s := Scenario{Servers: 1, Actions: []Action{{Verb: Crash}, {Verb: Deliver}, {Verb: Crash}}}
		short, err := shrink(s, 100, nil, func(s Scenario) (Result, error) {
			v := &Violation{Rule: "Linearizable Reads"}
			if slices.ContainsFunc(s.Actions, func(a Action) bool { return a.Verb == Deliver }) {
				v.Harm = harm
			}
			return Result{}, v
		})
		if err != nil || len(short.Actions) != want {
			t.Errorf("with the harm %q, %d actions remain (%v), want %d", harm, len(short.Actions), err, want)
		}
	}
}

var updateFlag = flag.Bool("update", false, "TestScenarios: update the end line of each scenario")

// The scenarios in testdata end with the results in their last lines.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/scenarios/[^.]*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d scenarios, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s, err := ParseScenario(text)
			if err != nil {
				t.Fatal(err)
			}
			var trace strings.Builder
			result, err := checkScenario(s, &trace)
			if err != nil && *updateFlag {
				_, replayed := Replay(s, nil)
				before, _, _ := strings.Cut(string(text), "\nend ")
				updated := strings.TrimRight(before, "\n") + "\nend " + EndingOf(result, replayed).String() + "\n"
				if err := os.WriteFile(file, []byte(updated), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if err != nil {
				t.Errorf("%v\n%s", err, trace.String())
			}
			t.Logf("%s\n%s", result.Statistics, trace.String())
		})
	}
}
