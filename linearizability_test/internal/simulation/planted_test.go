package simulation_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"balsa/linearizability_test/internal/simulation"
	"balsa/linearizability_test/level"
)

// otherClients matches what watches and sessions report if a server has lost a command.
const otherClients = "the watch|answers its retry|no fault explains|before the end of its session"

// planted maps bugs to patterns that the output of a failed run must match.
var planted = map[string]struct {
	bugs     simulation.Bugs
	expected string
}{
	"a log that is acknowledged before it is synced": {
		simulation.Bugs{DisksIgnoreSync: true},
		// Any of these checks may detect it. The core does when a leader contradicts
		// committed entries. If the tail markers have survived, servers know that their
		// logs have lost entries, and no server without them becomes leader. Then no
		// acknowledged write is lost, but the cluster has no leader, which would delete expired keys.
		"has lost an acknowledged write|not linearizable|another server has applied|does not start|broken invariant|both lead in term|there is no leader|could not count to|after the end of its lifetime|forgotten its vote|" + otherClients,
	},
	"reads without confirmation": {simulation.Bugs{StaleReads: true}, "not linearizable"},
	"a state machine that mixes up commands": {
		simulation.Bugs{WrongCommandAt: 2},
		// If it loses the command that opens a session, the next write in it fails.
		"have different states|not linearizable|could not count to|session expired or unknown|" +
			"too early|after the end of its lifetime|" + otherClients,
	},
	"retries with a new serial number": {simulation.Bugs{Renumbers: true}, "could not count to"},
	"transactions without comparisons": {simulation.Bugs{ComparesNothing: true}, "the transactions: not linearizable"},
	"two clocks in each server":        {simulation.Bugs{MoreClocks: 1}, "expired at least .* too early"},
}

const plantedVariable = "BALSA_TEST_PLANTED"

// A check that never fails proves nothing. Each planted bug must be detected in one of
// the first 30 runs, for an expected reason. The runs are in a separate process,
// because an invariant check of the core may end it.
func TestSimulationFindsPlantedBugs(t *testing.T) {
	level.Night(t)
	for name, bug := range planted {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command := exec.Command(os.Args[0], "-test.run=^TestWithPlantedBug$")
			command.Env = append(os.Environ(), plantedVariable+"="+name)
			out, err := command.CombinedOutput()
			reason := regexp.MustCompile(".*(" + bug.expected + ").*").Find(out)
			if err == nil || reason == nil {
				t.Fatalf("the bug was not detected, or for an unexpected reason: %v\n%s", err, out)
			}
			t.Logf("detected: %s", reason)
		})
	}
}

// TestWithPlantedBug is run by TestSimulationFindsPlantedBugs in a separate process.
func TestWithPlantedBug(t *testing.T) {
	bug, ok := planted[os.Getenv(plantedVariable)]
	if !ok {
		t.Skip("part of TestSimulationFindsPlantedBugs")
	}
	for seed := range uint64(30) {
		if o := simulation.RandomFaults(t, seed+1, bug.bugs); len(o.Failures) > 0 {
			t.Fatalf("seed %d:\n%s", seed+1, strings.Join(o.Failures, "\n"))
		}
	}
}
