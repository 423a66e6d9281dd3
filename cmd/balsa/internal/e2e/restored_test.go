package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// restoreOn stops a node, and starts it with a backup in a new directory.
func (n *node) restoreOn(t *testing.T, file string) {
	t.Helper()
	n.Kill()
	n.dir = filepath.Join(t.TempDir(), "restored")
	wantBalsa(t, exitOK, fmt.Sprint("balsa init ", n.id), "restore", file, "--id", fmt.Sprint(n.id), "--data-dir", n.dir)
	n.process = start(t, n.serve(t)...)
}

// wantBalsa repeats a command until it has the exit code, and its output contains the text.
func wantBalsa(t *testing.T, wantCode int, text string, args ...string) (out string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("balsa %s prints %q", args[0], text), func(context.Context) error {
		var code int
		if out, code = runBalsa(t, args...); code != wantCode || !strings.Contains(out, text) {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	})
	return out
}

func endpointsOf(nodes ...*node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.api)
	}
	return "--endpoints=" + strings.Join(all, ",")
}

// backUpAndWrite returns a backup in which the key has the value "saved". The cluster then has "later".
func backUpAndWrite(t *testing.T, nodes []*node) (file string) {
	t.Helper()
	put(t, clientOf(t, nodes...), "key", "saved")
	file = filepath.Join(t.TempDir(), "backup")
	saveCluster(t, file, nodes...)
	put(t, clientOf(t, nodes...), "key", "later")
	return file
}

func TestAdviceAfterMistakenRestoreLosesNothing(t *testing.T) {
	level.CI(t)
	t.Parallel()
	const advice = "cluster works, replace node 1 instead"
	nodes := startCluster(t, "--stabilization-time", "5s")
	broken, all := nodes[0], endpointsOf(nodes...)
	broken.restoreOn(t, backUpAndWrite(t, nodes))
	broken.waitUntilListening(t)
	broken.wantInit(t, nodes, exitError, advice)
	if out := wantBalsa(t, exitOK, advice, "init", all); strings.Contains(out, "balsa init 1") {
		t.Errorf("init prints its command: %s", out)
	}
	wantBalsa(t, exitOK, advice, "init", endpointsOf(nodes[1]))
	wantBalsa(t, exitUnavailable, advice, "status", endpointsOf(broken))
	wantBalsa(t, exitOK, advice, "status", all)
	wantBalsa(t, exitOK, "removed", "remove", "1", all)
	wantBalsa(t, exitError, "was restored or recovered", "add", "1", all)
	broken.wantWaiting(t)

	empty(t, broken)
	broken.ready(t)
	out, code := runBalsa(t, "status", "--wait", testTimeout.String(), all)
	if code != exitOK || !strings.Contains(out, "All three voters are up to date") {
		t.Errorf("status --wait ended with %d before the replacement votes: %s", code, out)
	}
	wantValue(t, clientOf(t, broken), "key", "later")
}

func TestRestoredClusterBeginsWithInit(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	old, second, restored := nodes[0], nodes[1], nodes[2]
	for range 2 { // a holder and a waiter
		startProgram(t, "balsa", "lock", "job", "--ttl", "1h", endpointsOf(nodes...), "--", "sleep", "1000")
	}
	wantBalsa(t, exitOK, "waiters/job/", "list", ".balsa/waiters/", endpointsOf(nodes...))
	file := backUpAndWrite(t, nodes)
	old.kill()
	second.kill()
	restored.restoreOn(t, file)
	second.dir = t.TempDir()
	second.restart(t)
	command := "balsa init 2 3 --endpoints " + second.api
	second.waitUntilInitLists(t, "Node 3 was restored or recovered")
	second.waitUntilInitLists(t, command)
	wantBalsa(t, exitUnavailable, command, "status", endpointsOf(second))
	second.wantInit(t, []*node{second}, exitError, "node 3 was restored or recovered, so name it")
	restored.wantWaiting(t)
	second.wantInit(t, nodes[1:], exitOK, "with the data of node 3")
	wantValue(t, clientOf(t, second), "key", "saved")

	old.process = start(t, old.serve(t)...)
	if code := old.exitCode(); code != exitError || !strings.Contains(old.out.String(), "restore was a mistake") {
		t.Errorf("the old node ended with code %d: %s", code, old.out)
	}
	old.args = nil // without seeds, it keeps running
	old.restart(t)
	all := endpointsOf(nodes...)
	for _, args := range [][]string{{"put", "key", "new"}, {"backup", file + ".new"}, {"get", "job"}, {"status"}} {
		if out, code := runBalsa(t, append(args, all, "--timeout", testTimeout.String())...); code != exitOK {
			t.Errorf("%s beside the old node ended with %d: %s", args[0], code, out)
		}
	}

	// The commands of recovery.md free the lock, even for a program that waits already.
	job := start(t, "lock", "job", endpointsOf(second), "--", "balsa", "version")
	testcluster.Until(t, "there are two waiters", func() bool {
		page, _ := clientOf(t, second).List(t.Context(), []byte(".balsa/waiters/"), client.ListOptions{})
		return len(page.Items) == 2
	})
	wantBalsa(t, exitOK, "keys deleted: 2", "del", "--prefix", ".balsa/waiters/", all)
	second.write(t, "", "del", "job")
	if code := job.exitCode(); code != exitOK {
		t.Errorf("the job ended with %d: %s", code, job.out)
	}
}

