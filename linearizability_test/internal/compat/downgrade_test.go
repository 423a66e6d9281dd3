package compat

import (
	"path/filepath"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// The node is the only one, so that no other can hide a loss. After a kill, its write-ahead log has no trailer.
func TestLastReleaseOpensTodaysDirectory(t *testing.T) {
	level.Night(t)
	t.Parallel()
	programs := []string{lastRelease().program(t), ""}
	n := startCluster(t, "", 1)[0]
	var c contents
	stops := map[string]func(){"killed/": func() { n.Kill() }, "stopped/": func() { n.Terminate() }}
	for prefix, stop := range stops {
		c.write(t, n, prefix)
		for _, program := range programs {
			stop()
			n.Program = program
			n.Start()
			testcluster.AwaitReady(n)
			check(t, c.verify(t, n))
		}
	}
}

// Closing a session with many keys leaves a record in the state, which a restore would reject.
func TestLastReleaseRestoresTodaysBackup(t *testing.T) {
	level.Night(t)
	t.Parallel()
	program := lastRelease().program(t)
	n := startCluster(t, "", 1)[0]
	var c contents
	c.write(t, n, "")
	closeSessions(t, n, largeSession(t, n, 1))
	check(t, c.withoutSessions().verifyKeys(t, restoreWith(t, program, n)))
}

// restoreWith takes a backup of a node, and returns a node of the given program that has restored it.
func restoreWith(t *testing.T, program string, n *testcluster.Node) *testcluster.Node {
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "", testcluster.Program(t), "backup", file, "--endpoints", n.API)

	back := testcluster.New(t, 1)[0]
	back.Program = program
	mustRun(t, "", program, "restore", file, "--id", "1", "--data-dir", back.Dir)
	back.Start()
	testcluster.AwaitReady(back)
	return back
}
