package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// grow starts node 1 without seeds and the others with node 1 as their seed, as the manual
// does. It waits until all nodes are voters.
func grow(t *testing.T, nodes int) []*node {
	t.Helper()
	dir := t.TempDir()
	all := []*node{startNode(t, 1, filepath.Join(dir, "n1"), "--stabilization-time", "1s")}
	for id := 2; id <= nodes; id++ {
		all = append(all, startNode(t, id, filepath.Join(dir, fmt.Sprintf("n%d", id)),
			"--stabilization-time", "1s", "--seed-gossip-addrs", all[0].gossip))
	}
	all[0].waitForVoters(t, nodes)
	for _, n := range all {
		n.ready(t)
	}
	return all
}

// waitForVoters waits until this node reports exactly that many voters and no membership
// change in progress.
func (n *node) waitForVoters(t *testing.T, want int) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("node %d reports %d voters", n.id, want), func(ctx context.Context) error {
		s, err := n.status(ctx)
		if err == nil && (len(s.Voters) != want || s.Change != nil) {
			err = fmt.Errorf("voters %v, learners %v, change %v: %s", s.Voters, s.Learners, s.Change, s.Message)
		}
		return err
	})
}

func TestNodesJoinAndBecomeVoters(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	for _, n := range nodes {
		c := clientOf(t, n)
		put(t, c, "key", fmt.Sprint(n.id))
		wantValue(t, c, "key", fmt.Sprint(n.id))
	}
	s, err := nodes[1].status(t.Context())
	if err != nil || !slices.Equal(s.Voters, []uint64{1, 2, 3}) {
		t.Errorf("node 2 reports voters %v, %v", s.Voters, err)
	}
	// The cluster has three voters now, so it keeps working without node 1.
	nodes[0].kill()
	put(t, clientOf(t, nodes[1], nodes[2]), "key", "without node 1")
	for _, n := range nodes {
		if strings.Contains(n.out.String(), "a node that is not a member has connected") {
			t.Errorf("node %d reports a member as an unknown node:\n%s", n.id, n.out)
		}
	}
}

// A node that has lost its disk has lost its votes and acknowledged entries, so it cannot rejoin
// as the old member. It reports what to do. After balsa remove, it joins as a new member with the
// same ID.
//
// Pitfall 42.
func TestWipedNodeIsRejectedUntilRemoved(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	lost := nodes[2]
	lost.kill()
	if err := os.RemoveAll(lost.dir); err != nil {
		t.Fatal(err)
	}
	lost.restart(t)
	testcluster.Eventually(t, "node 3 reports why it was rejected", func(ctx context.Context) error {
		s, err := lost.status(ctx)
		if err == nil && !strings.Contains(s.Message, "with another data directory") {
			err = fmt.Errorf("it reports %q", s.Message)
		}
		return err
	})
	for _, n := range nodes {
		if advice := n.advice(t, "Remove the old node 3, if its data is lost"); n == lost {
			follow(t, advice)
		}
	}
	nodes[0].waitForVoters(t, 3)
	lost.ready(t)
}

// Without the exchange, the cluster would have two voters until the new node has been stable.
func TestRemoveExchangesVoterForWaitingNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	added := startNode(t, 4, filepath.Join(t.TempDir(), "n4"), "--stabilization-time", "1s", "--seed-gossip-addrs", nodes[0].gossip)
	added.ready(t)
	if out, code := runBalsa(t, "remove", "1", "--endpoints", added.api); code != exitOK {
		t.Fatalf("exit code %d: %s", code, out)
	}
	added.waitForVoters(t, 3)
	testcluster.Eventually(t, "the leader has logged the exchange", func(context.Context) error {
		if !strings.Contains(nodes[0].out.String()+nodes[1].out.String()+nodes[2].out.String(), ", n4 is promoted to voter in its place") {
			return errors.New("not yet")
		}
		return nil
	})
}

