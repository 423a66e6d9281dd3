package sim

import (
	"cmp"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "TestSeed: simulate this seed and, with -v, print the whole trace; TestSlownessDoesNotStopWrites: use this seed")
	seedsFlag = flag.Int("seeds", 0, "TestSeeds: that many seeds, beginning with a random one")
)

func TestSeed(t *testing.T) {
	if *seedFlag == 0 {
		t.Skip("simulates the seed given with -seed")
	}
	o := Options{Seed: *seedFlag}
	if testing.Verbose() {
		o.Trace = os.Stdout
	}
	result, err := Run(o)
	t.Logf("%d nodes: %s", result.Nodes, result.Statistics)
	if err != nil {
		t.Fatal(err)
	}
}

func TestSeeds(t *testing.T) {
	first, count := uint64(1), cmp.Or(*seedsFlag, level.Pick(10, 200, 5000))
	if *seedsFlag > 0 || level.Pick(false, false, true) {
		first = rand.Uint64() >> 1
	}
	t.Logf("seeds %d to %d", first, first+uint64(count)-1)
	total := simulate(t, first, count, 0)
	t.Logf("in all: %s", total)
	// Some faults are rare: a few seeds chosen at random may lack them.
	if !t.Failed() && count >= 60 && first == 1 {
		everythingHappened(t, total)
	}
	t.Logf("with five nodes: %s", simulate(t, first, count, 5))
}

// simulate runs one seed per processor at a time until one fails. Each run uses a single
// goroutine.
// If nodes is 0, each seed decides.
func simulate(t *testing.T, first uint64, count, nodes int) Statistics {
	var (
		mu    sync.Mutex
		total Statistics
		wg    sync.WaitGroup
		seeds = make(chan uint64)
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := range seeds {
				result, err := Run(Options{Seed: seed, Nodes: nodes})
				mu.Lock()
				total.Add(result.Statistics)
				if err != nil {
					t.Errorf("after %d seeds: %v", seed-first+1, err)
				}
				mu.Unlock()
			}
		})
	}
	for i := range count {
		if t.Failed() {
			break
		}
		seeds <- first + uint64(i)
	}
	close(seeds)
	wg.Wait()
	return total
}

// everythingHappened fails for each statistic that is zero: a fault that never occurs
// tests nothing.
func everythingHappened(t *testing.T, total Statistics) {
	t.Helper()
	// A read has no effect, so its outcome is never unknown. Runs without an
	// unrecoverable cluster are fine.
	total.Operations[Get][Unknown], total.Recovery.Unrecoverable = 1, 1
	// Only one of 130 runs refuses a change that leaves no majority of live servers.
	// TestRejectedChangeReturnsReason in package node tests that.
	total.Members.RefusedNoMajority = 1
	for _, kind := range []OperationKind{Put, Get, Delete} {
		total.Operations[kind][Conflict] = 1 // they never compare
	}
	var check func(name string, v reflect.Value)
	check = func(name string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Struct:
			for i := range v.NumField() {
				check(v.Type().Field(i).Name, v.Field(i))
			}
		case reflect.Array:
			for i := range v.Len() {
				check(name, v.Index(i))
			}
		default:
			if v.IsZero() {
				t.Errorf("%s: none in all runs", name)
			}
		}
	}
	check("", reflect.ValueOf(total))
}

func TestRunsAreDeterministic(t *testing.T) {
	hashes := map[uint64]uint64{}
	for seed := uint64(1); seed <= uint64(level.Pick(2, 10, 10)); seed++ {
		var traces [2]strings.Builder
		var results [2]Result
		for i := range results {
			var err error
			if results[i], err = Run(Options{Seed: seed, Ticks: 300, Trace: &traces[i]}); err != nil {
				t.Fatal(err)
			}
		}
		if !reflect.DeepEqual(results[0], results[1]) || traces[0].String() != traces[1].String() {
			t.Errorf("seed %d: two runs differ: %s and %s", seed, results[0].Statistics, results[1].Statistics)
		}
		if other, seen := hashes[results[0].Hash]; seen {
			t.Errorf("seeds %d and %d give the same run", seed, other)
		}
		hashes[results[0].Hash] = seed
	}
}

// quiet returns options for a run without faults.
func quiet(nodes, ticks int) Options {
	return Options{
		Seed: uint64(nodes), Nodes: nodes, Ticks: ticks,
		Faults: &Faults{maxDelay: oneTick / 2}, core: &raft.Config{},
		Workload: &Workload{Clients: 2, Keys: 3, Reads: 0.5, ThinkTicks: 50, maxPadding: 20},
	}
}

func TestOneElectionWithoutFaults(t *testing.T) {
	length := level.Pick(10_000, 10_000, 40_000)
	for _, nodes := range []int{1, 2, 3, 5, 7} {
		t.Run(raft.NodeID(nodes).String(), func(t *testing.T) {
			t.Parallel()
			result, err := Run(quiet(nodes, length))
			if err != nil {
				t.Fatal(err)
			}
			if result.FirstLeader == 0 || result.LastCampaign > result.FirstLeader {
				t.Errorf("the first leader at tick %s, the last campaign at tick %s", result.FirstLeader, result.LastCampaign)
			}
			done := 0
			for kind, n := range result.Operations {
				if OperationKind(kind) != Get {
					done += n[Done] + n[Conflict]
				}
			}
			if done < length/100 {
				t.Errorf("only %d writes in %d ticks", done, length)
			}
		})
	}
}

