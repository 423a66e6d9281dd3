package history

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

func contradiction(t *testing.T, h History) Contradiction {
	t.Helper()
	c, ok := Check(t.Context(), h, time.Minute).Contradiction(time.Minute)
	if !ok || !c.Minimal {
		t.Fatalf("contradiction: %v, minimal: %v", ok, c.Minimal)
	}
	return c
}

func TestContradictionNamesRelevantOperations(t *testing.T) {
	old, replacing := op(1, 10, 20, put("k", "a"), at(1)), op(1, 30, 40, put("k", "b"), at(2))
	seen, wrong := op(2, 50, 60, get("k"), found("b", 2)), op(2, 70, 80, get("k"), found("a", 1))
	h := History{Operations: []Operation{
		op(0, 1, 2, get("k"), absent), old, replacing, op(3, 41, 49, cas("k", 0, "z"), conflict(2)), seen, wrong,
		op(3, 90, 95, put("k", "c"), at(3)), op(3, 96, 99, get("k"), found("c", 3)), op(4, 1, 99, put("other", "x"), at(4)),
	}}
	c := contradiction(t, h)
	if !slices.Equal(c.Operations, []Operation{old, replacing, wrong}) {
		t.Errorf("the contradiction is %v", c.Operations)
	}
	if c.Last != wrong || !slices.Equal(c.PossibleReads, []Output{found("b", 2)}) {
		t.Errorf("the last operation is %v, and the possible reads are %v", c.Last, c.PossibleReads)
	}
}

func TestPossibleReadsIncludeConcurrentWrites(t *testing.T) {
	h := History{Model: Values, Operations: []Operation{
		op(1, 1, 2, put("k", "1"), absent), op(1, 3, 4, put("k", "2"), absent),
		op(2, 5, 9, put("k", "3"), absent), op(3, 6, 7, get("k"), found("1", 0)), op(1, 8, 9, put("k", "4"), absent),
	}}
	if c := contradiction(t, h); !slices.Equal(c.PossibleReads, []Output{found("2", 0), found("3", 0)}) {
		t.Errorf("the possible reads are %v", c.PossibleReads)
	}
}

// The remaining operations must be wrong for a reason that also applies to the whole
// history: they must contradict each other even if everything that was left out may
// have happened. And none of them can be left out.
func TestContradictionIsMinimal(t *testing.T) {
	seeds := level.Pick(500, 3000, 3000)
	for _, model := range []Model{Revisions, Values} {
		checked := 0
		for seed := range uint64(seeds) {
			h := random(seed, model)
			v := Check(t.Context(), h, time.Minute)
			if v.Result != NotLinearizable || h.hidesModel() {
				continue
			}
			with := func(operations []Operation) History {
				return History{Model: model, Initial: h.Initial, Operations: operations}
			}
			checked++
			c, _ := v.Contradiction(time.Minute)
			if !wrong(with(c.Core)) {
				t.Fatalf("model %q, seed %d: %v do not contradict each other", model, seed, c.Core)
			}
			for _, o := range c.Operations {
				if !slices.Contains(h.Operations, o) {
					t.Fatalf("model %q, seed %d: %v was not recorded", model, seed, o)
				}
			}
			var needed []Operation
			for _, o := range c.Core {
				if slices.Contains(h.Operations, o) {
					needed = append(needed, o)
				}
			}
			if !wrong(with(forgetting(h.Operations, needed))) {
				t.Fatalf("model %q, seed %d: %v do not contradict each other, given the rest", model, seed, needed)
			}
		}
		if checked < seeds/10 {
			t.Errorf("model %q: only %d histories were not linearizable", model, checked)
		}
	}
}

// Without any one of its operations, a contradiction is none.
func TestNoOperationOfContradictionCanBeLeftOut(t *testing.T) {
	seeds := level.Pick(400, 2000, 2000)
	for model := range shapes {
		checked := 0
		for seed := range uint64(seeds) {
			h := random(seed, model)
			if model != Revisions && model != Values {
				h = randomObject(rand.New(rand.NewPCG(seed, 6)), model)
			}
			if v := Check(t.Context(), h, time.Minute); v.Result != NotLinearizable || h.hidesModel() {
				continue
			}
			checked++
			s := newContradictionSearch(h.store(), perKey(h.Operations)["k"])
			if model.canStartAnywhere() {
				s = s.recent(t.Context())
			}
			needed, minimal := s.needed(t.Context())
			if !minimal || !s.contradict(t.Context(), needed) {
				logHistory(t, h)
				t.Fatalf("model %q, seed %d: %v do not contradict each other", model, seed, needed)
			}
			for i := range needed {
				if s.contradict(t.Context(), slices.Delete(slices.Clone(needed), i, i+1)) {
					logHistory(t, h)
					t.Errorf("model %q, seed %d: of %v, number %d can be left out", model, seed, needed, i)
				}
			}
		}
		if checked < seeds/40 {
			t.Errorf("model %q: only %d histories were not linearizable", model, checked)
		}
	}
}

