package history

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

func TestVerdicts(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			for i, o := range s.ops {
				if err := o.validate(Revisions); err != nil {
					t.Fatalf("operation %d: %v", i, err)
				}
			}
			v := Check(t.Context(), History{Operations: s.ops}, time.Minute)
			if v.Result != s.want {
				t.Errorf("%s, want %s", v.Result, s.want)
			}
		})
	}
}

// A store that never came up must not pass.
func TestHistoryWithoutResponsesIsUndecided(t *testing.T) {
	h := History{Operations: []Operation{
		op(0, 1, 2, put("k", "1"), failed), op(1, 3, 4, get("k"), failed), op(2, 5, 6, put("k", "2"), unknown),
	}}
	for _, h := range []History{{}, h} {
		if v := Check(t.Context(), h, time.Minute); v.Result != Undecided || !errors.Is(v.Err, ErrNoResponse) {
			t.Errorf("%d operations: %s", len(h.Operations), v)
		}
	}
}

// A recording does not tell whether the store has revisions, but its responses do.
func TestStoreWithoutRevisionsNeedsNoModel(t *testing.T) {
	r := NewRecorder()
	done := Output{Outcome: OK}
	r.Begin(1, 0, put("k", "1")).End(done)
	r.Begin(1, 0, Input{Kind: CompareAndSet, Key: "k", From: "1", Value: "2"}).End(done)
	r.Begin(2, 0, get("k")).End(found("2", 0))
	if v := Check(t.Context(), r.History(), time.Minute); v.Result != Linearizable {
		t.Errorf("a correct store is %s", v)
	}
	r.Begin(2, 0, get("k")).End(found("1", 0))
	if v := Check(t.Context(), r.History(), time.Minute); v.Result != NotLinearizable {
		t.Errorf("a stale read is %s", v)
	}
}

// A write of unknown outcome may leave an empty value, even if another one had no effect.
func TestEmptyValueIsExplainedByUnknownWrite(t *testing.T) {
	add := func(value Text) Input { return Input{Kind: AppendValue, Key: "k", Value: value} }
	for model, operations := range map[Model][]Operation{
		Revisions: {
			op(1, 1, 0, put("k", "a"), unknown), op(2, 2, 0, put("k", ""), unknown),
			op(3, 3, 4, get("k"), found("", 3)), op(3, 5, 6, put("k", ""), at(5)),
		},
		Values: {
			op(1, 1, 0, put("k", "a"), unknown), op(2, 2, 0, put("k", ""), unknown),
			op(3, 3, 4, get("k"), found("", 0)), op(3, 5, 6, put("k", ""), absent),
		},
		Lists: {
			op(1, 1, 0, add("a"), unknown), op(2, 2, 0, add(""), unknown), op(3, 3, 4, add(""), absent),
			op(3, 5, 6, get("k"), Output{Outcome: OK, Values: ListOf("", "")}),
		},
	} {
		if v := Check(t.Context(), History{Model: model, Operations: operations}, time.Minute); v.Result != Linearizable {
			t.Errorf("model %q: %s", model, v)
		}
	}
}

func TestInvalidOperationIsNotChecked(t *testing.T) {
	good := op(0, 1, 2, put("k", "1"), at(1))
	for name, bad := range map[string]Operation{
		"ends before it begins":  op(0, 9, 2, get("k"), absent),
		"no key":                 op(0, 1, 2, get(""), absent),
		"a value, but not found": op(0, 1, 2, get("k"), Output{Outcome: OK, Value: "1"}),
		"an element of a set":    op(0, 1, 2, Input{Kind: Add, Key: "k", Value: "1"}, at(2)),
	} {
		h := History{Operations: []Operation{good, bad}}
		if v := Check(t.Context(), h, time.Minute); v.Result != Undecided || v.Err == nil || Write(io.Discard, h) == nil {
			t.Errorf("%s: %s", name, v)
		}
	}
}

func TestKeysAreCheckedSeparately(t *testing.T) {
	var good, both []Operation
	for _, s := range scenarios {
		for _, o := range s.ops {
			o.Input.Key = Text(s.name)
			both = append(both, o)
			if s.want == Linearizable {
				good = append(good, o)
			}
		}
	}
	if v := Check(t.Context(), History{Operations: good}, time.Minute); v.Result != Linearizable || v.Key != "" {
		t.Errorf("all linearizable scenarios together: %s", v)
	}
	v := Check(t.Context(), History{Operations: both}, time.Minute)
	if v.Result != NotLinearizable || v.AtKey == 0 || v.AtKey >= v.Checked {
		t.Errorf("all scenarios together: %s", v)
	}
	for _, s := range scenarios {
		if string(v.Key) == s.name && s.want != NotLinearizable {
			t.Errorf("the reported key is %q, which is %s", v.Key, s.want)
		}
	}
}

