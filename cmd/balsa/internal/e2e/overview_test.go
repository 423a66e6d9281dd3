package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// overview returns the overview that the node has made.
func (n *node) overview(ctx context.Context) (wire.Overview, error) {
	var o wire.Overview
	code, err := getJSON(ctx, "http://"+n.api+"/api/view", &o)
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("status %d", code)
	}
	return o, err
}

// The headings of the overviews in these tests.
const (
	allHealthy     = "Writes work. The cluster tolerates one failure."
	oneMoreIsFatal = "Writes work. If another voter fails, they stop."
	noMajority     = "Writes fail: two of three voters are unreachable."
	singleVoter    = "Writes work. No failure is tolerated."
)

// waitForHeading waits until the overview of each node has the heading.
func waitForHeading(t *testing.T, heading string, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		testcluster.Eventually(t, fmt.Sprintf("node %d reports %q", n.id, heading), func(ctx context.Context) error {
			o, err := n.overview(ctx)
			if err == nil && o.Heading != heading {
				err = fmt.Errorf("it reports %q: %s", o.Heading, o.Text)
			}
			return err
		})
	}
}

// followInit runs the command in the text of the advice to recover or restore a cluster.
func followInit(t *testing.T, a wire.Advice) {
	t.Helper()
	follow(t, wire.Advice{Command: regexp.MustCompile(`balsa init \d --endpoints [\d.]+:\d+`).FindString(a.Text)})
}

// advice waits until the node gives the advice with this title.
func (n *node) advice(t *testing.T, title string) (found wire.Advice) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("node %d advises %q", n.id, title), func(ctx context.Context) error {
		o, err := n.overview(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(o.Advice, func(a wire.Advice) bool { return a.Title == title })
		if i < 0 {
			return fmt.Errorf("its advice is %+v", o.Advice)
		}
		found = o.Advice[i]
		return nil
	})
	return found
}

// follow runs the command of an advice in a shell, as an operator would who copies it.
func follow(t *testing.T, a wire.Advice) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", a.Command).CombinedOutput(); err != nil {
		t.Fatalf("%s\n%s: %v\n%s", a.Title, a.Command, err, out)
	}
}

var seedFlag = regexp.MustCompile(`--seed-gossip-addrs (\S+?)\.?( |$)`)

// startAdvised starts a new node with the seeds that the text of an advice contains.
func startAdvised(t *testing.T, id int, a wire.Advice) *node {
	t.Helper()
	seeds := seedFlag.FindStringSubmatch(a.Text)
	if seeds == nil {
		t.Fatalf("no --seed-gossip-addrs in %q", a.Text)
	}
	return startNode(t, id, filepath.Join(t.TempDir(), fmt.Sprintf("n%d", id)), "--stabilization-time", "1s", "--seed-gossip-addrs", seeds[1])
}

// One node after another fails. Each node that is left describes the cluster correctly, even a
// learner, and following its advice repairs the cluster.
func TestAdviceRepairsCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t, "--stabilization-time", "1s")
	spare := startNode(t, 4, filepath.Join(t.TempDir(), "n4"), "--stabilization-time", "1s", "--seed-gossip-addrs", nodes[0].gossip)
	spare.ready(t)
	waitForHeading(t, allHealthy, append(nodes, spare)...)

	// The leader fails, and the learner takes its place.
	leader, rest := splitByLeader(t, nodes)
	leader.kill()
	waitForHeading(t, oneMoreIsFatal, rest[0], rest[1], spare)
	for _, n := range append(rest, spare) {
		remove := n.advice(t, fmt.Sprintf("Remove node %d, if it is permanently lost", leader.id))
		if remove.Text != "Node 4 then becomes a voter in its place." {
			t.Errorf("node %d advises %q", n.id, remove.Text)
		}
		if n == spare {
			follow(t, remove)
		}
	}
	waitForHeading(t, allHealthy, rest[0], rest[1], spare)

	// Without a majority, one of the dead nodes is enough.
	rest[0].kill()
	rest[1].kill()
	waitForHeading(t, noMajority, spare)
	first, second := min(rest[0].id, rest[1].id), max(rest[0].id, rest[1].id)
	spare.advice(t, fmt.Sprintf("Start node %d or node %d. One is enough", first, second))
	rest[0].restart(t)
	waitForHeading(t, oneMoreIsFatal, rest[0], spare)
	put(t, clientOf(t, spare), "key", "value")
	wantValue(t, clientOf(t, spare), "key", "value")

	// If both are lost, the last node becomes a new cluster.
	rest[0].kill()
	last := spare.advice(t, fmt.Sprintf("Last resort, if node %d and node %d are permanently lost", first, second))
	if !strings.Contains(last.Text, "First stop node 4. The command cannot be undone, so copy the data directory. After the command, start node 4 again.") {
		t.Errorf("the last resort is %q", last.Text)
	}
	spare.signal(syscall.SIGTERM)
	spare.exitCode()
	follow(t, last)
	spare.restart(t)
	followInit(t, last)
	waitForHeading(t, singleVoter, spare)
	more := spare.advice(t, "Start two more nodes")
	started := []*node{startAdvised(t, 5, more), startAdvised(t, 6, more)}
	waitForHeading(t, allHealthy, append(started, spare)...)
	wantValue(t, clientOf(t, started[0]), "key", "value")
}

