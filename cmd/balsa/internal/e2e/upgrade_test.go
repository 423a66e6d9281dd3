package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// waitForStateVersion waits until a node reports a state version, and a text that explains it.
func (n *node) waitForStateVersion(t *testing.T, version uint32, explanation string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("state version %d", version), func(ctx context.Context) error {
		o, err := n.overview(ctx)
		if err == nil && (o.StateVersion != version || !strings.Contains(o.Text, explanation)) {
			err = fmt.Errorf("state version %d: %s", o.StateVersion, o.Text)
		}
		return err
	})
}

// startPrograms bootstraps a cluster in which node 1 runs the first program, and so on.
func startPrograms(t *testing.T, programs ...string) []*node {
	t.Helper()
	nodes := newFounders(t, len(programs))
	for i, n := range nodes {
		n.program = programs[i]
		n.restart(t)
	}
	initCluster(t, nodes)
	return nodes
}

// A cluster is upgraded node by node while clients write. No node stops at a command that it does
// not know: transactions are refused until the last node is upgraded.
func TestNewCommandsWaitForLastUpgradedNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startPrograms(t, "balsa-old", "balsa-old", "balsa-old")
	stop, written := make(chan struct{}), make(chan int)
	writer := clientOf(t, nodes...)
	go func() {
		count := 0
		defer func() { written <- count }()
		for ; ; count++ {
			select {
			case <-stop:
				return
			default:
			}
			if _, err := writer.Put(t.Context(), []byte("count"), []byte(fmt.Sprint(count))); err != nil {
				t.Errorf("write %d: %v", count, err)
				return
			}
		}
	}()

	newCommand := client.Txn{Then: []client.Op{client.PutOp([]byte("new"), []byte("command"))}}
	for i, n := range nodes {
		n.signal(syscall.SIGTERM)
		if code := n.exitCode(); code != 0 {
			t.Errorf("node %d ended with exit code %d", n.id, code)
		}
		n.program = "balsa"
		n.restart(t)
		n.ready(t)
		if i < len(nodes)-1 {
			n.waitForStateVersion(t, 1, "State version 1: ")
			n.waitForStateVersion(t, 1, "node 3 knows only 1.")
			_, err := clientOf(t, n).Txn(t.Context(), newCommand)
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem == nil || e.Problem.Type != wire.UnsupportedCommand {
				t.Errorf("a transaction after the upgrade of node %d: %v", n.id, err)
			}
		}
	}
	for _, n := range nodes {
		n.waitForStateVersion(t, uint32(kv.NewestVersion), "")
		if _, err := clientOf(t, n).Txn(t.Context(), newCommand); err != nil {
			t.Errorf("a transaction through node %d: %v", n.id, err)
		}
	}
	close(stop)
	if count := <-written; count == 0 {
		t.Error("nothing was written during the upgrade")
	}
}

// Transactions must not wait for a version that only the leader knows.
func TestVersionRisesToHighestThatAllKnow(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startPrograms(t, "balsa", "balsa-previous", "balsa-old")
	testcluster.Eventually(t, "node 1 leads", func(ctx context.Context) error {
		runBalsa(t, "transfer", "1", "--endpoints", nodes[0].api)
		status, err := nodes[0].status(ctx)
		if err == nil && status.LeaderID != 1 {
			err = errors.New(status.Message)
		}
		return err
	})
	if out, code := runBalsa(t, "remove", "3", "--endpoints", nodes[0].api); code != 0 {
		t.Fatalf("balsa remove: exit code %d: %s", code, out)
	}
	nodes[0].waitForStateVersion(t, 2, "State version 2: node 2 knows only 2.")
}

// wantRefusals checks that each node gives the reason when it refuses the writes that need a newer state version.
func wantRefusals(t *testing.T, reason string, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		c := clientOf(t, n)
		for what, write := range map[string]func(context.Context) error{
			"put": func(context.Context) error {
				out, _ := runBalsa(t, "put", "key", "value", "--ttl", "1m", "--endpoints", n.api)
				return errors.New(out)
			},
			"session": func(ctx context.Context) error {
				_, err := c.OpenSession(ctx, time.Minute)
				return err
			},
			"transaction": func(ctx context.Context) error {
				_, err := c.Txn(ctx, client.Txn{Then: []client.Op{client.PutOp([]byte("key"), nil)}})
				return err
			},
		} {
			testcluster.Eventually(t, fmt.Sprintf("node %d explains a refused %s", n.id, what), func(ctx context.Context) error {
				if text := fmt.Sprint(write(ctx)); !strings.HasSuffix(strings.TrimSpace(text), "supports it. "+reason) {
					return errors.New(text)
				}
				return nil
			})
		}
	}
}

// A member that does not answer may have an older program. If it never returns, its removal lets
// the state version rise.
//
// Pitfall 77.
func TestRemovingLastOldNodeRaisesVersion(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startPrograms(t, "balsa", "balsa", "balsa-old")
	first := nodes[0]
	first.waitForStateVersion(t, 1, "State version 1: node 3 knows only 1.")
	wantRefusals(t, "Node 3 runs an older version of balsa: upgrade it", nodes[:2])
	nodes[2].kill()
	first.waitForStateVersion(t, 1, "State version 1: node 3 does not answer.")
	wantRefusals(t, "Node 3 is down or unreachable: start or remove it", nodes[:2])
	if out, code := runBalsa(t, "remove", "3", "--endpoints", first.api); code != 0 {
		t.Fatalf("balsa remove: exit code %d: %s", code, out)
	}
	first.waitForStateVersion(t, uint32(kv.NewestVersion), "")
}

// A server with an older program would stop at the first new command. It is not added, and both
// sides report why.
//
// Rules: version.join.
func TestOldProgramDoesNotJoin(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	first := startNode(t, 1, filepath.Join(dir, "1"))
	first.waitForStateVersion(t, uint32(kv.NewestVersion), "")
	// The answer of a follower, which knows no reason, must not hide that of the leader.
	startNode(t, 3, filepath.Join(dir, "3"), "--seed-gossip-addrs", first.gossip).ready(t)
	second := &node{program: "balsa-old", id: 2, dir: filepath.Join(dir, "2"), api: anyPort, rpc: anyPort, gossip: anyPort,
		args: []string{"--seed-gossip-addrs", first.gossip}}
	second.restart(t)

	reason := fmt.Sprint("its version of balsa is too old, because it knows only state version 1, and the leader ",
		kv.NewestVersion)
	testcluster.Eventually(t, "the cluster reports the reason", func(ctx context.Context) error {
		o, err := first.overview(ctx)
		if slices.Contains(o.Learners, 2) {
			t.Fatal("node 2 has joined")
		}
		if err == nil && !strings.Contains(o.Text, "Node 2 cannot join: "+reason) {
			err = errors.New(o.Text)
		}
		return err
	})
	second.out.Await(t, reason)
	if out, code := runBalsa(t, "add", "2", "--endpoints", first.api); code == 0 || !strings.Contains(out, reason) {
		t.Errorf("balsa add: exit code %d: %s", code, out)
	}

	second.kill()
	second.program = "balsa"
	second.restart(t)
	second.ready(t)
}
