package linearizability_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/api/torture"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// combination is a nemesis and the workload of the clients.
type combination struct {
	nemesis
	workload string
	// A quick one needs no privileges, and runs at the first level. CI adds a sample with the other kinds of
	// faults. The rest run at night.
	quick, sample bool
	// untilViolated continues the faults until the clients find a violation, for up to extraTime.
	untilViolated bool
}

// suite contains all combinations.
var suite = slices.Concat(processNemeses, lifeNemeses, memberNemeses, proxyNemeses, packetNemeses, diskNemeses, slowDiskNemeses, damageNemeses, clockNemeses, foreignNemeses, hostileNemeses)

// nightSuite also runs these workloads under every nemesis, because their guarantees depend on time
// and on several keys.
var nightSuite = func() []combination {
	all, known := slices.Clone(suite), map[string]bool{}
	for _, c := range suite {
		known[c.String()] = true
	}
	for _, c := range suite {
		if slices.ContainsFunc(lifeNemeses, func(life combination) bool { return life.name == c.name }) {
			continue // "life of three founders" already runs all workloads
		}
		for _, workload := range []string{"transfers", "locks", "expiry"} {
			if c.workload = workload; !known[c.String()] {
				known[c.String()] = true
				all = append(all, c)
			}
		}
	}
	return all
}()

// Clients use a cluster of real processes while a nemesis injects faults. Their responses
// must be linearizable, and at the end every node must have all acknowledged writes.
func TestGuaranteesHoldDuring(t *testing.T) {
	if *night > 0 {
		t.Skip("-night runs TestGuaranteesHoldAllNight instead")
	}
	var sum runTotals
	for _, c := range suite {
		if c.quick && *notQuick {
			continue
		}
		// Not in parallel: on a busy machine, the clients of several runs starve each other.
		t.Run(c.String(), func(t *testing.T) {
			if !c.quick {
				aloneAtNightUnless(t, c.sample)
			}
			sum.add(c.try(t, seed()))
		})
	}
	t.Log(sum)
}

// The same tests again and again, in random order and with random seeds.
func TestGuaranteesHoldAllNight(t *testing.T) {
	if *night == 0 {
		t.Skip("needs a duration, for example -night=8h -timeout=0")
	}
	var sum runTotals
	start := time.Now()
	for round := 1; time.Since(start) < *night; round++ {
		for _, i := range rand.Perm(len(nightSuite)) {
			if time.Since(start) < *night {
				t.Run(fmt.Sprintf("round %d/%v", round, nightSuite[i]), func(t *testing.T) { sum.add(nightSuite[i].try(t, seed())) })
			}
		}
		t.Logf("after %v and %d rounds: %v", time.Since(start).Round(time.Second), round, sum)
	}
}

func (c combination) String() string {
	size := ""
	if c.nodes > 3 {
		size = fmt.Sprintf(" of %d", c.nodes)
	}
	return c.name + size + "/" + c.workload
}

// seed returns the seed for the random choices in one run.
func seed() uint64 {
	if *fresh || *night > 0 {
		return rand.Uint64()
	}
	return *seedFlag
}

