package compat

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"balsa/gossip/autopilot"
	"balsa/gossip/cluster"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/raft"
	"balsa/raft/platform"
)

// replicaArchive has the directory of the example counter, which embeds gossip/cluster. It has added
// 1 to a counter so often that the first additions are only in the snapshot, and the last only in
// the log.
const (
	replicaArchive = "replica.zip"
	additions      = 700
)

// counter returns a function that starts a counter, as the only node of its cluster.
func counter(t *testing.T, program, dir string) (start func() *testcluster.Process, address string) {
	a := testcluster.FreeAddresses(t, 3)
	return func() *testcluster.Process {
		p := testcluster.Start(t, exec.Command(program,
			"-id", "1", "-dir", dir, "-http", a[0], "-rpc", a[1], "-gossip", a[2]))
		awaitCounter(t, a[0])
		return p
	}, a[0]
}

// build returns the program of a package in a module.
func build(t *testing.T, module, pkg string) (program string) {
	program = filepath.Join(t.TempDir(), platform.Program(path.Base(pkg)))
	mustRun(t, module, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, pkg)
	return program
}

func buildCounter(t *testing.T, module string) string {
	return build(t, module, "./docs/example/counter")
}

func awaitCounter(t *testing.T, address string) {
	t.Helper()
	testcluster.Eventually(t, "the counter responds", func(ctx context.Context) error {
		_, err := testcluster.Request(ctx, http.MethodGet, "http://"+address+"/a", "")
		return err
	})
}

// initCounters makes the counters 1, 2 and 3 a cluster, through the one at the address.
func initCounters(t *testing.T, address string) {
	t.Helper()
	testcluster.Eventually(t, "the counters have a cluster", func(ctx context.Context) error {
		_, err := testcluster.Request(ctx, http.MethodPut, "http://"+address+"/cluster?voters=1,2,3", "")
		return err
	})
}

func add(t *testing.T, address string, want int) {
	t.Helper()
	if got := send(t, address, "POST /a?add=1", "").body; got != fmt.Sprintln(want) {
		t.Fatalf("the counter is %q, want %d", got, want)
	}
}

func recordReplica(t *testing.T, module, archive string) {
	dir := t.TempDir()
	start, address := counter(t, buildCounter(t, module), dir)
	p := start()
	for i := range additions {
		add(t, address, i+1)
	}
	testcluster.Eventually(t, "there is a snapshot", func(context.Context) error {
		_, err := os.Stat(filepath.Join(dir, "snapshot"))
		return err
	})
	p.Kill()
	zipDir(t, dir, archive)
}

func TestDirectoriesOfReplicasOpen(t *testing.T) {
	level.CI(t)
	t.Parallel()
	program := buildCounter(t, repository)
	forEachArchive(t, replicaArchive, func(t *testing.T, dir string) {
		start, address := counter(t, program, dir)
		for i := range 2 { // the second time, today's program has written to the directory
			p := start()
			add(t, address, additions+i+1)
			p.Kill()
		}
	})
}

// sum is today's machine for the commands of the counter, as far as the tests use it.
type sum map[string]int

func (s sum) Apply([]byte) []byte            { s["/a"]++; return fmt.Appendln(nil, s["/a"]) }
func (s sum) MarshalBinary() ([]byte, error) { return json.Marshal(s) }
func (s sum) UnmarshalBinary(b []byte) error { clear(s); return json.Unmarshal(b, &s) }

func replicaConfig(t *testing.T, id raft.NodeID) cluster.Config {
	a := testcluster.FreeAddresses(t, 2)
	return cluster.Config{ID: id, DataDir: t.TempDir(), RPCAddr: a[0], GossipAddr: a[1], Logger: slog.New(slog.DiscardHandler)}
}

// replicate starts today's replica, and waits until it serves a sum. It calls Init with the voters, if there are any.
func replicate(t *testing.T, cfg cluster.Config, want int, voters ...raft.NodeID) *cluster.Replica {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, got := sum{}, 0
	r, err := cluster.Replicate(ctx, cfg, s)
	check(t, err)
	t.Cleanup(func() { _ = r.Close() })
	if len(voters) > 0 {
		check(t, r.Init(ctx, voters...))
	}
	if check(t, r.Read(ctx, func() { got = s["/a"] })); got != want {
		t.Fatalf("the sum on node %d is %d, want %d", cfg.ID, got, want)
	}
	return r
}

