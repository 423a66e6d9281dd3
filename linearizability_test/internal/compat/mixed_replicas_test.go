package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"balsa/gossip/cluster"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/raft"
)

// counters is the machine of the example, except that its result for the counter "/empty" is empty.
type counters map[string]int

func (c counters) Apply(command []byte) []byte {
	name, amount := "", 0
	_, _ = fmt.Sscan(string(command), &name, &amount)
	if c[name] += amount; name == "/empty" {
		return []byte{}
	}
	return fmt.Appendln(nil, c[name])
}

func (c counters) MarshalBinary() ([]byte, error) { return json.Marshal(c) }
func (c counters) UnmarshalBinary(b []byte) error { clear(c); return json.Unmarshal(b, &c) }

// mixedReplicas is a cluster of today's nodes 1 and 3, and node 2 of the last release. Node 1 leads.
type mixedReplicas struct {
	first, third *cluster.Replica
	logs         map[raft.NodeID]*testcluster.Output
	old          *testcluster.Process
	oldAddress   string
}

func startMixedReplicas(ctx context.Context, t *testing.T) mixedReplicas {
	program := buildCounter(t, lastRelease().source(t))
	a, logs := testcluster.FreeAddresses(t, 7), map[raft.NodeID]*testcluster.Output{1: {}, 3: {}}
	start := func(id raft.NodeID, c counters, rpc, gossip string, seeds ...string) *cluster.Replica {
		cfg := cluster.Config{ID: id, DataDir: t.TempDir(), RPCAddr: rpc, GossipAddr: gossip, Seeds: seeds, Logger: slog.New(slog.NewTextHandler(logs[id], nil))}
		cfg.Node.Election, cfg.Autopilot.StabilizationTime = time.Second, 2*time.Second // so that the leader stays on a busy machine
		r, err := cluster.Replicate(ctx, cfg, c)
		check(t, err)
		t.Cleanup(func() { _ = r.Close() })
		return r
	}
	first, third, old := start(1, counters{"/a": 100}, a[0], a[1]), start(3, counters{}, a[2], a[3], a[1]), a[4]
	process := testcluster.Start(t, exec.Command(program, "-id", "2", "-dir", t.TempDir(), "-http", old, "-rpc", a[5], "-gossip", a[6], "-seed", a[1]))
	logs[3].Await(t, `voters="[n1 n2 n3]" old_voters=[]`)
	return mixedReplicas{first, third, logs, process, old}
}

// blockAndWrite blocks the machine of a replica until ctx ends, and leaves a command for it to apply.
func blockAndWrite(ctx context.Context, r *cluster.Replica) {
	blocked := make(chan struct{})
	go r.Read(ctx, func() { close(blocked); <-ctx.Done() })
	<-blocked
	go r.Propose(ctx, []byte("/b 1"))
}

func TestReplicasOfBothVersionsShareStateAndResults(t *testing.T) {
	level.Night(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := startMixedReplicas(ctx, t)
	if got := send(t, c.oldAddress, "GET /a", "").body; got != "100\n" {
		t.Fatalf("the old node reads %q, not the initial state", got)
	}
	if got := send(t, c.oldAddress, "POST /empty?add=1", ""); got.status != http.StatusOK || got.body != "" {
		t.Fatalf("an empty result reaches the old node as %+v", got)
	}
}
