package linearizability_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"balsa/linearizability_test/testcluster"
)

var (
	full     = flag.Bool("full", false, "run all nemeses, not only the fast ones that need no privileges")
	notQuick = flag.Bool("not-quick", false, "with -full: omit the nemeses that also run without it")
	night    = flag.Duration("night", 0, "repeat all nemeses with random seeds for this long")
	duration = flag.Duration("duration", 0, "how long each nemesis injects faults (default 2s, with -full 6s, with -night 10s)")
	plain    = flag.Bool("plain", false, "run the nodes without TLS, gossip key and access control")
	seedFlag = flag.Uint64("seed", 1, "seed for the random choices of clients and nemeses")
	fresh    = flag.Bool("fresh", false, "give each run a random seed, which is printed; -night implies it")
)

// thorough means that the flags ask for a search or a measurement, in which each cluster has the
// whole machine. Otherwise the tests share it with those of other packages.
var thorough bool

// parallel lets a test that mostly waits run at the same time as others.
func parallel(t *testing.T) {
	if !thorough {
		t.Parallel()
	}
}

// maxRate returns the limit for the operations per second during a nemesis, or 0 for none.
func maxRate() int {
	if thorough {
		return 0
	}
	return 1500
}

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "7") // a default; the flag exists, and the value is valid
	flag.Parse()
	flag.Visit(func(f *flag.Flag) {
		thorough = thorough || slices.Contains([]string{"full", "night", "duration", "leader-stops"}, f.Name)
	})
	if *duration == 0 {
		switch {
		case *night > 0:
			*duration = 10 * time.Second
		case *full:
			*duration = 6 * time.Second
		default:
			*duration = 2 * time.Second
		}
	}
	os.Exit(runWithSecrets(m))
}

// scratchDir exists while the tests run.
var scratchDir string

func runWithSecrets(m *testing.M) int {
	dir, err := os.MkdirTemp("", "balsa-linearizability-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	scratchDir = dir
	if !*plain {
		if err := createSecrets(dir); err != nil {
			fmt.Fprintln(os.Stderr, "cannot create the certificates:", err)
			return 1
		}
	}
	return testcluster.Main(m)
}
