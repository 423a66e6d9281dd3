package history

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// specification is the plain sequential specification of a register with revisions,
// without the optimizations of the type register. After a write of unknown outcome, the
// revision is a lower bound.
type specification struct {
	present  bool
	value    Text
	revision uint64
	exact    bool
}

func (p specification) saw(revision uint64) (specification, bool) {
	if revision == 0 || !p.present {
		return p, revision == 0 && !p.present
	}
	if p.exact {
		return p, revision == p.revision
	}
	possible := revision >= p.revision
	p.revision, p.exact = revision, true
	return p, possible
}

// apply applies an operation. One of unknown outcome is assumed to have had an effect.
func (p specification) apply(op *Operation) (specification, bool) {
	in, out := op.Input, op.Output
	if out.Outcome == Unknown && out.Revision == 0 {
		return p.force(in)
	} else if out.Outcome == Unknown {
		out.Found = in.Kind.deletes() && p.present
	}
	if out.Outcome == Conflict {
		after, possible := p.saw(out.Revision)
		return after, possible && out.Revision != in.Expected
	}
	if in.Kind == Get && !out.Found {
		return p, !p.present
	}
	if in.Kind == Get {
		after, possible := p.saw(out.Revision)
		return after, possible && out.Found == p.present && out.Value == p.value
	}
	if in.Kind.compares() {
		var possible bool
		if p, possible = p.saw(in.Expected); !possible {
			return p, false
		}
	}
	if in.Kind.deletes() && !out.Found && out.Outcome == OK {
		return specification{revision: max(p.revision, out.Revision)}, !p.present && (out.Revision == 0 || out.Revision >= p.revision)
	}
	if out.Revision <= p.revision || (in.Kind.deletes() && out.Found != p.present) {
		return p, false
	}
	if in.Kind.deletes() {
		return specification{revision: out.Revision}, true
	}
	return specification{present: true, value: in.Value, revision: out.Revision, exact: true}, true
}

// force applies a write of unknown outcome that took effect.
func (p specification) force(in Input) (specification, bool) {
	if in.Kind.compares() {
		var possible bool
		if p, possible = p.saw(in.Expected); !possible {
			return p, false
		}
	}
	if in.Kind.deletes() {
		return specification{revision: p.revision + 1}, true
	}
	return specification{present: true, value: in.Value, revision: p.revision + 1}, true
}

// content is the plain specification of a register without revisions: the value of the
// key, if it exists.
type content struct {
	present bool
	value   Text
}

// apply returns the content after an operation. One of unknown outcome is assumed to have
// succeeded.
func (c content) apply(in Input, out Output) (content, bool) {
	holds := true
	switch {
	case in.Kind == Create:
		holds = !c.present
	case in.Kind.compares():
		holds = c == content{present: true, value: in.From}
	}
	switch {
	case in.Kind == Get:
		return c, c == content{present: out.Found, value: out.Value}
	case out.Outcome == Conflict:
		return c, !holds
	case in.Kind.deletes():
		return content{}, holds
	}
	return content{present: true, value: in.Value}, holds
}

// isLinearizable reports whether any order of the operations explains all responses. It
// tries every order that respects real time and the order of each client's requests, and both
// possibilities for each write of unknown outcome.
func isLinearizable[S any](apply func(S, *Operation) (S, bool), state S, h History) bool {
	overlapping := map[int]bool{}
	for i, a := range h.Operations {
		for _, b := range h.Operations[:i] {
			if a.Client == b.Client && a.Output.Outcome != Unknown && b.Output.Outcome != Unknown && a.Call < b.Return && b.Call < a.Return {
				overlapping[a.Client] = true
			}
		}
	}
	return anyOrderFits(apply, state, perKey(h.Operations)["k"], overlapping)
}

func anyOrderFits[S any](apply func(S, *Operation) (S, bool), state S, todo []*Operation, overlapping map[int]bool) bool {
	if len(todo) == 0 {
		return true
	}
	for i, op := range todo {
		first := true
		for j, other := range todo {
			isEarlierRequest := j < i && other.Client == op.Client && other.Return == op.Call &&
				op.Output.Outcome != Unknown && !overlapping[op.Client]
			if other.Output.Outcome != Unknown && (other.Return < op.Call || isEarlierRequest) {
				first = false
			}
		}
		if !first {
			continue
		}
		rest := slices.Concat(todo[:i], todo[i+1:])
		if op.Output.Outcome == Unknown && anyOrderFits(apply, state, rest, overlapping) {
			return true
		}
		if next, ok := apply(state, op); ok && anyOrderFits(apply, next, rest, overlapping) {
			return true
		}
	}
	return false
}

// wrong checks the operations of a history on the key "k" with the plain specifications.
func wrong(h History) bool {
	if h.Model == Values {
		var start content
		if h.Initial != nil {
			start = content{true, *h.Initial}
		}
		return !isLinearizable(func(c content, op *Operation) (content, bool) {
			return c.apply(op.Input, op.Output)
		}, start, h)
	}
	var start specification
	if h.Initial != nil {
		start = specification{present: true, value: *h.Initial, revision: 1}
	}
	return !isLinearizable(specification.apply, start, h)
}

