package linearizability_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"balsa/raft/platform"
	"balsa/raft/sim"
)

// The simulator checks Raft's invariants after every step. It therefore finds bugs in package raft that only a
// long series of coincidences would show to a client.
func TestRaftKeepsItsInvariants(t *testing.T) {
	t.Parallel()
	const runs = 120 // cmd/balsa-mutants/matrix shows what the first 40 find
	first := seed()
	for i := range uint64(runs) {
		if _, err := sim.Run(sim.Options{Seed: first + i}); err != nil {
			t.Fatal(err)
		}
	}
	// Random runs seldom reach situations such as the paper's Figure 8, so replay the recorded ones, too.
	recorded, _ := filepath.Glob("../raft/mutants/runs/*") // the pattern is valid
	recorded = slices.DeleteFunc(recorded, platform.IsStray)
	if len(recorded) == 0 {
		t.Fatal("there are no recorded runs")
	}
	for _, path := range recorded {
		if err := replay(path); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	t.Logf("%d random runs of the simulator, from seed %d, and %d recorded ones", runs, first, len(recorded))
}

func replay(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	scenario, err := sim.ParseScenario(text)
	if err == nil {
		_, err = sim.Replay(scenario, nil)
	}
	return err
}
