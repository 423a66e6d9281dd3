package linearizability_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"balsa/api/load"
	"balsa/api/wire"
)

// foreignNemeses disturb the nodes from outside the cluster.
var foreignNemeses = []combination{{workload: "mixed", sample: true, nemesis: foreignTraffic}}

// foreignTraffic sends random traffic to every port of every node, from processes that are
// not members: damaged data, valid greetings followed by random messages, and connections
// on which nothing happens. Half of it comes from a process that has the certificate, the gossip
// key and the token of a node, the rest from one that has nothing. Halfway, a node restarts, and
// must find its peers again.
//
// The traffic must not end a node, stop writes or use more than maxForeignMemory. For ten
// minutes of it, run
//
//	go test ./linearizability_test -run /foreign -duration=10m -timeout=20m -v
var foreignTraffic = nemesis{
	name: "foreign traffic",
	// The limit on connections is low, so that a few hundred reach it.
	flags:    []string{"--max-connections", "64", "--watch-history", "1MiB"},
	required: requirement{faults: 2},
	inject:   sendForeignTraffic(maxForeignMemory, trustHalf(sendToAPI), trustHalf(sendToRPC), trustHalf(sendToGossip)),
}

// trustHalf lets half of the traffic use the secrets of foreignNode.
func trustHalf(send func(*foreignProcess)) func(*foreignProcess) {
	return func(f *foreignProcess) {
		f.trusted = !*plain && f.coin()
		send(f)
	}
}

// sendForeignTraffic returns an inject function of a nemesis. It fails the test if a node ends,
// needs too much additional memory, in MiB, or cannot rejoin after a restart, or if the members
// change.
func sendForeignTraffic(maxMemory int, send ...func(*foreignProcess)) func(context.Context, *testRun) {
	return func(ctx context.Context, s *testRun) {
		s.waitForWrites(1000)
		load.Pause(ctx, *duration/5) // a node that serves clients needs more memory than an idle one
		before := s.waitForMembers("a leader", anyMembers)
		memory := map[*process]int{}
		for _, p := range s.nodes {
			p.fillHeap()
			memory[p] = p.memory("VmHWM")
		}
		recovered := s.fault("foreign traffic", s.nodes...)
		stop := s.startForeignTraffic(send)
		defer stop()
		load.Pause(ctx, *duration/2)
		s.checkMemory(memory, maxMemory)

		victim := s.randomNodes(1)
		restarted := s.fault("restarted", victim...)
		victim[0].terminate()
		victim[0].start()
		s.waitReady()
		restarted()

		<-ctx.Done()
		s.checkMemory(memory, maxMemory)
		stop()
		recovered()
		now := s.waitForMembers("a leader", anyMembers)
		if !slices.Equal(now.Voters, before.Voters) || !slices.Equal(now.Learners, before.Learners) {
			s.t.Errorf("the voters are %v and the learners %v; they were %v and %v", now.Voters, now.Learners, before.Voters, before.Learners)
		}
	}
}

func anyMembers(wire.Membership) bool { return true }

// startForeignTraffic sends to every port until stop is called.
func (s *testRun) startForeignTraffic(send []func(*foreignProcess)) (stop func()) {
	s.t.Helper()
	if _, err := s.nodes[0].client.Put(s.t.Context(), []byte(largeForeignKey), make([]byte, 1<<20)); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var senders sync.WaitGroup
	for _, p := range s.nodes {
		for _, send := range send {
			f := &foreignProcess{to: p, rng: rand.New(rand.NewPCG(s.rng.Uint64(), 0))}
			senders.Go(func() { f.run(ctx, send) })
		}
	}
	return func() {
		cancel()
		senders.Wait()
	}
}

// maxForeignMemory is how much memory a node may need in addition, in MiB.
const maxForeignMemory = 150

