package linearizability_test

import (
	"context"
	"regexp"
	"slices"
	"testing"

	"balsa/raft/mutants"
)

// contradiction matches a log that shows the operations which prove a violation.
const contradiction = `(?s)not linearizable.*These operations contradict each other`

// planted lists bugs that the suite must detect, with the expected errors. The real program
// passes the same combinations in the suite (with more than one power failure).
var planted = []struct {
	combination
	bug      mutants.Mutant
	expected string
	sample   bool
}{
	{
		workload: "registers", nemesis: leaderDisconnected,
		bug: mutants.Mutant{
			Name: "leader-reads-without-quorum", File: "raft/read.go",
			Old: `	c.reads.waiting = append(c.reads.waiting, read{id, c.id})`,
			New: `	c.answerRead(read{id, c.id}, c.commitIndex)`,
		},
		expected: contradiction,
		sample:   true,
	},
	{
		workload: "mixed", nemesis: onePowerFailure,
		bug: mutants.Mutant{
			// The first 100 entries are synced, so that the bootstrap of the cluster is not lost.
			Name: "log-not-synced", File: "raft/logstore/save.go",
			Old: appendWithCopy, New: appendWithoutSync("after.last > 100"),
		},
		expected: "was acknowledged at revision",
	},
	{
		// Connections break while a follower forwards a request to the leader, so clients
		// retry.
		workload: "registers", nemesis: throughProxies(connectionsReset), untilViolated: true,
		bug:      mutantNamed("store-executes-retries"),
		expected: "not linearizable",
	},
	{
		// A transaction that took effect is repeated, and then reports a conflict.
		workload: "transfers", nemesis: throughProxies(connectionsReset), untilViolated: true,
		bug:      mutantNamed("store-executes-retries"),
		expected: "not linearizable|no client made the change|no response explains",
	},
	{
		// The replicated clock counts time from before a session was opened. New leaders would hide it.
		workload: "expiry", nemesis: followerPaused, untilViolated: true,
		bug: mutants.Mutant{
			Name: "session-without-margin", File: "kv/expiry.go",
			Old: `	return s.usedAt + s.lifetime + maxStep`,
			New: `	return s.usedAt + s.lifetime`,
		},
		expected: "expired at least .* too early",
	},
	{
		// A node reports changes that another leader replaces.
		workload: "watches", nemesis: leaderDisconnected,
		bug:      mutantNamed("applies-before-commit"),
		expected: "the watch that prefers .*: (no client made the change|no response explains|.* but this change was not reported)",
	},
	{
		// After a restart, a node claims to have one change more than it has.
		workload: "watches", nemesis: rollingRestart, untilViolated: true,
		bug: mutants.Mutant{
			Name: "watch-history-off-by-one", File: "kv/changes/history.go",
			Old: `	h.oldest, h.applied = applied, applied`,
			New: `	h.oldest, h.applied = max(applied, 1)-1, applied`,
		},
		expected: "a node returned .* is missing",
	},
}

// onePowerFailure waits until there is data to lose. After a second power failure, the log
// could be so damaged that the nodes do not start.
var onePowerFailure = func() nemesis {
	n := allLosePower
	n.required = requirement{faults: 1, leaders: 1, elections: 1}
	n.inject = func(ctx context.Context, s *testRun) {
		s.waitForWrites(300)
		powerFailure(ctx, s)
	}
	return n
}()

// mutantNamed returns a mutant of package mutants.
func mutantNamed(name string) mutants.Mutant {
	all := mutants.All()
	return all[slices.IndexFunc(all, func(m mutants.Mutant) bool { return m.Name == name })]
}

// Most of the bugs are built only at night, long after a change has outdated them.
func TestPlantedBugsMatchTheCode(t *testing.T) {
	if !isMaintainer() {
		t.Skip("run it with: TEST_LEVEL=ci go test ./linearizability_test -run " + t.Name())
	}
	var bugs []mutants.Mutant
	for _, p := range planted {
		bugs = append(bugs, p.bug)
	}
	for _, p := range slices.Concat(plantedInLayers, plantedForSearch) {
		bugs = append(bugs, p.bug)
	}
	for _, bug := range bugs {
		if _, err := bug.Apply(moduleRoot(t)); err != nil {
			t.Error(err)
		}
	}
}

// The suite must detect deliberate bugs. Otherwise its success on the real program proves little.
func TestPlantedBugsAreFound(t *testing.T) {
	for _, p := range planted {
		t.Run(p.bug.Name+"/"+p.workload, func(t *testing.T) {
			aloneAtNightUnless(t, p.sample && isMaintainer())
			program := buildMutant(t, p.bug)
			prepare := p.prepare
			p.prepare = func(c *cluster) {
				if prepare != nil {
					prepare(c)
				}
				for _, node := range c.nodes {
					node.Program = program
				}
			}
			// Some bugs show in only one of about 30 faults, so a run can miss them. It can also miss the expected
			// check: a power failure may lose only a few writes, and all of them from other clients.
			const maxRuns = 5
			for run := range uint64(maxRuns) {
				s, failed := p.run(t, seed()+run)
				for _, node := range s.nodes {
					node.kill()
				}
				if failed == nil {
					continue
				}
				text, _ := failed.explain()
				if t.Log(text); regexp.MustCompile(p.expected).MatchString(text) {
					return
				}
				if !failed.isViolation {
					t.Fatalf("the run failed without a wrong response, want %q", p.expected)
				}
			}
			t.Errorf("none of %d runs shows %q", maxRuns, p.expected)
		})
	}
}

const appendWithCopy = `return s.failed(s.marker.writeWithCopy(entries, syncLog))`

// appendWithoutSync returns code that syncs neither file if the condition holds. With a synced marker, a node would
// notice the loss, or repair it.
func appendWithoutSync(condition string) string {
	return `if ` + condition + ` {
			defer s.last.Store(uint64(after.last))
			s.marker.known.last = next.last
			return s.writeBatch(pebble.NoSync)
		}
		` + appendWithCopy
}
