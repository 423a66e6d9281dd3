package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"syscall"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// localRead reads a key from the local state of a node as soon as the node has opened it. It
// returns the status, the type of the problem, and whether the node has heard from a leader.
func localRead(t *testing.T, n *node, key string) (status int, problem string, contact bool) {
	t.Helper()
	testcluster.Eventually(t, "the node has opened its state", func(context.Context) error {
		response, err := http.Get("http://" + n.api + "/api/read/" + key + "?consistency=stale")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		var body wire.Problem
		if err := json.NewDecoder(response.Body).Decode(&body); err != nil || body.Type == wire.NotAMember {
			return cmp.Or(err, error(&body))
		}
		status, problem, contact = response.StatusCode, body.Type, response.Header.Get(wire.HeaderLeaderContact) == ""
		return nil
	})
	return status, problem, contact
}

// After a failure of all nodes, the first one that restarts must not report that existing keys do
// not exist. If its state is on disk, it answers local reads at once.
func TestFirstRestartedNodeServesLocalReads(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	put(t, clientOf(t, nodes...), "key", "value")
	first := nodes[0]
	for _, n := range nodes {
		n.kill() // before the state was flushed
	}
	first.restart(t)
	if status, problem, contact := localRead(t, first, "key"); problem != wire.NotReady || contact {
		t.Errorf("after a crash: %d %s, contact to a leader: %v", status, problem, contact)
	}
	for _, n := range nodes[1:] {
		n.restart(t)
	}
	for _, n := range nodes {
		n.ready(t)
		if status, _, contact := localRead(t, n, "key"); status != http.StatusOK || !contact {
			t.Errorf("after the restart of all nodes: %d, contact to a leader: %v", status, contact)
		}
	}
	for _, n := range nodes {
		n.signal(syscall.SIGTERM)
	}
	for _, n := range nodes {
		n.exitCode()
	}
	first.restart(t)
	if status, problem, contact := localRead(t, first, "key"); status != http.StatusOK || contact {
		t.Errorf("after a clean stop: %d %s, contact to a leader: %v", status, problem, contact)
	}
}