func TestAllReadsSucceedWithoutFaults(t *testing.T) {
	const length = 5000
	result, err := Run(quiet(3, length))
	if err != nil {
		t.Fatal(err)
	}
	reads := 0
	for _, op := range result.History {
		// After the run, the simulator may leave some servers disconnected to check that the others
		// recover.
		if op.Kind != Get || op.Call < result.FirstLeader+ticks(10) || op.Return > ticks(length) {
			continue
		}
		reads++
		if op.Outcome != Done {
			t.Errorf("the read of %s at node %d at tick %s: %s", op.Key, op.Node, op.Call, op.Outcome)
		}
	}
	if reads < 50 {
		t.Errorf("only %d reads", reads)
	}
}

// Another package checks whether the history is linearizable. This test only checks that
// it is well-formed.
func TestHistoryIsOrdered(t *testing.T) {
	for seed := uint64(1); seed <= uint64(level.Pick(5, 30, 30)); seed++ {
		result, err := Run(Options{Seed: seed, Ticks: 500})
		if err != nil {
			t.Fatal(err)
		}
		written := map[string]Operation{}
		for _, op := range result.History {
			if op.Kind != Put && op.Kind != CompareAndSet {
				continue
			}
			if other, twice := written[op.Value]; twice || op.Value == "" {
				t.Errorf("seed %d: %+v and %+v write the same", seed, op, other)
			}
			written[op.Value] = op
		}
		for i, op := range result.History {
			if i > 0 && op.Call < result.History[i-1].Call {
				t.Errorf("seed %d: %+v comes after %+v", seed, op, result.History[i-1])
			}
			if op.Return < op.Call || (op.Return == never) != (op.Outcome == Unknown) {
				t.Errorf("seed %d: %+v returns at tick %s", seed, op, op.Return)
			}
			if op.Kind == Get && op.Outcome == Done && op.Value != "" {
				write, ok := written[op.Value]
				if !ok || write.Key != op.Key || write.Call > op.Return || write.Outcome == Failed || write.Outcome == Conflict {
					t.Errorf("seed %d: %+v reads what %+v wrote", seed, op, write)
				}
			}
		}
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	for _, o := range []Options{
		{Nodes: -1},
		{Nodes: maxNodes + 1},
		{Ticks: -1},
		{traceLength: -1},
		{Workload: &Workload{Clients: 1}},
		{Workload: &Workload{Clients: 1, Keys: maxKeys + 1}},
		{Workload: &Workload{Clients: 1, Keys: 1, ThinkTicks: -1}},
		{Workload: &Workload{Clients: 1, Keys: 1, maxPadding: -1}},
	} {
		if _, err := Run(o); err == nil || errors.As(err, new(*Violation)) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestEventsAreOrderedByTime(t *testing.T) {
	var q queue
	r := newRandom(1, "test")
	type call struct {
		at    Time
		order int
	}
	var calls []call
	for i := range 1000 {
		at := r.between(0, 100)
		q.at(at, func() { calls = append(calls, call{q.now, i}) })
	}
	for {
		e, ok := q.next(1000)
		if !ok {
			break
		}
		e.do()
	}
	inOrder := slices.IsSortedFunc(calls, func(a, b call) int {
		if a.at != b.at {
			return int(a.at - b.at)
		}
		return a.order - b.order
	})
	if len(calls) != 1000 || !inOrder {
		t.Errorf("%d events happened, in order: %v", len(calls), inOrder)
	}
}

func TestNoEventAfterDeadline(t *testing.T) {
	var q queue
	q.at(10, func() {})
	if _, ok := q.next(9); ok || q.now != 0 {
		t.Errorf("the event of time 10 happens at time 9; now is %s", q.now)
	}
	if _, ok := q.next(10); !ok || q.now != 10 {
		t.Errorf("the event of time 10 does not happen at time 10; now is %s", q.now)
	}
}

func TestCrashRevertsToFlushedState(t *testing.T) {
	m := newMachine(1)
	apply := func(i raft.Index) {
		m.apply(raft.NewEntry(raft.EntryID{Term: 1, Index: i}, raft.EntryCommand, command{client: 1, serial: uint64(i)}.encode(nil)))
	}
	apply(1)
	m.flush()
	flushed := m.chain
	apply(2)
	m.crash()
	if m.applied.Index != 1 || m.chain != flushed || m.items[0].value != 1 || m.sessions[1].serial != 1 {
		t.Errorf("applied %s, %v, %v", m.applied, m.items, m.sessions)
	}
	apply(2)
	if m.flushed.items[0].value != 1 || m.flushed.sessions[1].serial != 1 {
		t.Errorf("the flushed state changed to %v, %v", m.flushed.items, m.flushed.sessions)
	}
}

func BenchmarkStep(b *testing.B) {
	steps, seed := 0, uint64(0)
	for b.Loop() {
		seed++
		result, err := Run(Options{Seed: seed})
		if err != nil {
			b.Fatal(err)
		}
		steps += result.Steps
	}
	b.ReportMetric(float64(steps)/b.Elapsed().Seconds(), "steps/s")
}
