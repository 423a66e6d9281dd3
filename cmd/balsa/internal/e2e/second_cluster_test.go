package e2e

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// startFounders starts nodes that all have --bootstrap-expect 3, and each other as seeds. It returns their cluster's ID.
func startFounders(t *testing.T, count int) (nodes []*node, cluster string) {
	t.Helper()
	seeds := testcluster.FreeAddresses(t, count)
	for i, address := range seeds {
		n := &node{id: i + 1, dir: t.TempDir(), api: anyPort, rpc: anyPort, gossip: address,
			args: []string{"--bootstrap-expect", "3", "--stabilization-time", "1s", "--seed-gossip-addrs", strings.Join(seeds, ",")}}
		if n.restart(t); n.id >= 3 {
			n.ready(t)
		}
		nodes = append(nodes, n)
	}
	put(t, clientOf(t, nodes...), "key", "value")
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "key", "value")
	}
	status, err := nodes[0].status(t.Context())
	noErrors(t, err)
	return nodes, status.ClusterID
}

// waitUntilExplains waits until both the log and balsa status contain a text.
func (n *node) waitUntilExplains(t *testing.T, text string) {
	t.Helper()
	eventually(t, "the node explains: "+text, func(context.Context) error {
		if !strings.Contains(n.out.String(), text) {
			return errors.New(n.out.String())
		}
		if out, _ := runBalsa(t, "status", "--endpoints", n.api); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return errors.New(out)
		}
		return nil
	})
}

func TestEmptiedFoundersWaitForRecovery(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes, cluster := startFounders(t, 4)
	emptied, survivor := nodes[:3], nodes[3]
	for _, n := range emptied {
		n.kill()
		n.dir = t.TempDir()
		n.restart(t)
		n.waitUntilExplains(t, "another data directory")
	}
	survivor.kill()
	for _, n := range emptied {
		n.waitUntilExplains(t, "has seen cluster "+cluster)
	}
	if out, code := runBalsa(t, "recover", "--id", "4", "--data-dir", survivor.dir, "--i-know-data-may-be-lost"); code != exitOK {
		t.Fatalf("recover ended with %d: %s", code, out)
	}
	survivor.restart(t)
	for _, n := range nodes {
		n.ready(t)
		wantValue(t, clientOf(t, n), "key", "value")
	}
}

func TestAdviceToStartOverWorks(t *testing.T) {
	level.Night(t) // package cluster tests the same in virtual time
	t.Parallel()
	nodes, cluster := startFounders(t, 3)
	for _, n := range nodes {
		n.kill()
		n.dir = t.TempDir()
		if n.restart(t); n.id < 3 {
			n.waitUntilExplains(t, "another data directory")
		}
	}
	nodes[0].waitUntilExplains(t, "has seen cluster "+cluster)
	nodes[0].waitUntilExplains(t, "stop all nodes first, and then start them with new data directories")
	for _, n := range nodes {
		n.kill()
	}
	for _, n := range nodes {
		n.dir = t.TempDir()
		n.restart(t)
	}
	put(t, clientOf(t, nodes...), "key", "another value")
}

// beginWrite sends a write without its body of one byte. The node waits for that, even while it stops.
func (n *node) beginWrite(t *testing.T) net.Conn {
	t.Helper()
	write, err := net.Dial("tcp", n.api)
	noErrors(t, err)
	t.Cleanup(func() { write.Close() })
	_, err = io.WriteString(write, "PUT /api/kv/last HTTP/1.1\r\nHost: localhost\r\n"+
		"Content-Length: 1\r\nExpect: 100-continue\r\n\r\n")
	noErrors(t, err)
	_, err = io.ReadFull(write, make([]byte, len("HTTP/1.1 100 Continue\r\n\r\n"))) // so the request runs
	noErrors(t, err)
	return write
}

// resetAtOnce stops, empties and starts each node without waiting for the others, as a tool for many machines does.
// A write keeps the leader running after the others have stopped.
func resetAtOnce(t *testing.T, nodes []*node) {
	t.Helper()
	var leader *node
	eventually(t, "node 1 knows the leader", func(ctx context.Context) error {
		status, err := nodes[0].status(ctx)
		if err != nil || status.LeaderID == 0 {
			return errors.Join(err, errors.New("it knows none"))
		}
		leader = nodes[status.LeaderID-1]
		return nil
	})
	leader.beginWrite(t)

	others := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == leader })
	for _, n := range others {
		n.kill()
	}
	leader.signal(syscall.SIGTERM)
	leader.waitForMessage(t, "stopping")
	for _, n := range append(others, leader) {
		n.exitCode()
		n.dir = t.TempDir()
		n.restart(t)
	}
}

func TestResetDuringWriteFormsCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes, _ := startFounders(t, 3)
	resetAtOnce(t, nodes)
	for _, n := range nodes {
		n.ready(t)
	}
}

// The old leader still runs when node 1 has created its new cluster.
func TestResetDoesNotStopNewFounder(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	eventually(t, "node 3 leads", func(context.Context) error {
		if out, code := runBalsa(t, "transfer", "3", "--endpoints", nodes[0].api); code != exitOK {
			return errors.New(out)
		}
		return nil
	})
	resetAtOnce(t, nodes)
	nodes[0].waitForVoters(t, 3)
}

// stoppingLearner returns a single founder, and its learner that is stopping. finish sends the rest of a
// write that the learner has not forwarded yet, and returns the status of the response.
func stoppingLearner(t *testing.T) (founder *node, finish func() int) {
	t.Helper()
	founder = startNode(t, 1, t.TempDir(), "--max-voters", "1")
	// A learner trusts a dead leader for an election timeout.
	learner := startNode(t, 2, t.TempDir(), "--seed-gossip-addrs", founder.gossip,
		"--election-timeout", "1m", "--stabilization-time", "2m", "--shutdown-timeout", "1m")
	learner.ready(t)
	write := learner.beginWrite(t)
	learner.signal(syscall.SIGTERM)
	learner.waitForMessage(t, "stopping")
	return founder, func() int {
		_, err := io.WriteString(write, "x")
		noErrors(t, err)
		response, err := http.ReadResponse(bufio.NewReader(write), nil)
		noErrors(t, err)
		noErrors(t, response.Body.Close())
		return response.StatusCode
	}
}

func TestStoppingLearnerDoesNotCallNewFounder(t *testing.T) {
	level.CI(t)
	t.Parallel()
	founder, finishWrite := stoppingLearner(t)
	founder.kill()
	founder.dir = t.TempDir()
	founder.restart(t)
	if status := finishWrite(); status != http.StatusServiceUnavailable {
		t.Errorf("the write has status %d", status)
	}
	put(t, clientOf(t, founder), "key", "value")
}

func TestStoppingLearnerStillReachesItsLeader(t *testing.T) {
	level.CI(t)
	t.Parallel()
	founder, finishWrite := stoppingLearner(t)
	if status := finishWrite(); status != http.StatusOK {
		t.Fatalf("the write has status %d", status)
	}
	wantValue(t, clientOf(t, founder), "last", "x")
}
