package main

import (
	"context"
	"path/filepath"
	"syscall"
	"testing"
)

// Two of three nodes return at new addresses, without seeds, and a node of another cluster uses the
// old address of one of them. Only the configuration of the cluster still has a valid address, that
// of the third node.
func TestNodesFindEachOtherAfterMoving(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	put(t, clientOf(t, nodes[0]), "hello", "world")
	for _, n := range nodes[:2] {
		n.kill()
	}
	foreign := *nodes[0]
	foreign.dir, foreign.args = filepath.Join(t.TempDir(), "foreign"), nil
	foreign.restart(t)
	foreign.ready(t)

	for _, n := range nodes[:2] {
		n.api, n.rpc, n.gossip, n.args = anyPort, anyPort, anyPort, nil
		n.restart(t)
	}
	for _, n := range nodes {
		n.ready(t)
		wantValue(t, clientOf(t, n), "hello", "world")
	}
}

func TestNodeServesBeforeItsNameResolves(t *testing.T) {
	t.Parallel()
	n := startNode(t, 1, t.TempDir())
	put(t, clientOf(t, n), "hello", "world")
	n.kill()
	n.rpc, n.gossip = "node1.invalid:21001", "node1.invalid:20001" // no name in .invalid ever resolves
	n.args = []string{"--insecure"}
	n.restart(t)
	eventually(t, "it serves its data", func(ctx context.Context) error {
		_, err := clientOf(t, n).GetStale(ctx, []byte("hello"))
		return err
	})
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}