func TestDirectoriesOfReplicasAreRestored(t *testing.T) {
	t.Parallel()
	forEachArchive(t, replicaArchive, func(t *testing.T, dir string) {
		cfg := replicaConfig(t, 2)
		check(t, cluster.Restore(t.Context(), cfg, sum{}, dir))
		replicate(t, cfg, additions, cfg.ID)
	})
}

// Today's replicas replace those of the last release. The first one finds only old voters, so it cannot lead.
func TestReplicasOfReleaseAreReplaced(t *testing.T) {
	level.Night(t)
	t.Parallel()
	program := buildCounter(t, lastRelease().source(t))
	startOld := func(id int, seed string) (web, gossip string) {
		a := testcluster.FreeAddresses(t, 3)
		testcluster.Start(t, exec.Command(program,
			"-id", strconv.Itoa(id), "-dir", t.TempDir(), "-http", a[0], "-rpc", a[1], "-gossip", a[2], "-seed", cmp.Or(seed, a[2])))
		return a[0], a[2]
	}
	web, seed := startOld(1, "")
	startOld(2, seed)
	startOld(3, seed)
	initCounters(t, web)
	awaitCounter(t, web)
	add(t, web, 1)

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var r *cluster.Replica
	for old := raft.NodeID(1); old <= 3; old++ {
		cfg := replicaConfig(t, old+3)
		cfg.Seeds, seed = []string{seed}, cfg.GossipAddr
		r = replicate(t, cfg, int(old))
		check(t, r.Remove(ctx, old))
		removed := time.Now()
		testcluster.Eventually(t, "there are three voters", func(context.Context) error {
			status, err := r.Status(ctx)
			if voters := status.Configuration.Voters(); err == nil && len(voters) < 3 {
				err = fmt.Errorf("the voters are %v", voters)
			}
			return err
		})
		// Without the wait in Remove, that takes the whole stabilization time.
		if took := time.Since(removed); took > autopilot.DefaultStabilizationTime/2 {
			t.Errorf("after the removal of node %d, a voter was missing for %v", old, took)
		}
		_, err := r.Propose(ctx, []byte("/a 1"))
		check(t, err)
	}

	// An old node can join a restored cluster, although its terms are high.
	file, cfg := filepath.Join(t.TempDir(), "backup"), replicaConfig(t, 1)
	var backup strings.Builder
	check(t, r.Backup(ctx, &backup))
	writeFile(t, file, backup.String())
	check(t, cluster.Restore(ctx, cfg, sum{}, file))
	replicate(t, cfg, 4, cfg.ID)
	web, _ = startOld(2, cfg.GossipAddr)
	awaitCounter(t, web)
	add(t, web, 5)
}

// Only node 1 has the initial state at first, and the old node knows only node 3.
func TestReplicaOfReleaseJoinsClusterFromInit(t *testing.T) {
	level.Night(t)
	t.Parallel()
	program := buildCounter(t, lastRelease().source(t))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	configs := []cluster.Config{replicaConfig(t, 1), replicaConfig(t, 2), replicaConfig(t, 3)}
	var replicas []*cluster.Replica
	for i, initial := range []sum{{"/a": 100}, {}, {}} {
		configs[i].Seeds = []string{configs[0].GossipAddr}
		r, err := cluster.Replicate(ctx, configs[i], initial)
		check(t, err)
		t.Cleanup(func() { _ = r.Close() })
		replicas = append(replicas, r)
	}
	check(t, replicas[0].Init(ctx, 1, 2, 3))

	a := testcluster.FreeAddresses(t, 3)
	testcluster.Start(t, exec.Command(program,
		"-id", "4", "-dir", t.TempDir(), "-http", a[0], "-rpc", a[1], "-gossip", a[2], "-seed", configs[2].GossipAddr))
	awaitCounter(t, a[0])
	add(t, a[0], 101)
}

// The safeguards ask other nodes for facts. So their tests also run with nodes of the last release.
func TestSafeguardsInMixedClusters(t *testing.T) {
	level.Night(t)
	source := lastRelease().source(t)
	programs := t.TempDir()
	mustRun(t, source, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", programs, "./cmd/balsa", "./docs/example/counter")
	mustRun(t, repository, "go", "test", "./linearizability_test/internal/safeguards", "-count=1", "-timeout=10m", "-parallel=4", "-older", programs)
}
