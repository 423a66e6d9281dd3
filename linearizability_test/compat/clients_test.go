package compat

import (
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// runUserProgram compiles a program that was written for the first release with the module in a
// directory, and runs it against a node.
func runUserProgram(t *testing.T, module string, n *testcluster.Node) {
	t.Helper()
	source, text := filepath.Join(t.TempDir(), "main.go"), readFile(t, releases[0].file("program/main.go"))
	writeFile(t, source, strings.ReplaceAll(text, `"balsa/`, `"`+modulePath(t, module)+"/"))
	mustRun(t, module, "go", "run", source, n.API)
}

func TestProgramOfUserWorks(t *testing.T) {
	level.CI(t)
	t.Parallel()
	runUserProgram(t, repository, startCluster(t, "", 1)[0])
}

// Clients can be upgraded before the nodes.
func TestClientWorksWithReleasedNodes(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachRelease(t, releases, func(t *testing.T, r release) {
		n := startCluster(t, r.program(t), 1)[0]
		if r == releases[0] {
			runUserProgram(t, r.source(t), n) // shows that its expectations are those of the release
		}
		runUserProgram(t, repository, n)
		useKey(t, testcluster.Program(t), n)
		mustRun(t, "", testcluster.Program(t), "bench", "--requests", "200", "--warmup", "0s", "--endpoints", n.API)
	})
}

func TestReleasedCommandsWorkWithNode(t *testing.T) {
	level.CI(t)
	forEachRelease(t, releases, func(t *testing.T, r release) {
		program, n := r.program(t), startCluster(t, "", 1)[0]
		useKey(t, program, n)
		for _, line := range []string{"status", "members", "bench --requests 200 --warmup 0s"} {
			mustRun(t, "", program, append(strings.Fields(line), "--endpoints", n.API)...)
		}
	})
}

// useKey writes, reads and deletes a key with the commands of a program.
func useKey(t *testing.T, program string, n *testcluster.Node) {
	t.Helper()
	balsa := func(args ...string) string {
		t.Helper()
		return mustRun(t, "", program, append(args, "--endpoints", n.API, "--timeout", "1m")...)
	}
	balsa("put", "key", "value", "--if-revision", "0", "--retry")
	reads := []string{"--stale=false", "--stale"}
	if run(t, "", program, "get", "--help", "--lease").code == 0 {
		reads = append(reads, "--lease")
	}
	for _, flag := range reads {
		if got := balsa("get", "key", flag); got != "value" {
			t.Errorf("get %s prints %q", flag, got)
		}
	}
	balsa("del", "key")
}
