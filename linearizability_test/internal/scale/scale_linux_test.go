package scale

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
)

func TestMain(m *testing.M) {
	config, isCrowd := os.LookupEnv(crowdVariable)
	if !isCrowd {
		os.Exit(testcluster.Main(m))
	}
	if err := runCrowd(config); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// BenchmarkCluster grows a cluster from one seed, measures it at rest, and kills its leader. It fails unless
// all nodes serve, and the overview of balsa status is right, both before and after the failover.
func BenchmarkCluster(b *testing.B) {
	isolated := setUpNamespace(b)
	for _, size := range []int{3, 50, 100} {
		b.Run(fmt.Sprint(size), func(b *testing.B) { run(b, testcluster.New(b, size), size) })
	}
	b.Run("200", func(b *testing.B) {
		if !isolated {
			b.Skip("needs a network namespace: add -exec 'unshare -rn'")
		}
		nodes := testcluster.New(b, 200, "--heartbeat-interval", "200ms", "--election-timeout", "2s")
		moveToLAN(nodes)
		// If many join at once, two cores answer gossip's probes too late. The nodes then spend all
		// their time refuting reports of their death.
		run(b, nodes, 10)
	})
}

type node = testcluster.Node

const (
	startPause = 100 * time.Millisecond
	// settleTime lets gossip finish spreading the news of the joins.
	settleTime = 10 * time.Second
)

// run starts the seed, and then the other nodes in groups, each once the previous one is ready.
func run(b *testing.B, nodes []*node, groupSize int) {
	b.ReportMetric(0, "ns/op") // hides it
	size := len(nodes)
	for _, n := range nodes[1:] {
		n.Seeds = []string{nodes[0].Gossip}
	}
	testcluster.Program(b) // builds it
	began := time.Now()
	testcluster.Bootstrap(nodes[:1])
	for group := range slices.Chunk(nodes[1:], groupSize) {
		for _, n := range group {
			n.Start()
			time.Sleep(startPause)
		}
		for _, n := range group { // one by one, because many clients that poll would slow the joins down
			await(b, isReady, n)
		}
		b.Logf("%d nodes are ready after %.0f s", group[len(group)-1].ID, time.Since(began).Seconds())
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-until-ready")
	time.Sleep(settleTime)
	awaitServing(b, nodes)
	voters := min(size, 5)
	await(b, showsCluster(b, size, voters, 0), nodes[size-1])

	measureIdle(b, nodes)

	leader, others := splitByLeader(b, nodes)
	began = time.Now()
	leader.Kill()
	await(b, serves, others[len(others)-1])
	b.ReportMetric(time.Since(began).Seconds(), "s-failover")
	awaitServing(b, others)
	await(b, showsCluster(b, size, voters, leader.ID), others[0])
	b.ReportMetric(float64(statusOf(b, others[0]).Term), "terms")
}

// A condition returns nil if it holds for a node.
type condition func(context.Context, *node) error

// await waits until a condition has held for each node.
func await(b *testing.B, holds condition, nodes ...*node) {
	b.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() {
			for err := holds(b.Context(), n); err != nil; err = holds(b.Context(), n) {
				if time.Now().After(deadline) {
					b.Errorf("node %d: %v", n.ID, err)
					return
				}
				time.Sleep(250 * time.Millisecond)
			}
		})
	}
	if all.Wait(); b.Failed() {
		b.FailNow()
	}
}

func awaitServing(b *testing.B, nodes []*node) {
	began := time.Now()
	await(b, serves, nodes...)
	b.Logf("%d nodes have served within %.0f s", len(nodes), time.Since(began).Seconds())
}

func isReady(ctx context.Context, n *node) error {
	_, err := request(ctx, n, http.MethodGet, "/readyz", "")
	return err
}

// serves holds if a write and a linearizable read succeed. It does not use the Go client, which
// would turn to the leader.
func serves(ctx context.Context, n *node) error {
	path, value := fmt.Sprint("/api/kv/", n.ID), time.Now().String()
	if _, err := request(ctx, n, http.MethodPut, path, value); err != nil {
		return err
	}
	read, err := request(ctx, n, http.MethodGet, path, "")
	if err == nil && string(read) != value {
		err = fmt.Errorf("it has read %q, want %q", read, value)
	}
	return err
}

// showsCluster holds if the overview has all members and voters, and reports only the killed node, if any.
func showsCluster(b *testing.B, size, voters, killed int) condition {
	return func(ctx context.Context, n *node) error {
		var o wire.Overview
		if err := getJSON(ctx, n, "/api/view", &o); err != nil {
			return err
		}
		for _, s := range o.View.Servers {
			if s.Bad != (s.ID == uint64(killed)) {
				err := fmt.Errorf("its overview shows node %d as %q", s.ID, s.Status)
				b.Log(err) // a later attempt must not hide it
				return err
			}
		}
		voting := slices.DeleteFunc(slices.Clone(o.Members), func(m wire.MemberReport) bool { return !m.Voter })
		if len(o.Members) != size || len(voting) != voters {
			return fmt.Errorf("its overview has %d members and %d voters", len(o.Members), len(voting))
		}
		return nil
	}
}

func splitByLeader(b *testing.B, nodes []*node) (leader *node, others []*node) {
	i := int(statusOf(b, nodes[0]).LeaderID) - 1
	if i < 0 {
		b.Fatal("the idle cluster has lost its leader")
	}
	return nodes[i], slices.Concat(nodes[:i], nodes[i+1:])
}

func statusOf(b *testing.B, n *node) (status wire.ClusterStatus) {
	if err := getJSON(b.Context(), n, "/api/cluster", &status); err != nil {
		b.Fatal(err)
	}
	return status
}

func getJSON(ctx context.Context, n *node, path string, into any) error {
	body, err := request(ctx, n, http.MethodGet, path, "")
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

func request(ctx context.Context, n *node, method, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return testcluster.Request(ctx, method, "http://"+n.API+path, body)
}
