package linearizability_test

import (
	"bytes"
	"cmp"
	"crypto/ecdh"
	"crypto/rand"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/linearizability_test/testcluster"
)

// clientLoad is how much the clients of a run ask of the cluster.
type clientLoad struct {
	clients   int
	perSecond int // for all of them together; 0 means no limit
	nodes     int // that they use; 0 means all
	timeout   time.Duration
	// writes is how many must succeed before the faults, after them, and during an outage.
	writes int
	// pause is the time between two requests of the other clients, in routes_test.go and write_log_test.go.
	pause   time.Duration
	secrets credentials
}

// lightLoad is for the quick runs on a slow machine. Under the usual load, requests would time out, and their clients
// would connect again. These TLS handshakes make yet more requests time out, until hardly any write succeeds.
var lightLoad = clientLoad{clients: 6, perSecond: 60, nodes: 3, timeout: 5 * time.Second, writes: 15, pause: 200 * time.Millisecond}

// chooseLoad measures the machine before each quick run, because other programs come and go.
func (c combination) chooseLoad(t *testing.T) clientLoad {
	if c.quick && keyExchangesPerSecond(t) < minKeyExchanges {
		t.Logf("this machine is slow or busy, so this run has fewer clients and no TLS")
		return lightLoad
	}
	return clientLoad{
		clients: 24, perSecond: cmp.Or(c.maxRate, maxRate()), timeout: cmp.Or(c.timeout, time.Second),
		writes: 50, pause: 10 * time.Millisecond, secrets: secrets,
	}
}

// minKeyExchanges is what the usual load needs. A core of a modest server manages 7,000 per second.
const minKeyExchanges = 5000

// keyExchangesPerSecond measures how much processor time this process gets. The number of cores would show
// neither other programs nor a quota.
func keyExchangesPerSecond(t *testing.T) float64 {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	var done atomic.Int64
	var workers sync.WaitGroup
	began := time.Now()
	for range 4 {
		// A container's quota is renewed every 100 ms, so a shorter measurement might not reach it.
		workers.Go(func() {
			for done.Add(1) < minKeyExchanges*4/10 && time.Since(began) < 400*time.Millisecond {
				_, _ = key.ECDH(key.PublicKey()) // it fails only for keys of different curves
			}
		})
	}
	workers.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}

// The test binary runs again, on one core that it shares with two endless loops. That leaves it about a third.
func TestLifeOnABusyCore(t *testing.T) {
	aloneAtNightUnless(t, false)
	onOneCore := func(args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "taskset", append([]string{"-c", "0"}, args...)...)
	}
	if onOneCore("true").Run() != nil {
		t.Skip("needs taskset, and the first core")
	}
	testcluster.Program(t) // fills the build cache at full speed
	for range 2 {
		testcluster.Start(t, onOneCore("sh", "-c", "while :; do :; done"))
	}
	log, err := onOneCore("nice", "-n", "5", os.Args[0], "-test.run=During/life", "-test.v", "-test.timeout=10m").CombinedOutput()
	if t.Logf("%s", log); err != nil || !bytes.Contains(log, []byte("this machine is slow")) {
		t.Errorf("%v, want a pass under the light load", err)
	}
}
