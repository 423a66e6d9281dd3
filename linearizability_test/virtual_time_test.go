package linearizability_test

import (
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"balsa/linearizability_test/internal/simulation"
)

// Whole nodes run in this process, on disks in memory. Their time is virtual, so a scenario can hit a window of a
// millisecond on any machine.
func TestGuaranteesHoldInVirtualTime(t *testing.T) {
	var mu sync.Mutex
	answers := map[string]int{}
	t.Cleanup(func() {
		if !t.Failed() && len(answers) > 0 {
			t.Logf("in all scenarios:\n%s", describeAnswers(answers))
		}
	})
	for _, scenario := range simulation.Scenarios {
		t.Run(scenario.Name, func(t *testing.T) {
			t.Parallel()
			o := scenario.Run(t, seed())
			if len(o.Failures) > 0 {
				failureOf(o).report(t)
				return
			}
			t.Logf("%s (rounds: %d)\n%s", scenario.Shows, scenario.Rounds, o.Seen.Summary())
			mu.Lock()
			defer mu.Unlock()
			for route, n := range o.Answers {
				answers[route] += n
			}
		})
	}
}

// The scenarios find what they were written for. These runs search for other situations: their seeds choose the
// size of the cluster, the faults, and the events at which the faults strike. The order of goroutines differs
// from run to run, so only the longer runs in internal/simulation demand that certain things happen.
func TestRandomFaultsInVirtualTime(t *testing.T) {
	var seen simulation.Coverage
	gcPercent := debug.SetGCPercent(400) // the runs have small heaps, and allocate much
	t.Cleanup(func() {
		debug.SetGCPercent(gcPercent)
		t.Log(seen.Summary())
	})
	first := seed()
	for i := range uint64(randomRuns) {
		t.Run(fmt.Sprint("seed ", first+i), func(run *testing.T) {
			if run.Parallel(); t.Failed() {
				run.Skip("another seed has failed")
			}
			o := simulation.RandomFaults(run, first+i, simulation.Bugs{})
			if seen.Add(o.Seen); len(o.Failures) > 0 {
				failureOf(o).report(run)
			} else {
				run.Log(o.Verdict)
			}
		})
	}
}

const randomRuns = 36

// maxFailures limits the log of a failed scenario. Later failures are usually consequences of the first.
const maxFailures = 3

func failureOf(o simulation.Outcome) failure {
	summary := strings.Join(o.Failures[:min(len(o.Failures), maxFailures)], "\n")
	return failure{summary: summary, history: o.History, verdict: o.Verdict, logs: map[string]string{"nodes.log": strings.Join(o.Log, "\n")}}
}
