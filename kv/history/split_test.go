package history

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// spread moves operations apart, so that there are moments at which none is open.
func spread(rng *rand.Rand, operations []Operation) {
	for i := range operations {
		o, moment := &operations[i], int64(i+1)*10
		if rng.IntN(4) > 0 {
			o.Call, o.Return = moment-rng.Int64N(7), moment+rng.Int64N(7)
		}
		o.Client = i // no order beyond that of the times
	}
}

// exhaustive returns the result of the plain specifications.
func exhaustive(h History) Result {
	if h.Model == Revisions || h.Model == Values {
		return map[bool]Result{true: NotLinearizable, false: Linearizable}[wrong(h)]
	}
	for _, start := range starts(h) {
		if isLinearizable(explains(h.Model), start, h) {
			return Linearizable
		}
	}
	return NotLinearizable
}

// The histories are split wherever that is possible, and compared with an exhaustive search.
func TestSplittingMatchesSpecification(t *testing.T) {
	for model := range shapes {
		seeds := level.Pick(300, 1500, 40_000)
		if model == Revisions || model == Values {
			seeds *= 4
		}
		counts := map[string]int{}
		for seed := range uint64(seeds) {
			rng := rand.New(rand.NewPCG(seed, 7))
			var h History
			if model == Revisions || model == Values {
				h = random(seed, model)
				spread(rng, h.Operations)
			} else {
				h = randomObject(rng, model)
			}
			operations := perKey(h.Operations)["k"]
			if h.validate() != nil || h.hidesModel() {
				continue
			}
			segments := slices.Collect(split(h.store(), operations, 1))
			if len(segments) < 2 {
				continue
			}
			want := exhaustive(h)
			got, r := checkSegments(t.Context(), h.store(), operations, 1, maxMemory)
			if got != want {
				logHistory(t, h)
				t.Fatalf("model %q, seed %d: %s in %d segments, want %s", model, seed, got, len(segments), want)
			}
			if r != nil && (search{store: r.store, operations: r.operations, memory: maxMemory}).run(t.Context()) != NotLinearizable {
				logHistory(t, h)
				t.Fatalf("model %q, seed %d: the refutation is linearizable", model, seed)
			}
			counts[want.String()]++
			if slices.ContainsFunc(operations[:len(operations)-len(segments[len(segments)-1].operations)], func(o *Operation) bool { return o.end() == never }) {
				counts["split after an unknown outcome"]++
			}
		}
		if len(counts) < 3 {
			t.Errorf("model %q: the histories are too much of a kind: %v", model, counts)
		}
	}
}

// sequence returns a history of a store without revisions in which no requests overlap.
func sequence(operations ...Operation) History {
	for i := range operations {
		operations[i].Call, operations[i].Return = int64(10*i+1), int64(10*i+5)
	}
	return History{Model: Values, Operations: operations}
}

func TestUnknownWriteTakesEffectInOneSegment(t *testing.T) {
	var between []Operation
	for i := range maxUnsplit {
		between = append(between, op(1, 0, 0, put("k", Text(fmt.Sprint(i))), absent))
	}
	lost, seen := []Operation{op(0, 0, 0, put("k", "late"), unknown)}, []Operation{op(2, 0, 0, get("k"), found("late", 0))}
	if v := Check(t.Context(), sequence(slices.Concat(lost, between, seen, between)...), 0); v.Result != Linearizable {
		t.Errorf("once: %s", v)
	}
	if v := Check(t.Context(), sequence(slices.Concat(lost, between, seen, between, seen)...), 0); v.Result != NotLinearizable {
		t.Errorf("twice: %s", v)
	}
}

// calm returns a linearizable history with little overlap. If the model has registers, some
// outcomes are unknown.
func calm(m Model, operations int) History {
	rng := rand.New(rand.NewPCG(1, 8))
	h := History{Model: m}
	var key register
	state := world{}
	if m == Bank {
		state = world{"a": 4, "b": 2}
	}
	for i := range int64(operations) {
		o := op(int(i%4), 100*i+100-rng.Int64N(70), 100*i+100+rng.Int64N(70), get("k"), unknown)
		if m != Revisions && m != Values {
			for o.Input = randomRequest(rng, m); slices.Contains(o.Input.Steps.texts(), "list"); {
				o.Input = randomRequest(rng, m) // a list would grow too long
			}
			state, o.Output = serve(m, state, o.Client, o.Input)
		} else {
			value := writtenAt(uint64(i + 1))
			o.Input = []Input{get("k"), get("k"), put("k", value), cas("k", key.revision, value), del("k")}[rng.IntN(5)]
			if key, o.Output = execute(key, o.Input, uint64(i+1)); o.Input.Kind != Get && rng.IntN(100) == 0 {
				o.Output = unknown
			}
		}
		h.Operations = append(h.Operations, o)
	}
	if m == Values {
		return valuesOnly(h)
	}
	return h
}

// Without splitting, these histories would need several times the memory that they get.
func TestLongHistoryNeedsLittleMemory(t *testing.T) {
	level.Alone(t)
	defer func(before int64) { maxMemory = before }(maxMemory)
	maxMemory = 2 << 20
	for _, m := range []Model{Revisions, Values, Counters, Sets, Locks, Transactions, Bank} {
		if v := Check(t.Context(), calm(m, 12_000), 0); v.Result != Linearizable {
			t.Errorf("model %q: %s", m, v)
		}
	}
}

