package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// until waits for a state of a run.
func until(t *testing.T, r *Run, reached func() bool) {
	t.Helper()
	for !reached() {
		if r.working.Err() != nil {
			t.Fatalf("the run has ended: %v", r.Stop(t.Context()))
		}
		load.Pause(t.Context(), 2*time.Millisecond)
	}
}

func startSlowly(t *testing.T, cfg Config) *Run {
	t.Helper()
	cfg.Clients, cfg.Keys, cfg.MaxPerSecond, cfg.Timeout = max(cfg.Clients, 2), 2, 500, time.Minute
	r, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// startWithOldKeys returns a run that has a written and a deleted old key, and their names.
func startWithOldKeys(t *testing.T, cfg Config) (r *Run, written, deleted history.Text) {
	t.Helper()
	cfg.Workload = "registers"
	r = startSlowly(t, cfg)
	until(t, r, func() bool {
		r.writeNewKeys()
		return len(r.written.all()) > 0 && len(r.deleted.all()) > 0
	})
	return r, r.written.all()[0].name, r.deleted.all()[0].name
}

func TestChangeOfOldKeyIsDetected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, want     string
		lost, atTheEnd bool
	}{
		{"lost after a fault", "and now has no value", true, false},
		{"lost at the end", "and now has no value", true, true},
		{"back after a fault", `had no value, and now has the value "v0"`, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &valueStore{}
			var recorded strings.Builder
			r, written, deleted := startWithOldKeys(t, Config{Driver: driverFor(t, s), Record: &recorded})
			if c.lost {
				s.apply(history.Input{Kind: history.Delete, Key: written})
			} else {
				s.apply(history.Input{Kind: history.Put, Key: deleted, Value: "v0"})
			}
			if !c.atTheEnd {
				r.FaultEnded()
				until(t, r, func() bool { return len(r.Progress().Violations) > 0 })
			}
			report := r.Stop(t.Context())
			if err := report.Err(); !errors.Is(err, ErrViolated) || len(report.Violations) != 1 || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want one violation: %s", err, c.want)
			}
			if _, ok := report.Verdict.Contradiction(time.Minute); !ok {
				t.Error("no explanation")
			}
			h, err := history.Read(strings.NewReader(recorded.String()))
			if v := history.Check(t.Context(), h, time.Minute); err != nil || v.Result != history.NotLinearizable {
				t.Errorf("the recording: %v, %v", v, err)
			}
		})
	}
}

// Otherwise it would be chance whether a deletion lies between a store's last snapshot and its crash.
func TestDeletionComesShortlyBeforeKill(t *testing.T) {
	t.Parallel()
	var deleted atomic.Value
	s := &valueStore{refuses: func(in history.Input) bool {
		if in.Kind == history.Delete && strings.Contains(string(in.Key), once.name) {
			deleted.Store(in.Key)
		}
		return false
	}}
	r := startSlowly(t, Config{Workload: "registers", Driver: driverFor(t, s), FaultInterval: time.Hour})
	hasNoTasks := func() bool { open, _ := r.tasks.counts(); return open == 0 }
	until(t, r, hasNoTasks)
	deleted.Store(history.Text("none"))
	r.afterWrite(r.faultTime(), false, func(time.Time) {
		s.apply(history.Input{Kind: history.Put, Key: deleted.Load().(history.Text), Value: "back"})
	})
	until(t, r, hasNoTasks)
	if err := r.Stop(t.Context()).Err(); !errors.Is(err, ErrViolated) {
		t.Errorf("%v, want that the key is found again", err)
	}
}

func TestBalsaThatLosesOldKeyIsDetected(t *testing.T) {
	t.Parallel()
	r, written, _ := startWithOldKeys(t, Config{Addresses: []string{serve(t, correctNode(t))}})
	if _, err := r.nodes[0].store.(balsa).Delete(t.Context(), []byte(written)); err != nil {
		t.Error(err)
	}
	if err := r.Stop(t.Context()).Err(); !errors.Is(err, ErrViolated) || !strings.Contains(err.Error(), fmt.Sprintf("the old key %q had", written)) {
		t.Error(err)
	}
}

// A write without a response may take effect at any time, but only once.
func TestLateWriteOfUnknownOutcomeMayChangeOldKey(t *testing.T) {
	c := &checker{model: history.Values, searching: t.Context()}
	put := func(at int64, value history.Text, outcome history.Outcome) history.Operation {
		return history.Operation{Client: int(at), Call: at, Return: at + 1, Input: history.Input{Kind: history.Put, Key: "a", Value: value}, Output: history.Output{Outcome: outcome}}
	}
	old := &oldKey{name: "a", operations: []history.Operation{put(1, "late", history.Unknown), put(3, "first", history.OK)}}
	for i, value := range []history.Text{"first", "late", "late", "first"} {
		at := int64(10 + 2*i)
		c.checkOldKey(old, history.Operation{
			Call: at, Return: at + 1, Input: history.Input{Kind: history.Get, Key: "a"}, Output: history.Output{Outcome: history.OK, Found: true, Value: value},
		})
		if violated := len(c.report.Violations) > 0; violated != (i == 3) {
			t.Fatalf("read %d: %v", i, c.report.Violations)
		}
	}
}

