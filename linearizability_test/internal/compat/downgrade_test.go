package compat

import (
	"cmp"
	"path/filepath"
	"testing"

	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// startHeldBack starts today's program as the only voter of a cluster whose state version cannot rise, because a
// learner is down. The last release runs first, with the given directory or a new one.
func startHeldBack(t *testing.T, dir string) *testcluster.Node {
	t.Helper()
	nodes := testcluster.New(t, 2, "--max-voters", "1")
	voter, learner := nodes[0], nodes[1]
	voter.Dir = cmp.Or(dir, voter.Dir)
	voter.Seeds = nil
	learner.Seeds = []string{voter.Gossip}
	for _, n := range nodes {
		n.Program = lastRelease().program(t)
		n.Start()
		testcluster.AwaitReady(n)
		waitForTransactions(t, voter)
	}
	learner.Kill()
	restartWith(voter, "")
	testcluster.AwaitReady(voter)
	return voter
}

func TestLastReleaseRefusesRaisedState(t *testing.T) {
	level.Night(t)
	t.Parallel()
	program := lastRelease().program(t)
	n := startCluster(t, program, 1)[0]
	var c contents
	c.write(t, n, "")
	restartWith(n, "")
	testcluster.AwaitReady(n)
	waitForStateVersion(t, n, kv.NewestVersion)

	file := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "", testcluster.Program(t), "backup", file, "--endpoints", n.API)
	if r := run(t, "", program, "restore", file, "--id", "1", "--data-dir", t.TempDir()); r.code == 0 {
		t.Errorf("the last release has restored the backup: %s", r.stdout)
	}
	restartWith(n, program)
	n.Output().Await(t, "install a newer one")
	n.Wait()
	n.Program = ""
	n.Start()
	testcluster.AwaitReady(n)
	check(t, c.verify(t, n))
}

// The node is the only one that runs, so that no other can hide a loss. After a kill, its write-ahead log has no
// trailer.
func TestLastReleaseOpensTodaysDirectory(t *testing.T) {
	level.Night(t)
	t.Parallel()
	programs := []string{lastRelease().program(t), ""}
	n := startHeldBack(t, "")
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
	n := startHeldBack(t, "")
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
