package linearizability_test

import (
	"strings"
	"sync"
	"testing"

	"balsa/linearizability_test/internal/simulation"
)

// Whole nodes run in this process, on disks in memory. Their time is virtual, so a scenario can hit a window of a
// millisecond on any machine.
//
// Faults 12 and 40.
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
			if len(o.Violations) > 0 {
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

// maxViolations limits the log of a failed scenario. Later violations are usually consequences of the first.
const maxViolations = 3

func failureOf(o simulation.Outcome) failure {
	summary := strings.Join(o.Violations[:min(len(o.Violations), maxViolations)], "\n")
	return failure{summary, o.History, o.Verdict, map[string]string{"nodes.log": strings.Join(o.Log, "\n")}}
}
