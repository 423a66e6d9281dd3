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
	"sync"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// waitUntilExplains waits until both the log and balsa status contain a text.
func (n *node) waitUntilExplains(t *testing.T, text string) {
	t.Helper()
	testcluster.Eventually(t, "the node explains: "+text, func(context.Context) error {
		if !strings.Contains(n.out.String(), text) {
			return errors.New(n.out.String())
		}
		if out, _ := runBalsa(t, "status", "--endpoints", n.api); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return errors.New(out)
		}
		return nil
	})
}

// empty restarts the nodes with new data directories, after all of them have been killed.
func empty(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		n.kill()
	}
	for _, n := range nodes {
		n.dir = t.TempDir()
		n.restart(t)
	}
}

func TestEmptiedFoundersWaitForRecovery(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startWaiting(t, 4)
	emptied, survivor := nodes[:3], nodes[3]
	initCluster(t, emptied)
	put(t, clientOf(t, emptied...), "key", "value")
	wantValue(t, clientOf(t, survivor), "key", "value")
	empty(t, emptied...)
	emptied[0].wantInit(t, emptied, exitError, "has node 4 as a seed")
	survivor.kill()
	if out, code := runBalsa(t, "recover", "--id", "4", "--data-dir", survivor.dir, "--i-know-data-may-be-lost"); code != exitOK {
		t.Fatalf("recover ended with %d: %s", code, out)
	}
	survivor.restart(t)
	survivor.wantInit(t, nodes, exitOK, "with the data of node 4")
	for _, n := range nodes {
		n.ready(t)
		wantValue(t, clientOf(t, n), "key", "value")
	}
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
	testcluster.Eventually(t, "node 1 knows the leader", func(ctx context.Context) error {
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
	leader.out.Await(t, "stopping")
	for _, n := range append(others, leader) {
		n.exitCode()
		n.dir = t.TempDir()
		n.restart(t)
	}
}

// keepWriting writes to each node until the test ends. Unlike a client, it does not care which cluster answers.
func keepWriting(t *testing.T, nodes []*node) {
	var writers sync.WaitGroup
	t.Cleanup(writers.Wait)
	for _, n := range nodes {
		url := "http://" + n.api + "/api/kv/load"
		writers.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(5 * time.Millisecond) {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, url, strings.NewReader("x"))
				if response, err := http.DefaultClient.Do(request); err == nil {
					response.Body.Close()
				}
			}
		})
	}
}

func TestResetDuringWriteFormsCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	resetAtOnce(t, nodes)
	initCluster(t, nodes)
}

// Node 1 has no seeds, and is the seed of the others. The old leader still runs when
// node 1 has created its new cluster.
func TestResetDoesNotStopNewFounder(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := grow(t, 3)
	testcluster.Eventually(t, "node 3 leads", func(context.Context) error {
		if out, code := runBalsa(t, "transfer", "3", "--endpoints", nodes[0].api); code != exitOK {
			return errors.New(out)
		}
		return nil
	})
	keepWriting(t, nodes)
	resetAtOnce(t, nodes)
	nodes[0].waitForVoters(t, 3)
	put(t, clientOf(t, nodes...), "key", "value")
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
	learner.out.Await(t, "stopping")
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
	empty(t, founder)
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
