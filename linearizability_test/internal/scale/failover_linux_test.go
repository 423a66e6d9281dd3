package scale

import (
	"context"
	"flag"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"balsa/api/access"
	"balsa/api/client"
	"balsa/api/load"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

var (
	watches   = flag.Int("watches", 2000, "the number of watches in BenchmarkFailover")
	waiters   = flag.Int("waiters", 500, "the number of waiters for a lock in BenchmarkFailover")
	waiterTTL = flag.Duration("ttl", sessionTTL, "the lifetime of those waiters' sessions")
	niceness  = flag.Int("nice", 0, "lowers the priority of those clients, by up to 19")
)

// BenchmarkFailover stops the leader of three nodes with TLS and tokens, while thousands of clients are connected to
// it. Another process holds a lock and writes. The benchmark fails if a watch ends or misses a change, a waiter gives
// up, a write fails, or the holder has to stop its work.
func BenchmarkFailover(b *testing.B) {
	faults := []struct {
		name   string
		inject func(*failover)
	}{
		{"kill", func(f *failover) { f.stop(f.nodes[0], (*node).Kill) }},
		{"freeze", func(f *failover) { f.stop(f.nodes[0], func(n *node) { n.Signal(syscall.SIGSTOP) }) }},
		{"restart", (*failover).restartAll},
	}
	run := func(name string, config crowdConfig) {
		for _, fault := range faults {
			b.Run(name+"/"+fault.name, func(b *testing.B) { newFailover(b, config).measure(fault.inject) })
		}
	}
	run("watches", crowdConfig{Clients: *watches})
	run("waiters", crowdConfig{Clients: *waiters, TTL: *waiterTTL})
}

// failover is one run of BenchmarkFailover.
type failover struct {
	b *testing.B
	// nodes begins with the first leader, like the addresses of all clients.
	nodes  []*node
	config crowdConfig
	crowd  *crowd
	// writer does not hold the lock, so that the renewals cannot use its connections.
	writer  *client.Client
	session *client.Session
	lock    *client.Lock
	counter int

	stoppedLeaders int
	// slowest is the longest time from the stop of a node until all clients had continued.
	slowest time.Duration
	// clientCPU and nodeCPU are the seconds of CPU time that were used in those periods.
	clientCPU, nodeCPU float64
}

func newFailover(b *testing.B, config crowdConfig) *failover {
	f := &failover{b: b, nodes: testcluster.New(b, 3), config: config}
	f.config.CertsDir, f.config.Token = secure(b, f.nodes)
	testcluster.Bootstrap(f.nodes, "--certs-dir", f.config.CertsDir, "--token", f.config.Token)
	f.awaitReady()
	leader := int(f.status(f.nodes[0]).LeaderID) - 1
	f.nodes = slices.Concat(f.nodes[leader:], f.nodes[:leader])
	f.config.Addresses = addressesOf(f.nodes)
	f.writer = f.newClient(f.nodes...)
	b.Cleanup(f.writer.Close)
	holder := f.newClient(f.nodes...)
	b.Cleanup(holder.Close)
	var err error
	f.session, err = holder.OpenSession(b.Context(), sessionTTL)
	check(b, err)
	f.lock, err = f.session.Lock(b.Context(), lockKey, nil)
	check(b, err)
	f.crowd = startCrowd(b, f.config)
	return f
}

// secure gives the nodes certificates and a token file. It returns the CA's directory and a token.
func secure(b *testing.B, nodes []*node) (ca, token string) {
	ca = b.TempDir()
	check(b, certs.CreateCA(ca))
	tokens := filepath.Join(ca, "tokens")
	token, err := access.AddToken(tokens, "benchmark", access.Admin)
	check(b, err)
	for _, n := range nodes {
		host, _, _ := net.SplitHostPort(n.API)
		dir, err := certs.CreateNode(ca, uint64(n.ID), []string{host})
		check(b, err)
		n.Flags = append(n.Flags, "--certs-dir", dir, "--token-file", tokens)
	}
	return ca, token
}

func (f *failover) measure(inject func(*failover)) {
	b := f.b
	firstTerm := f.status(f.nodes[0]).Term
	stopWriting := f.startWriting()
	defer stopWriting()
	inject(f)
	time.Sleep(sessionTTL) // a session that has missed its renewals ends in this time
	f.advance()
	pause := stopWriting()
	b.ReportMetric(0, "ns/op") // hides it
	results := map[string]float64{
		"s-without-write":      pause.Seconds(),
		"s-until-all-continue": f.slowest.Seconds(),
		"s-cpu-clients":        f.clientCPU,
		"s-cpu-nodes":          f.nodeCPU,
		"leaders-stopped":      float64(f.stoppedLeaders),
		"elections":            float64(f.status(f.nodes[1]).Term - firstTerm),
	}
	for unit, value := range results {
		b.ReportMetric(value, unit)
	}
	if b.Failed() {
		b.Log(results) // package testing prints none after a failure
	}
	check(b, f.lock.Unlock(b.Context()))
	if f.config.TTL > 0 {
		f.crowd.await(b, allDone)
	}
}

// startWriting writes under the lock, until the result is called. That returns the longest time without a write.
func (f *failover) startWriting() (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(f.b.Context())
	var g load.Generator
	g.Start(ctx, 1, func(int) {
		err := g.Do(ctx, load.Write, func() error {
			_, err := f.writer.Fence(lockKey, f.lock.Token()).Put(ctx, []byte("fenced"), nil)
			return err
		})
		if err != nil && ctx.Err() == nil {
			f.b.Error("a write has failed: ", err)
			cancel()
		}
		load.Pause(ctx, 10*time.Millisecond)
	})
	var holding sync.WaitGroup
	holding.Go(func() {
		for stop, _ := f.session.Deadlines(); ctx.Err() == nil; stop, _ = f.session.Deadlines() {
			if time.Now().After(stop) {
				f.b.Error("the holder of the lock had to stop its work")
				return
			}
			load.Pause(ctx, time.Until(stop))
		}
	})
	return func() time.Duration {
		pause := g.Stats().LongestGap
		cancel()
		g.Wait()
		holding.Wait()
		return pause
	}
}

// stop stops a node in the given way, and waits until all clients have continued.
func (f *failover) stop(n *node, how func(*node)) {
	if f.status(n).LeaderID == uint64(n.ID) {
		f.stoppedLeaders++
	}
	f.awaitWorstMoment()
	f.clientCPU -= cpuTime(f.b, f.crowd.Pid())
	f.nodeCPU -= f.cpuOfNodes()
	began := time.Now()
	how(n)
	f.advance()
	f.slowest = max(f.slowest, time.Since(began))
	f.clientCPU += cpuTime(f.b, f.crowd.Pid())
	f.nodeCPU += f.cpuOfNodes()
}

// awaitWorstMoment waits until the lock's next renewal is due in half a second. After a failure now, its new connection
// has to wait behind those of most other clients.
func (f *failover) awaitWorstMoment() {
	for renewed := f.session.Renewed(); renewed == f.session.Renewed() && f.session.Context().Err() == nil; {
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(time.Until(f.session.Renewed().Add(sessionTTL/3 - 500*time.Millisecond)))
}

func (f *failover) restartAll() {
	for _, n := range f.nodes {
		f.stop(n, (*node).Terminate)
		n.Start()
		f.awaitReady()
	}
}

// advance changes the counter, and waits until all clients have continued. It writes twice, so that a watch can miss
// a change.
func (f *failover) advance() {
	for range 2 {
		f.counter++
		_, err := f.writer.Put(f.b.Context(), counterKey, []byte(strconv.Itoa(f.counter)))
		check(f.b, err)
	}
	f.crowd.await(f.b, f.counter)
}

// cpuOfNodes includes the nodes that have exited.
func (f *failover) cpuOfNodes() float64 {
	var exited syscall.Rusage
	check(f.b, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &exited))
	seconds := time.Duration(exited.Utime.Nano() + exited.Stime.Nano()).Seconds()
	for _, n := range f.nodes {
		if n.Running() {
			seconds += cpuTime(f.b, n.Pid())
		}
	}
	return seconds
}

// awaitReady waits until each node serves linearizable reads.
func (f *failover) awaitReady() {
	await(f.b, func(ctx context.Context, n *node) error {
		c := f.newClient(n)
		defer c.Close()
		_, err := c.List(ctx, counterKey, client.ListOptions{})
		return err
	}, f.nodes...)
}

func (f *failover) status(n *node) wire.ClusterStatus {
	c := f.newClient(n)
	defer c.Close()
	status, err := c.Status(f.b.Context())
	check(f.b, err)
	return status
}

func addressesOf(nodes []*node) (addresses []string) {
	for _, n := range nodes {
		addresses = append(addresses, n.API)
	}
	return addresses
}

func (f *failover) newClient(nodes ...*node) *client.Client {
	config := f.config
	config.Addresses = addressesOf(nodes)
	c, err := config.newClient()
	if err != nil {
		panic(err) // the settings are the benchmark's own
	}
	return c
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
