package sim

import (
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// Some clocks run ten times as fast as others, and leaders fail soon after their
// election. A follower with a fast clock quickly elects another leader, while a deposed
// leader with a slow clock believes for a long time that it still leads. It must not
// answer reads.
func TestClocksMayRunAtAnySpeed(t *testing.T) {
	seeds := uint64(level.Pick(3, 10, 80))
	var total Statistics
	for seed := uint64(1); seed <= seeds; seed++ {
		result, err := Run(Options{
			Seed: seed, Nodes: 3, Ticks: 600,
			core:     &raft.Config{ElectionTicks: 10, HeartbeatTicks: 2},
			Faults:   &Faults{maxDelay: oneTick / 4, slowestClock: 0.3, fastestClock: 3, leaderFailure: 0.5, downTicks: 10},
			Workload: &Workload{Clients: 4, Keys: 2, Reads: 0.7, ThinkTicks: 2},
		})
		if err != nil {
			t.Fatalf("after %d seeds: %v", seed, err)
		}
		total.Add(result.Statistics)
	}
	if total.Operations[Get][Done] == 0 || total.Operations[Put][Done] == 0 || total.Leaders < int(2*seeds) {
		t.Errorf("the runs tested too little: %s", total)
	}
	t.Log(total)
}
