package linearizability_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// waitForOverview waits until the overview of each node satisfies want. The goal describes the
// wanted state in the error message. It returns the last overview.
func waitForOverview(t *testing.T, goal string, want func(wire.Overview) bool, nodes ...*process) (o wire.Overview) {
	t.Helper()
	for _, p := range nodes {
		testcluster.Eventually(t, fmt.Sprintf("n%d reports %s", p.ID, goal), func(ctx context.Context) (err error) {
			if o, err = p.client.View(ctx); err != nil || !want(o) {
				return fmt.Errorf("it reports %s %s (%v)", o.Heading, o.Text, err)
			}
			return nil
		})
	}
	return o
}

// reports returns a condition for waitForOverview: the heading, and a part of its reason.
func reports(heading, reason string) (goal string, want func(wire.Overview) bool) {
	return fmt.Sprintf("%q, %q", heading, reason), func(o wire.Overview) bool {
		return o.Heading == heading && strings.Contains(o.Text, reason)
	}
}

// follow runs the command of an advice in a shell, and returns its output.
func follow(t *testing.T, o wire.Overview, title string) string {
	t.Helper()
	i := slices.IndexFunc(o.Advice, func(a wire.Advice) bool { return a.Title == title })
	if i < 0 {
		t.Fatalf("no advice %q in %+v", title, o.Advice)
	}
	command := exec.CommandContext(t.Context(), "sh", "-c", o.Advice[i].Command)
	command.Env = append(append(os.Environ(), securityEnvironment()...), "PATH="+filepath.Dir(testcluster.Program(t))+":"+os.Getenv("PATH"))
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", o.Advice[i].Command, err, out)
	}
	return string(out)
}