// checkMemory fails the test if the peak memory of a node is more than limit above that before.
func (s *testRun) checkMemory(before map[*process]int, limit int) {
	s.t.Helper()
	for _, p := range s.nodes {
		if err := p.died(); err != nil {
			s.t.Fatal(err)
		}
		peak := p.memory("VmHWM")
		s.t.Logf("n%d needs up to %d MiB, and %d MiB before the traffic", p.ID, peak, before[p])
		if peak > before[p]+limit && !nodesDetectRaces {
			s.t.Errorf("n%d needs %d MiB more than before, want at most %d MiB", p.ID, peak-before[p], limit)
		}
	}
}

// fillHeap requests the metrics of a node until its garbage collector has run. Before that, the node
// has not used the 32 MiB of garbage that it allows under any load, and they would count for the traffic.
func (p *process) fillHeap() {
	p.t.Helper()
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: secrets.client}, Timeout: readyTimeout}
	defer web.CloseIdleConnections()
	url := "https://" + p.API + "/metrics"
	if *plain {
		url = "http://" + p.API + "/metrics"
	}
	collections := func() string {
		request, _ := http.NewRequestWithContext(p.t.Context(), http.MethodGet, url, nil) // the URL is valid
		if !*plain {
			request.Header.Set("Authorization", "Bearer "+secrets.token)
		}
		response, err := web.Do(request)
		if err != nil {
			p.t.Fatal(err)
		}
		defer response.Body.Close()
		page, _ := io.ReadAll(response.Body)
		_, rest, found := strings.Cut(string(page), "\ngo_gc_duration_seconds_count ")
		if !found {
			p.t.Fatalf("n%d does not count its garbage collections: %.200s", p.ID, page)
		}
		count, _, _ := strings.Cut(rest, "\n")
		return count
	}
	for before := collections(); collections() == before; {
	}
}

// memory returns a value of /proc/PID/status in MiB: VmRSS is the memory in use, and VmHWM its
// peak. It returns 0 on systems without that file.
func (p *process) memory(name string) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	_, rest, _ := strings.Cut(string(status), name+":")
	kib := 0
	_, _ = fmt.Sscan(rest, &kib)
	return kib >> 10
}

// foreignProcess is a process outside the cluster that sends random traffic to one port.
type foreignProcess struct {
	to  *process
	rng *rand.Rand
	// trusted means that it uses the certificate, the gossip key and the token.
	trusted bool
	open    []io.Closer // connections that it has left open, oldest first
}

// maxForeignOpen is how many connections a foreignProcess leaves open.
const maxForeignOpen = 200

func (f *foreignProcess) run(ctx context.Context, send func(*foreignProcess)) {
	for ctx.Err() == nil {
		send(f)
		load.Pause(ctx, time.Duration(f.rng.IntN(50))*time.Millisecond)
	}
	for _, c := range f.open {
		c.Close()
	}
}

// leaveOpen keeps a connection open until there are too many.
func (f *foreignProcess) leaveOpen(c io.Closer) {
	f.open = append(f.open, c)
	if len(f.open) > maxForeignOpen {
		f.open[0].Close()
		f.open = f.open[1:]
	}
}

// send sends data over a new connection, which it leaves open without reading from it. It uses
// TLS if config is not nil.
func (f *foreignProcess) send(address string, config *tls.Config, data []byte) {
	c, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return // the node restarts, or its queue of new connections is full
	}
	_ = c.SetDeadline(time.Now().Add(time.Second))
	if config != nil {
		c = tlsConn{tls.Client(c, config)}
	}
	f.leaveOpen(c)
	_, _ = c.Write(data) // the node may have closed the connection
}

// number returns a random number. All magnitudes are equally likely, and the highest number is
// more likely than others.
func (f *foreignProcess) number() uint64 {
	if f.rng.IntN(20) == 0 {
		return math.MaxUint64
	}
	return f.rng.Uint64() >> f.rng.IntN(64)
}

// bytes returns random bytes, usually few.
func (f *foreignProcess) bytes(limit int) []byte {
	b := make([]byte, f.rng.IntN(1+f.rng.IntN(limit)))
	for i := range b {
		b[i] = byte(f.rng.Uint32())
	}
	return b
}

func (f *foreignProcess) coin() bool { return f.rng.IntN(2) == 0 }
