package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
	"balsa/raft/platform"
)

// For a sample of rows in fault-matrix.md, each fault combination that exposed the bug must still do so with at least
// one seed. The test tries far more seeds than the page did, because a cell may record a lucky run.
func TestFaultsStillExposeTheirBugs(t *testing.T) {
	level.Night(t)
	root, _ := filepath.Abs("../../..")
	page, err := platform.ReadText(filepath.Join(root, "docs/design/fault-matrix.md"))
	if err != nil {
		t.Fatal(err)
	}
	runner := mutants.Runner{Root: root, Dir: t.TempDir(), Timeout: mutants.CheckTimeout}
	for _, name := range []string{"one-vote-too-few", "vote-ignores-log", "term-decreases"} {
		at := slices.IndexFunc(mutants.All(), func(m mutants.Mutant) bool { return m.Name == name })
		row := regexp.MustCompile(`\n\| ` + name + ` \| \S+ \| (.*) \|`).FindSubmatch(page)
		if at < 0 || row == nil {
			t.Fatalf("%s is not a mutant, or has no row", name)
		}
		hunt, err := runner.Build(&mutants.All()[at], mutants.HuntPackage)
		if err != nil {
			t.Fatal(err)
		}
		for i, cell := range strings.Split(string(row[1]), " | ") {
			if cell == "-" {
				continue
			}
			o, err := hunt.Run(mutants.Check{Package: mutants.HuntPackage, Seeds: 2000, Faults: combinations[i], Expect: "violates"})
			if err != nil || !o.Killed() {
				t.Errorf("the faults %q no longer expose %s: %v\n%s", combinations[i], name, err, o.Output)
			}
		}
	}
}
