//go:build unix

package compat

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/raft/node"
)

// These tests check that today's nodes and those of the last release understand two numbers that share their bytes with
// other fields: see raft/stored_by_all.go and lastNumber in raft/encoding.go.

// Without the leader's announcement, a follower would keep node.DefaultTailBytes of its log.
func TestFollowersOfOtherVersionCompactEarly(t *testing.T) {
	level.Night(t)
	nodes := startCluster(t, lastRelease().program(t), 3)
	for _, n := range nodes[1:] {
		restartWith(n, "")
		testcluster.AwaitReady(nodes...)
	}
	for _, leader := range nodes[:2] {
		makeLeader(t, leader)
		last := statusOf(t, leader).LastIndex
		keepsLog := func(n *testcluster.Node) bool { return statusOf(t, n).FirstIndex <= last }
		for range node.DefaultTailBytes >> 20 * 3 / 4 { // enough to make the state flush
			send(t, leader.API, "PUT /api/kv/filler", strings.Repeat("x", 1<<20))
		}
		// A node compacts only when it applies entries.
		for written := 0; slices.ContainsFunc(nodes, keepsLog); written++ {
			if written == node.DefaultTailEntries/4 {
				t.Fatalf("node %d leads, and a node still has entry %d", leader.ID, last)
			}
			send(t, leader.API, "PUT /api/kv/filler", "x")
		}
		compareStates(t, nodes)
	}
}

func TestLeaderKnowsWhatFollowerOfOtherVersionHasApplied(t *testing.T) {
	level.Night(t)
	level.Alone(t) // the old node must stay the leader with the default timeouts
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := startMixedReplicas(ctx, t)

	// A leader whose machine is stuck steps down only for a follower that is known to be ahead.
	blocking, unblockThird := context.WithCancel(ctx)
	defer unblockThird()
	blockAndWrite(blocking, c.third)
	blockAndWrite(ctx, c.first)
	c.logs[1].Await(t, "transferring leadership")
	add(t, c.oldAddress, 101)

	// The old leader must hand over to node 3, which has applied more. Judging by the logs alone, it would choose node
	// 1, which has the lower ID.
	unblockThird()
	for range 3 { // so that a reply reports what node 3 has applied
		_, err := c.third.Propose(ctx, []byte("/b 1"))
		check(t, err)
	}
	c.old.Terminate()
	if log := c.old.Output().String(); !strings.Contains(log, "transferred leadership to node 3") {
		t.Errorf("the old leader has not chosen node 3:\n%s", log)
	}
}