// randomText returns one of n texts. The empty one is a value like any other.
func randomText(rng *rand.Rand, n int) Text { return []Text{"", "1", "2", "3"}[rng.IntN(n)] }

// random returns a short history, some of whose responses may be wrong. In half of them,
// the key exists from the start.
func random(seed uint64, m Model) History {
	rng := rand.New(rand.NewPCG(seed, 3))
	h := History{Model: m, Operations: tamper(rng, short(rng))}
	if m == Values {
		h.Operations = withoutRevisions(rng, h.Operations)
	}
	if rng.IntN(2) == 0 {
		initial := randomText(rng, 4)
		h.Initial = &initial
	}
	return h
}

// The search excludes many orders and must not miss a linearization. This test compares it
// with the plain specifications and an exhaustive search, on thousands of short histories.
func TestResultMatchesSpecification(t *testing.T) {
	seeds := level.Pick(2000, 10_000, 10_000)
	for _, model := range []Model{Revisions, Values} {
		counts := map[Result]int{}
		for seed := range uint64(seeds) {
			h := random(seed, model)
			v := Check(t.Context(), h, time.Minute)
			if errors.Is(v.Err, ErrNoResponse) || h.hidesModel() {
				continue
			}
			want := Linearizable
			if wrong(h) {
				want = NotLinearizable
			}
			counts[want]++
			if v.Result != want {
				logHistory(t, h)
				t.Fatalf("model %q, seed %d: %s, want %s", model, seed, v, want)
			}
		}
		if counts[Linearizable] < seeds*15/100 || counts[NotLinearizable] < seeds*15/100 {
			t.Errorf("the histories are too much of a kind: %v", counts)
		}
	}
}

func logHistory(t *testing.T, h History) {
	t.Helper()
	if h.Initial != nil {
		t.Logf("initially %q", *h.Initial)
	}
	for _, o := range h.Operations {
		t.Logf("%d to %d: %s", o.Call, o.Return, o)
	}
}

// withoutRevisions converts a history into that of a store without revisions. Expected
// revisions become arbitrary values.
func withoutRevisions(rng *rand.Rand, operations []Operation) []Operation {
	for i := range operations {
		o := &operations[i]
		o.Output.Revision = 0
		o.Output.Found = o.Output.Found && o.Input.Kind == Get
		switch {
		case o.Input.Kind == CompareAndSet && o.Input.Expected == 0:
			o.Input.Kind = Create
		case o.Input.Kind.compares():
			o.Input.From = randomText(rng, 4)
		}
		o.Input.Expected = 0
	}
	return operations
}

// short returns a history of a few clients that share one key, with many unknown
// outcomes and few different values, so that many operations are indistinguishable.
func short(rng *rand.Rand) []Operation {
	var store register
	var operations []Operation
	var seen uint64
	revision := uint64(0)
	for i := range 3 + rng.IntN(6) {
		kinds := []Kind{Get, Get, Put, Put, Delete, CompareAndSet, CompareAndDelete}
		in := Input{Kind: kinds[rng.IntN(len(kinds))], Key: "k"}
		if in.Kind.sets() {
			in.Value = randomText(rng, 4)
		}
		if in.Kind.compares() {
			in.Expected = []uint64{0, seen, store.revision}[rng.IntN(3)]
		}
		out := unknown
		lost := in.Kind != Get && rng.IntN(3) == 0
		if !lost || rng.IntN(3) > 0 {
			before := revision
			revision += 1 + rng.Uint64N(2)
			store, out = execute(store, in, revision)
			if in.Kind.deletes() && out == at(revision) { // it found no key
				revision = []uint64{revision, before}[rng.IntN(2)]
				out.Revision = []uint64{revision, revision, 0}[rng.IntN(3)]
			}
			seen = max(seen, store.revision)
		}
		if lost {
			out = unknown
		}
		moment := int64(i+1) * 10
		operations = append(operations, op(i, max(0, moment-rng.Int64N(30)), moment+rng.Int64N(30), in, out))
	}
	return operations
}

// tamper modifies some of the operations, or none.
func tamper(rng *rand.Rand, operations []Operation) []Operation {
	for range rng.IntN(4) {
		o := &operations[rng.IntN(len(operations))]
		other := operations[rng.IntN(len(operations))]
		switch rng.IntN(6) {
		case 0:
			if o.Input.Kind == other.Input.Kind {
				o.Output = other.Output
			}
		case 1:
			if o.Output.Outcome != Unknown {
				o.Output.Revision = other.Output.Revision
			}
		case 2:
			o.Input.Expected = map[bool]uint64{true: other.Output.Revision}[o.Input.Kind.compares()]
		case 3:
			if o.Input.Kind != Get {
				o.Output = unknown
			}
		case 4:
			o.Call, o.Return = other.Call, max(o.Return, other.Call)
		case 5:
			if o.Input.Kind.deletes() && o.Output.Outcome == OK {
				o.Output.Found = !o.Output.Found
			}
		}
	}
	return operations
}
