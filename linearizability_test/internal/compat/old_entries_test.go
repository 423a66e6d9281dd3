package compat

import (
	"context"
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

// oldEntriesArchive has data directories of killed nodes, whose entries have other effects in later state versions. In
// "sessions", many sessions were opened. In "deleted", the keys of two sessions have been deleted. In "pending", the
// node was still deleting such keys.
const (
	oldEntriesArchive = "entries.zip"
	effectsFile       = "effects.json"
)

// withOldEffects are the releases whose state versions, 2 and 3, have since been superseded.
var withOldEffects = releases[1:3]

// effects describes what these entries did in the release.
type effects struct {
	// Deletions has the revision and the key of each deletion after the revision Before.
	Before    uint64
	Deletions string
	// Request is the Idempotency-Key of a session's last write. Status is that of its repetition, after 10,000 other
	// sessions were opened.
	Request string
	Status  int
}

// The state was not flushed before the kill, so today's program applies the deletions again, or the watch would fail.
func TestOldEntriesKeepTheirEffects(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachRelease(t, withOldEffects, func(t *testing.T, r release) {
		dir := r.extract(t, oldEntriesArchive)
		want := decode[effects](t, readFile(t, filepath.Join(dir, effectsFile)))
		n := startAlone(t, filepath.Join(dir, "deleted"))
		if deletionsOn(t, n, want.Before, strings.Count(want.Deletions, "\n")) != want.Deletions {
			t.Error("the keys are deleted by other entries than in the release")
		}
		n = startAlone(t, filepath.Join(dir, "sessions"))
		if got := want.write(t, n); got != want.Status {
			t.Errorf("the repeated write has status %d, and had %d in the release", got, want.Status)
		}
	})
}

func TestUpgradeFinishesPendingDeletion(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachRelease(t, withOldEffects, func(t *testing.T, r release) {
		n := startAlone(t, filepath.Join(r.extract(t, oldEntriesArchive), "pending"))
		waitForStateVersion(t, n, kv.NewestVersion)
		testcluster.Eventually(t, "the keys of the sessions are deleted", func(context.Context) error {
			if hasOwnedKeys(t, n) {
				return errors.New("some are left")
			}
			return nil
		})
		if got := send(t, n.API, "GET /api/kv/key", "").body; got != "value" {
			t.Errorf("the key is %q", got)
		}
	})
}

// write sends the session's write, and returns the status.
func (e effects) write(t *testing.T, n *testcluster.Node) int {
	return send(t, n.API, sessionWrite, "once", wire.HeaderIdempotencyKey, e.Request).status
}

func waitForStateVersion(t *testing.T, n *testcluster.Node, want kv.StateVersion) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("the state version is %d", want), func(context.Context) error {
		if got := decode[wire.Overview](t, send(t, n.API, "GET /api/view", "").body); got.StateVersion != uint32(want) {
			return errors.New(got.Text)
		}
		return nil
	})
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