func TestRemovedNodeExitsAndStaysOut(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	removed := nodes[2]
	if out, code := runBalsa(t, "remove", "3", "--endpoints", nodes[1].api); code != exitOK {
		t.Fatalf("remove 3: %d, %s", code, out)
	}
	if code := removed.exitCode(); code != exitRemoved || !strings.Contains(removed.out.String(), "was removed from this cluster") {
		t.Errorf("the removed node ended with %d:\n%s", code, removed.out)
	}
	// A restart with the same directory does not help.
	wantExit(t, exitRemoved, removed.serve(t), "was removed from this cluster", "--data-dir")
	nodes[0].waitForVoters(t, 2)

	// Nor does it help if another node gets its ID.
	startNode(t, 3, t.TempDir(), "--seed-gossip-addrs", nodes[0].gossip).ready(t)
	wantExit(t, exitRemoved, removed.serve(t), "was removed from this cluster", "--data-dir")
}

func TestNodeThatRemovesItselfExitsWithoutError(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	leader, rest := splitByLeader(t, nodes)
	if out, code := runBalsa(t, "remove", fmt.Sprint(leader.id), "--endpoints", leader.api); code != exitOK {
		t.Fatalf("remove: %d, %s", code, out)
	}
	if code := leader.exitCode(); code != exitOK {
		t.Errorf("the node that left ended with %d:\n%s", code, leader.out)
	}
	rest[0].waitForVoters(t, 2)
	put(t, clientOf(t, rest...), "key", "value")
}

// Two of three disks are lost, and balsa recover turns the third node into a new cluster. The old
// nodes cannot join it with their old data. The new cluster never assigns a revision that the old
// one may have assigned without this node.
func TestRecoverClusterFromLastNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	kept, err := clientOf(t, nodes...).Put(t.Context(), []byte("key"), []byte("value"))
	if err != nil {
		t.Fatal(err)
	}
	wantValue(t, clientOf(t, nodes[2]), "key", "value")
	nodes[2].kill()
	lost, err := clientOf(t, nodes[:2]...).Put(t.Context(), []byte("key"), []byte("unknown to node 3"))
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes[:2] {
		n.kill()
	}
	left := nodes[2]
	look := []string{"recover", "--id", "3", "--data-dir", left.dir}
	if out, code := runBalsa(t, look...); code != exitError || !strings.Contains(out, "no data was changed") || !strings.Contains(out, "last entry     index") {
		t.Fatalf("recover without confirmation: %d, %s", code, out)
	}
	if out, code := runBalsa(t, append(look, "--"+recoverFlag)...); code != exitOK || !strings.Contains(out, "RECOVERED") || !strings.Contains(out, "KEEP ALL OTHER NODES STOPPED") {
		t.Fatalf("recover: %d, %s", code, out)
	}
	left.restart(t) // it has a seed, so it waits for init, and no call of an old node can stop it
	initCluster(t, []*node{left})
	left.waitForVoters(t, 1)
	wantValue(t, clientOf(t, left), "key", "value")
	revision, err := clientOf(t, left).Put(t.Context(), []byte("key"), []byte("value"))
	if err != nil || revision < lost+1_000_000 {
		t.Fatalf("revision %d, %v; it must be much higher than revision %d, which the old cluster has assigned", revision, err, lost)
	}
	wantLost(t, left, kept, lost, revision)

	old := nodes[0]
	old.args = []string{"--stabilization-time", "1s", "--seed-gossip-addrs", left.gossip}
	old.process = start(t, old.serve(t)...)
	if code := old.exitCode(); code != exitError || !strings.Contains(old.out.String(), "must not run") {
		t.Fatalf("the old node ended with code %d: %s", code, old.out)
	}
	if err := os.RemoveAll(old.dir); err != nil {
		t.Fatal(err)
	}
	old.restart(t)
	left.waitForVoters(t, 2)
	wantValue(t, clientOf(t, old), "key", "value")
}

// wantLost checks that the node reports the revision lost as such, and no other.
func wantLost(t *testing.T, n *node, kept, lost, later uint64) {
	t.Helper()
	for _, revision := range []uint64{later, kept, lost} { // later first: a node that is behind may not have the key yet
		_, err := clientOf(t, n).GetMinRevision(t.Context(), []byte("key"), revision)
		e, rejected := errors.AsType[*client.Error](err)
		if reported := rejected && e.Problem != nil && e.Problem.Type == wire.RevisionLost; reported != (revision == lost) || !reported && err != nil {
			t.Errorf("min_revision %d: %v; only revision %d is lost", revision, err, lost)
		}
	}
}
