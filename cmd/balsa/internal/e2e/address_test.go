package e2e

import (
	"context"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func TestNodeServesBeforeItsNameResolves(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, t.TempDir())
	put(t, clientOf(t, n), "hello", "world")
	n.kill()
	n.rpc, n.gossip = "node1.invalid:21001", "node1.invalid:20001" // no name in .invalid ever resolves
	n.args = []string{"--insecure"}
	n.restart(t)
	testcluster.Eventually(t, "it serves its data", func(ctx context.Context) error {
		_, err := clientOf(t, n).GetStale(ctx, []byte("hello"))
		return err
	})
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}
