package history

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"balsa/linearizability_test/level"
)

// busy returns a linearizable history of clients that share one key of a store without
// revisions, and write this number of different values. Many operations are concurrent.
func busy(seed uint64, clients, operations, values int) History {
	rng := rand.New(rand.NewPCG(seed, 9))
	h := History{Model: Values}
	var key content
	free := make([]int64, clients)
	for now := int64(0); len(h.Operations) < operations; now += 100 {
		client := rng.IntN(clients)
		call := max(free[client], now-rng.Int64N(2000))
		if call > now {
			continue // busy
		}
		in := Input{Kind: []Kind{Get, Get, Put, CompareAndSet}[rng.IntN(4)], Key: "k"}
		if in.Kind.sets() {
			in.Value = Text(fmt.Sprint(rng.IntN(values)))
		}
		if in.Kind == CompareAndSet {
			in.From = Text(fmt.Sprint(rng.IntN(values)))
		}
		out := absent
		if in.Kind == Get {
			out.Found, out.Value = key.present, key.value
		}
		if next, possible := key.apply(in, out); possible {
			key = next
		} else {
			out.Outcome = Conflict
		}
		if in.Kind != Get && rng.IntN(30) == 0 {
			out = unknown
		}
		free[client] = now + 1 + rng.Int64N(2000)
		h.Operations = append(h.Operations, op(client, call, free[client]-1, in, out))
	}
	return h
}

// If many clients share a key, the operations have astronomically many orders. If each write
// has its own value, the search must still find a linearization soon.
func TestBusyKeyIsCheckedFast(t *testing.T) {
	for _, clients := range []int{10, 30} {
		for seed := range uint64(level.Pick(2, 10, 10)) {
			h := busy(seed, clients, 2000, 1_000_000)
			whole := search{store: h.store(), operations: perKey(h.Operations)["k"], memory: 100_000 * bytesPerSet(2000)}
			if got := whole.run(t.Context()); got != Linearizable {
				t.Errorf("%d clients, seed %d: %s within 100,000 sets", clients, seed, got)
			}
		}
	}
}
