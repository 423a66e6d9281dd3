package mutants

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"balsa/raft/platform"
)

// Mutant is a deliberate bug: a replacement for a few lines of one file.
type Mutant struct {
	// Name is unique and describes the bug.
	Name string
	// Rule is the rule in docs/design/rules.md that the bug breaks.
	Rule string
	// Source is where the bug was found or described before, if anywhere.
	Source string
	// File is the path of the file to change, relative to the module root. Old must occur
	// in it exactly once and is replaced by New.
	File, Old, New string
	// Also is a second change in the same file, if the bug needs one.
	Also *Edit
	// Why is a sentence that describes the bug and its consequence.
	Why string
	// lab is where the lab shows the consequence, as RUN/STEP, if it can. The run is a
	// script of package raft or, if the name contains a dot, a scenario in the folder runs.
	lab string
	// KilledBy lists the checks that detect the bug. Each one must fail.
	KilledBy []Check
}

// Edit replaces a text that occurs exactly once in a file.
type Edit struct{ Old, New string }

// Check is a program that succeeds on the real code and fails on the mutant: the
// tests of a package, or the command hunt.
type Check struct {
	// Package is the path of the package, relative to the module root. Run selects tests
	// like the flag -run of "go test"; it is empty for the command hunt.
	Package, Run string
	// Scenario is the path of a scenario that the simulator replays, relative to the module
	// root. It is empty for the other kinds of checks.
	Scenario string
	// The simulator must find a violation in one of the seeds 1 to Seeds. Faults selects
	// the kinds of faults that it injects, as the flag -faults of the command hunt does.
	Seeds  int
	Faults string
	// Consequences makes the simulator ignore violations that no client can observe, such
	// as a vote that is sent too early, so that it must find their consequences.
	Consequences bool
	// Expect is a regular expression that the output of the failing check must match.
	// Otherwise the check has failed for another reason than the bug.
	Expect string
	// properties are the properties of which one must be violated, separated by "|".
	properties string
}

// Kind is a kind of check.
type Kind string

// The kinds of checks, the most convincing first.
const (
	// Scenario: a short run, moved by hand, violates a property.
	Scenario Kind = "scenario"
	// Simulator: the simulator finds a violation in a whole cluster.
	Simulator Kind = "simulator"
	// ModelChecker: one of all executions of a small cluster violates a property, and
	// the simulator confirms it.
	ModelChecker Kind = "model checker"
	// Test: a Go test fails.
	Test Kind = "test"
	// Script: the trace of a script in raft/testdata/scripts differs from the recorded one.
	Script Kind = "script"
)

// HuntPackage is the path of the command hunt, relative to the module root.
const HuntPackage = "cmd/balsa-mutants/hunt"

// Prefixes of the test names that run one script, or one scope of the model checker.
const (
	scripts = "^TestScripts$/"
	scopes  = "^TestScope$/"
)

// KilledByKind reports whether one of the mutant's checks is of the given kind.
func (m Mutant) KilledByKind(kind Kind) bool {
	return slices.ContainsFunc(m.KilledBy, func(c Check) bool { return c.Kind() == kind })
}

// Kind returns the kind of the check.
func (c Check) Kind() Kind {
	switch {
	case c.Scenario != "":
		return Scenario
	case c.Package == HuntPackage:
		return Simulator
	case strings.HasPrefix(c.Run, scopes):
		return ModelChecker
	case strings.HasPrefix(c.Run, scripts):
		return Script
	}
	return Test
}

// command returns the command line that runs the check on the real code.
func (c Check) command() string {
	if c.Package == HuntPackage {
		return "go run ./" + c.Package + " " + strings.Join(c.arguments(), " ")
	}
	command := "go test ./" + c.Package + " -run '" + c.Run + "'"
	if c.Kind() == ModelChecker {
		command += " " + thorough
	}
	return command
}

// arguments returns the arguments of the program that [Runner.Build] builds.
func (c Check) arguments() []string {
	if c.Kind() == Scenario {
		return []string{"-scenario=" + c.Scenario}
	}
	if c.Kind() == Simulator {
		arguments := []string{fmt.Sprintf("-seeds=%d", c.Seeds), "-faults=" + c.Faults}
		if c.Consequences {
			arguments = append(arguments, "-consequences")
		}
		return arguments
	}
	arguments := []string{"-test.run=" + c.Run, "-test.v"}
	if c.Kind() == ModelChecker {
		arguments = append(arguments, thorough)
	}
	return arguments
}

// thorough makes the model checker include scopes that take up to half a minute.
const thorough = "-effort=thorough"