// simulate returns the history of clients of a linearizable store: each key is a
// register under a lock, and all revisions come from one counter. The times of calls
// and returns are chosen at random around the moment at which the operation takes
// effect. One write in 33 is reported as unknown, and half of those have no effect.
func simulate(seed uint64, clients, operations, keys int) History {
	rng := rand.New(rand.NewPCG(seed, 1))
	store := map[Text]register{}
	free := make([]int64, clients) // when each client can send its next request
	seen := map[Text]uint64{}      // revisions that clients have seen
	var h History
	revision := uint64(0)
	for i := range operations {
		client := rng.IntN(clients)
		moment := int64(i) * 100
		call := max(free[client], moment-rng.Int64N(1000))
		if call > moment {
			continue // busy
		}
		key := Text(fmt.Sprintf("key%d", rng.IntN(keys)))
		in := Input{Kind: []Kind{Get, Get, Put, Put, Delete, CompareAndSet, CompareAndSet, CompareAndDelete}[rng.IntN(8)], Key: key}
		if in.Kind.sets() {
			in.Value = writtenAt(revision + 1)
		}
		if in.Kind.compares() {
			in.Expected = seen[key]
		}
		lost := in.Kind != Get && rng.IntN(33) == 0
		out := unknown
		if !lost || rng.IntN(2) == 0 {
			revision++
			store[key], out = execute(store[key], in, revision)
		}
		if lost {
			out = unknown
		} else {
			seen[key] = out.Revision
		}
		ret := moment + 1 + rng.Int64N(1000)
		free[client] = ret + 1
		h.Operations = append(h.Operations, op(client, max(call, 0), ret, in, out))
	}
	return h
}

// register is a key of this store.
type register struct {
	present  bool
	value    Text
	revision uint64
}

// execute is the store of simulate.
func execute(r register, in Input, revision uint64) (register, Output) {
	switch {
	case in.Kind == Get && r.present:
		return r, found(r.value, r.revision)
	case in.Kind == Get:
		return r, absent
	case in.Kind.compares() && in.Expected != r.revision:
		return r, conflict(r.revision)
	case in.Kind.sets():
		return register{present: true, value: in.Value, revision: revision}, at(revision)
	case r.present:
		return register{}, removed(revision)
	}
	return register{}, at(revision)
}

func TestLinearizableStorePasses(t *testing.T) {
	for seed := range uint64(20) {
		h := simulate(seed, 10, 2000, 5)
		if v := Check(t.Context(), h, time.Minute); v.Result != Linearizable {
			t.Errorf("seed %d: %s", seed, v)
		}
	}
}

// damage replaces one response with a wrong one that no order of the operations
// explains. It reports whether it found a suitable response.
func damage(h History, rng *rand.Rand) bool {
	for range 1000 {
		o := &h.Operations[rng.IntN(len(h.Operations))]
		if o.Output.Outcome != OK {
			continue
		}
		switch {
		case o.Input.Kind == Get && o.Output.Found:
			o.Output.Value += "!"
		case o.Input.Kind == Delete:
			o.Output.Found = !o.Output.Found
			if unknownOn(h, o.Input.Key) {
				o.Output.Found = !o.Output.Found
				continue // an unknown write may explain it
			}
		case o.Input.Kind == CompareAndSet:
			o.Input.Expected = 1 << 40
		default:
			continue
		}
		return true
	}
	return false
}

func unknownOn(h History, key Text) bool {
	for _, o := range h.Operations {
		if o.Input.Key == key && o.Output.Outcome == Unknown {
			return true
		}
	}
	return false
}

func TestSingleWrongReadIsFound(t *testing.T) {
	for seed := range uint64(20) {
		h := simulate(seed, 10, 2000, 5)
		if !damage(h, rand.New(rand.NewPCG(seed, 2))) {
			t.Fatalf("seed %d: nothing to damage", seed)
		}
		if v := Check(t.Context(), h, time.Minute); v.Result != NotLinearizable {
			t.Errorf("seed %d: %s", seed, v)
		}
	}
}

func TestTimeoutIsUndecided(t *testing.T) {
	v := Check(t.Context(), simulate(1, 10, 2000, 5), 1) // one nanosecond
	if v.Result != Undecided || v.Key == "" {
		t.Errorf("%s, want undecided at some key", v)
	}
	var zero Verdict
	if zero.Result == Linearizable {
		t.Error("an undecided check counts as success")
	}
}

