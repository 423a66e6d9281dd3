package compat

import (
	"context"
	"errors"
	"fmt"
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

// startCluster bootstraps a cluster, and waits until it is ready.
func startCluster(t *testing.T, program string, size int, flags ...string) []*testcluster.Node {
	t.Helper()
	nodes := testcluster.New(t, size, flags...)
	for _, n := range nodes {
		n.Program = program
	}
	testcluster.Bootstrap(nodes)
	testcluster.AwaitReady(nodes...)
	return nodes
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
	testcluster.AwaitReady(n)
	return n
}

// waitForTransactions waits until the state version allows them.
func waitForTransactions(t *testing.T, n *testcluster.Node) {
	t.Helper()
	c := clientOf(t, n)
	testcluster.Eventually(t, "transactions work", func(context.Context) error {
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
	testcluster.Eventually(t, key+" is written", func(context.Context) error {
		_, err := c.Put(t.Context(), []byte(key), []byte("v"))
		return err
	})
}

func statusOf(t *testing.T, n *testcluster.Node) wire.ClusterStatus {
	t.Helper()
	return decode[wire.ClusterStatus](t, send(t, n.API, "GET /api/cluster", "").body)
}

func makeLeader(t *testing.T, n *testcluster.Node) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("node %d leads", n.ID), func(context.Context) error {
		r := send(t, n.API, "POST /api/leader", fmt.Sprintf(`{"to":%d}`, n.ID))
		if statusOf(t, n).LeaderID != uint64(n.ID) {
			return errors.New(r.body)
		}
		return nil
	})
}

// shortLog is a flag that makes a node compact its log early.
const shortLog = "--log-retention=32"
