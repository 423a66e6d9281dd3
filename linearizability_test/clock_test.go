package linearizability_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/raft/mutants"
)

// clockNemeses test that correctness does not depend on clocks.
var clockNemeses = []combination{
	{workload: "registers", quick: true, nemesis: leaderDisconnected},
	{workload: "registers", sample: true, nemesis: clocksDiffer},
	{workload: "registers", nemesis: wallClocksJump},
	{workload: "expiry", nemesis: wallClocksJump},
}

// leaderDisconnected isolates the leader and breaks its connections at the same time. The
// others notice the broken connections and elect a new leader at once, while the old one
// still believes for an election timeout that it leads.
var leaderDisconnected = nemesis{
	name:     "leader disconnected",
	prepare:  behindProxies,
	required: requirement{faults: 3, leaders: 3, elections: 3},
	inject:   repeat(healedFor, func(ctx context.Context, s *testRun) { s.disconnect(ctx, s.waitForLeader()) }),
}

func (s *testRun) disconnect(ctx context.Context, p *process) {
	recovered := s.fault("disconnected", p)
	s.split([]*process{p}, s.others(p))
	s.links.(*proxies).reset(func(d direction) bool { return d.from == p.ID || d.to == p.ID })
	load.Pause(ctx, time.Second)
	s.links.heal()
	recovered()
}

// clocksDiffer gives each node a clock with a different speed. The node with the slowest
// clock becomes the leader and is then disconnected. It steps down after 900 ms instead of
// 300, and the others elect a new leader long before that.
//
// Clocks decide when elections start, never whether an answer is correct, so every ratio
// is safe. This one still lets the cluster work: the slow leader sends a heartbeat every
// 150 ms, and the follower with the fastest clock waits for at least 200 ms.
//
// Raft counts time in ticks only, so longer timeouts have the effect of a slower clock.
var clocksDiffer = nemesis{
	name: "clocks at different speeds",
	prepare: func(c *cluster) {
		behindProxies(c)
		for i, speed := range []float64{1. / 3, 1, 1.5} {
			p := c.nodes[i]
			p.Flags = append(p.Flags,
				"--heartbeat-interval", fmt.Sprintf("%.0fms", 50/speed), "--election-timeout", fmt.Sprintf("%.0fms", 300/speed))
		}
	},
	required: requirement{faults: 2, leaders: 2, elections: 4},
	inject: repeat(healedFor, func(ctx context.Context, s *testRun) {
		slowest := s.nodes[0]
		for s.waitForLeader() != slowest {
			s.transfer(slowest)
		}
		load.Pause(ctx, healedFor)
		s.disconnect(ctx, slowest)
	}),
}

// transfer transfers leadership to a node. On a busy machine the transfer may time out, and
// the old leader stays.
func (s *testRun) transfer(to *process) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	if _, err := to.client.TransferLeadership(ctx, uint64(to.ID)); err != nil {
		s.t.Logf("n%d did not take over: %v", to.ID, err)
	}
}

// wallClocksJump makes the wall clock of each process jump by an hour, forward and back, at
// different times. balsa must depend only on the monotonic clock.
var wallClocksJump = func() nemesis {
	n := killNemesis("wall clocks jump", theLeader)
	n.needs = lacksInstalledGo
	n.prepare = func(c *cluster) {
		program := buildMutant(c.t, jumpingWallClock(c.t))
		for _, p := range c.nodes {
			p.Program = program
		}
	}
	return n
}()

// lacksInstalledGo detects a Go that GOTOOLCHAIN has downloaded. Its standard library is in the module
// cache, whose files -overlay refuses to replace.
func lacksInstalledGo() (missing string) {
	out, _ := exec.Command("go", "env", "GOROOT", "GOMODCACHE").Output() // jumpingWallClock reports a failure
	goroot, cache, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if strings.HasPrefix(goroot, filepath.Clean(cache)+string(filepath.Separator)) {
		return "an installed Go, not one that GOTOOLCHAIN has downloaded"
	}
	return ""
}

// jumpingWallClock returns a change of the standard library that makes time.Now return a
// different wall time every half second. libfaketime would be simpler, but it has no effect on
// Go programs.
func jumpingWallClock(t *testing.T) mutants.Mutant {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	library, err := filepath.Rel(moduleRoot(t), strings.TrimSpace(string(out)))
	if err != nil {
		t.Fatal(err)
	}
	const now = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	return mutants.Mutant{
		Name: "jumping-wall-clock", File: filepath.ToSlash(filepath.Join(library, "src", "time", "time.go")),
		Old: now,
		New: now + "\tsec += 3600 * ((mono-startNano)/5e8%3 - 1)\n",
	}
}

func moduleRoot(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// buildMutant builds balsa with a mutant and returns the path of the program.
func buildMutant(t *testing.T, change mutants.Mutant) string {
	t.Helper()
	r := &mutants.Runner{Root: moduleRoot(t), Dir: t.TempDir(), Timeout: mutants.CheckTimeout}
	p, err := r.Build(&change, "cmd/balsa")
	if err != nil {
		t.Fatal(err)
	}
	return p.Path()
}