// Node 1 has no seeds, as in the README, so it starts by itself.
func TestMistakenRestoreOnLoopbackStaysStopped(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	first := nodes[0]
	first.restoreOn(t, backUpAndWrite(t, nodes))
	for range 2 { // as a supervisor would try
		const advice = "If that cluster works, start this node with its old --data-dir"
		if code := first.exitCode(); code != exitError || !strings.Contains(first.out.String(), advice) {
			t.Errorf("the restored node ended with code %d: %s", code, first.out)
		}
		first.process = start(t, first.serve(t)...)
	}
	first.exitCode()
	wantBalsa(t, exitOK, "removed", "remove", "1", endpointsOf(nodes[1:]...))
	first.dir = t.TempDir()
	first.args = []string{"--seed-gossip-addrs", nodes[1].gossip}
	first.restart(t)
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "key", "later")
	}
}

func TestStatusLooksBeyondEmptyNodes(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	empty(t, nodes[:2]...)
	wantBalsa(t, exitUnavailable, "balsa recover --id 3", "status", endpointsOf(nodes...))
	nodes[0].waitUntilInitLists(t, "Node 3 belongs to a cluster")
	nodes[2].kill()
	const startOver = "stop the old nodes for good, and restart the waiting ones"
	nodes[0].wantInit(t, nodes[:2], exitError, startOver)
	if out := wantBalsa(t, exitOK, startOver, "init", endpointsOf(nodes...)); strings.Contains(out, "balsa init 1") {
		t.Errorf("init prints its command: %s", out)
	}
	empty(t, nodes[:2]...)
	wantBalsa(t, exitUnavailable, "restore a backup", "status", endpointsOf(nodes...))
	nodes[0].waitUntilInitLists(t, "restore a backup")
	initCluster(t, nodes[:2])
}

// A program that runs for months needs no new client after a restore, even if a node stays down.
func TestGoClientContinuesAfterRestore(t *testing.T) {
	level.CI(t)
	t.Parallel()
	ctx, key, n := t.Context(), []byte("k"), aloneNode(t)
	c, err := client.New(client.Config{Addresses: append(testcluster.FreeAddresses(t, 1), n.api), Timeout: testTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	saved, err := c.Put(ctx, key, []byte("saved"))
	if err != nil {
		t.Fatal(err)
	}
	backup, restored := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	n.write(t, "", "backup", backup)
	lost, err := c.Put(ctx, key, []byte("lost"))
	if err != nil {
		t.Fatal(err)
	}
	n.kill()
	if code := start(t, "restore", backup, "--id", "1", "--data-dir", restored).exitCode(); code != exitOK {
		t.Fatalf("restore: exit code %d", code)
	}
	n.dir = restored
	n.restart(t)

	for update, err := range c.Watch(ctx, nil, lost) {
		if !errors.Is(err, client.ErrCompacted) {
			t.Errorf("a watch after a lost revision: %+v, %v", update, err)
		}
		break
	}
	if _, err := c.CompareAndSet(ctx, key, lost, nil); !errors.Is(err, client.ErrConflict) {
		t.Errorf("a write with a lost revision: %v", err)
	}
	if _, err := c.CompareAndSet(ctx, key, saved, nil); err != nil {
		t.Errorf("a write with the restored revision: %v", err)
	}
}

// A recovery keeps the identity of the directory, so the old cluster could take the waiting node for its member.
func TestMistakenRecoveryHarmsNoMember(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	original := nodes[2]
	original.kill()
	recovered := &node{id: 3, dir: t.TempDir(), args: original.args, api: anyPort, rpc: anyPort, gossip: anyPort}
	noErrors(t, os.CopyFS(recovered.dir, os.DirFS(original.dir)))
	wantBalsa(t, exitOK, "balsa init 3", "recover", "--id", "3", "--data-dir", recovered.dir, "--"+recoverFlag)
	recovered.restart(t)
	wantBalsa(t, exitOK, "replace node 3 instead", "status", endpointsOf(nodes[0]))
	recovered.Terminate()
	if s, err := nodes[0].status(t.Context()); err != nil || s.Members[2].Status == wire.StatusLeft {
		t.Errorf("the cluster is about to remove node 3: %+v, %v", s.Members, err)
	}

	// Without a leader, only the logs decide which of two copies stops.
	nodes[0].kill()
	nodes[1].kill()
	recovered.restart(t)
	original.restart(t)
	code := recovered.exitCode()
	if code != exitError || strings.Contains(original.out.String(), "must not run") {
		t.Errorf("the recovered node ended with %d, and the original has logged: %s", code, original.out)
	}
}
