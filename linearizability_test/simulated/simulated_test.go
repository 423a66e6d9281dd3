package simulated_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

var (
	hostSeeds = flag.Int("hostseeds", 0, "number of random seeds to run; 0: a few fixed ones")
	hostSeed  = flag.Uint64("hostseed", 0, "run only this seed, -hostseeds times; 0: use different seeds")
)

func init() {
	flag.BoolFunc("full", "the same as TEST_LEVEL=night", func(string) error { return os.Setenv("TEST_LEVEL", "night") })
}

// outcome is the result of a run.
type outcome struct {
	violations []string
	lines      []string
	seen       *coverage
}

// simulate runs a seed in its own bubble and checks the history of the clients.
func simulate(t *testing.T, seed uint64, b bugs) outcome {
	output, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	t.Logf("seed %d; if this process crashes, find the log in %s", seed, output.Name())
	var w *world
	inBubble(t, &w, func() {
		w = newWorld(seed, b, output)
		// Servers have timers, so synctest cannot detect a deadlocked run. Limit its
		// virtual time instead.
		hour := time.AfterFunc(time.Hour, func() { panic(fmt.Sprintf("seed %d does not end; see %s", seed, output.Name())) })
		defer hour.Stop()
		w.run()
	})
	if verdict := history.Check(t.Context(), w.recorder.History(), time.Minute); verdict.Result != history.Linearizable {
		w.violation("the history of the clients: %v", verdict)
	}
	transactions := w.transactions.History()
	transactions.Model = history.Transactions
	if verdict := history.Check(t.Context(), transactions, time.Minute); verdict.Result != history.Linearizable {
		w.violation("the transactions: %v", verdict)
	}
	w.forget()
	return outcome{w.violations, w.lines, &w.seen}
}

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

// Complete servers survive faults of disks, networks and processes.
//
// Faults 12 and 36.
func TestServers(t *testing.T) {
	n := *hostSeeds
	switch {
	case n == 0 && *hostSeed != 0:
		n = 1
	case n == 0:
		n = level.Pick(3, 10, 60)
	}
	b := &batch{}
	b.run(t, n)
	// In a small batch, some kind of fault may never occur.
	for more := 0; more < 3 && len(b.seen.missing()) > 0 && !t.Failed() && *hostSeed == 0; more++ {
		b.run(t, n)
	}
	t.Logf("%d seeds in %v, %d of them failed; covered: %v", b.seeds, b.took.Round(time.Millisecond), b.failed.Load(), &b.seen)
	if lacking := b.seen.missing(); len(lacking) > 0 && *hostSeed == 0 {
		t.Errorf("this batch proved nothing: there were no %s", strings.Join(lacking, ", no "))
	}
}

// batch is a number of runs and their combined coverage.
type batch struct {
	seeds  int
	took   time.Duration
	failed atomic.Int64
	seen   coverage
}

// run adds n runs.
func (b *batch) run(t *testing.T, n int) {
	began := time.Now()
	t.Run("seeds", func(t *testing.T) {
		for range n {
			b.seeds++
			seed := *hostSeed
			switch {
			case seed != 0:
			case *hostSeeds > 0:
				seed = rand.Uint64N(1 << 40)
			default:
				seed = uint64(b.seeds)
			}
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				o := simulate(t, seed, bugs{})
				b.seen.add(o.seen)
				if len(o.violations) > 0 {
					b.failed.Add(1)
					t.Errorf("seed %d (it may pass in another run; try -hostseed=%d -hostseeds=50)\nlog:\n%s\nviolations:\n%s",
						seed, seed, strings.Join(o.lines, "\n"), strings.Join(o.violations, "\n"))
				}
			})
		}
	})
	b.took += time.Since(began)
}

// add adds the counters of another run.
func (s *coverage) add(other *coverage) {
	s.each(other, func(_ string, mine, theirs *atomic.Int64) { mine.Add(theirs.Load()) })
}

// each calls visit for each counter of both values.
func (s *coverage) each(other *coverage, visit func(name string, mine, theirs *atomic.Int64)) {
	mine, theirs := reflect.ValueOf(s).Elem(), reflect.ValueOf(other).Elem()
	for i := range mine.NumField() {
		visit(mine.Type().Field(i).Name,
			(*atomic.Int64)(mine.Field(i).Addr().UnsafePointer()), (*atomic.Int64)(theirs.Field(i).Addr().UnsafePointer()))
	}
}

func (s *coverage) String() string {
	var text []string
	s.each(s, func(name string, mine, _ *atomic.Int64) { text = append(text, fmt.Sprintf("%s %d", name, mine.Load())) })
	return strings.Join(text, ", ")
}

// missing returns the events that never occurred but should have.
func (s *coverage) missing() []string {
	var lacking []string
	for what, n := range map[string]int64{
		"crashes that hit a write":     min(s.crashesAtWrite.Load(), s.crashesInSave.Load()),
		"snapshots installed":          s.snapshots.Load(),
		"changes of leader":            s.leaderChanges.Load(),
		"membership changes":           s.changes.Load(),
		"disk failures":                s.diskFailures.Load(),
		"states compared":              s.statesChecked.Load(),
		"partitions":                   s.partitions.Load(),
		"acknowledged writes checked":  s.acknowledged.Load(),
		"repeated requests in the log": min(s.repeated.Load(), s.copies.Load()),
		"transactions":                 min(s.transactions.Load(), s.conflicts.Load()),
		"expired keys":                 min(s.renewals.Load(), s.expired.Load()),
	} {
		if n == 0 {
			lacking = append(lacking, what)
		}
	}
	return lacking
}