// forgetting returns the history with only the responses to the given operations. Of
// the others, it is only known that they may have happened, and with which revision.
func forgetting(operations, known []Operation) []Operation {
	var rest []Operation
	for _, o := range operations {
		if slices.Contains(known, o) {
			rest = append(rest, o)
		} else if changes(&o) {
			rest = append(rest, forget(o))
		}
	}
	return rest
}

func TestStaleReadIsFoundAmongThousands(t *testing.T) {
	h := simulate(1, 10, 10_000, 3)
	staleRead(t, h)
	if c := contradiction(t, h); len(c.Operations) > 3 {
		t.Errorf("the contradiction has %d operations: %v", len(c.Operations), c.Operations)
	}
}

// endingContext ends when its method Err has been called a number of times.
type endingContext struct {
	context.Context
	end  func()
	left atomic.Int64
}

func (c *endingContext) Err() error {
	if c.left.Add(-1) == 0 {
		c.end()
	}
	return c.Context.Err()
}

func allocations() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Mallocs
}

// The number of allocations stands for the work, because unlike time it does not depend on the load.
func TestExplanationStopsWhenCancelledMidway(t *testing.T) {
	level.Alone(t)
	h := simulate(1, 10, 600, 1)
	staleRead(t, h)
	v := Check(t.Context(), h, time.Minute)
	explain := func(cancelAt int64) (c Contradiction, calls int64, work uint64) {
		inner, cancel := context.WithCancel(t.Context())
		defer cancel()
		since := allocations()
		ctx := &endingContext{Context: inner, end: func() { cancel(); since = allocations() }}
		ctx.left.Store(cancelAt)
		c, _ = v.ContradictionContext(ctx)
		return c, cancelAt - ctx.left.Load(), allocations() - since
	}
	whole, calls, all := explain(0)
	if !whole.Minimal || uint64(calls) < all/100 {
		t.Fatalf("minimal: %v; the context was asked %d times during %d allocations", whole.Minimal, calls, all)
	}
	for _, part := range []int64{1000, 10, 3, 2} {
		c, asked, after := explain(calls / part)
		// Some steps have time limits, so another run can be shorter.
		if cancelled := asked >= calls/part; cancelled && after > all/10 {
			t.Errorf("cancelled after 1/%d: %d more allocations, of %d for the whole explanation", part, after, all)
		}
		if len(c.Operations) > 0 && c.Last != whole.Last {
			t.Errorf("cancelled after 1/%d: %v is blamed, want %v", part, c.Last, whole.Last)
		}
	}
}

// A stale read of a value that was written many times contradicts all of these writes. Each of
// them had ended, so none can be left out, but one line is enough for them.
func TestRepeatedPutsAreOneStep(t *testing.T) {
	h := History{Model: Values}
	for i := range 15 {
		at := int64(10 * i)
		h.Operations = append(h.Operations, op(i%4, at+1, at+5, put("k", "0"), Output{Outcome: OK}))
	}
	h.Operations = append(h.Operations,
		op(5, 200, 210, put("k", "1"), Output{Outcome: OK}), op(6, 220, 230, get("k"), found("0", 0)))
	var lines []string
	for _, step := range contradiction(t, h).Steps() {
		lines = append(lines, fmt.Sprint(step.Call(), " ", step.Return(), " ", step))
	}
	want := []string{
		`1 145 "0" was written 15 times, last by client 2`,
		`200 210 client 5 on node 1: put("k", "1") -> done`,
		`220 230 client 6 on node 1: get("k") -> "0"`,
	}
	if !slices.Equal(lines, want) {
		t.Errorf("the steps are\n%s", strings.Join(lines, "\n"))
	}
}
