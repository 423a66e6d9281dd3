package history

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// peakMemory returns how much more memory the process held at most while f ran.
func peakMemory(f func()) (peak int64) {
	held := func() int64 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.Sys - m.HeapReleased)
	}
	debug.FreeOSMemory()
	before, done := held(), make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	for {
		select {
		case <-done:
			return peak
		case <-time.After(5 * time.Millisecond):
			peak = max(peak, held()-before)
		}
	}
}

func TestProcessKeepsMemoryLimit(t *testing.T) {
	level.Alone(t)
	const limit = 128 << 20
	defer func(before int64) { maxMemory, guard.limit = before, before }(maxMemory)
	maxMemory, guard.limit = limit, limit

	// In each history, a wrong read follows writes that may have any order.
	keys, bank, texts := History{Model: Values}, History{Model: Bank, Initial: new(Text("0"))}, History{Model: Values}
	for i := range 24 {
		for _, key := range []Text{"a", "b", "c"} {
			keys.Operations = append(keys.Operations, op(i, 1, 2, put(key, Text(fmt.Sprint(i%5))), absent))
			if i < 2 {
				keys.Operations = append(keys.Operations, op(i, 3, 4, get(key), found(Text(fmt.Sprint(i)), 0)))
			}
		}
		transfer := Input{Kind: Transaction, Steps: ListOf([]any{"add", "0", "-1"}, []any{"add", fmt.Sprint(i + 1), "1"})}
		bank.Operations = append(bank.Operations, op(i, 1, 2, transfer, Output{Outcome: OK, Values: ListOf(nil, nil)}))
		text := Text(strings.Repeat(fmt.Sprint(i), 30))
		texts.Operations = append(texts.Operations, op(i, 1, 2, Input{Kind: AppendValue, Key: "k", Value: text}, absent))
	}
	bank.Operations = append(bank.Operations,
		op(0, 3, 4, Input{Kind: Transaction, Steps: ListOf([]any{"read", "0"})}, Output{Outcome: OK, Values: ListOf("1")}))
	texts.Operations = append(texts.Operations, op(0, 3, 4, get("k"), found("x", 0)))

	for name, run := range map[string]func(){
		"several keys": func() { Check(t.Context(), keys, 0) },
		"bank":         func() { Check(t.Context(), bank, 0) },
		"texts":        func() { Check(t.Context(), texts, 0) },
		"explanation": func() {
			Verdict{Result: NotLinearizable, store: texts.store(), operations: perKey(texts.Operations)["k"]}.Contradiction(3 * time.Second)
		},
	} {
		if peak := peakMemory(run); peak > limit+limit/8 || peak < limit/2 {
			t.Errorf("%s: %d MiB, want about %d", name, peak>>20, limit>>20)
		}
	}

	// The rest of the program does not count, even if no collection has seen it yet.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	other := make([]byte, 2*limit)
	if v := Check(t.Context(), busy(0, 10, 2000, 1_000_000), 0); v.Result != Linearizable {
		t.Errorf("in a large program: %s", v)
	}
	runtime.KeepAlive(other)
}
