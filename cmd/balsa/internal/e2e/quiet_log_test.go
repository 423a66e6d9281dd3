package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// warnings returns the lines of a node's log that need an operator, except for those about a disk of
// this machine that is nearly full.
func (n *node) warnings() (lines []string) {
	for line := range strings.Lines(n.out.String()) {
		var entry struct{ Level, Msg string }
		isJSON := json.Unmarshal([]byte(line), &entry) == nil
		if isJSON && strings.Contains(entry.Msg, "nearly full") {
			continue
		}
		if !isJSON || entry.Level == "WARN" || entry.Level == "ERROR" {
			lines = append(lines, line)
		}
	}
	return lines
}

// An operator must be able to trust that a warning is a reason to look. So a healthy cluster logs
// none while nodes join, leave, lead and restart.
func TestHealthyClusterLogsNoWarnings(t *testing.T) {
	level.Alone(t)
	nodes := startCluster(t)
	seeds := []string{"--seed-gossip-addrs", nodes[0].gossip}
	joining := startNode(t, 4, filepath.Join(t.TempDir(), "n4"), seeds...)
	joining.ready(t)
	leader, _ := splitByLeader(t, nodes)
	first := leader.process
	leader.signal(syscall.SIGTERM)
	if code := leader.exitCode(); code != exitOK {
		t.Fatalf("exit code %d", code)
	}
	leader.restart(t)
	leader.ready(t)
	if out, code := runBalsa(t, "remove", "4", "--endpoints", leader.api); code != exitOK {
		t.Fatalf("remove ended with %d: %s", code, out)
	}
	if code := joining.exitCode(); code != exitRemoved {
		t.Errorf("the removed node ended with %d", code)
	}
	for _, n := range nodes {
		waitForLog(t, n, 0, "gossip: node has left")
	}
	for _, n := range append(nodes, &node{id: leader.id, process: first}) {
		if lines := n.warnings(); len(lines) > 0 {
			t.Errorf("node %d logged\n%s", n.id, strings.Join(lines, ""))
		}
	}
}

// A node that has lost the majority says so, with the reason that /readyz returns, instead of a
// line for each attempt to win an election.
func TestLostMajorityIsLoggedOnce(t *testing.T) {
	level.Alone(t)
	nodes := startCluster(t)
	survivor := nodes[2]
	nodes[0].kill()
	nodes[1].kill()
	before := len(survivor.out.String())
	survivor.out.Await(t, "this node is not ready: no leader: an election needs 2 of 3 voters; unreachable voters: node 1")
	if lines := strings.Count(survivor.out.String()[before:], "\n"); lines > 12 {
		t.Errorf("%d lines about one event:\n%s", lines, survivor.out.String()[before:])
	}
	nodes[0].restart(t)
	testcluster.Eventually(t, "the survivor reports that it is ready", func(context.Context) error {
		_, after, _ := strings.Cut(survivor.out.String(), "this node is not ready")
		if !strings.Contains(after, "this node is ready") {
			return fmt.Errorf("it does not: %s", after)
		}
		return nil
	})
}