func TestLateWrongReadIsExplained(t *testing.T) {
	for _, m := range []Model{Revisions, Values, Counters, Transactions} {
		h := calm(m, 1200)
		end := h.Operations[len(h.Operations)-1].Return + 1000
		wrong := op(7, end+2, end+3, get("k"), found("1", 0))
		switch m {
		case Revisions, Values:
			wrong.Output = h.Operations[slices.IndexFunc(h.Operations, func(o Operation) bool { return o.Output.Value != "" })].Output
		case Transactions:
			step := func(parts ...any) Input { return Input{Kind: Transaction, Key: "k", Steps: ListOf(parts)} }
			h.Operations = append(h.Operations, op(7, end, end+1, step("write", "x", "new"), Output{Outcome: OK, Values: ListOf(nil)}))
			wrong.Input, wrong.Output = step("read", "x"), Output{Outcome: OK, Values: ListOf(nil)}
		}
		h.Operations = append(h.Operations, wrong)
		v := Check(t.Context(), h, 0)
		var c Contradiction
		if r := v.refutation; m == Transactions { // its values repeat, so only the segment explains it
			c, _ = newContradictionSearch(r.store, r.operations).contradiction(t.Context())
		} else {
			c, _ = v.Contradiction(time.Minute)
		}
		if c.Last != wrong || len(c.Operations) < 2 || len(c.Operations) > 10 {
			t.Errorf("model %q: %v is blamed, among %d operations", m, c.Last, len(c.Operations))
		}
	}
}

func TestEndedContextGivesNoExplanation(t *testing.T) {
	h := sequence(op(1, 0, 0, put("k", "1"), absent), op(2, 0, 0, get("k"), absent))
	v := Check(t.Context(), h, 0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if c, ok := v.ContradictionContext(ctx); ok || v.Result != NotLinearizable {
		t.Errorf("%s, with the contradiction %v", v, c)
	}
}

func TestTransactionsJoinKeys(t *testing.T) {
	var operations []*Operation
	for _, keys := range []string{"a", "b", "c", "d", "ad", "ec", "de"} {
		var steps []any
		for _, key := range keys {
			steps = append(steps, []any{"read", string(key)})
		}
		operations = append(operations, &Operation{Input: Input{Kind: Transaction, Steps: ListOf(steps...)}})
	}
	if groups := joined(operations); len(groups) != 2 || !slices.Equal(groups[1], operations[1:2]) {
		t.Errorf("the groups are %v", groups)
	}
}

// With a coarse clock, many times are equal. The result must be that of an exhaustive search that
// keeps the requests of each client in their order, whether the history is split or not.
func TestRequestsOfClientFollowEachOther(t *testing.T) {
	decisive := 0
	for seed := range uint64(level.Pick(1000, 4000, 100_000)) {
		rng := rand.New(rand.NewPCG(seed, 10))
		h := random(seed, []Model{Revisions, Values}[seed%2])
		if m := []Model{Counters, Lists, Transactions, Sets}[seed/3%4]; seed%3 == 0 {
			h = randomObject(rng, m)
		}
		var now [2]int64
		for i := range h.Operations {
			o, client := &h.Operations[i], rng.IntN(2)
			o.Client, o.Call = client, max(now[client], int64(i/3))
			o.Return = o.Call + rng.Int64N(3)/2
			now[client] = o.Return
		}
		if h.validate() != nil || h.hidesModel() {
			continue
		}
		want := exhaustive(h)
		whole := Check(t.Context(), h, time.Minute).Result
		inSegments, _ := checkSegments(t.Context(), h.store(), perKey(h.Operations)["k"], 1, maxMemory)
		if whole != want || inSegments != want {
			logHistory(t, h)
			t.Fatalf("model %q, seed %d: %s, in segments %s, want %s", h.Model, seed, whole, inSegments, want)
		}
		for i := range h.Operations {
			h.Operations[i].Client = i
		}
		if exhaustive(h) != want {
			decisive++
		}
	}
	if decisive < 20 {
		t.Errorf("the order of a client decides only %d histories", decisive)
	}
}

func TestThreadsThatShareNumberAreNotOrdered(t *testing.T) {
	h := History{Model: Values, Operations: []Operation{
		op(0, 1, 3, put("k", "1"), absent), op(0, 3, 4, get("k"), absent), op(0, 2, 9, get("other"), absent),
	}}
	if v := Check(t.Context(), h, 0); v.Result != Linearizable {
		t.Error(v)
	}
}

// If requests overlap all the time, the history cannot be split, and no linearization fits into
// the memory.
func TestOldReadIsFoundOnBusyKey(t *testing.T) {
	defer func(before int64) { maxMemory = before }(maxMemory)
	maxMemory = 1 << 20
	h := busy(0, 10, 5000, 1_000_000)
	end := h.Operations[len(h.Operations)-1].Call
	wrong := op(11, end, end+1, get("k"), found("never written", 0))
	h.Operations = append(h.Operations, wrong)
	if c := contradiction(t, h); c.Last != wrong {
		t.Errorf("%v is blamed", c.Last)
	}
}

func TestSlightlyStaleReadIsFoundOnBusyKey(t *testing.T) {
	defer func(before int64) { maxMemory = before }(maxMemory)
	maxMemory = 1 << 20
	h := History{Model: Values}
	for i := range int64(5000) {
		o := op(int(i%8), 10*i, 10*i+35, put("k", Text(fmt.Sprint(i))), absent)
		if i%2 == 1 {
			o.Input, o.Output = get("k"), found(Text(fmt.Sprint(i-1)), 0)
		}
		h.Operations = append(h.Operations, o)
	}
	wrong := &h.Operations[4991]
	wrong.Output.Value = "4982"
	if c := contradiction(t, h); c.Last != *wrong {
		t.Errorf("%v is blamed", c.Last)
	}
}
