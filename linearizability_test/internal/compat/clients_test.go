package compat

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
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

// The last release has only ever received transactions in a message of their own.
func TestReleasedLeaderExecutesForwardedTransactions(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t, lastRelease().program(t), 3)
	waitForTransactions(t, nodes[0])
	restartWith(nodes[0], "")
	testcluster.AwaitReady(nodes...)
	status, err := clientOf(t, nodes[0]).Status(t.Context())
	check(t, err)
	if status.LeaderID == status.NodeID {
		_, err = clientOf(t, nodes...).TransferLeadership(t.Context(), 0)
		check(t, err)
	}
	const create = `{"op":"txn","txn":{"if":[{"key":"a","revision":0}],"then":[{"op":"put","key":"a","value":""}]}}`
	const otherwise = `{"op":"txn","txn":{"if":[{"key":"a","revision":0}],"else":[{"op":"delete","key":"b"}]}}`
	body := strings.NewReader(`{"operations":[` + create + `,` + create + `,` + otherwise + `]}`)
	response, err := http.Post("http://"+nodes[0].API+"/api/batch", "application/json", body)
	check(t, err)
	defer response.Body.Close()
	var got wire.BatchResponse
	check(t, json.UnmarshalRead(response.Body, &got))
	r := got.Results
	if len(r) != 3 || r[0].Succeeded == nil || !*r[0].Succeeded || r[1].Problem == nil || r[1].Problem.Key != "a" ||
		r[2].Succeeded == nil || *r[2].Succeeded {
		t.Errorf("%+v, want Then, a conflict on the key a, and Else", r)
	}
}
