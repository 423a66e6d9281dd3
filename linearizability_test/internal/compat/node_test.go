package compat

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

func TestMain(m *testing.M) { os.Exit(testcluster.Main(m)) }

// eventually waits until f returns nil. The limit is long because the machine may be busy.
func eventually(t *testing.T, what string, f func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for err := f(); err != nil; err = f() {
		if time.Now().After(deadline) {
			t.Fatalf("waiting until %s: %v", what, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// startCluster bootstraps a cluster, and waits until it is ready.
func startCluster(t *testing.T, program string, size int, flags ...string) []*testcluster.Node {
	t.Helper()
	nodes := testcluster.New(t, size, flags...)
	for _, n := range nodes {
		n.Program = program
	}
	bootstrap(t, nodes)
	waitUntilReady(t, nodes...)
	return nodes
}

// bootstrap is [testcluster.Bootstrap] for the program of any release. One without balsa init gets --bootstrap-expect
// for this start only, because CHANGELOG.md says to remove it before the upgrade.
func bootstrap(t *testing.T, nodes []*testcluster.Node, initFlags ...string) {
	t.Helper()
	if program := nodes[0].Program; program == "" || hasCommand(t, program, "init") {
		testcluster.Bootstrap(nodes, initFlags...)
		return
	}
	for _, n := range nodes[1:] {
		nodes[0].Seeds = append(nodes[0].Seeds, n.Gossip)
	}
	for _, n := range nodes {
		flags := n.Flags
		n.Flags = append(flags, "--bootstrap-expect", fmt.Sprint(len(nodes)))
		n.Start()
		n.Flags = flags
	}
}

// restartWith stops a node, and starts it with another program.
func restartWith(n *testcluster.Node, program string) {
	n.Terminate()
	n.Program = program
	n.Start()
}

// startAlone starts today's program with the directory of node 1, the only one of its cluster.
func startAlone(t *testing.T, dir string) *testcluster.Node {
	t.Helper()
	n := testcluster.New(t, 1)[0]
	n.Dir = dir
	n.Start()
	waitUntilReady(t, n)
	return n
}

func waitUntilReady(t *testing.T, nodes ...*testcluster.Node) {
	t.Helper()
	web := http.Client{Timeout: 10 * time.Second}
	for _, n := range nodes {
		eventually(t, fmt.Sprintf("node %d is ready", n.ID), func() error {
			if !n.Running() {
				t.Fatalf("node %d has ended", n.ID)
			}
			r, err := web.Get("http://" + n.API + "/readyz")
			if err != nil {
				return err
			}
			defer r.Body.Close()
			if r.StatusCode != http.StatusOK {
				return errors.New(r.Status)
			}
			return nil
		})
	}
}

// waitForTransactions waits until the state version allows them.
func waitForTransactions(t *testing.T, n *testcluster.Node) {
	t.Helper()
	c := clientOf(t, n)
	eventually(t, "transactions work", func() error {
		_, err := c.Txn(t.Context(), client.Txn{Then: []client.Op{client.DeleteOp([]byte("missing"))}})
		return err
	})
}

// endpoints returns the value of --endpoints for the nodes.
func endpoints(nodes ...*testcluster.Node) string {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.API)
	}
	return strings.Join(addresses, ",")
}

func clientOf(t *testing.T, nodes ...*testcluster.Node) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Addresses: strings.Split(endpoints(nodes...), ","), Timeout: time.Minute})
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

// connect returns a client that uses the certificate in dir, if there is one, and a token.
func connect(t *testing.T, n *testcluster.Node, dir, token string) *client.Client {
	t.Helper()
	d, err := certs.OpenClient(dir)
	check(t, err)
	c, err := client.New(client.Config{Addresses: []string{n.API}, TLS: d.Client(), Token: token, Timeout: time.Minute})
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

func waitUntilWritable(t *testing.T, c *client.Client, key string) {
	t.Helper()
	eventually(t, key+" is written", func() error {
		_, err := c.Put(t.Context(), []byte(key), []byte("v"))
		return err
	})
}

func statusOf(t *testing.T, n *testcluster.Node) wire.ClusterStatus {
	t.Helper()
	return decode[wire.ClusterStatus](t, send(t, n.API, "GET /api/cluster", "").body)
}

// hasCommand reports whether a release has a command that an earlier one lacks.
func hasCommand(t *testing.T, program, command string) bool {
	return strings.Contains(mustRun(t, "", program, "--help"), "\n  "+command+" ")
}

// shortLog returns the flags that make a node compact its log early.
func shortLog(t *testing.T, program string) []string {
	if strings.Contains(mustRun(t, "", program, "serve", "--help"), "--log-retention") {
		return []string{"--log-retention", "32"}
	}
	return []string{"--log-tail", "32"}
}
