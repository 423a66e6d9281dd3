package sim

import (
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// Both modes of the tail marker survive power failures and disks that lose entries. Only a lazy
// marker ever goes back.
func TestBothModesOfTailMarker(t *testing.T) {
	level.CI(t)
	for _, mode := range []string{"strict", "lazy"} {
		kinds, err := ParseKinds("crash,power-failure,lost-writes,partition")
		if err != nil {
			t.Fatal(err)
		}
		kinds[lazyMarkerKind] = mode == "lazy"
		var trace strings.Builder
		losses := 0
		for seed := range uint64(6) {
			result, err := Run(Options{Seed: seed + 1, Nodes: 3, Ticks: 600, Kinds: kinds, Trace: &trace})
			if err != nil {
				t.Fatalf("%s: %v", mode, err)
			}
			losses += result.Statistics.LogLoss.Detected
		}
		if back := strings.Count(trace.String(), "lazy tail marker goes back"); losses == 0 || (back > 0) != (mode == "lazy") {
			t.Errorf("%s: %d losses were detected, and a marker went back %d times", mode, losses, back)
		}
	}
}