func TestSampleIsBoundedAndCoversWholeRun(t *testing.T) {
	var s sample
	rng, dropped := rand.New(rand.NewPCG(1, 2)), 0
	for i := range 10_000 {
		if s.offer(&oldKey{name: history.Text(strconv.Itoa(i / 2500))}, rng.IntN) != nil {
			dropped++
		}
	}
	quarters := map[history.Text]int{}
	for _, k := range s.all() {
		quarters[k.name]++
	}
	if len(s.all()) != sampleSize || dropped != 10_000-sampleSize || len(quarters) != 4 {
		t.Errorf("%d keys, %d dropped, by quarter of the run: %v", len(s.all()), dropped, quarters)
	}
}

func TestFinalReadsUseAnyNodeThatAnswers(t *testing.T) {
	t.Parallel()
	var isDown atomic.Bool
	s := &valueStore{}
	up := driverFor(t, s)
	down := strings.Fields(up)[0] + " driver http://" + serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDown.Load() {
			fmt.Fprintln(w, `{"outcome":"failed"}`)
		} else {
			s.ServeHTTP(w, r)
		}
	}))
	r, _, _ := startWithOldKeys(t, Config{Driver: fmt.Sprintf(`if [ "$BALSA_CLIENT" = 0 ]; then %s; else %s; fi`, down, up)})
	until(t, r, func() bool { return r.Load().OK > 50 })
	isDown.Store(true)
	if report := r.Stop(t.Context()); report.Err() != nil || report.OldKeyReads < 2 {
		t.Error(report)
	}
}

func TestStoreThatStaysReadOnlyHasNoResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	var readOnly atomic.Bool
	r, _, _ := startWithOldKeys(t, Config{Driver: driverFor(t, &valueStore{refuses: func(in history.Input) bool {
		return readOnly.Load() && in.Kind != history.Get
	}})})
	readOnly.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if err := r.Stop(ctx).Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "no write succeeded at the end") {
		t.Error(err)
	}
}

func TestWorkloadWithoutSuccessfulWriteHasNoResult(t *testing.T) {
	t.Parallel()
	r := startSlowly(t, Config{Workload: "counters", Driver: driverFor(t, &valueStore{refuses: func(in history.Input) bool {
		return in.Kind == history.Create && strings.Contains(string(in.Key), "counters")
	}})})
	until(t, r, func() bool { return r.Load().Failed > 0 })
	if err := r.Stop(t.Context()).Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "no write succeeded, of") {
		t.Error(err)
	}
}

func TestFaultThatWasNeverInjectedLeavesNoResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	r := startSlowly(t, Config{Workload: "registers", Driver: driverFor(t, &valueStore{}), Nemesis: []string{"echo never"}, FaultInterval: time.Hour})
	until(t, r, func() bool { return r.Load().OK > 50 })
	if err := r.Stop(t.Context()).Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "echo never") {
		t.Error(err)
	}
}

func TestStoreOfCountersIsChecked(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, losesOne := range []bool{false, true} {
		var mu sync.Mutex
		sums, adds := map[history.Text]int{}, 0
		s := &valueStore{answer: func(w http.ResponseWriter, _ *http.Request, _ int64, in history.Input, _ *history.Output) bool {
			mu.Lock()
			defer mu.Unlock()
			switch in.Kind {
			case history.Get:
				fmt.Fprintf(w, `{"outcome":"ok","found":true,"value":"%d","node":7}`+"\n", sums[in.Key])
			case history.Add:
				if adds++; !losesOne || adds != 20 {
					sums[in.Key]++
				}
				fmt.Fprintln(w, `{"outcome":"ok","node":"west"}`)
			default:
				fmt.Fprintln(w, `{"outcome":"unsupported"}`)
			}
			return true
		}}
		report := runDriver(t, "mixed", s, 150)
		if err := report.Err(); errors.Is(err, ErrViolated) != losesOne || errors.Is(err, ErrInconclusive) {
			t.Errorf("loses an addition: %v; %v", losesOne, err)
		}
		isUnnamed := func(op history.Operation) bool { return op.NodeName != "7" && op.NodeName != "west" }
		if ops := report.History.Operations; len(ops) == 0 || slices.ContainsFunc(ops, isUnnamed) {
			t.Errorf("operations without the name of their node: %+v", ops)
		}
	}
}

func TestFailedWriteThatChangesOldKeyIsNamed(t *testing.T) {
	c := startChecker(Config{}, history.Values)
	put := history.Operation{Client: 7, Call: 1, Return: 2, Input: history.Input{Kind: history.Put, Key: "a", Value: "late"}, Output: history.Output{Outcome: history.Failed}}
	c.checkOldKey(&oldKey{name: "a", operations: []history.Operation{put}}, history.Operation{
		Call: 3, Return: 4, Input: history.Input{Kind: history.Get, Key: "a"}, Output: history.Output{Outcome: history.OK, Found: true, Value: "late"},
	})
	found, _ := c.stop(nil).Verdict.Contradiction(time.Minute)
	if text := found.Describe(nil); !strings.Contains(text, `client 7 wrote "late"`) {
		t.Error(text)
	}
}
