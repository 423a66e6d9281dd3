//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
)

// The founders list only each other as seeds, and the survivors wake up after init.
// It is the same when a demo starts again, and a node that was added to the last one still runs.
func TestJointFoundersOnlyLogCallsOfAnotherCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	founders := startCluster(t, "--stabilization-time", "1s")
	var survivors []*node
	for id := 4; id <= 5; id++ {
		survivors = append(survivors,
			startNode(t, id, t.TempDir(), "--stabilization-time", "1s", "--seed-gossip-addrs", founders[0].gossip))
	}
	for _, n := range survivors {
		n.waitForVoters(t, 5)
		n.signal(syscall.SIGSTOP)
	}
	empty(t, founders...)
	initCluster(t, founders)
	for _, n := range survivors {
		n.signal(syscall.SIGCONT)
	}

	for _, n := range founders {
		n.out.Await(t, "has created its cluster by mistake")
	}
	for _, n := range founders {
		put(t, clientOf(t, n), "key", "another value")
	}

	// The data directory of a joint founder can have this file from an earlier release.
	n := founders[0]
	status, err := n.status(t.Context())
	n.kill()
	noErrors(t, err, os.WriteFile(filepath.Join(n.dir, "wrong-cluster-"+status.ClusterID), nil, 0o600))
	n.refusal(t, "start this node with its old --data-dir")
}
