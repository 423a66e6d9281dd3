package e2e

import (
	"fmt"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
)

// The dashboard of a node that lost the majority must not need the others.
func TestDashboardShowsOutageInBrowser(t *testing.T) {
	level.Night(t)
	t.Parallel()
	nodes := startCluster(t)
	leader, others := splitByLeader(t, nodes)
	last := others[0]
	page := browser.Open(t, "http://"+last.api+"/ui/")
	heading := func(want string) {
		t.Helper()
		page.WaitFor(fmt.Sprintf("document.getElementById('heading').textContent === %q", want))
	}
	heading(allHealthy)
	page.WaitFor("[...document.querySelectorAll('#diagram .disc')].map(disc => disc.textContent).join() === '1,2,3'")
	page.Screenshot("healthy")
	leader.kill()
	heading(oneMoreIsFatal)
	others[1].kill()
	heading(noMajority)
	if n := browser.Evaluate[int](page, "document.querySelectorAll('#advice li').length"); n == 0 {
		t.Error("the page gives no advice")
	}
	for _, width := range []int64{390, 768, 1280} {
		for _, dark := range []bool{false, true} {
			page.Show(width, dark)
			page.WaitFor("document.documentElement.scrollWidth <= innerWidth")
			page.Screenshot(fmt.Sprintf("dashboard-%d-%v", width, dark))
		}
	}
	// The events outlast the outage, whichever node wins the election.
	leader.restart(t)
	others[1].restart(t)
	heading(allHealthy)
	for _, event := range []string{
		fmt.Sprintf("Node %d stopped responding.", leader.id), fmt.Sprintf("Node %d responded again.", leader.id),
		fmt.Sprintf("Node %d stopped responding.", others[1].id), "s without a leader.",
	} {
		page.WaitFor(fmt.Sprintf("document.getElementById('events').textContent.includes(%q)", event))
	}
	page.Screenshot("recovered")
	last.kill()
	page.WaitFor("document.getElementById('heading').textContent.endsWith('does not answer.')")
}
