package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// startCluster creates a three-node cluster.
func startCluster(t *testing.T, args ...string) []*node {
	t.Helper()
	nodes := startWaiting(t, 3, args...)
	initCluster(t, nodes)
	return nodes
}

// newFounders returns nodes that have each other as seeds. It does not start them.
func newFounders(t *testing.T, count int, args ...string) (nodes []*node) {
	t.Helper()
	dir, seeds := t.TempDir(), testcluster.FreeAddresses(t, count)
	for i, address := range seeds {
		n := &node{id: i + 1, dir: filepath.Join(dir, fmt.Sprint("n", i+1)), api: anyPort, rpc: anyPort,
			gossip: address}
		n.args = append([]string{"--seed-gossip-addrs", strings.Join(seeds, ",")}, args...)
		nodes = append(nodes, n)
	}
	return nodes
}

// startWaiting starts the nodes of newFounders.
func startWaiting(t *testing.T, count int, args ...string) []*node {
	t.Helper()
	nodes := newFounders(t, count, args...)
	for _, n := range nodes {
		n.restart(t)
	}
	return nodes
}

// startInit sends balsa init for the voters to this node.
func (n *node) startInit(t *testing.T, voters []*node) *process {
	t.Helper()
	args := []string{"init", "--endpoints", n.api, "--timeout", testTimeout.String()}
	for _, voter := range voters {
		args = append(args, fmt.Sprint(voter.id))
	}
	return start(t, args...)
}

// wantInit runs balsa init, and checks its exit code and a part of its output.
func (n *node) wantInit(t *testing.T, voters []*node, wantCode int, want string) {
	t.Helper()
	p := n.startInit(t, voters)
	if code := p.exitCode(); code != wantCode || !strings.Contains(p.out.String(), want) {
		t.Fatalf("init at node %d ended with %d, want %d and %q: %s", n.id, code, wantCode, want, p.out)
	}
}

// initCluster creates a cluster, and waits until its nodes are ready.
func initCluster(t *testing.T, nodes []*node) {
	t.Helper()
	nodes[0].wantInit(t, nodes, exitOK, "cluster ")
	for _, n := range nodes {
		n.ready(t)
	}
}

// splitByLeader waits until the nodes agree on a leader. It returns the leader and the others.
func splitByLeader(t *testing.T, nodes []*node) (leader *node, others []*node) {
	t.Helper()
	testcluster.Eventually(t, "all nodes follow one leader", func(ctx context.Context) error {
		leader, others = nil, nil
		var term uint64
		for _, n := range nodes {
			s, err := n.status(ctx)
			if err != nil {
				return err
			}
			if s.LeaderID == 0 || term != 0 && s.Term != term {
				return fmt.Errorf("node %d: leader %d in term %d", n.id, s.LeaderID, s.Term)
			}
			if term = s.Term; s.LeaderID == uint64(n.id) {
				leader = n
			} else {
				others = append(others, n)
			}
		}
		if leader == nil {
			return errors.New("no node is the leader")
		}
		return nil
	})
	return leader, others
}

// A cluster of three processes keeps working after kill -9 of its leader, and readmits the
// restarted leader. After kill -9 of all nodes, every acknowledged write is still there.
func TestClusterOfThreeSurvivesKills(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)

	put(t, clientOf(t, nodes[0]), "hello", "world")
	for _, n := range nodes {
		wantValue(t, clientOf(t, n), "hello", "world")
	}

	leader, others := splitByLeader(t, nodes)
	leader.kill()
	survivors := clientOf(t, others...)
	for i := range 50 {
		put(t, survivors, fmt.Sprintf("without the leader %d", i), fmt.Sprint(i))
	}

	// The old leader restarts on other ports, which the others learn through gossip.
	leader.api, leader.rpc = anyPort, anyPort
	leader.restart(t)
	testcluster.Eventually(t, "the restarted node catches up", func(ctx context.Context) error {
		item, err := clientOf(t, leader).GetStale(ctx, []byte("without the leader 49"))
		if err == nil && string(item.Value) != "49" {
			err = fmt.Errorf("it reads %q", item.Value)
		}
		return err
	})
	wantValue(t, clientOf(t, leader), "hello", "world")

	acknowledged := killAllNodesUnderLoad(t, nodes)
	for _, n := range nodes {
		n.restart(t)
	}
	for i, n := range nodes {
		c := clientOf(t, n)
		wantValue(t, c, "hello", "world")
		wantValue(t, c, "without the leader 49", "49")
		for j, key := range acknowledged {
			if j%len(nodes) == i { // each key on one of the nodes
				wantValue(t, c, key, key)
			}
		}
	}
}

