//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"balsa/linearizability_test/level"
)

// Nodes 1 and 2 of the quick start are restarted from the wrong folder, one after the other.
func TestNodeInWrongDirectoryStaysStopped(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	put(t, clientOf(t, nodes...), "key", "value")
	first, second := nodes[0], nodes[1]
	right, wrong := []string{first.dir, second.dir}, filepath.Join(t.TempDir(), "n1")

	first.kill()
	first.dir = wrong
	first.refusal(t, "start this node with its old --data-dir")
	second.kill()
	second.dir = filepath.Join(t.TempDir(), "n2")
	second.restart(t)
	message := first.refusal(t, "start this node with its old --data-dir") // as a supervisor would try
	second.wantNoAcknowledgement(t)
	if s, err := second.status(t.Context()); err != nil || s.ClusterID != "" {
		t.Fatalf("node 2 belongs to cluster %q, %v", s.ClusterID, err)
	}

	second.kill()
	second.dir = right[1]
	second.restart(t)

	// If the new cluster is intended, it can run although the old one still calls.
	noErrors(t, os.Remove(regexp.MustCompile(`delete the file (.*?), and`).FindStringSubmatch(message)[1]))
	first.restart(t)
	put(t, clientOf(t, first), "key", "another value")

	first.kill()
	first.dir = right[0]
	first.restart(t)
	wantValue(t, clientOf(t, first), "key", "value")
}
