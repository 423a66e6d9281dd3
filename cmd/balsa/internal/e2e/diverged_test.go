package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// wantDiverged waits until the node reports that it has diverged, checks that it serves nothing,
// and returns its message.
func wantDiverged(t *testing.T, n *node) string {
	t.Helper()
	var status wire.ClusterStatus
	testcluster.Eventually(t, "the node has diverged", func(ctx context.Context) (err error) {
		if status, err = n.status(ctx); err == nil && status.State != "diverged" {
			err = fmt.Errorf("it is %s: %s", status.State, status.Message)
		}
		return err
	})
	paths := []string{"/readyz", "/api/read/k", "/api/read/k?consistency=stale", "/api/watch", "/api/backup"}
	for _, path := range paths {
		var problem wire.Problem
		code, err := getJSON(t.Context(), "http://"+n.api+path, &problem)
		if err != nil || code != http.StatusServiceUnavailable || !strings.Contains(problem.Detail, "the log of this node conflicts") {
			t.Errorf("%s: %d %q, %v", path, code, problem.Detail, err)
		}
	}
	if m := metricsOf(t, n); !strings.Contains(m, "balsa_raft_diverged 1\n") || !strings.Contains(m, "balsa_ready 0\n") {
		t.Error("the metrics do not show it")
	}
	return status.Message
}

// forkedCluster replaces a follower's directory by an older copy while a third node is down. These
// two continue without the last writes of the old leader, nodes[0], which is not running.
func forkedCluster(t *testing.T) []*node {
	t.Helper()
	nodes := startCluster(t)
	put(t, clientOf(t, nodes...), "k", "common")
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "k", "common")
	}
	old, copied, down := nodes[0], nodes[1], nodes[2]
	down.kill()
	copied.kill()
	backup := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(backup, os.DirFS(copied.dir)); err != nil {
		t.Fatal(err)
	}
	copied.restart(t)
	writeKeys(t, 0, 10, old)
	put(t, clientOf(t, old), "k", "old")
	wantValue(t, clientOf(t, old), "k", "old")
	before, err := old.status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	old.kill() // its state has not reached the disk
	copied.kill()
	copied.dir = backup
	copied.restart(t)
	down.args = append(down.args, "--seed-gossip-addrs", copied.gossip)
	down.restart(t)
	// With the highest term, the old leader could win, and the other two would be the ones to stop.
	testcluster.Eventually(t, "the other nodes reach a later term", func(ctx context.Context) error {
		leader, others := splitByLeader(t, []*node{copied, down})
		if s, err := leader.status(ctx); err != nil || s.Term > before.Term {
			return err
		}
		out, _ := runBalsa(t, "transfer", strconv.Itoa(others[0].id), "--endpoints", leader.api)
		return errors.New(out)
	})
	put(t, clientOf(t, copied, down), "k", "new")

	old.args = []string{"--seed-gossip-addrs", copied.gossip}
	return nodes
}

func TestDivergedNodeStopsAndItsRemedySavesBothHistories(t *testing.T) {
	level.CI(t)
	nodes := forkedCluster(t)
	old, copied, down := nodes[0], nodes[1], nodes[2]
	old.restart(t)
	wantDiverged(t, old)
	old.out.Await(t, "Do not delete its data")
	for _, n := range []*node{old, down} {
		testcluster.Eventually(t, "balsa status shows the diverged node", func(context.Context) error {
			out, _ := runBalsa(t, "status", "--endpoints", n.api)
			if !strings.Contains(out, "If another voter fails, they stop.") || !strings.Contains(out, "The log of node 1 has diverged") {
				return fmt.Errorf("it prints:\n%s", out)
			}
			return nil
		})
	}

	// It remembers, without a leader and with a damaged file.
	for _, n := range nodes {
		n.kill()
	}
	marks, _ := fs.Glob(os.DirFS(old.dir), "diverged-*")
	if len(marks) != 1 || os.Truncate(filepath.Join(old.dir, marks[0]), 0) != nil {
		t.Fatalf("cannot damage one of %v", marks)
	}
	old.restart(t)
	wantDiverged(t, old)
	copied.restart(t)
	down.restart(t)
	copied.ready(t)
	var message string
	testcluster.Eventually(t, "the message has the addresses of the other nodes", func(context.Context) error {
		if message = wantDiverged(t, old); strings.Contains(message, "OTHER_NODES") {
			return fmt.Errorf("it is %q", message)
		}
		return nil
	})

	t.Chdir(t.TempDir())
	var steps []string
	for _, match := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(message, -1) {
		words := strings.Fields(match[1])
		if words[0] == "mv" {
			old.kill()
			if err := os.Rename(words[1], words[2]); err != nil {
				t.Fatal(err)
			}
			steps = append(steps, "mv")
			continue
		}
		out, code := runBalsa(t, words[1:]...)
		if code != exitOK {
			t.Fatalf("%s: exit code %d: %s", match[1], code, out)
		}
		if words[1] == "recover" {
			wantAdviceForLiveCluster(t, out)
		}
		steps = append(steps, words[1])
	}
	if got := strings.Join(steps, " "); got != "backup mv remove recover" {
		t.Fatalf("the steps are %q in: %s", got, message)
	}
	old.args = strings.Fields(regexp.MustCompile(`--seed-gossip-addrs \S+\d`).FindString(message))
	old.restart(t)
	old.ready(t)
	wantValue(t, clientOf(t, old), "k", "new")
	wantValue(t, clientOf(t, startNode(t, old.id, old.dir+".diverged")), "k", "old")
	out, code := runBalsa(t, "restore", "without-node-1.backup", "--id", "1", "--data-dir", "restored")
	if code != exitOK {
		t.Fatalf("balsa restore: %s", out)
	}
	wantAdviceForLiveCluster(t, out)
	wantValue(t, clientOf(t, startNode(t, 1, "restored")), "k", "new")
}

// wantAdviceForLiveCluster checks that the output of restore or recover is also right if the old cluster stays in use.
func wantAdviceForLiveCluster(t *testing.T, out string) {
	t.Helper()
	if !strings.Contains(out, "To replace the old cluster") || !strings.Contains(out, "leave the old cluster running") {
		t.Errorf("the advice assumes that the old cluster is being replaced:\n%s", out)
	}
}