// The workload locks must find lost increments if its clients write without fencing tokens.
func TestLocksNeedFencing(t *testing.T) {
	level.Night(t)
	s := &testRun{cluster: prepareCluster(t, 3)}
	s.bootstrap(3)
	run, err := torture.Start(t.Context(), torture.Config{
		Addresses: s.addresses(), TLS: secrets.client, Token: secrets.token, Workload: "locks", Seed: seed(), Unfenced: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil && !errors.Is(run.Progress().Err(), torture.ErrViolated) {
		load.Pause(ctx, 100*time.Millisecond)
	}
	if err := run.Stop(t.Context()).Err(); !errors.Is(err, torture.ErrViolated) || !strings.Contains(err.Error(), "increments were acknowledged") {
		t.Errorf("%v, want lost increments", err)
	}
}

// runTotals sums up the results of several runs.
type runTotals struct {
	runs, requests, checked int
	done                    requirement
}

func (f *runTotals) add(g runTotals) {
	f.runs += g.runs
	f.requests += g.requests
	f.checked += g.checked
	f.done.faults += g.done.faults
	f.done.leaders += g.done.leaders
	f.done.elections += g.done.elections
}

func (f runTotals) String() string {
	return fmt.Sprintf("%d runs, %d requests, %d operations on single keys checked; %v", f.runs, f.requests, f.checked, f.done)
}

// maxWriteGap is the longest time without a successful write that is acceptable while a majority
// of the nodes is healthy. Reads do not count: a leader can answer them although it cannot commit.
const maxWriteGap = 5 * time.Second

// extraTime is how much longer than *duration a nemesis may run to meet its requirement.
const extraTime = time.Minute

// try fails the test if the cluster violates a guarantee, or if the run proves nothing.
func (c combination) try(t *testing.T, seed uint64) runTotals {
	s, failed := c.run(t, seed)
	if failed != nil {
		failed.reportAtOnce(t)
	}
	if done := s.achieved(); !c.required.metBy(done) {
		t.Errorf("this run proves nothing: it had %v, but needs %v", done, c.required)
	}
	return runTotals{runs: 1, requests: s.report.Operations, checked: s.report.Checked, done: s.achieved()}
}

// run starts a new cluster, and runs clients and the nemesis on it. It returns a failure if
// the cluster violates a guarantee.
func (c combination) run(t *testing.T, seed uint64) (*testRun, *failure) {
	if c.needs != nil {
		if missing := c.needs(); missing != "" {
			t.Skip("this needs " + missing)
		}
	}
	t.Logf("seed %d", seed)
	bootstrapNodes := cmp.Or(c.nodes, 3)
	s := &testRun{rng: rand.New(rand.NewPCG(seed, 0)), load: c.chooseLoad(t)}
	s.cluster = prepareClusterWith(t, s.load.secrets, bootstrapNodes+c.spares, c.flags...)
	if c.prepare != nil {
		c.prepare(s.cluster)
	}
	s.bootstrap(bootstrapNodes)
	s.electionsBefore = s.electionsWon()

	// If the cluster stops working, the nemesis ends the test. A wrong response before that is the better clue.
	hasEnded := false
	defer func() {
		if !hasEnded && t.Failed() {
			s.findFailure(errors.New("the run has ended early")).reportAtOnce(t)
		}
	}()
	lost := s.execute(c, seed)
	hasEnded = true
	gap := s.report.LongestGap.Round(time.Millisecond)
	t.Logf("%v; %d requests, %d operations on single keys checked; %.0f writes/s, longest time without a write %v",
		s.achieved(), s.report.Operations, s.report.Checked, s.writesPerSecond, gap)
	var blocked error
	if judgesTime := level.Pick(false, true, true); judgesTime && gap > maxWriteGap && !c.stopsMajority && !c.writesLargeValues {
		blocked = fmt.Errorf("no write succeeded for %v although a majority was healthy, want at most %v", gap, maxWriteGap)
	}
	return s, s.findFailure(errors.Join(lost, blocked))
}

// findFailure adds the findings of the clients to other problems. It returns nil if there are none.
// The summary begins with a wrong response, if there is one.
func (s *testRun) findFailure(problems error) *failure {
	f := &failure{history: s.report.History, verdict: s.report.Verdict, logs: s.logs()}
	f.isViolation = errors.Is(problems, torture.ErrViolated)
	if err := s.report.Err(); errors.Is(err, torture.ErrViolated) {
		f.isViolation, problems = true, errors.Join(errors.New(s.report.String()), problems)
	} else if err != nil && s.run != nil {
		problems = errors.Join(problems, err, errors.New(s.report.String()))
	}
	switch h, verdict, err := s.routes.check(s.t.Context()); {
	case err == nil || len(s.report.Violations) > 0:
	case verdict.Result == history.Undecided && s.routes.wrong.Load() == nil:
		problems = errors.Join(problems, err)
	default:
		f.history, f.verdict, f.isViolation, problems = h, verdict, true, errors.Join(err, problems)
	}
	if problems == nil {
		return nil
	}
	f.summary = problems.Error()
	return f
}

// execute runs the clients and the nemesis, and waits until the cluster has recovered. It
// returns an error if an acknowledged write is missing.
func (s *testRun) execute(c combination, seed uint64) (lost error) {
	s.t.Helper()
	written := s.startWriteLog(s.load.pause)
	defer written.close()
	var err error
	s.run, err = torture.Start(s.t.Context(), torture.Config{
		Addresses: s.addresses()[:cmp.Or(s.load.nodes, len(s.nodes))], TLS: s.secrets.client, Token: s.secrets.token, Workload: c.workload, Seed: seed,
		Clients: s.load.clients, Keys: 8, Timeout: s.load.timeout, MaxPerSecond: s.load.perSecond,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { s.report = s.run.Stop(s.t.Context()) }() // even if the nemesis ends the test

	if c.quick || c.usesSample {
		s.routes = s.startRouteClients(seed)
		defer s.routes.stop()
	}

	s.waitForWrites(s.load.writes)
	ctx, cancel := context.WithCancel(s.t.Context())
	var clock sync.WaitGroup
	defer clock.Wait()
	defer cancel()
	clock.Go(func() {
		defer cancel()
		s.waitUntilAchieved(ctx, c)
	})
	began, before := time.Now(), s.run.Load().Writes
	c.inject(ctx, s)
	s.writesPerSecond = float64(s.run.Load().Writes-before) / time.Since(began).Seconds()
	s.waitReady()
	s.waitForWrites(s.load.writes)
	s.routes.waitForAllRoutes(s.t)
	written.close()
	return written.check(s.t.Context(), s.cluster)
}

// waitUntilAchieved returns when the nemesis may stop.
func (s *testRun) waitUntilAchieved(ctx context.Context, c combination) {
	load.Pause(ctx, *duration)
	ctx, cancel := context.WithTimeout(ctx, extraTime)
	defer cancel()
	for ctx.Err() == nil && (!c.required.metBy(s.achieved()) || c.untilViolated && !errors.Is(s.run.Progress().Err(), torture.ErrViolated)) {
		load.Pause(ctx, 200*time.Millisecond)
	}
}

// waitForWrites waits until n more writes have succeeded. The time limit is for 50 of them.
func (s *testRun) waitForWrites(n int) {
	s.t.Helper()
	before := s.run.Load().Writes
	for done := 0; done < n; done += 50 {
		ctx, cancel := context.WithTimeout(s.t.Context(), readyTimeout)
		defer cancel()
		for ; s.run.Load().Writes < before+min(done+50, n); load.Pause(ctx, 20*time.Millisecond) {
			if ctx.Err() != nil {
				s.t.Fatalf("%d of %d writes succeeded, and the next ones not within %v", s.run.Load().Writes-before, n, readyTimeout)
			}
		}
	}
}
