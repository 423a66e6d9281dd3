package simulation

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// Outcome is the result of a run.
type Outcome struct {
	// Failures begins with the verdict if the history is not linearizable. An undecided verdict is not a failure.
	Failures []string
	// History contains the operations on single keys, unless only the transactions are wrong.
	History history.History
	Verdict history.Verdict
	// Log contains the faults and the messages of all servers.
	Log  []string
	Seen *Coverage
	// Answers counts the answered operations by route.
	Answers map[string]int
}

// RandomFaults runs a cluster whose settings and faults the seed determines.
func RandomFaults(t *testing.T, seed uint64, b Bugs) Outcome {
	return simulate(t, seed, randomPlan, b, (*world).search)
}

// simulate runs a cluster in its own bubble, and checks the histories of the clients.
func simulate(t *testing.T, seed uint64, newPlan func(*rand.Rand) plan, b Bugs, faults func(*world)) Outcome {
	output, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	t.Logf("seed %d; if this process crashes, find the log in %s", seed, output.Name())
	w, hasEnded := runInBubble(t, func() *world {
		w := newWorld(seed, newPlan, b, output)
		// The log of a test is lost if a server panics, or if the timeout of go test ends the process.
		w.onFirstFailure = func(kind, text string) { fmt.Printf("first %s in %s: %s\n", kind, t.Name(), text) }
		return w
	}, faults)
	if hasEnded {
		defer w.forget()
	}
	w.mu.Lock()
	o := Outcome{Failures: slices.Clone(w.failures), History: routes.WithoutImpliedReads(w.recorder.History()), Log: slices.Clone(w.lines), Seen: &w.seen, Answers: w.api.Answers()}
	w.mu.Unlock()
	transactions := w.transactions.History()
	transactions.Model = history.Transactions
	o.Verdict = history.Check(t.Context(), o.History, w.plan.checkTimeout)
	subject := ""
	for _, h := range append(w.api.UpdateHistories(), transactions) {
		if o.Verdict.Result == history.NotLinearizable {
			break
		}
		h.Events = o.History.Events
		if v := history.Check(t.Context(), h, w.plan.checkTimeout); v.Result == history.NotLinearizable ||
			v.Result == history.Undecided && o.Verdict.Result == history.Linearizable {
			o.History, o.Verdict, subject = h, v, "the transactions: "
		}
	}
	if o.Verdict.Result == history.NotLinearizable {
		o.Failures = slices.Insert(o.Failures, 0, subject+o.Verdict.String())
	}
	if err := history.Write(io.Discard, o.History); err != nil { // Check only calls an invalid history undecided
		o.Failures = append(o.Failures, "an impossible response: "+err.Error())
	}
	return o
}

// runInBubble performs a run in virtual time. It abandons a run that does not end, so that the caller can still
// report the failures.
func runInBubble(t *testing.T, newWorld func() *world, faults func(*world)) (w *world, hasEnded bool) {
	ended, stuck := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		defer func() {
			// Goroutines that are left behind are an error, except those of a log whose disk has failed.
			failure := recover()
			if failure != nil && (len(w.leaked) == 0 || !strings.Contains(fmt.Sprint(failure), "main bubble goroutine has exited")) {
				panic(failure)
			}
		}()
		synctest.Test(t, func(*testing.T) {
			w = newWorld()
			// Servers have timers, so synctest cannot detect a deadlock. Limit the virtual time instead.
			limit := time.AfterFunc(w.plan.duration+5*testTimeout, func() {
				w.fail("the run does not end: a request or a server ignores its deadline")
				close(stuck)
				<-ended // blocking on a channel from outside the bubble stops virtual time for good
			})
			defer limit.Stop()
			w.run(faults)
		})
	}()
	select {
	case <-ended:
		return w, true
	case <-stuck:
		return w, false
	}
}
