//go:build unix

package compat

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// forEachOldDeletion runs a test for each release that has keys that expire, and deletes the sessions
// that have ended one after the other.
func forEachOldDeletion(t *testing.T, test func(t *testing.T, old string, version kv.StateVersion)) {
	for i, r := range releases[1:3] {
		t.Run(r.String(), func(t *testing.T) { test(t, r.program(t), kv.StateVersion(2+i)) })
	}
}

// startUpgraded starts a stopped node with today's program.
func startUpgraded(t *testing.T, n *testcluster.Node) {
	t.Helper()
	n.Program = ""
	n.Start()
	waitUntilReady(t, n)
}

// largeSession opens a session that owns the given thousands of keys, which begin with "owned/".
func largeSession(t *testing.T, n *testcluster.Node, thousands int) uint64 {
	t.Helper()
	id := decode[wire.Session](t, send(t, n.API, "POST /api/sessions", `{"ttl":"1h"}`).body).Session
	c := clientOf(t, n)
	for i := range thousands {
		puts := make([]client.Op, 1000)
		for j := range puts {
			puts[j] = client.Op{Key: fmt.Appendf(nil, "owned/%d/%d/%d", id, i, j), Session: id}
		}
		_, err := c.Txn(t.Context(), client.Txn{Then: puts})
		check(t, err)
	}
	return id
}

func closeSessions(t *testing.T, n *testcluster.Node, ids ...uint64) {
	t.Helper()
	for _, id := range ids {
		if r := send(t, n.API, fmt.Sprintf("DELETE /api/sessions/%d", id), ""); r.status >= http.StatusMultipleChoices {
			t.Fatalf("closing session %d: %s", id, r.body)
		}
	}
}

func hasOwnedKeys(t *testing.T, n *testcluster.Node) bool {
	t.Helper()
	page, err := clientOf(t, n).List(t.Context(), []byte("owned/"), client.ListOptions{Limit: 1})
	check(t, err)
	return len(page.Items) > 0
}

func waitUntilDeleted(t *testing.T, n *testcluster.Node) {
	t.Helper()
	eventually(t, "the keys of the sessions are deleted", func() error {
		if hasOwnedKeys(t, n) {
			return errors.New("some are left")
		}
		return nil
	})
}

// deletionsOn returns the revision and the key of each deletion that a node has applied after a
// revision, up to the given number. States that end alike could have got there in different orders.
func deletionsOn(t *testing.T, n *testcluster.Node, after uint64, want int) string {
	t.Helper()
	var all strings.Builder
	for update, err := range clientOf(t, n).Watch(t.Context(), []byte("owned/"), after) {
		check(t, err)
		for _, change := range update.Changes {
			fmt.Fprintf(&all, "%d %s\n", change.Revision, change.Key)
			want--
		}
		if want <= 0 {
			break
		}
	}
	return all.String()
}

// deletesInTurns closes two large sessions, and reports whether the second has lost keys in the
// background before the first was gone. All nodes must delete the same keys in the same entries.
func deletesInTurns(t *testing.T, nodes []*testcluster.Node) bool {
	t.Helper()
	first, second := largeSession(t, nodes[0], 8), largeSession(t, nodes[0], 3)
	before := statusOf(t, nodes[0]).CommitIndex
	closeSessions(t, nodes[0], second, first)
	want := deletionsOn(t, nodes[0], before, 11_000)
	for _, n := range nodes[1:] {
		if deletionsOn(t, n, before, 11_000) != want {
			t.Errorf("nodes 1 and %d have deleted the keys in different entries", n.ID)
		}
	}
	compareStates(t, nodes)
	return strings.LastIndex(want, fmt.Sprintf(" owned/%d/", second)) < strings.LastIndex(want, fmt.Sprintf(" owned/%d/", first))
}

// Sessions take turns only after the last node was upgraded. The release can then restore a backup,
// but neither open a data directory nor join.
func TestKeysAreDeletedAlikeDuringUpgrade(t *testing.T) {
	level.CI(t)
	forEachOldDeletion(t, func(t *testing.T, old string, version kv.StateVersion) {
		all := testcluster.New(t, 4)
		nodes, joining := all[:3], all[3]
		nodes[2].Program = old
		testcluster.Bootstrap(nodes)
		waitUntilReady(t, nodes...)
		waitForStateVersion(t, nodes[0], version)
		deletesInTurns(t, nodes)
		waitForStateVersion(t, nodes[0], version)

		nodes[2].Kill() // so that it applies the entries again
		startUpgraded(t, nodes[2])
		waitForStateVersion(t, nodes[0], kv.NewestVersion)
		if !deletesInTurns(t, nodes) {
			t.Error("the smaller session has waited for the larger one")
		}

		send(t, nodes[0].API, "PUT /api/kv/key", "value")
		closeSessions(t, nodes[0], largeSession(t, nodes[0], 20))
		file, back := filepath.Join(t.TempDir(), "backup"), testcluster.New(t, 1)[0]
		writeFile(t, file, send(t, nodes[0].API, "GET /api/backup", "").body)
		mustRun(t, "", old, "restore", file, "--id", "1", "--data-dir", back.Dir)
		back.Program = old
		back.Start()
		waitUntilReady(t, back)
		if got := send(t, back.API, "GET /api/kv/key", "").body; got != "value" || hasOwnedKeys(t, back) {
			t.Errorf("after the restore, the key is %q, or the closed session has keys", got)
		}

		nodes[2].Terminate()
		nodes[2].Program = old
		nodes[2].Start()
		// ce76c38 already refuses the log.
		reason := map[kv.StateVersion]string{2: "layout version 4", 3: "the state has version 4"}[version]
		if code := nodes[2].Wait(); code == 0 || !strings.Contains(nodes[2].Output().Tail(5), reason) {
			t.Errorf("the release has ended with exit code %d: %s", code, nodes[2].Output().Tail(5))
		}
		startUpgraded(t, nodes[2])
		waitUntilDeleted(t, nodes[2])
		compareStates(t, nodes)

		joining.Program = old
		joining.Start()
		eventually(t, "the cluster reports why the release cannot join", func() error {
			view := decode[wire.Overview](t, send(t, nodes[0].API, "GET /api/view", "").body)
			if !strings.Contains(view.Text, "Node 4 cannot join: its version of balsa is too old") {
				return errors.New(view.Text)
			}
			return nil
		})
	})
}

// A node of the release stops in the middle of a deletion. Today's program raises the version, and finishes.
func TestUpgradeFinishesPendingDeletion(t *testing.T) {
	level.CI(t)
	forEachOldDeletion(t, func(t *testing.T, old string, version kv.StateVersion) {
		n := startCluster(t, old, 1)[0]
		waitForStateVersion(t, n, version)
		send(t, n.API, "PUT /api/kv/key", "value")
		closeSessions(t, n, largeSession(t, n, 30), largeSession(t, n, 30))
		n.Kill()
		startUpgraded(t, n)
		waitForStateVersion(t, n, kv.NewestVersion)
		waitUntilDeleted(t, n)
		if got := send(t, n.API, "GET /api/kv/key", "").body; got != "value" {
			t.Errorf("the key is %q", got)
		}
	})
}