// killAllNodesUnderLoad kills all nodes while clients write to each of them, and
// returns the keys whose writes were acknowledged.
func killAllNodesUnderLoad(t *testing.T, nodes []*node) (acknowledged []string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	keys := make(chan string)
	var writers sync.WaitGroup
	for _, n := range nodes {
		for w := range 4 {
			c := clientOf(t, n)
			writers.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					key := fmt.Sprintf("under load %d %d %d", n.id, w, i)
					if _, err := c.Put(ctx, []byte(key), []byte(key)); err == nil {
						keys <- key
					}
				}
			})
		}
	}
	go func() {
		writers.Wait()
		close(keys)
	}()
	for key := range keys {
		acknowledged = append(acknowledged, key)
		if len(acknowledged) == 300 {
			for _, n := range nodes {
				n.signal(syscall.SIGKILL)
			}
			stop()
		}
	}
	for _, n := range nodes {
		<-n.exited
	}
	return acknowledged
}

// A single node of three rejects linearizable reads within the request timeout, and still serves
// stale reads.
func TestMinorityRejectsWithinTimeout(t *testing.T) {
	level.Alone(t)
	nodes := startCluster(t, "--request-timeout", "500ms")
	leader, others := splitByLeader(t, nodes)
	put(t, clientOf(t, leader), "hello", "world")
	testcluster.Eventually(t, "the follower has the key", func(ctx context.Context) error {
		_, err := clientOf(t, others[0]).GetStale(ctx, []byte("hello"))
		return err
	})
	leader.kill()
	others[1].kill()

	for _, path := range []string{"/api/read/hello", "/api/consistent_read/hello"} {
		var problem wire.Problem
		code, err := getJSON(t.Context(), "http://"+others[0].api+path, &problem)
		if err != nil || code != http.StatusServiceUnavailable || problem.Type != wire.NoQuorum {
			t.Errorf("%s: %d %v %v, want 503 %s", path, code, problem.Type, err, wire.NoQuorum)
		}
	}
	var result wire.ReadResult
	code, err := getJSON(t.Context(), "http://"+others[0].api+"/api/read/hello?consistency=stale", &result)
	if err != nil || code != http.StatusOK || result.Value != "world" {
		t.Errorf("stale read: %d %q %v, want 200 world", code, result.Value, err)
	}
	out, code := runBalsa(t, "status", "--endpoints", others[0].api)
	if code != exitUnavailable || !strings.Contains(out, "Writes fail: two of three voters are unreachable.") {
		t.Errorf("status ended with %d:\n%s", code, out)
	}
}

// Without a majority, every command passes on the reason of the node that still runs, within
// its own timeout, and names the command to run next.
func TestCommandsReportMissingMajority(t *testing.T) {
	level.CI(t)
	nodes := startCluster(t)
	put(t, clientOf(t, nodes[0]), "hello", "world")
	nodes[0].kill()
	nodes[1].kill()
	waitForHeading(t, noMajority, nodes[2])
	// If it led, it accepts changes of unknown outcome until it steps down.
	testcluster.Eventually(t, "the last node knows no leader", func(ctx context.Context) error {
		s, err := nodes[2].status(ctx)
		if err == nil && s.LeaderID != 0 {
			err = fmt.Errorf("it follows node %d", s.LeaderID)
		}
		return err
	})
	t.Setenv("BALSA_ENDPOINTS", strings.Join([]string{nodes[0].api, nodes[1].api, nodes[2].api}, ","))
	t.Setenv("BALSA_TIMEOUT", "3s") // less than a node waits by default
	for _, command := range []string{"get hello", "put hello you", "put hello you --retry", "del hello", "remove 1", "transfer", "bench"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			out, code := runUntilResponse(t, strings.Fields(command)...)
			if code != exitUnavailable || !strings.Contains(out, "eader") || !strings.Contains(out, "; run balsa status to see") {
				t.Errorf("exit code %d: %s", code, out)
			}
		})
	}
}

