package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
	"balsa/raft"
	"balsa/raft/logstore"
)

// world is the state of one run.
type world struct {
	plan    plan
	bugs    Bugs
	seen    Coverage
	checker *checker
	net     *network

	api      *routes.Clients
	load     load
	samples  atomic.Int64 // the number of samples so far, which makes their keys unique
	recorder *history.Recorder
	// transactions records the transactions, which are checked separately.
	transactions *history.Recorder
	began        time.Time

	mu       sync.Mutex
	rng      *rand.Rand // seeds all other generators; guarded by mu
	servers  []*server  // in order of their creation, including retired ones
	lines    []string
	output   *os.File
	failures []string
	// onFirstFailure may be nil.
	onFirstFailure func(kind, text string)
	// leaked are the processes whose log has failed. Their goroutines end only with the
	// process, which is the test.
	leaked []*process

	// aim is the next fault of a random run, and recalled the former leader that was asked to lead again.
	aim      atomic.Pointer[aim]
	recalled atomic.Pointer[process]
	enlarged atomic.Bool // see leaveFarBehind
	// beforeSend, if it is set, is called for each Raft message of any server.
	beforeSend atomic.Pointer[func(raft.Message)]

	audited sync.Map // contains each batchKind that was audited

	failed   atomic.Bool // failures is not empty
	healing  atomic.Bool // no new faults are injected
	changing atomic.Bool // a membership change is in progress
	updating atomic.Bool // see client.update
	// logFailed reports that the disk of a log has failed or will fail soon.
	logFailed atomic.Bool

	clientsStop, healed, over chan struct{}
	clients, background       sync.WaitGroup
}

// newWorld prepares a run. It must be called in a bubble.
func newWorld(seed uint64, newPlan func(*rand.Rand) plan, b Bugs, output *os.File) *world {
	w := &world{
		bugs: b, rng: rand.New(rand.NewPCG(seed, 0)), recorder: history.NewRecorder(), began: time.Now(), output: output,
		clientsStop: make(chan struct{}), healed: make(chan struct{}), over: make(chan struct{}),
	}
	w.transactions = w.recorder.Sibling()
	w.api = routes.NewClients(w.recorder, w.checkError)
	w.load.wake = make(chan struct{})
	w.plan = newPlan(w.source())
	w.checker = newChecker(w)
	w.net = newNetwork(w, w.plan.network)
	return w
}

// source returns a new random number generator.
func (w *world) source() *rand.Rand {
	w.mu.Lock()
	defer w.mu.Unlock()
	return rand.New(rand.NewPCG(w.rng.Uint64(), w.rng.Uint64()))
}

func (w *world) below(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.IntN(n)
}

// upTo returns a random duration.
func (w *world) upTo(most time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Duration(w.rng.Int64N(int64(most) + 1))
}

// logf adds a line to the log of the run.
func (w *world) logf(format string, args ...any) {
	line := fmt.Sprintf("%9.4f  %s", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, line)
	if w.output != nil {
		fmt.Fprintln(w.output, line)
	}
}

// violation fails the run because a client has received a wrong response.
func (w *world) violation(format string, args ...any) {
	w.addFailure("violation", fmt.Sprintf(format, args...))
}

// fail fails the run for any other reason, such as a server that does not recover.
func (w *world) fail(format string, args ...any) {
	w.addFailure("failure", fmt.Sprintf(format, args...))
}

func (w *world) addFailure(kind, text string) {
	w.logf("%s: %s", strings.ToUpper(kind), text)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures = append(w.failures, text)
	if !w.failed.Swap(true) && w.onFirstFailure != nil {
		w.onFirstFailure(kind, text)
	}
}

// newServer returns a server with an empty disk. It does not start it.
func (w *world) newServer() *server {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &server{
		w: w, id: raft.NodeID(len(w.servers) + 1), mem: vfs.NewCrashableMem(),
		retired: make(chan struct{}), stop: make(chan time.Duration),
	}
	w.servers = append(w.servers, s)
	return s
}

// prepare modifies the log store of a server that is not running yet, and returns the
// ID of its data directory.
func (s *server) prepare(do func(*logstore.Store) error) raft.InstanceID {
	log, err := logstore.Open("data/log", logstore.Options{NodeID: s.id, FS: s.mem, Fatal: func(m string) { panic(m) }})
	if err != nil {
		panic(err)
	}
	defer log.Close()
	if err := do(log); err != nil {
		panic(err)
	}
	return log.Identity().InstanceID
}

// bootstrap creates and starts the cluster.
func (w *world) bootstrap() {
	var configuration raft.Configuration
	for range w.plan.voters {
		s := w.newServer()
		instance := s.prepare(func(*logstore.Store) error { return nil })
		configuration.Members = append(configuration.Members, raft.Member{ID: s.id, Instance: instance, Voter: true})
	}
	entry, err := raft.BootstrapEntry(configuration)
	if err != nil {
		panic(err)
	}
	for _, s := range w.all() {
		s.prepare(func(log *logstore.Store) error {
			return log.Bootstrap(testCluster, raft.BootstrapHardState(), []raft.Entry{entry})
		})
		w.checker.onDisks.stored(s.id, []raft.Entry{entry})
		w.launch(s)
	}
}

// launch starts a server.
func (w *world) launch(s *server) { w.background.Go(s.run) }

func (w *world) server(id raft.NodeID) *server {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.servers[id-1]
}

// all returns the servers that are not retired.
func (w *world) all() []*server {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []*server
	for _, s := range w.servers {
		select {
		case <-s.retired:
		default:
			all = append(all, s)
		}
	}
	return all
}

// running returns all running processes.
func (w *world) running() []*process {
	var running []*process
	for _, s := range w.all() {
		if p := s.process(); p != nil && !p.stopped.Load() {
			running = append(running, p)
		}
	}
	return running
}

func (w *world) anyProcess(rng *rand.Rand) *process {
	running := w.running()
	if len(running) == 0 {
		return nil
	}
	return running[rng.IntN(len(running))]
}

// leader returns a process that believes that it is the leader, or nil.
func (w *world) leader() *process {
	for _, p := range w.running() {
		if p.node.Leader() == p.id {
			return p
		}
	}
	return nil
}