// staleRead replaces the response of a late read with an old one, like a store whose
// former leader does not know that it was deposed. Only a search can prove that this is
// wrong.
func staleRead(t testing.TB, h History) {
	t.Helper()
	late := h.Operations[len(h.Operations)*9/10:]
	for i := range late {
		o := &late[i]
		if o.Input.Kind != Get || !o.Output.Found {
			continue
		}
		for _, early := range h.Operations[:len(h.Operations)/2] {
			if early.Input == o.Input && early.Output.Found {
				o.Output = early.Output
				return
			}
		}
	}
	t.Fatal("no read to change")
}

// Even with many unknown outcomes, the check must prove quickly that there is no
// linearization. Otherwise, the worst failures would end as timeouts.
func TestStaleReadAmongUnknownOutcomesIsProved(t *testing.T) {
	for seed := range uint64(5) {
		h := simulate(seed, 10, 10_000, 10)
		staleRead(t, h)
		if v := Check(t.Context(), h, time.Minute); v.Result != NotLinearizable {
			t.Errorf("seed %d: %s", seed, v)
		}
	}
}

// After an acknowledged write was lost, a read finds no key. Every deletion of unknown
// outcome might explain that.
func TestLostKeyAmongUnknownOutcomesIsProved(t *testing.T) {
	for _, model := range []Model{Revisions, Values} {
		for _, seed := range []uint64{0, 5, 6}[:level.Pick(1, 1, 3)] {
			h := simulate(seed, 10, 10_000, 3)
			for i := range h.Operations {
				o := &h.Operations[i]
				if i > 5000 && o.Input == get("key2") && o.Output.Found {
					o.Output = absent
				}
			}
			if model == Values {
				h = valuesOnly(h)
			}
			if v := Check(t.Context(), h, 5*time.Minute); v.Result != NotLinearizable {
				t.Errorf("model %q, seed %d: %s", model, seed, v)
			}
		}
	}
}

// valuesOnly converts a history of simulate into that of a store without revisions.
func valuesOnly(h History) History {
	only := History{Model: Values}
	for _, o := range h.Operations {
		in, out := &o.Input, &o.Output
		switch {
		case in.Kind == CompareAndSet && in.Expected == 0:
			in.Kind = Create
		case in.Kind == CompareAndDelete && in.Expected == 0:
			continue // found no key and changed nothing
		case in.Kind.compares():
			in.From = writtenAt(in.Expected)
		}
		in.Expected = 0
		*out = Output{Outcome: out.Outcome, Found: out.Found && in.Kind == Get, Value: out.Value}
		only.Operations = append(only.Operations, o)
	}
	return only
}

// writtenAt returns the value that simulate writes at a revision.
func writtenAt(revision uint64) Text { return Text(fmt.Sprintf("value%d", revision)) }

// A search that exceeds its memory limit is undecided.
func TestSearchMemoryIsBounded(t *testing.T) {
	operations := perKey(simulate(1, 10, 2000, 1).Operations)["key0"]
	if got := (search{operations: operations, memory: 1 << 30}).run(t.Context()); got != Linearizable {
		t.Fatalf("with enough memory: %s", got)
	}
	if got := (search{operations: operations, memory: 100_000}).run(t.Context()); got != Undecided {
		t.Errorf("with too little memory: %s", got)
	}
}

// More time does not help if the operations on a key do not fit into the memory.
func TestTooManyOperationsAreNoTimeout(t *testing.T) {
	defer func(before int64) { maxMemory = before }(maxMemory)
	maxMemory = 2 * 1000 * bytesPerSet(2000)
	v := Check(t.Context(), busy(0, 10, 2000, 1_000_000), 0)
	if v.Result != Undecided || v.Err == nil || !matches(t, `2000 operations on key "k" needs too much memory`, v.Err.Error()) {
		t.Errorf("%s", v)
	}
}

// Checking 100,000 operations, with unknown outcomes and conflicts, must take less than
// a minute, whatever the result. That is the size of a long test run.
func BenchmarkCheck100000(b *testing.B) {
	for _, keys := range []int{100, 10} {
		h := simulate(7, 10, 150_000, keys)
		h.Operations = h.Operations[:100_000]
		wrong := History{Operations: slices.Clone(h.Operations)}
		staleRead(b, wrong)
		for name, c := range map[string]struct {
			h    History
			want Result
		}{
			"revisions":            {h, Linearizable},
			"revisions,stale read": {wrong, NotLinearizable},
			"values":               {valuesOnly(h), Linearizable},
			"values,stale read":    {valuesOnly(wrong), NotLinearizable},
		} {
			b.Run(fmt.Sprintf("keys=%d,%s", keys, name), func(b *testing.B) {
				for b.Loop() {
					if v := Check(b.Context(), c.h, 10*time.Minute); v.Result != c.want {
						b.Fatal(v)
					}
				}
			})
		}
	}
}
