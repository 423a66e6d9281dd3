package linearizability_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"balsa/linearizability_test/testcluster"
)

var (
	full     = flag.Bool("full", false, "run all nemeses, not only the fast ones that need no privileges")
	night    = flag.Duration("night", 0, "repeat all nemeses with random seeds for this long")
	duration = flag.Duration("duration", 0, "how long each nemesis injects faults (default 4s, with -full 6s, with -night 10s)")
	plain    = flag.Bool("plain", false, "run the nodes without TLS, gossip key and access control")
	seedFlag = flag.Uint64("seed", 0, "seed for the random choices of clients and nemeses (default random, printed)")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *duration == 0 {
		switch {
		case *night > 0:
			*duration = 10 * time.Second
		case *full:
			*duration = 6 * time.Second
		default:
			*duration = 4 * time.Second
		}
	}
	os.Exit(runWithSecrets(m))
}

func runWithSecrets(m *testing.M) int {
	dir, err := os.MkdirTemp("", "balsa-linearizability-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if !*plain {
		if err := createSecrets(dir); err != nil {
			fmt.Fprintln(os.Stderr, "cannot create the certificates:", err)
			return 1
		}
	}
	return testcluster.Main(m)
}