// Every node lists all members with their data from Raft and gossip. Only the leader adds their
// progress.
func TestClusterStatusMergesRaftAndGossip(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	put(t, clientOf(t, nodes...), "hello", "world")
	for _, n := range nodes {
		testcluster.Eventually(t, fmt.Sprintf("node %d lists all members", n.id), func(ctx context.Context) error {
			leader, _ := splitByLeader(t, nodes)
			s, err := n.status(ctx)
			if err != nil {
				return err
			}
			return checkMembers(s, nodes, leader)
		})
	}
	testcluster.Eventually(t, "the leader sees that the follower has caught up", func(ctx context.Context) error {
		leader, others := splitByLeader(t, nodes)
		s, err := leader.status(ctx)
		if err != nil {
			return err
		}
		m := s.Members[others[0].id-1]
		if m.MatchIndex == nil || *m.MatchIndex != s.LastIndex || m.LastContactMS == nil {
			return fmt.Errorf("match index %v of %d", m.MatchIndex, s.LastIndex)
		}
		return nil
	})
}

func checkMembers(s wire.ClusterStatus, nodes []*node, leader *node) error {
	if s.State != "ready" || s.ClusterID == "" || len(s.Voters) != len(nodes) || len(s.Members) != len(nodes) {
		return fmt.Errorf("status %+v", s)
	}
	for i, m := range s.Members {
		role := wire.RoleFollower
		if nodes[i] == leader {
			role = wire.RoleLeader
		}
		n := nodes[i]
		if m.ID != uint64(n.id) || m.APIAddr != n.api || m.RPCAddr != n.rpc || m.GossipAddr != n.gossip || m.Role != role || m.Status != wire.StatusAlive {
			return fmt.Errorf("member %+v, want node %d, %s", m, n.id, role)
		}
		if led := s.NodeID == s.LeaderID; led != (m.MatchIndex != nil) {
			return fmt.Errorf("node %d reports match index %v for node %d", s.NodeID, m.MatchIndex, m.ID)
		}
	}
	return nil
}

// A node with an empty directory and no seeds bootstraps a single-node cluster. After a restart
// it rejoins that cluster, whatever its seeds are.
func TestNodeWithoutSeedsBootstraps(t *testing.T) {
	t.Parallel()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"))
	c := clientOf(t, n)
	put(t, c, "hello", "world")
	before, err := n.status(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != exitOK {
		t.Fatalf("exit code %d after SIGTERM", code)
	}
	n.args = []string{"--seed-gossip-addrs", "127.0.0.1:1"}
	n.restart(t)
	wantValue(t, c, "hello", "world")
	after, err := n.status(t.Context())
	if err != nil || after.ClusterID != before.ClusterID || before.ClusterID == "" {
		t.Fatalf("cluster %q before, %q after the restart (%v)", before.ClusterID, after.ClusterID, err)
	}
}

// A node with seeds waits to join a cluster. Until then it
// rejects requests and reports the reason.
func TestNodeWithSeedsAloneWaits(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 2, filepath.Join(t.TempDir(), "n2"), "--seed-gossip-addrs", "127.0.0.1:1")
	s, err := n.status(t.Context())
	if err != nil || s.State != "waiting" || s.ClusterID != "" || !strings.Contains(s.Message, waitingToJoin) {
		t.Fatalf("status %+v, %v", s, err)
	}
	for path, want := range map[string]string{
		"/readyz":                           wire.NotReady,
		"/api/read/hello":                   wire.NotAMember,
		"/api/read/hello?consistency=stale": wire.NotAMember,
	} {
		var problem wire.Problem
		code, err := getJSON(t.Context(), "http://"+n.api+path, &problem)
		if err != nil || code != http.StatusServiceUnavailable || problem.Type != want ||
			!strings.Contains(problem.Detail, waitingToJoin) {
			t.Errorf("%s: %d %+v %v, want 503 %s", path, code, problem, err, want)
		}
	}
	if out, code := runUntilResponse(t, "put", "hello", "world", "--endpoints", n.api, "--timeout", "2s"); code != exitUnavailable {
		t.Errorf("put ended with %d: %s", code, out)
	}
	if out, code := runBalsa(t, "status", "--endpoints", n.api); code != exitUnavailable ||
		!strings.Contains(out, "Node 2 does not belong to a cluster yet.") || !strings.Contains(out, "balsa init") {
		t.Errorf("status ended with %d: %s", code, out)
	}
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != exitOK {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}

// After the first signal, the node waits for running requests. The second signal ends it.
func TestSecondSignalKillsNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"), "--shutdown-timeout", "1h")
	conn, err := net.Dial("tcp", n.api)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "PUT /api/kv/key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	// The request is running now, and waits for a body that never arrives.
	if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || !strings.Contains(line, "100") {
		t.Fatalf("the node answered %q, %v; want 100 Continue", line, err)
	}
	n.signal(syscall.SIGTERM)
	n.out.Await(t, "stopping")
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != -1 {
		t.Errorf("exit code %d, want the process to end by the signal", code)
	}
}