// Node 1 of the quick start loses its data, so it creates a new cluster when it starts. Its advice
// must not endanger the data of the other nodes, and leads it back to them.
func TestAdviceReturnsNodeFromNewCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	put(t, clientOf(t, nodes...), "key", "value")
	first := nodes[0]
	first.kill()
	if err := os.RemoveAll(first.dir); err != nil {
		t.Fatal(err)
	}
	// A new cluster without keys stops when the old members call it, so first write a key on other ports.
	elsewhere := startNode(t, 1, first.dir)
	put(t, clientOf(t, elsewhere), "other key", "value")
	elsewhere.kill()
	first.restart(t)
	join := first.advice(t, "If node 1 has created this cluster by mistake, stop it, and start it with its old data")
	nodes[1].advice(t, "If the other cluster was created by mistake, run balsa status on its node")
	if o, err := first.overview(t.Context()); err != nil || len(o.Advice) != 2 || !strings.Contains(join.Text, first.dir+" on node 1") {
		t.Errorf("node 1 advises %+v, %v", o.Advice, err)
	}
	first.kill()
	if err := os.Rename(first.dir, first.dir+".old"); err != nil {
		t.Fatal(err)
	}
	first = startAdvised(t, 1, join)
	follow(t, first.advice(t, "Remove the old node 1, if its data is lost"))
	waitForHeading(t, allHealthy, append(nodes[1:], first)...)
	wantValue(t, clientOf(t, first), "key", "value")
}

// Without the autopilot, the advice includes what it would do.
func TestAdviceReplacesAutopilot(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t, "--autopilot=false")
	spare := startNode(t, 4, filepath.Join(t.TempDir(), "n4"), "--autopilot=false", "--seed-gossip-addrs", nodes[0].gossip)
	testcluster.Eventually(t, "node 4 can be added", func(context.Context) error {
		if out, code := runBalsa(t, "add", "4", "--endpoints", nodes[0].api); code != exitOK {
			return errors.New(out)
		}
		return nil
	})
	spare.ready(t)
	nodes[1].kill()
	remove := nodes[0].advice(t, "Remove node 2, if it is permanently lost")
	if remove.Text != "Then promote node 4 to voter." {
		t.Errorf("the advice is %q", remove.Text)
	}
	follow(t, remove)
	follow(t, nodes[0].advice(t, "Promote node 4 to voter"))
	waitForHeading(t, allHealthy, nodes[0], nodes[2], spare)
}

// Two of three nodes return with empty data directories. Both ways that the advice offers must work.
func TestAdviceForMajorityWithEmptyDirectories(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t, "--stabilization-time", "1s")
	survivor, lost := nodes[0], nodes[1:]
	put(t, clientOf(t, nodes...), "key", "value")
	wantValue(t, clientOf(t, survivor), "key", "value")
	for _, n := range lost {
		n.kill()
		noErrors(t, os.Rename(n.dir, n.dir+".old"))
	}
	for _, n := range lost {
		n.restart(t)
	}
	const start = "Start node 2 or node 3 with the old data directory. One is enough"
	survivor.advice(t, start)
	waitForHeading(t, noMajority, survivor)

	lost[0].kill()
	noErrors(t, os.Rename(lost[0].dir, lost[0].dir+".new"), os.Rename(lost[0].dir+".old", lost[0].dir))
	lost[0].restart(t)
	waitForHeading(t, oneMoreIsFatal, survivor)

	lost[0].kill()
	noErrors(t, os.RemoveAll(lost[0].dir), os.Rename(lost[0].dir+".new", lost[0].dir))
	lost[0].restart(t)
	survivor.advice(t, start)
	last := survivor.advice(t, "Last resort, if the data of node 2 and node 3 is permanently lost")
	survivor.stopCleanly(t)
	follow(t, last)
	survivor.restart(t)
	followInit(t, last)
	waitForHeading(t, allHealthy, nodes...)
	wantValue(t, clientOf(t, lost[1]), "key", "value")
}

func TestStatusDoesNotApproveRestartWhileNodeIsDown(t *testing.T) {
	level.CI(t)
	t.Parallel()
	leader, others := splitByLeader(t, startCluster(t))
	for _, asked := range []*node{leader, others[1]} {
		if out, errs, code := asked.balsa(t, "", "status", "--wait", "1m"); code != exitOK {
			t.Fatalf("with all nodes: exit code %d, %q, %q", code, out, errs)
		}
		others[0].kill()
		if out, errs, code := asked.balsa(t, "", "status", "--wait", "100ms"); code != exitUnavailable {
			t.Errorf("just after a node has stopped: exit code %d, %q, %q", code, out, errs)
		}
		others[0].restart(t)
	}
}
