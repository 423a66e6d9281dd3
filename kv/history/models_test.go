package history

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// world is the plain state of an object: a number, a list, or a text for each key.
type world map[Text]any

// serve is a correct store. It returns the state after a request, and the response.
func serve(m Model, before world, client int, in Input) (world, Output) {
	after, out := maps.Clone(before), Output{Outcome: OK}
	number, _ := before[""].(int)
	list, _ := before[""].([]any)
	switch in.Kind {
	case Add:
		if m == Counters {
			n, _ := strconv.Atoi(string(in.Value))
			after[""] = number + n
		} else if !slices.Contains(list, any(in.Value)) {
			after[""] = append(slices.Clone(list), in.Value)
		}
	case AppendValue:
		after[""] = append(slices.Clone(list), in.Value)
	case Get:
		if m == Counters {
			out.Found, out.Value = true, Text(strconv.Itoa(number))
		} else if len(list) > 0 {
			out.Values = ListOf(list...)
		}
	case Acquire:
		if before["holder"] != nil {
			return before, failed
		}
		after["holder"], after[""] = client, number+1
		out.Revision = uint64(number + 1)
	case Release:
		if before["holder"] != client {
			return before, failed
		}
		delete(after, "holder")
	case Transaction:
		var results []any
		for _, s := range in.Steps.elements() {
			results = append(results, after.do(s.([]any)))
		}
		out.Values = ListOf(results...)
	}
	return after, out
}

// do executes a step of a transaction.
func (w world) do(step []any) (result any) {
	key := step[1].(Text)
	switch step[0].(Text) {
	case "read":
		if n, ok := w[key].(int); ok {
			return Text(strconv.Itoa(n))
		}
		return w[key]
	case "write":
		w[key] = step[2]
	case "append":
		list, _ := w[key].([]any)
		w[key] = append(slices.Clone(list), step[2])
	case "add":
		n, _ := strconv.Atoi(string(step[2].(Text)))
		w[key] = w[key].(int) + n
	}
	return nil
}

// explains reports whether a correct store can give this response.
func explains(m Model) func(world, *Operation) (world, bool) {
	sorted := func(l List) []string {
		var texts []string
		for _, e := range l.elements() {
			texts = append(texts, fmt.Sprint(e))
		}
		slices.Sort(texts)
		return texts
	}
	return func(before world, op *Operation) (world, bool) {
		after, out := serve(m, before, op.Client, op.Input)
		switch {
		case out.Outcome == Failed:
			return before, false
		case op.Output.Outcome == Unknown:
			return after, true
		case m == Sets:
			return after, slices.Equal(sorted(out.Values), sorted(op.Output.Values))
		case op.Input.Kind == Acquire: // tokens may leave out numbers
			number, _ := before[""].(int)
			after[""] = int(op.Output.Revision)
			return after, op.Output.Revision > uint64(number)
		}
		return after, out == op.Output
	}
}

// randomRequest returns a random request for an object of this model.
func randomRequest(rng *rand.Rand, m Model) Input {
	number := func(n int) Text { return Text(strconv.Itoa(rng.IntN(n))) }
	in := Input{Kind: Get, Key: "k"}
	switch m {
	case Counters:
		if rng.IntN(2) == 0 {
			in.Kind, in.Value = Add, number(4)
		}
	case Sets:
		if rng.IntN(2) == 0 {
			in.Kind, in.Value = Add, randomText(rng, 4)
		}
	case Lists:
		if rng.IntN(2) == 0 {
			in.Kind, in.Value = AppendValue, randomText(rng, 4)
		}
	case Locks:
		in.Kind = []Kind{Acquire, Release}[rng.IntN(2)]
	case Transactions:
		in.Kind = Transaction
		var steps []any
		for range 1 + rng.IntN(3) {
			// Lists and registers have different keys.
			steps = append(steps, [][]any{
				{"read", "x"}, {"read", "y"}, {"read", "list"}, {"write", "x", randomText(rng, 3)}, {"write", "y", randomText(rng, 3)}, {"append", "list", randomText(rng, 3)},
			}[rng.IntN(6)])
		}
		in.Steps = ListOf(steps...)
	case Bank:
		in.Kind, in.Steps = Transaction, ListOf([]any{"read", "a"}, []any{"read", "b"})
		if amount := string(number(3)); rng.IntN(2) == 0 {
			in.Steps = ListOf([]any{"add", "a", "-" + amount}, []any{"add", "b", amount})
		}
	}
	return in
}

// Each specification must accept what a correct store does, and nothing else.
func TestObjectsMatchSpecification(t *testing.T) {
	seeds := level.Pick(1000, 1000, 5000)
	for _, m := range []Model{Counters, Sets, Lists, Locks, Transactions, Bank} {
		counts := map[Result]int{}
		for seed := range uint64(seeds) {
			rng := rand.New(rand.NewPCG(seed, 6))
			h := randomObject(rng, m)
			v := Check(t.Context(), h, time.Minute)
			if errors.Is(v.Err, ErrNoResponse) {
				continue
			}
			want := exhaustive(h)
			counts[want]++
			if v.Result != want {
				logHistory(t, h)
				t.Fatalf("model %q, seed %d: %s, want %s", m, seed, v, want)
			}
		}
		if counts[Linearizable] < seeds/10 || counts[NotLinearizable] < seeds/25 {
			t.Errorf("model %q: the histories are too much of a kind: %v", m, counts)
		}
	}
}

// starts returns the states in which an object can begin. Those of a bank are unknown, but
// the first read must result from one of them and some transfers of up to 2 from a to b.
func starts(h History) []world {
	if h.Model != Bank {
		return []world{{}}
	}
	possible := []world{{"a": 0, "b": 0}}
	for _, op := range h.Operations {
		first, _ := op.Input.Steps.elements()[0].([]any)
		if op.Output.Outcome == OK && first[0] == Text("read") && len(possible) == 1 {
			balances := op.Output.Values.elements()
			a, _ := strconv.Atoi(string(balances[0].(Text)))
			b, _ := strconv.Atoi(string(balances[1].(Text)))
			for sum := range 11 {
				possible = append(possible, world{"a": a + sum, "b": b - sum})
			}
		}
	}
	return possible
}

// randomObject returns a short history of a store that sometimes responds from an old state,
// and sometimes forgets a write.
func randomObject(rng *rand.Rand, m Model) History {
	h := History{Model: m}
	states := []world{{}}
	if m == Bank {
		states[0] = world{"a": 4, "b": 2}
	}
	width := 1 + rng.Int64N(20)
	faulty := rng.IntN(3) > 0
	for i := range 3 + rng.IntN(4) {
		moment := int64(i+1) * 10
		o := op(rng.IntN(3), max(0, moment-rng.Int64N(width)), moment+rng.Int64N(width), randomRequest(rng, m), unknown)
		state := states[len(states)-1]
		if faulty && rng.IntN(2) == 0 {
			state = states[rng.IntN(len(states))]
		}
		if rng.IntN(8) > 0 {
			state, o.Output = serve(m, state, o.Client, o.Input)
			if rng.IntN(8) == 0 && o.Output.Outcome == OK {
				o.Output = unknown
			}
			states = append(states, state)
		}
		h.Operations = append(h.Operations, o)
	}
	return h
}
