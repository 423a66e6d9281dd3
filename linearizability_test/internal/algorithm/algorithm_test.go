package algorithm_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/level"
	"balsa/raft/sim"
)

var seeds = flag.Int("seeds", 0, "number of random seeds to check; 0: a few fixed ones")

// kinds maps the operations of simulated clients to those of package history.
var kinds = map[sim.OperationKind]history.Kind{
	sim.Put: history.Put, sim.Get: history.Get, sim.Delete: history.Delete,
	sim.CompareAndSet: history.CompareAndSet, sim.CompareAndDelete: history.CompareAndDelete,
}

// seen converts the history of a simulator run for the check.
func seen(r sim.Result) history.History {
	var h history.History
	for _, op := range r.History {
		o := history.Operation{
			Client: op.Client, Node: uint64(op.Node), Call: int64(op.Call), Return: int64(op.Return),
			Input: history.Input{Kind: kinds[op.Kind], Key: history.Text(op.Key), Expected: uint64(op.Expected)},
		}
		out := history.Output{Revision: uint64(op.Revision)}
		switch op.Kind {
		case sim.Put, sim.CompareAndSet:
			o.Input.Value = history.Text(op.Value)
		case sim.Get:
			out.Found, out.Value = op.Value != "", history.Text(op.Value)
		default:
			out.Found = op.Value != ""
		}
		switch op.Outcome {
		case sim.Done:
			out.Outcome = history.OK
		case sim.Conflict:
			out = history.Output{Outcome: history.Conflict, Revision: out.Revision}
		case sim.Failed:
			out = history.Output{Outcome: history.Failed}
		default:
			o.Return, out = 0, history.Output{Outcome: history.Unknown}
		}
		o.Output = out
		h.Operations = append(h.Operations, o)
	}
	return h
}

// check checks the history of a run, and reports whether the run passes.
//
// In rare runs, the faults destroy too many disks or log entries before any client gets a response.
// Raft must then stay unavailable, so such a run passes although its history proves nothing.
func check(ctx context.Context, r sim.Result) (verdict history.Verdict, passes bool) {
	verdict = history.Check(ctx, seen(r), time.Minute)
	if errors.Is(verdict.Err, history.ErrNoResponse) {
		return verdict, r.Recovery.Unrecoverable > 0
	}
	return verdict, verdict.Result == history.Linearizable
}

// The responses to clients must be linearizable, whatever faults occur, and however
// often clients repeat their requests.
func TestStoreIsLinearizable(t *testing.T) {
	first, count := uint64(1), cmp.Or(*seeds, level.Pick(10, 60, 200))
	if *seeds > 0 || level.Pick(false, false, true) {
		first = rand.Uint64() >> 1
	}
	t.Logf("seeds %d to %d", first, first+uint64(count)-1)
	var (
		mu      sync.Mutex
		checked int
		retries int
		work    = make(chan uint64)
		wg      sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := range work {
				result, err := sim.Run(sim.Options{Seed: seed})
				if err != nil {
					t.Error(err)
					continue
				}
				verdict, passes := check(t.Context(), result)
				if !passes {
					t.Errorf("seed %d: %v; to see the whole run, use: %s", seed, verdict, sim.Options{Seed: seed}.Repeat())
				}
				mu.Lock()
				checked += verdict.Checked
				retries += result.Clients.Remembered
				mu.Unlock()
			}
		})
	}
	for i := range count {
		work <- first + uint64(i)
	}
	close(work)
	wg.Wait()
	t.Logf("%d operations; %d repeated requests got the stored result of an earlier copy", checked, retries)
	if checked < 50*count || retries == 0 {
		t.Error("too few operations or retries to prove anything")
	}
}

func TestOnlyUnrecoverableClusterMayGiveNoResponse(t *testing.T) {
	failed := sim.Operation{Kind: sim.Get, Key: "k", Call: 1, Return: 2, Outcome: sim.Failed}
	wrong := sim.Operation{Kind: sim.Get, Key: "k", Call: 1, Return: 2, Outcome: sim.Done, Value: "never written", Revision: 1}
	for _, c := range []struct {
		name          string
		operation     sim.Operation
		unrecoverable int
		result        history.Result
		passes        bool
	}{
		{"no response from an unrecoverable cluster", failed, 1, history.Undecided, true},
		{"no response from a recoverable cluster", failed, 0, history.Undecided, false},
		{"wrong response from an unrecoverable cluster", wrong, 1, history.NotLinearizable, false},
	} {
		run := sim.Result{History: []sim.Operation{c.operation}}
		run.Recovery.Unrecoverable = c.unrecoverable
		if verdict, passes := check(t.Context(), run); verdict.Result != c.result || passes != c.passes {
			t.Errorf("%s: got %q and passes = %v, want %q and %v", c.name, verdict, passes, c.result, c.passes)
		}
	}
}

// The histories of the simulator contain enough information to detect a stale read: one
// that returns an old value after a newer write was acknowledged.
func TestStaleReadIsDetected(t *testing.T) {
	result, err := sim.Run(sim.Options{
		Nodes: 3, Ticks: 300, Faults: &sim.Faults{},
		Workload: &sim.Workload{Clients: 4, Keys: 1, Reads: 0.5, ThinkTicks: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	h := seen(result)
	makeReadStale(t, h.Operations)
	if verdict := history.Check(t.Context(), h, time.Minute); verdict.Result != history.NotLinearizable {
		t.Errorf("a stale read was not detected: %v", verdict)
	}
}

// makeReadStale replaces the response to a read with the value of the first write,
// after a second one was acknowledged. All operations must be on the same key.
func makeReadStale(t *testing.T, operations []history.Operation) {
	t.Helper()
	var first, second *history.Operation // acknowledged writes, one after the other
	for i := range operations {
		o := &operations[i]
		switch written := o.Input.Kind == history.Put && o.Output.Outcome == history.OK; {
		case written && first == nil:
			first = o
		case written && second == nil && o.Call > first.Return:
			second = o
		case o.Input.Kind == history.Get && o.Output.Outcome == history.OK && second != nil && o.Call > second.Return:
			o.Output.Found, o.Output.Value, o.Output.Revision = true, first.Input.Value, first.Output.Revision
			return
		}
	}
	t.Fatal("no read follows two writes")
}
