package compat

import (
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// Clients can be upgraded before the nodes.
func TestClientWorksWithReleasedNodes(t *testing.T) {
	level.Night(t)
	t.Parallel()
	useCommands(t, testcluster.Program(t), startCluster(t, lastRelease().program(t), 1)[0])
}

func TestReleasedCommandsWorkWithNode(t *testing.T) {
	level.Night(t)
	t.Parallel()
	useCommands(t, lastRelease().program(t), startCluster(t, "", 1)[0])
}

// useCommands runs the everyday commands of a program.
func useCommands(t *testing.T, program string, n *testcluster.Node) {
	t.Helper()
	balsa := func(args ...string) string {
		t.Helper()
		return mustRun(t, "", program, append(args, "--endpoints", n.API, "--timeout", "1m")...)
	}
	balsa("put", "key", "value", "--if-revision", "0", "--retry")
	for _, flag := range []string{"--stale=false", "--stale"} {
		if got := balsa("get", "key", flag); got != "value" {
			t.Errorf("get %s prints %q", flag, got)
		}
	}
	for _, line := range []string{"export", "del key", "status", "members", "bench --requests 200 --warmup 0s"} {
		balsa(strings.Fields(line)...)
	}
}
