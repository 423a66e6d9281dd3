package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"balsa/raft/mutants"
	"balsa/raft/sim"
)

// check runs the checks on the reader's copy, and stops at the first one that fails.
func check(out io.Writer, f folder) error {
	p, err := f.progress()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "exercise")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	root, err := filepath.Abs(f.Root)
	if err != nil {
		return err
	}
	r := &mutants.Runner{Root: root, Dir: dir, Timeout: mutants.CheckTimeout}
	fmt.Fprintf(out, "Checking %s\n", f.Source())
	p.Solved = false
	programs := map[string]*mutants.Program{}
	for _, c := range f.checks() {
		if programs[c.Package] == nil {
			program, err := r.BuildWith(filepath.Join(root, f.Dir, "overlay.json"), "exercise", c.Package)
			if err != nil {
				_, messages, _ := strings.Cut(err.Error(), "\n")
				fmt.Fprintf(out, "Your copy does not compile:\n\n%s", messages)
				return errors.Join(errUnsolved, f.record(p))
			}
			programs[c.Package] = program
		}
		result, err := programs[c.Package].Run(c)
		if err != nil || !result.Passed {
			fmt.Fprintf(out, "✗ %s\n\n", describe(c))
			f.explain(out, c, result, err)
			return errors.Join(errUnsolved, f.record(p))
		}
		fmt.Fprintf(out, "✓ %s\n", describe(c))
	}
	p.Solved = true
	f.congratulate(out)
	return f.record(p)
}

// order is the order of the checks: those that explain more and take less time first.
var order = []mutants.Kind{mutants.Scenario, mutants.Simulator, mutants.Test, mutants.Script, mutants.ModelChecker}

// checks returns the checks of all mutants that break the same rule in the same file. So they
// also find a solution that replaces one bug with another. Some random runs are always included,
// because a server that refuses everything would pass many checks.
func (f folder) checks() []mutants.Check {
	related := []mutants.Mutant{{KilledBy: []mutants.Check{{Package: mutants.HuntPackage, Seeds: 50, Faults: "any"}}}}
	for _, m := range mutants.All() {
		if m.Rule == f.Rule && m.File == f.Mutant.File {
			related = append(related, m)
		}
	}
	checks := mutants.ChecksOf(related)
	slices.SortStableFunc(checks, func(a, b mutants.Check) int {
		return cmp.Compare(slices.Index(order, a.Kind()), slices.Index(order, b.Kind()))
	})
	return checks
}

// testName matches the name of a test, script or scope in a pattern such as
// "^TestScripts$/^figure-8$".
var testName = regexp.MustCompile(`[\w-]+\$?$`)

func describe(c mutants.Check) string {
	name := strings.TrimSuffix(testName.FindString(c.Run), "$")
	switch c.Kind() {
	case mutants.Scenario:
		return "the run in run.txt"
	case mutants.Simulator:
		if c.Faults == "any" {
			return fmt.Sprintf("%d random runs", c.Seeds)
		}
		return fmt.Sprintf("%d random runs with the faults %s", c.Seeds, strings.ReplaceAll(c.Faults, ",", ", "))
	case mutants.ModelChecker:
		return fmt.Sprintf("every possible run of a small cluster (%s)", name)
	case mutants.Script:
		return "the script raft/testdata/scripts/" + name
	}
	return "the test " + name
}

// violation is a violated guarantee, as the simulator and the model checker print it.
var violation = regexp.MustCompile(`(?:seed (\d+) )?violates ([A-Z][\w -]*?)(?: at tick \S+:|,|:) ?(.*)`)

// explain describes the failure of a check, and how to see more.
func (f folder) explain(out io.Writer, c mutants.Check, result mutants.Outcome, err error) {
	if err != nil {
		fmt.Fprintf(out, "This check has not finished (%v).\nDoes your copy contain an endless loop?\n", err)
		return
	}
	if c.Kind() != mutants.Scenario && f.Scenario() != "" {
		fmt.Fprint(out, "Your change repairs the run in run.txt, but it is not correct yet.\n\n")
	}
	overlay := "-overlay " + f.Dir + "/overlay.json" // with "=", PowerShell would split it at a dot
	if v := violation.FindStringSubmatch(result.Output); v != nil {
		fmt.Fprintf(out, "Your copy %s.\n  Rule: %s (%s)\n  Your copy: %s\n", sim.Consequence(v[2]), mutants.Requirement(v[2]), v[2], v[3])
		simulate, scenario := "  go run "+overlay+" ./cmd/balsa sim", f.Dir+"/run.txt"
		if c.Kind() == mutants.Simulator {
			scenario = f.Dir + "/short.txt"
			seed := "--seed " + v[1]
			if c.Faults != "any" {
				seed += " --faults " + c.Faults
			}
			fmt.Fprintf(out, "\nTo shorten the run:\n%s %s --shrink --record %s\n", simulate, seed, scenario)
		}
		if c.Kind() != mutants.ModelChecker {
			fmt.Fprintf(out, "\nTo see the run:\n%s --trace --scenario %s\n", simulate, scenario)
		}
	} else {
		fmt.Fprintf(out, "%s\n", testMessages(result.Output))
	}
	if c.Run != "" {
		fmt.Fprintf(out, "\nTo repeat this check:\n  go test %s ./%s -run '%s'\n", overlay, c.Package, c.Run)
	}
	fmt.Fprintf(out, "\nTo get a hint:\n  balsa exercise hint %s\n", f.Rule)
}

// testMessages returns the messages of failed tests, without the names of those that passed.
func testMessages(output string) string {
	var lines []string
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "    ") && !strings.HasPrefix(strings.TrimSpace(line), "---") {
			lines = append(lines, strings.TrimRight(line[2:], "\n"))
		}
	}
	const most = 30
	if len(lines) > most {
		lines = append(lines[:most], "  ...")
	}
	if len(lines) == 0 {
		return output // a panic
	}
	return strings.Join(lines, "\n")
}

func (f folder) congratulate(out io.Writer) {
	fmt.Fprintf(out, "\nSolved!\n\nCompare your solution with the original, and read its comments:\n  git diff --no-index %s %s\n", f.Source(), f.Mutant.File)
	i := slices.IndexFunc(exercises, func(e exercise) bool { return e.Rule == f.Rule })
	if i+1 < len(exercises) {
		fmt.Fprintf(out, "\nNext exercise:\n  balsa exercise start %s\n", exercises[i+1].Rule)
	}
}
