package simulation_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/internal/simulation"
	"balsa/linearizability_test/level"
)

var (
	hostSeeds = flag.Int("hostseeds", 0, "number of random seeds to run; 0: 60 fixed ones")
	hostSeed  = flag.Uint64("hostseed", 0, "run only this seed, -hostseeds times; 0: use different seeds")
)

func init() {
	flag.BoolFunc("full", "the same as TEST_LEVEL=night", func(string) error { return os.Setenv("TEST_LEVEL", "night") })
}

// Complete servers survive faults of disks, networks and processes. Unlike the random runs of the parent package,
// these also fail if too little has happened.
func TestServers(t *testing.T) {
	if *hostSeeds == 0 && *hostSeed == 0 {
		level.Night(t)
	}
	n := *hostSeeds
	switch {
	case n == 0 && *hostSeed != 0:
		n = 1
	case n == 0:
		n = 60
	}
	b := &batch{}
	b.run(t, n)
	// In a small batch, some kind of fault may never occur.
	for more := 0; more < 3 && len(b.seen.Missing()) > 0 && !t.Failed() && *hostSeed == 0; more++ {
		b.run(t, n)
	}
	t.Logf("%d seeds in %v, %d of them failed; covered: %v", b.seeds, b.took.Round(time.Millisecond), b.failed.Load(), &b.seen)
	if n := int(b.undecided.Load()); n > 1+b.seeds/20 {
		t.Errorf("this batch proved too little: Porcupine could not check %d of its histories", n)
	}
	if lacking := b.seen.Missing(); len(lacking) > 0 && *hostSeed == 0 {
		t.Errorf("this batch proved nothing: there were no %s", strings.Join(lacking, ", no "))
	}
}

// batch is a number of runs and their combined coverage.
type batch struct {
	seeds  int
	took   time.Duration
	failed atomic.Int64
	// undecided counts the runs whose history was too hard for Porcupine.
	undecided atomic.Int64
	seen      simulation.Coverage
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
				o := simulation.RandomFaults(t, seed, simulation.Bugs{})
				b.seen.Add(o.Seen)
				if o.Verdict.Result == history.Undecided {
					b.undecided.Add(1)
					t.Log(o.Verdict)
				}
				if len(o.Failures) > 0 {
					b.failed.Add(1)
					t.Errorf("seed %d (it may pass in another run; try -hostseed=%d -hostseeds=50)\nlog:\n%s\nfailures:\n%s",
						seed, seed, strings.Join(o.Log, "\n"), strings.Join(o.Failures, "\n"))
				}
			})
		}
	})
	b.took += time.Since(began)
}
