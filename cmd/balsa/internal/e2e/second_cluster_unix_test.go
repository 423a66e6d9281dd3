//go:build unix

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
)

// The founders list only each other as seeds, and start faster than the survivors look for them in gossip.
func TestFoundersStopWhenTheirOldClusterCalls(t *testing.T) {
	level.CI(t)
	t.Parallel()
	founders, _ := startFounders(t, 3)
	var survivors []*node
	for id := 4; id <= 5; id++ {
		survivors = append(survivors,
			startNode(t, id, t.TempDir(), "--stabilization-time", "1s", "--seed-gossip-addrs", founders[0].gossip))
	}
	for _, n := range survivors {
		n.waitForVoters(t, 5)
		n.signal(syscall.SIGSTOP)
	}
	for _, n := range founders {
		n.kill()
	}
	for _, n := range founders {
		n.dir = t.TempDir()
		n.restart(t)
	}
	for _, n := range founders {
		n.ready(t)
	}
	for _, n := range survivors {
		n.signal(syscall.SIGCONT)
	}

	// The last one may lack a majority to confirm that the cluster is empty, but then it serves nothing either.
	var stopped []*node
	eventually(t, "a majority of the founders stops", func(context.Context) error {
		stopped = slices.DeleteFunc(slices.Clone(founders), func(n *node) bool {
			return !strings.Contains(n.out.String(), "probably in the wrong cluster")
		})
		if len(stopped) < 2 {
			return fmt.Errorf("%d have stopped", len(stopped))
		}
		return nil
	})
	for _, n := range stopped {
		n.exitCode()
		n.refusal(t, "Start it with its old --data-dir")
	}
}
