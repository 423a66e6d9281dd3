package main

import (
	"path/filepath"
	"slices"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
)

// The test tries far more seeds than the table does, because a cell may record a lucky run.
func TestFaultsStillExposeTheirBugs(t *testing.T) {
	level.Night(t)
	root, _ := filepath.Abs("../../..")
	runner := mutants.Runner{Root: root, Dir: t.TempDir(), Timeout: mutants.CheckTimeout}
	for name, exposedBy := range map[string][]string{
		"one-vote-too-few": combinations,
		"term-decreases":   combinations,
		"vote-ignores-log": {
			"drop,reorder", "drop,crash", "drop,partition", "drop,reorder,duplicate,crash,partition", "any",
		},
	} {
		at := slices.IndexFunc(mutants.All(), func(m mutants.Mutant) bool { return m.Name == name })
		if at < 0 {
			t.Fatalf("%s is not a mutant", name)
		}
		hunt, err := runner.Build(&mutants.All()[at], mutants.HuntPackage)
		if err != nil {
			t.Fatal(err)
		}
		for _, faults := range exposedBy {
			o, err := hunt.Run(mutants.Check{Package: mutants.HuntPackage, Seeds: 2000, Faults: faults, Expect: "violates"})
			if err != nil || !o.Killed() {
				t.Errorf("the faults %q no longer expose %s: %v\n%s", faults, name, err, o.Output)
			}
		}
	}
}
