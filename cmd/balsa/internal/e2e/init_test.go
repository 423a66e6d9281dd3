package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// waitingToJoin is in the log and the status of a node that has neither data nor a seed in a cluster.
const waitingToJoin = "waiting to join a cluster"

// wantWaiting checks that the node belongs to no cluster, and serves nothing.
func (n *node) wantWaiting(t *testing.T) {
	t.Helper()
	if cluster := n.cluster(t); cluster != "" {
		t.Fatalf("node %d belongs to cluster %s", n.id, cluster)
	}
	for _, path := range []string{"/readyz", "/api/kv/key", "/api/kv/key?consistency=stale"} {
		if code, err := getJSON(t.Context(), "http://"+n.api+path, new(any)); code != http.StatusServiceUnavailable {
			t.Fatalf("node %d answers %s with %d, %v", n.id, path, code, err)
		}
	}
}

// cluster returns the ID of the node's cluster, or "".
func (n *node) cluster(t *testing.T) (id string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("node %d reports its status", n.id), func(ctx context.Context) error {
		s, err := n.status(ctx)
		id = s.ClusterID
		return err
	})
	return id
}

// waitUntilInitLists waits until balsa init without IDs prints a text.
func (n *node) waitUntilInitLists(t *testing.T, text string) {
	t.Helper()
	testcluster.Eventually(t, "init prints "+text, func(context.Context) error {
		if out, code := runBalsa(t, "init", "--endpoints", n.api); code != exitOK || !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

func TestNodesWithoutTheirVolumesCreateNothing(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	var volumes []string
	for _, n := range nodes {
		put(t, clientOf(t, n), fmt.Sprint("key", n.id), "value")
		volumes = append(volumes, n.dir)
	}
	empty(t, nodes...)
	for _, n := range nodes {
		n.waitUntilInitLists(t, "balsa init 1 2 3 --endpoints "+n.api) // so they have found each other
	}
	for _, n := range nodes {
		n.wantWaiting(t)
		n.wantNoAcknowledgement(t)
	}
	for i, n := range nodes {
		n.kill()
		n.dir = volumes[i]
		n.restart(t)
	}
	for _, n := range nodes {
		wantValue(t, clientOf(t, nodes...), fmt.Sprint("key", n.id), "value")
	}
}

// The node listens on loopback, and has no peer that would call the advertised address.
func TestNodeWithoutSeedsWaitsUnlessOnLoopback(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, t.TempDir(), "--advertise-rpc-addr", "192.0.2.1:21001")
	n.out.Await(t, waitingToJoin)
	n.wantWaiting(t)
	initCluster(t, []*node{n})
}

func TestInitsAtAllNodesCreateOneCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startWaiting(t, 3)
	var inits []*process
	for _, n := range nodes {
		inits = append(inits, n.startInit(t, nodes))
	}
	for _, p := range inits {
		if code := p.exitCode(); code != exitOK || !strings.Contains(p.out.String(), "cluster "+nodes[0].cluster(t)) {
			t.Fatalf("init ended with %d: %s", code, p.out)
		}
	}
	put(t, clientOf(t, nodes...), "key", "value")
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "key", "value")
		n.wantInit(t, nodes, exitOK, "cluster "+nodes[0].cluster(t)+" exists already")
	}
}

func TestInitWaitsForAllNamedNodes(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := newFounders(t, 3)
	nodes[0].restart(t)
	nodes[1].restart(t)
	testcluster.Eventually(t, "init misses node 3", func(context.Context) error {
		out, code := runBalsa(t, "init", "1", "2", "3", "--endpoints", nodes[0].api, "--timeout", "1s")
		if code != exitUnavailable || !strings.Contains(out, "cannot reach node 3") {
			return errors.New(out)
		}
		return nil
	})
	nodes[0].wantWaiting(t)
	init := nodes[0].startInit(t, nodes)
	nodes[2].restart(t)
	if code := init.exitCode(); code != exitOK {
		t.Fatalf("init ended with %d: %s", code, init.out)
	}
	nodes[2].waitForVoters(t, 3)
}

func TestRepeatedInitAdmitsNoWipedDisk(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	wiped := nodes[0]
	empty(t, wiped)
	for _, n := range nodes {
		// Until gossip has found the new directory, a member only says that the cluster exists.
		testcluster.Eventually(t, fmt.Sprintf("init at node %d refuses", n.id), func(context.Context) error {
			p := n.startInit(t, nodes)
			if p.exitCode() != exitError || !strings.Contains(p.out.String(), "another data directory for node 1") {
				return errors.New(p.out.String())
			}
			return nil
		})
		wiped.wantWaiting(t)
	}
}

func TestInitRefusesIfSeedBelongsToCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	member := startNode(t, 7, t.TempDir(), "--autopilot=false")
	member.ready(t)
	nodes := newFounders(t, 2)
	nodes[1].args = append(nodes[1].args, "--seed-gossip-addrs", member.gossip)
	for _, n := range nodes {
		n.restart(t)
	}
	nodes[0].wantInit(t, nodes, exitError, "node 2 has node 7 as a seed")
	for _, n := range nodes {
		n.wantWaiting(t)
	}
}

func TestInitAfterResetIgnoresLeftoverLearner(t *testing.T) {
	level.CI(t)
	t.Parallel()
	voters := startCluster(t)
	learner := startNode(t, 4, t.TempDir(), "--seed-gossip-addrs", voters[0].gossip)
	learner.ready(t)
	keepWriting(t, append([]*node{learner}, voters...))
	empty(t, voters...)
	voters[0].waitUntilInitLists(t, "Node 4 belongs to a cluster")
	initCluster(t, voters)
	put(t, clientOf(t, voters...), "key", "value")
	if voters[0].cluster(t) == learner.cluster(t) {
		t.Error("the voters belong to the learner's cluster")
	}
}

// Members call their seeds for ever, even the address of a node that they have removed.
func TestClusterDoesNotAbsorbNodeAtOldAddress(t *testing.T) {
	level.CI(t)
	t.Parallel()
	old := startCluster(t)
	testcluster.Eventually(t, "node 3 is removed", func(context.Context) error {
		if out, code := runBalsa(t, "remove", "3", "--endpoints", old[0].api); code != exitOK && code != exitNotFound {
			return errors.New(out)
		}
		return nil
	})
	old[2].exitCode()

	first := &node{id: 7, dir: t.TempDir(), api: old[2].api, rpc: old[2].rpc, gossip: old[2].gossip}
	second := &node{id: 8, dir: t.TempDir(), api: anyPort, rpc: anyPort, gossip: testcluster.FreeAddresses(t, 1)[0]}
	first.args = []string{"--seed-gossip-addrs", first.gossip + "," + second.gossip}
	second.args = first.args
	first.restart(t)
	first.waitUntilExplains(t, "so to join that cluster") // so the old cluster has found it
	first.wantWaiting(t)
	testcluster.Eventually(t, "the old cluster refuses node 7", func(context.Context) error {
		if out, _ := runBalsa(t, "members", "--endpoints", old[0].api); !strings.Contains(out, "none of its seeds") {
			return errors.New(out)
		}
		return nil
	})
	second.restart(t)
	initCluster(t, []*node{first, second})
	if first.cluster(t) == old[0].cluster(t) {
		t.Error("node 7 has joined the old cluster")
	}
}
