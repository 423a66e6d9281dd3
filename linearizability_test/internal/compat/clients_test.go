package compat

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// Clients can be upgraded before the nodes.
func TestClientWorksWithReleasedNodes(t *testing.T) {
	level.Night(t)
	t.Parallel()
	useCommands(t, testcluster.Program(t), startCluster(t, lastRelease().program(t), 1)[0])
}

// The last release rejects a batch that contains a transaction, with the puts in it. The client then sends each alone.
func TestReleasedNodeFailsNoWriteOfBatch(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startCluster(t, lastRelease().program(t), 1)[0]
	waitForTransactions(t, n)
	for _, withoutSessions := range []bool{false, true} {
		config := client.Config{Addresses: []string{n.API}, Timeout: time.Minute, WithoutSessions: withoutSessions}
		c, err := client.New(config)
		check(t, err)
		defer c.Close()
		var writers sync.WaitGroup
		for i := range 64 {
			writers.Go(func() {
				// A write that is lost or repeated makes the next comparison fail.
				key, revision := fmt.Append(nil, i, withoutSessions), uint64(0)
				for range 5 {
					txn := client.Txn{If: []client.Condition{{Key: key, Revision: revision}}}
					txn.Then = []client.Op{client.PutOp(key, nil)}
					result, err := c.Txn(t.Context(), txn)
					if err == nil {
						revision, err = c.CompareAndSet(t.Context(), key, result.Revision, nil)
					}
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		writers.Wait()
	}
	metrics, err := clientOf(t, n).Metrics(t.Context())
	check(t, err)
	if !strings.Contains(string(metrics), `{code="422",operation="batch"}`) {
		t.Error("the node has rejected no batch")
	}
}

func TestReleasedCommandsWorkWithNode(t *testing.T) {
	level.Night(t)
	t.Parallel()
	useCommands(t, lastRelease().program(t), startCluster(t, "", 1)[0])
}

// useCommands runs the everyday commands of a program.
func useCommands(t *testing.T, program string, n *testcluster.Node) {
	t.Helper()
	balsa := func(args ...string) string {
		t.Helper()
		return mustRun(t, "", program, append(args, "--endpoints", n.API, "--timeout", "1m")...)
	}
	balsa("put", "key", "value", "--if-revision", "0", "--retry")
	for _, flag := range []string{"--stale=false", "--stale"} {
		if got := balsa("get", "key", flag); got != "value" {
			t.Errorf("get %s prints %q", flag, got)
		}
	}
	for _, line := range []string{"export", "del key", "status", "members", "bench --requests 200 --warmup 0s"} {
		balsa(strings.Fields(line)...)
	}
}