// simulated returns a check: with these kinds of faults, the simulator must find a
// violation of one of the expected properties within the given number of seeds.
func simulated(expect string, seeds int, faults string) []Check {
	return []Check{{Package: HuntPackage, Seeds: seeds, Faults: faults, Expect: "violates (" + expect + ") at", properties: expect}}
}

// replayed returns a check: the scenario in the folder runs must violate one of the expected
// properties.
func replayed(scenario, expect string) []Check {
	return []Check{{Package: HuntPackage, Scenario: "raft/mutants/runs/" + scenario, Expect: "violates (" + expect + ") at", properties: expect}}
}

// safety lists the properties of Figure 3 by their names in the simulator.
const safety = "Election Safety|Leader Append-Only|Log Matching|Leader Completeness|State Machine Safety"

// consequence is like simulated, with [Check.Consequences] set.
func consequence(expect string, seeds int, faults string) []Check {
	c := simulated(expect, seeds, faults)
	c[0].Consequences = true
	return c
}

// explored returns a check: within the given scope, the model checker must find an
// execution that violates one of the expected properties. The simulator must confirm the
// violation, unless it cannot replay the execution.
func explored(scope, expect string) []Check {
	return []Check{{Package: "raft/internal/modelcheck", Run: scopes + "^" + scope + "$",
		Expect: "violates (" + expect + "), (and in|which cannot be replayed in) the simulator", properties: expect}}
}

// and combines checks, all of which must detect the mutant.
func and(checks ...[]Check) []Check { return slices.Concat(checks...) }

// tested returns a check: the test must fail with the expected message.
func tested(pkg, test, expect string) []Check {
	return []Check{{Package: pkg, Run: "^" + test + "$", Expect: expect}}
}

// scripted returns a check: the trace of a script of package raft must change.
func scripted(script, expect string) []Check {
	return []Check{{Package: "raft", Run: scripts + "^" + script + "$", Expect: expect}}
}

// All returns all mutants, ordered by topic.
func All() []Mutant {
	return slices.Concat(electionMutants, durabilityMutants, logLossMutants, logMutants, commitMutants, readMutants, snapshotMutants, memberMutants, sessionMutants, hostMutants)
}

// ChecksOf returns the checks that kill the mutants, for code that must pass them. Checks
// that differ only in the number of seeds are merged. They ignore no violation, because
// there must not be any.
func ChecksOf(list []Mutant) []Check {
	var checks []Check
	for _, m := range list {
		for _, c := range m.KilledBy {
			c.Expect, c.properties, c.Consequences = "", "", false
			i := slices.IndexFunc(checks, func(other Check) bool {
				other.Seeds = c.Seeds
				return other == c
			})
			if i < 0 {
				checks = append(checks, c)
			} else {
				checks[i].Seeds = max(checks[i].Seeds, c.Seeds)
			}
		}
	}
	return checks
}

// Apply returns the content of the mutant's file with the bug in it. The parameter root
// is the directory of the module.
func (m Mutant) Apply(root string) ([]byte, error) {
	text, err := platform.ReadText(filepath.Join(root, filepath.FromSlash(m.File)))
	if err != nil {
		return nil, fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	edits := []Edit{{m.Old, m.New}}
	if m.Also != nil {
		edits = append(edits, *m.Also)
	}
	changed := string(text)
	for _, e := range edits {
		if n := strings.Count(changed, e.Old); n != 1 {
			return nil, fmt.Errorf("mutant %s: %q occurs %d times in %s, want once; "+
				"the code has changed, so update the mutant", m.Name, e.Old, n, m.File)
		}
		changed = strings.Replace(changed, e.Old, e.New, 1)
	}
	return []byte(changed), nil
}

// validate returns an error if the mutant is incomplete or inconsistent.
func (m Mutant) validate() error {
	switch {
	case m.Name == "" || m.Rule == "" || m.File == "" || m.Old == "" || m.Why == "":
		return fmt.Errorf("mutant %q: Name, Rule, File, Old and Why are required", m.Name)
	case m.Old == m.New:
		return fmt.Errorf("mutant %s changes nothing", m.Name)
	case len(m.KilledBy) == 0:
		return fmt.Errorf("mutant %s has no check", m.Name)
	}
	for _, c := range m.KilledBy {
		if _, err := regexp.Compile(c.Expect); err != nil {
			return fmt.Errorf("mutant %s: %w", m.Name, err)
		}
		for name := range strings.SplitSeq(c.properties, "|") {
			if name != "" && Requirement(name) == "" {
				return fmt.Errorf("mutant %s expects a violation of %q, which is not a property in simulator_checks.go", m.Name, name)
			}
		}
	}
	return nil
}
