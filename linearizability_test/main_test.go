package linearizability_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

var (
	full     = flag.Bool("full", false, "run all nemeses, not only the fast ones that need no privileges")
	notQuick = flag.Bool("not-quick", false, "with -full: omit the nemeses that also run without flags")
	night    = flag.Duration("night", 0, "repeat all nemeses with random seeds for this long")
	duration = flag.Duration("duration", 0, "how long each nemesis injects faults (default 2s, with -full up to 6s, with -night 10s)")
	plain    = flag.Bool("plain", false, "run the nodes without TLS, gossip key and access control")
	seedFlag = flag.Uint64("seed", 1, "seed for the random choices of clients and nemeses")
	fresh    = flag.Bool("fresh", false, "give each run a random seed, which is printed; -night implies it")
)

// maxRate returns the limit for the operations per second during a nemesis, or 0 for none. At the first
// level, the cluster shares the machine with the tests of other packages.
func maxRate() int { return level.Pick(1500, 0, 0) }

// aloneAtNightUnless sets the level for a row of a table, of which CI runs only a sample.
func aloneAtNightUnless(t *testing.T, sample bool) {
	t.Helper()
	if !sample {
		level.Night(t)
	}
	level.Alone(t)
}

// isMaintainer reports that TEST_LEVEL was set, and not only implied by a flag. Only then do tests demand that
// every route is checked, and that the source code still has the lines into which they plant bugs.
func isMaintainer() bool {
	return os.Getenv("TEST_LEVEL") != "" && startedWithLevel // the cache of go test notices only what a test reads
}

var startedWithLevel = os.Getenv("TEST_LEVEL") != ""

// raiseLevel makes the flags of this package work without TEST_LEVEL, because testers have them in their CI.
func raiseLevel(f *flag.Flag) {
	switch {
	case *full || *night > 0:
		os.Setenv("TEST_LEVEL", "night")
	case slices.Contains([]string{"duration", "leader-stops", "test.run"}, f.Name):
		os.Setenv("TEST_LEVEL", level.Pick("ci", "ci", "night"))
	}
}

// fitIntoTimeout selects the part of -full that ends within the timeout of go test, which is ten minutes by
// default. A test cannot extend it, and all tests together can take an hour.
func fitIntoTimeout() {
	timeout := flag.Lookup("test.timeout").Value.(flag.Getter).Get().(time.Duration)
	run := flag.Lookup("test.run").Value
	if !*full || *night > 0 || run.String() != "" || timeout == 0 || timeout >= time.Hour {
		return
	}
	_ = run.Set("^Test(GuaranteesHoldDuring|.*InVirtualTime|RaftKeepsItsInvariants|SyncsReachTheDisk|EveryRouteIsChecked)$") // any string is valid
	*duration = cmp.Or(*duration, min(6*time.Second, timeout/600))
	fmt.Printf("all nemeses, for at least %v each; add -timeout=0 to run the other tests, too\n", *duration)
}

func TestMain(m *testing.M) {
	flag.Parse()
	flag.Visit(raiseLevel)
	fitIntoTimeout()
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
