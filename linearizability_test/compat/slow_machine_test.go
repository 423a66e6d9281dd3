package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/gossip/cluster"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/raft"
	"balsa/raft/platform"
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

// logLines is the log of replicas.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logLines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func (l *logLines) await(t *testing.T, text string) {
	t.Helper()
	eventually(t, "the log contains "+text, func() error {
		if l.count(text) == 0 {
			return fmt.Errorf("it has %d other lines", l.count("\n"))
		}
		return nil
	})
}

// mixedReplicas is a cluster of today's nodes 1 and 3, and node 2 of a release. Node 1 leads.
type mixedReplicas struct {
	first, third *cluster.Replica
	logs         map[raft.NodeID]*logLines
	old          *testcluster.Process
	oldAddress   string
}

func startMixedReplicas(ctx context.Context, t *testing.T, r release) mixedReplicas {
	program := filepath.Join(t.TempDir(), platform.Program("counter"))
	mustRun(t, r.source(t), "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "./docs/example/counter")
	a, logs := testcluster.FreeAddresses(t, 7), map[raft.NodeID]*logLines{1: {}, 3: {}}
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
	logs[3].await(t, `voters="[n1 n2 n3]" old_voters=[]`)
	return mixedReplicas{first, third, logs, process, old}
}

// blockAndWrite blocks the machine of a replica until ctx ends, and leaves a command for it to apply.
func blockAndWrite(ctx context.Context, r *cluster.Replica) {
	blocked := make(chan struct{})
	go r.Read(ctx, func() { close(blocked); <-ctx.Done() })
	<-blocked
	go r.Propose(ctx, []byte("/b 1"))
}

// Node 2 is of fe347baa, the first release with replicas. It does not report what it has applied.
func TestSlowMachinesInClusterWithOldReplica(t *testing.T) {
	level.Night(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := startMixedReplicas(ctx, t, releases[2])
	first, third, logs, old := c.first, c.third, c.logs, c.oldAddress

	// The old node has the initial state, and understands the reply for an empty result.
	if got := send(t, old, "GET /a", "").body; got != "100\n" {
		t.Fatalf("the old node reads %q", got)
	}
	if got := send(t, old, "POST /empty?add=1", ""); got.status != http.StatusOK || got.body != "" {
		t.Fatalf("an empty result reaches the old node as %+v", got)
	}

	blocking, unblock := context.WithCancel(ctx)
	defer unblock()
	blockAndWrite(blocking, first)
	logs[3].await(t, "raft: is leader")
	add(t, old, 101)
	blockAndWrite(blocking, third)
	logs[3].await(t, "slow to apply entries")
	time.Sleep(3 * time.Second) // longer than a transfer would need
	if logs[3].count("transferring leadership") > 0 {
		t.Error("node 3 has transferred leadership, although no voter is known to have applied more")
	}

	// Close still chooses the old node over one that is known to be behind.
	unblock()
	blocking, unblock = context.WithCancel(ctx)
	defer unblock()
	blockAndWrite(blocking, first)
	add(t, old, 102)
	// Nodes 1 and 3 can commit that entry alone. Until node 2 has replied, too, it is not ahead of node 1.
	eventually(t, "the leader knows that node 2 has the entry", func() error {
		s, err := third.Status(ctx)
		if err == nil && !slices.ContainsFunc(s.Peers, func(p raft.PeerStatus) bool { return p.ID == 2 && p.MatchIndex >= s.CommitIndex }) {
			return fmt.Errorf("its commitIndex is %d, and its peers are %+v", s.CommitIndex, s.Peers)
		}
		return err
	})
	check(t, third.Close())
	logs[3].await(t, "transferred leadership to node 2")
	if result, err := first.Propose(ctx, []byte("/a 1")); err != nil || string(result) != "103\n" {
		t.Errorf("the result of the old leader is %q, %v", result, err)
	}
}
