package probe_test

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"testing"

	"balsa/raft/mutants"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
)

// instrumented skips a test unless the core is instrumented. Package instrument runs the
// tests of this package with such a core.
func instrumented(t *testing.T) {
	t.Helper()
	if len(probe.Mutants()) == 0 {
		t.Skip("needs the instrumented core: TestInstrumentedCore in cmd/internal/lab/instrument runs it")
	}
	t.Cleanup(func() { probe.Enable("") })
}

func TestBuildContainsAllMutants(t *testing.T) {
	instrumented(t)
	for _, m := range mutants.All() {
		if directory := path.Dir(m.File); (directory == "raft" || directory == "raft/sim") != probe.Enable(m.Name) {
			t.Errorf("mutant %s of %s: Enable returns %v", m.Name, m.File, probe.Enable(m.Name))
		}
	}
}

// The simulator must find the same violations as when a mutant is built separately.
func TestEnabledMutantsAreDetected(t *testing.T) {
	instrumented(t)
	for _, name := range []string{
		"vote-sent-before-durable", "no-heartbeats", "truncation-not-written", "match-index-decreases",
		"read-index-is-last-applied", "joint-configuration-never-left", "retry-executed-again",
	} {
		i := slices.IndexFunc(mutants.All(), func(m mutants.Mutant) bool { return m.Name == name })
		checks := mutants.All()[i].KilledBy
		check := checks[slices.IndexFunc(checks, func(c mutants.Check) bool { return c.Seeds > 0 })]
		probe.Enable(name)
		if found := hunt(check.Seeds); !regexp.MustCompile(check.Expect).MatchString(found) {
			t.Errorf("%s: %s, want %s", name, found, check.Expect)
		}
	}
}

// hunt simulates seeds until one violates a property.
func hunt(seeds int) string {
	for seed := range seeds {
		_, err := sim.Run(sim.Options{Seed: uint64(seed + 1)})
		if v := new(sim.Violation); errors.As(err, &v) {
			return fmt.Sprintf("violates %s at %s", v.Rule, v.At)
		}
	}
	return "no violation"
}

// The simulator can repeat a run of a student's server only if its loops over maps have a fixed order.
func TestMapsAreVisitedInOrder(t *testing.T) {
	visited := ""
	for _, letter := range probe.Sorted(map[int]string{4: "d", 2: "b", 5: "e", 1: "a", 3: "c"}) {
		visited += letter
	}
	if visited != "abcde" {
		t.Errorf("the order is %s", visited)
	}
}
