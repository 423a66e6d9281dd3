package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/kv/history"
)

// Outcome is the result of a run.
type Outcome struct {
	// Violations is empty if the run has passed. It begins with the verdict, if that is a violation.
	Violations []string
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
	return simulate(t, seed, randomPlan, b, (*world).doFaults)
}

// simulate runs a cluster in its own bubble, and checks the histories of the clients.
func simulate(t *testing.T, seed uint64, newPlan func(*rand.Rand) plan, b Bugs, faults func(*world)) Outcome {
	output, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	t.Logf("seed %d; if this process crashes, find the log in %s", seed, output.Name())
	var w *world
	inBubble(t, &w, func() {
		w = newWorld(seed, newPlan, b, output)
		// Servers have timers, so synctest cannot detect a deadlocked run. Limit its
		// virtual time instead.
		hour := time.AfterFunc(time.Hour, func() { panic(fmt.Sprintf("seed %d does not end; see %s", seed, output.Name())) })
		defer hour.Stop()
		w.run(faults)
	})
	defer w.forget()
	o := Outcome{Violations: w.violations, History: w.recorder.History(), Log: w.lines, Seen: &w.seen, Answers: w.api.Answers()}
	transactions := w.transactions.History()
	transactions.Model, transactions.Events = history.Transactions, o.History.Events
	o.Verdict = history.Check(t.Context(), o.History, checkTimeout)
	subject := ""
	if o.Verdict.Result == history.Linearizable {
		if v := history.Check(t.Context(), transactions, checkTimeout); v.Result != history.Linearizable {
			o.History, o.Verdict, subject = transactions, v, "the transactions: "
		}
	}
	// A run that has ended early may have too few responses for a verdict.
	if r := o.Verdict.Result; r == history.NotLinearizable || r == history.Undecided && len(o.Violations) == 0 {
		o.Violations = slices.Insert(o.Violations, 0, subject+o.Verdict.String())
	}
	return o
}

// checkTimeout is real time. A check usually takes milliseconds.
const checkTimeout = 3 * time.Minute

// inBubble runs f in virtual time. Goroutines that are left behind are an error, except
// those of a log whose disk has failed: they end only with the process.
func inBubble(t *testing.T, w **world, f func()) {
	defer func() {
		failure := recover()
		if failure == nil {
			return
		}
		if *w == nil || len((*w).leaked) == 0 || !strings.Contains(fmt.Sprint(failure), "main bubble goroutine has exited") {
			panic(failure)
		}
	}()
	synctest.Test(t, func(*testing.T) { f() })
}