// A learner catches up over a slow link, and then a voter is cut off. All nodes describe that
// correctly. The node that is cut off cannot know that the others work, so it advises to ask them.
func TestOverviewWithBadLinks(t *testing.T) {
	level.Alone(t)
	c := prepareCluster(t, 4, "--stabilization-time", "1s")
	behindProxies(c)
	c.bootstrap(3)
	var writers sync.WaitGroup
	for w := range 30 {
		writers.Go(func() {
			for i := range 100 {
				if _, err := c.nodes[w%3].client.Put(t.Context(), fmt.Appendf(nil, "%d/%d", w, i), bytes.Repeat([]byte("v"), 1000)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	learner := c.nodes[3]
	c.links.(*proxies).limitBandwidth(1, learner)
	learner.start()
	const healthy = "Writes work. The cluster tolerates one failure."
	goal, want := reports(healthy, "Node 4 is catching up and does not vote yet: ")
	waitForOverview(t, goal, want, c.nodes...)
	c.links.heal()
	goal, want = reports(healthy, "All three voters are up to date.")
	waitForOverview(t, goal, func(o wire.Overview) bool { return want(o) && o.Members[3].Condition == "up to date" }, c.nodes...)

	c.split(c.nodes[:1], c.nodes[1:])
	goal, want = reports("Writes work. If another voter fails, they stop.", "Node 1 has been unreachable for ")
	waitForOverview(t, goal, want, c.nodes[1:]...)
	goal, want = reports("Writes through node 1 fail: it cannot reach node 2, node 3 or node 4.", "The cluster may work without it.")
	o := waitForOverview(t, goal, want, c.nodes[0])
	if out := follow(t, o, "Ask node 2, node 3 or node 4"); !strings.HasPrefix(out, "Writes work.") {
		t.Errorf("the others report:\n%s", out)
	}
}

// A new leader needs a follower that is far behind on a slow link. The two are in contact, but commit nothing.
func TestOverviewNeedsReadyLeader(t *testing.T) {
	level.Alone(t)
	c := prepareCluster(t, 3, "--election-timeout", "2s")
	behindProxies(c)
	c.bootstrap(3)
	leader := c.waitForLeader()
	slow, dead := c.others(leader)[0], c.others(leader)[1]
	slow.kill()
	value := make([]byte, 20_000)
	for i := range 900 { // too few entries to count as catching up, but minutes of data
		_, _ = rand.Read(value)
		if _, err := leader.client.Put(t.Context(), fmt.Append(nil, i), value); err != nil {
			t.Fatal(err)
		}
	}
	dead.kill()
	leader.kill()
	c.links.(*proxies).limitBandwidth(1, slow)
	leader.start()
	slow.start()
	heading := fmt.Sprintf("Writes fail: node %d, the leader, is not ready.", leader.ID)
	waitForOverview(t, heading, func(o wire.Overview) bool {
		if strings.HasPrefix(o.Heading, "Writes work") {
			t.Errorf("node %d reports: %s", o.NodeID, o.Heading)
		}
		return o.Heading == heading
	}, leader, slow)
	c.links.heal()
	goal, want := reports("Writes work. If another voter fails, they stop.", "")
	waitForOverview(t, goal, want, leader, slow)
}

// The reports from before a transfer show the new leader as a follower, as if there were an election.
func TestOverviewIsCurrentAfterTransfer(t *testing.T) {
	level.Alone(t)
	c := prepareCluster(t, 3, "--election-timeout", "2s")
	c.bootstrap(3)
	old := c.waitForLeader()
	goal, want := reports("Writes work. The cluster tolerates one failure.", "")
	waitForOverview(t, goal, want, old)
	if _, err := old.client.TransferLeadership(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if o, err := old.client.View(t.Context()); err != nil || !strings.HasPrefix(o.Heading, "Writes work") {
		t.Errorf("%s (%v)", o.Heading, err)
	}
}

// The disk of the leader stalls, so another voter takes over. The advice is to replace the node
// with the broken disk.
func TestOverviewNamesStalledDisk(t *testing.T) {
	level.Alone(t)
	c := startClusterOnDisks(t, 3)
	leader := c.waitForLeader()
	leader.tellDisk(diskStallsSyncs)
	others := c.others(leader)
	if _, err := others[0].client.Put(t.Context(), []byte("key"), []byte("value")); err != nil {
		t.Error(err)
	}
	goal, want := reports("Writes work. If another voter fails, they stop.", fmt.Sprintf("The disk of node %d has not completed a write for ", leader.ID))
	waitForOverview(t, goal, want, leader)
	o := waitForOverview(t, goal, want, others...)
	if !slices.ContainsFunc(o.Events, func(e wire.Event) bool {
		return e.Text == fmt.Sprintf("Node %d gives up leadership, because its disk is slower than the others.", leader.ID)
	}) {
		t.Errorf("no event names the disk: %+v", o.Events)
	}
	follow(t, o, fmt.Sprintf("Remove node %d, if its disk is broken", leader.ID))
	goal, want = reports("Writes work. If one of the two voters fails, they stop.", "Both voters are up to date.")
	waitForOverview(t, goal, want, others...)
}

// A follower restarts behind a firewall that blocks its packets to the other follower. It catches up, but
// the two could not elect a leader.
func TestStatusDoesNotApproveRestartWhileFollowersAreCutOff(t *testing.T) {
	level.Night(t)
	c := prepareCluster(t, 3)
	behindProxies(c)
	c.bootstrap(3)
	leader := c.waitForLeader()
	followers := c.others(leader)
	statusWait := func(limit string) ([]byte, error) {
		command := exec.CommandContext(t.Context(), testcluster.Program(t), "status", "--endpoints", leader.API, "--wait", limit)
		command.Env = append(os.Environ(), securityEnvironment()...)
		return command.CombinedOutput()
	}
	followers[0].kill()
	c.links.cut(followers[0], followers[1])
	followers[0].start()
	if out, err := statusWait("12s"); err == nil {
		t.Errorf("behind the firewall:\n%s", out)
	}
	waitForOverview(t, "a warning", func(o wire.Overview) bool {
		return o.Severity == wire.SeverityAttention && o.FailuresTolerated == 0
	}, leader)
	c.links.heal()
	if out, err := statusWait("1m"); err != nil {
		t.Errorf("without the firewall: %v\n%s", err, out)
	}
}
