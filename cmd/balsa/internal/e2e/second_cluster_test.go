package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// startFounders starts nodes that all have --bootstrap-expect 3, and each other as seeds. It returns their cluster's ID.
func startFounders(t *testing.T, count int) (nodes []*node, cluster string) {
	t.Helper()
	seeds := testcluster.FreeAddresses(t, count)
	for i, address := range seeds {
		n := &node{id: i + 1, dir: t.TempDir(), api: anyPort, rpc: anyPort, gossip: address,
			args: []string{"--bootstrap-expect", "3", "--stabilization-time", "1s", "--seed-gossip-addrs", strings.Join(seeds, ",")}}
		if n.restart(t); n.id >= 3 {
			n.ready(t)
		}
		nodes = append(nodes, n)
	}
	put(t, clientOf(t, nodes...), "key", "value")
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "key", "value")
	}
	status, err := nodes[0].status(t.Context())
	noErrors(t, err)
	return nodes, status.ClusterID
}

// waitUntilExplains waits until both the log and balsa status contain a text.
func (n *node) waitUntilExplains(t *testing.T, text string) {
	t.Helper()
	eventually(t, "the node explains: "+text, func(context.Context) error {
		if !strings.Contains(n.out.String(), text) {
			return errors.New(n.out.String())
		}
		if out, _ := runBalsa(t, "status", "--endpoints", n.api); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return errors.New(out)
		}
		return nil
	})
}

func TestEmptiedFoundersWaitForRecovery(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes, cluster := startFounders(t, 4)
	emptied, survivor := nodes[:3], nodes[3]
	for _, n := range emptied {
		n.kill()
		n.dir = t.TempDir()
		n.restart(t)
		n.waitUntilExplains(t, "another data directory")
	}
	survivor.kill()
	for _, n := range emptied {
		n.waitUntilExplains(t, "has seen cluster "+cluster)
	}
	if out, code := runBalsa(t, "recover", "--id", "4", "--data-dir", survivor.dir, "--i-know-data-may-be-lost"); code != exitOK {
		t.Fatalf("recover ended with %d: %s", code, out)
	}
	survivor.restart(t)
	for _, n := range nodes {
		n.ready(t)
		wantValue(t, clientOf(t, n), "key", "value")
	}
}

func TestAdviceToStartOverWorks(t *testing.T) {
	level.Night(t) // package cluster tests the same in virtual time
	t.Parallel()
	nodes, cluster := startFounders(t, 3)
	for _, n := range nodes {
		n.kill()
		n.dir = t.TempDir()
		if n.restart(t); n.id < 3 {
			n.waitUntilExplains(t, "another data directory")
		}
	}
	nodes[0].waitUntilExplains(t, "has seen cluster "+cluster)
	nodes[0].waitUntilExplains(t, "stop all nodes first, and then start them with new data directories")
	for _, n := range nodes {
		n.kill()
	}
	for _, n := range nodes {
		n.dir = t.TempDir()
		n.restart(t)
	}
	put(t, clientOf(t, nodes...), "key", "another value")
}
