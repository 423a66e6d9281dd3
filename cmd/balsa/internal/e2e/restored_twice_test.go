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
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// restoredNodes restores the backup of a new cluster on each of three nodes, which have each other
// as seeds. It does not start them.
func restoredNodes(t *testing.T) []*node {
	t.Helper()
	dir := t.TempDir()
	old := startNode(t, 1, filepath.Join(dir, "old"))
	old.ready(t)
	put(t, clientOf(t, old), "key", "value")
	file := filepath.Join(dir, "backup")
	saveCluster(t, file, old)
	old.kill()
	seeds := testcluster.FreeAddresses(t, 3)
	var nodes []*node
	for i, address := range seeds {
		n := &node{id: i + 1, dir: filepath.Join(dir, fmt.Sprint(i+1)), api: anyPort, rpc: anyPort, gossip: address,
			args: []string{"--seed-gossip-addrs", strings.Join(seeds, ",")}}
		if out, code := runBalsa(t, "restore", file, "--id", fmt.Sprint(n.id), "--data-dir", n.dir); code != exitOK {
			t.Fatalf("restore ended with %d: %s", code, out)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func (n *node) wantRefusedAsSecondRestore(t *testing.T) {
	t.Helper()
	code, out := n.exitCode(), n.out.String()
	if code != exitError || !strings.Contains(out, "Restore on one node only") || strings.Contains(out, "this node is ready") {
		t.Errorf("node %d ended with code %d: %s", n.id, code, out)
	}
}

func TestRestoresThatStartTogetherDoNotServe(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := restoredNodes(t)
	for _, n := range nodes {
		n.process = start(t, n.serve(t)...)
	}
	// On a busy machine, one may give up on its seeds before they start.
	serves := func(n *node) bool { return strings.Contains(n.out.String(), "this node is ready") }
	var chosen *node
	for _, n := range nodes {
		testcluster.Eventually(t, "the node serves or ends", func(context.Context) error {
			select {
			case <-n.exited:
			default:
				if !serves(n) {
					return errors.New(n.out.String())
				}
			}
			return nil
		})
		if chosen == nil && serves(n) {
			chosen = n
			continue
		}
		if serves(n) {
			t.Fatalf("nodes %d and %d serve", chosen.id, n.id)
		}
		n.wantRefusedAsSecondRestore(t)
	}

	// The remedy.
	if chosen == nil {
		chosen = nodes[0]
		noErrors(t, os.Remove(filepath.Join(chosen.dir, "is-copy")))
		chosen.process = start(t, chosen.serve(t)...)
	}
	for _, n := range nodes {
		if n != chosen {
			noErrors(t, os.RemoveAll(n.dir))
			n.restart(t)
		}
	}
	for _, n := range nodes {
		n.waitUntilListening(t)
		n.ready(t)
		wantValue(t, clientOf(t, n), "key", "value")
	}
}

func TestOnlyFreshRestoreStopsForAnother(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := restoredNodes(t)
	first, second, third := nodes[0], nodes[1], nodes[2]
	first.restart(t) // no seed answers
	first.ready(t)
	second.restart(t)
	second.wantRefusedAsSecondRestore(t)

	// A supervisor starts it again while the first one is down.
	first.kill()
	second.process = start(t, second.serve(t)...)
	second.wantRefusedAsSecondRestore(t)

	// The third cannot see the first one. Both have served when they meet, so both continue.
	third.args = nil
	third.restart(t)
	third.ready(t)
	first.restart(t)
	first.out.Await(t, "two clusters meet")
	for _, n := range []*node{first, third} {
		put(t, clientOf(t, n), "key", "new")
	}
}

// Node 1 has no seeds, as in the README, so it learns of the old cluster only from the calls of its members.
func TestRestoreWithoutSeedsStopsBesideOldCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	first := startNode(t, 1, filepath.Join(dir, "1"))
	first.ready(t)
	put(t, clientOf(t, first), "key", "saved")
	file := filepath.Join(dir, "backup")
	saveCluster(t, file, first)
	for _, old := range []string{"original", "earlier restore"} {
		restoreBesideOldNodes(t, first, file, filepath.Join(dir, old))
	}
}

// restoreBesideOldNodes adds two nodes to first, and then replaces their cluster with a backup.
func restoreBesideOldNodes(t *testing.T, first *node, file, dir string) {
	second := startNode(t, 2, filepath.Join(dir, "2"), "--seed-gossip-addrs", first.gossip)
	third := startNode(t, 3, filepath.Join(dir, "3"), "--seed-gossip-addrs", first.gossip)
	testcluster.Eventually(t, "all nodes vote", func(ctx context.Context) error {
		status, err := second.status(ctx)
		if err == nil && len(status.Voters) < 3 {
			err = fmt.Errorf("the voters are %v", status.Voters)
		}
		return err
	})
	first.stopCleanly(t)
	put(t, clientOf(t, second, third), "key", "later")

	first.dir = filepath.Join(dir, "restored")
	if out, code := runBalsa(t, "restore", file, "--id", "1", "--data-dir", first.dir); code != exitOK {
		t.Fatalf("restore ended with %d: %s", code, out)
	}
	first.process = start(t, first.serve(t)...)
	code, out := first.exitCode(), first.out.String()
	if code != exitError || !strings.Contains(out, "Stop all old nodes") ||
		strings.Contains(out, "this node is ready") {
		t.Errorf("the restored node ended with code %d: %s", code, out)
	}
	wantValue(t, clientOf(t, second, third), "key", "later")

	second.kill()
	third.kill()
	first.restart(t)
	wantValue(t, clientOf(t, first), "key", "saved")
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
