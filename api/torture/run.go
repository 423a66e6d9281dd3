package torture

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
)

// Config configures a [Run].
type Config struct {
	// Addresses are the nodes, as host:port or as the URL of a node's API. The clients
	// are distributed evenly over them.
	Addresses []string
	// TLS and Token are those of the clients: see client.Config.
	TLS   *tls.Config
	Token string
	// Driver tests another store than balsa, instead of Addresses. It is a shell command
	// that translates the requests of one client: see docs/drivers/README.md.
	Driver string
	// Nodes contains a shell command for each node, if the run is to start the nodes, inject
	// faults into them, and end them. Nodes, Driver and Nemesis can then contain placeholders
	// for addresses and directories: see balsa torture --help. Addresses default to those of {api}.
	Nodes []string
	// Faults selects faults for the Nodes. The default is those of kill, kill-all, pause, pause-all
	// and partition that are possible. There are also cut-link, one-way, slow-link and power. The word
	// all selects every kind that is possible, and none selects none.
	Faults []string
	// Setup is a shell command that prepares the store, for example by creating a bucket. It runs
	// after the Nodes were started and before the first request, until it has succeeded once.
	Setup string
	// LogPrefix is the beginning of the paths of their logs: PREFIX.node1.log and so on. If it
	// is empty, the logs are not kept.
	LogPrefix string
	// Workload is one of [Workloads].
	Workload string
	// Clients is the number of concurrent clients. Default 16.
	Clients int
	// Keys is the number of keys in use at the same time. Fewer keys cause more
	// conflicts between the clients. Default 5.
	Keys int
	// Seed determines the random choices of the clients. It does not make a run
	// reproducible, because timing and results depend on the cluster.
	Seed uint64
	// Timeout limits one operation. Default 3 s.
	Timeout time.Duration
	// Unfenced makes the clients of the workload locks write without their fencing token. The run
	// must then find lost increments, which shows that the workload can find them.
	Unfenced bool
	// MaxPerSecond limits the rate of all clients together. 0 means no limit.
	MaxPerSecond int
	// Nemesis contains shell commands that inject faults, in turn. A command begins its
	// fault when it starts, and ends it when its standard input ends. Each line that it
	// writes is recorded as an event.
	Nemesis []string
	// FaultInterval is the time from one fault to the next. Each fault lasts half of it.
	// Default 10 s, or [NodeFaultInterval] with Nodes.
	FaultInterval time.Duration
	// FailoverTimeout is how long a fault of the Nodes lasts at most while the run waits for the
	// other nodes to take over. Default 30 s.
	FailoverTimeout time.Duration
	// RecoveryTimeout is how long the store may take to work: at the start, after a fault of the
	// Nodes, and at the end. Default 30 s.
	RecoveryTimeout time.Duration
	// Record, if it is not nil, receives the complete history in the format of package
	// history. It is written key by key.
	Record io.Writer
	// Logger receives warnings that are not part of the report. Nil discards them.
	Logger *slog.Logger
}

// NodeFaultInterval is the default of [Config.FaultInterval] with [Config.Nodes]. It can be
// shorter than otherwise, because the next fault also waits until the store works again.
const NodeFaultInterval = 6 * time.Second

// defaultPatience is the default of [Config.FailoverTimeout] and [Config.RecoveryTimeout].
const defaultPatience = 30 * time.Second

// Time limits of Stop. The clients may take [Config.RecoveryTimeout] to finish.
const (
	// abortTimeout limits that if the run was aborted, because the store may never work again.
	abortTimeout = 10 * time.Second
	// checkTimeout is how much longer Stop may start further checks.
	checkTimeout = 60 * time.Second
)

// Run is a running workload.
type Run struct {
	cfg           Config
	workloads     []workload // assigned to new keys in turn
	model         history.Model
	unsupported   map[history.Kind]bool // operations that the store does not have
	prefix        string                // common to the names of all keys
	nodes         []*node               // one for each address
	failoverNodes []*node               // the same, but each fails over to the others
	cluster       *cluster              // nil without Config.Nodes
	nemeses       []*nemesis            // one round of faults
	workers       []*worker
	tasks         taskQueue
	written       sample       // old keys with a value
	deleted       sample       // old keys without one
	unwritten     atomic.Int64 // keys of writeNewKey that wait for their write
	requests      sync.RWMutex // see worker.alone
	recorder      *history.Recorder
	checker       *checker
	streams       []*stream      // one for each node of balsa
	collecting    sync.WaitGroup // keys that wait for the streams
	watched       atomic.Int64   // changes that the streams have received and checked
	load          load.Generator
	writes        writeMonitor
	values        atomic.Int64 // the last number that uniqueValue returned

	// Only the goroutine that injects the faults uses these, and Stop after it.
	fault        *attempt        // until the store has recovered from it
	waitedInVain map[string]bool // see holdUntil

	// working ends when the clients must start no further turns, and ending when they
	// must abandon those in progress.
	working, ending         context.Context
	stopWorking, stopEnding context.CancelFunc
	isInterrupted           func() bool
	watchers, nemesis       sync.WaitGroup
	aborted                 atomic.Bool

	mu          sync.Mutex
	keys        []*key         // the keys in use
	keyCount    int            // the number of keys created so far
	leftovers   []history.Text // keys that may still exist, or be written again later
	leader      leadership
	faults      Faults
	effects     []effect
	leftOut     []reservation // faults that are not possible
	leak        leak
	noFailovers []networkProblem
	lateNodes   reservation
	unsynced    unsynced
	sawFailover bool     // or at least writes that have resumed without the probable leader
	problems    []string // why the result is inconclusive, apart from the checks
}

// Start starts the clients, which work until ctx ends or Stop is called. Always call
// Stop, even after ctx has ended. An error means that the configuration is invalid, that one
// of the Nodes has ended, or that they or the store behind a driver do not respond within
// [Config.RecoveryTimeout], or that the Setup has not succeeded in that time.
// Another cluster of balsa that does not respond shows only in the report.
func Start(ctx context.Context, cfg Config) (*Run, error) {
	r, err := newRun(cfg)
	if err != nil {
		return nil, err
	}
	if err := r.open(ctx); err != nil {
		r.close()
		return nil, err
	}
	r.cluster.syncDisks()
	cfg = r.cfg
	r.recorder = history.NewRecorder() // its time begins when the clients are ready
	r.working, r.stopWorking = r.cluster.whileHealthy(ctx)
	r.ending, r.stopEnding = context.WithCancel(context.WithoutCancel(ctx))
	r.isInterrupted = func() bool { return errors.Is(ctx.Err(), context.Canceled) }
	if cfg.Driver == "" {
		r.watchNodes()
	}
	r.checker = startChecker(cfg, r.model)
	if cfg.Driver == "" {
		r.startStreams(ctx)
	}
	for i := range cfg.Clients {
		at := i % len(r.nodes)
		r.workers = append(r.workers, &worker{
			Run: r, id: i, node: r.nodes[at], failoverNode: r.failoverNodes[at], rng: rand.New(rand.NewPCG(cfg.Seed, uint64(i))),
			onlyReads: i < r.readers(),
		})
		if b, ok := r.nodes[at].store.(balsa); ok {
			r.workers[i].listNode = &node{store: listing{b}}
		}
	}
	r.writeNewKeys()
	r.load.Start(r.working, cfg.Clients, func(i int) { r.workers[i].takeTurn() })
	if len(r.nemeses) > 0 {
		r.nemesis.Go(r.injectFaults)
	}
	return r, nil
}

// newRun completes and checks the configuration, and starts its nodes.
func newRun(cfg Config) (r *Run, err error) {
	cfg.Clients, cfg.Keys = cmp.Or(cfg.Clients, 16), cmp.Or(cfg.Keys, 5)
	cfg.Timeout = cmp.Or(cfg.Timeout, 3*time.Second)
	cfg.FailoverTimeout, cfg.RecoveryTimeout = cmp.Or(cfg.FailoverTimeout, defaultPatience), cmp.Or(cfg.RecoveryTimeout, defaultPatience)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if len(cfg.Addresses) > 0 && cfg.Driver != "" || len(cfg.Addresses)+len(cfg.Nodes) == 0 && cfg.Driver == "" {
		return nil, errors.New("torture: set either Config.Addresses or Config.Driver")
	}
	if cfg.Clients < 0 || cfg.Keys < 0 || cfg.Timeout < 0 || cfg.FailoverTimeout < 0 || cfg.RecoveryTimeout < 0 || cfg.MaxPerSecond < 0 {
		return nil, errors.New("torture: clients, keys, timeouts and operations per second must not be negative")
	}
	if err := checkFaults(cfg); err != nil {
		return nil, err
	}
	r = &Run{
		keys: make([]*key, cfg.Keys),
		// The prefix is always random, so that concurrent runs with the same seed use
		// different keys.
		prefix:       fmt.Sprintf("torture-%08x-", rand.Uint32()),
		load:         load.Generator{PerSecond: cfg.MaxPerSecond},
		leader:       leadership{end: func() {}},
		waitedInVain: map[string]bool{},
	}
	if len(cfg.Nodes) > 0 {
		cfg.FaultInterval = cmp.Or(cfg.FaultInterval, NodeFaultInterval)
		if r.cluster, err = startCluster(&cfg); err != nil {
			return nil, err
		}
	}
	cfg.FaultInterval = cmp.Or(cfg.FaultInterval, 10*time.Second)
	r.cfg = cfg
	return r, nil
}

// open chooses the faults and workloads, and connects to the system under test.
func (r *Run) open(ctx context.Context) (err error) {
	ctx, cancel := r.cluster.whileHealthy(ctx)
	defer cancel()
	defer func() { err = cmp.Or(r.cluster.failure(), err) }()
	if err := r.chooseNemeses(); err != nil {
		return err
	}
	if err := r.setUp(ctx); err != nil {
		return err
	}
	if r.cfg.Driver != "" {
		report, err := r.awaitDriver(ctx)
		if err != nil {
			return err
		}
		r.model, r.unsupported = report.model(), report.Unsupported
	}
	if r.workloads, err = r.chooseWorkloads(r.cfg.Workload); err != nil {
		return err
	}
	if r.cfg.Driver != "" {
		r.createDrivers()
	} else if r.nodes, r.failoverNodes, err = openNodes(r.cfg); err != nil {
		return err
	}
	return r.awaitNodes(ctx)
}

// close ends the drivers and the nodes.
func (r *Run) close() {
	for _, nodes := range [][]*node{r.nodes, r.failoverNodes} {
		var closing sync.WaitGroup
		for _, n := range nodes {
			closing.Go(n.close)
		}
		closing.Wait()
	}
	r.cluster.close()
}

// readers returns the number of clients that only read: one for each node. The nodes
// behind a driver are unknown, but usually client i uses node i modulo their number.
func (r *Run) readers() int {
	if r.cfg.Driver == "" {
		return min(len(r.nodes), r.cfg.Clients/2)
	}
	return r.cfg.Clients / 4
}

// abort ends the run early, because its result would be useless. Stop still reads
// the final values, or the report would blame the store.
func (r *Run) abort(err error) {
	r.addProblem(err.Error())
	r.aborted.Store(true)
	r.stopWorking()
}

// addProblem adds a reason why the result is inconclusive.
func (r *Run) addProblem(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.problems, text) {
		r.problems = append(r.problems, text)
	}
}

// Done is closed when the clients start no further operations.
func (r *Run) Done() <-chan struct{} { return r.working.Done() }

// Recorder returns the recorder for events of the cluster, such as a killed node or a
// cut link. Changes of the leader are recorded automatically. Its history has no
// operations; for these, see [Report.History].
func (r *Run) Recorder() *history.Recorder { return r.recorder }

// Load returns the current counts of the operations.
func (r *Run) Load() load.Stats { return r.load.Stats() }

// Progress returns the report so far, without a history.
func (r *Run) Progress() Report {
	report := r.checker.partialReport()
	r.complete(&report)
	return report
}

// complete adds the parts of the report that the checker does not have.
func (r *Run) complete(report *Report) {
	stats := r.load.Stats()
	report.Counts, report.LongestGap = stats.Counts, stats.LongestGap
	report.tally.countUnrecorded(stats.Counts)
	r.mu.Lock()
	defer r.mu.Unlock()
	report.Leaders = r.leader.changes
	if faults := r.faults; len(r.nemeses) > 0 {
		report.Faults, report.NodeFaults = &faults, r.countNodeFaults()
	}
	report.effects, report.lostFiles = slices.Clone(r.effects), r.unsynced.lost
	for _, reserved := range r.reservations() {
		if report.Reservations = append(report.Reservations, reserved.summary); reserved.details != "" {
			report.warnings = append(report.warnings, reserved.String())
		}
	}
	report.LastError = stats.LastError
	var problems []string
	for _, problem := range r.noFailovers {
		problems = append(problems, r.explain(problem))
	}
	if r.leakSpoilsResult() {
		problems = append(problems, r.leak.String())
	}
	report.Inconclusive = slices.Concat(problems, r.problems, report.Inconclusive)
}

// Stop ends the clients, reads the final values and the old keys, writes once more, finishes
// the checks, deletes the keys and ends the Nodes. The cluster should work again by now: Stop
// waits for it for [Config.RecoveryTimeout], and for the checks for about another minute.
// If ctx ends, Stop hurries, and reports what is left as inconclusive. Call it
// exactly once.
func (r *Run) Stop(ctx context.Context) Report {
	r.stopWorking()
	r.nemesis.Wait()
	gap := r.load.Stats().LongestGap // before the clients stop, which would lengthen the gap
	timeout := r.cfg.RecoveryTimeout
	if r.aborted.Load() || r.cluster.failure() != nil {
		timeout = min(timeout, abortTimeout)
	} else if r.fault != nil && r.cluster != nil {
		timeout += max(0, r.cfg.FaultInterval-time.Since(r.fault.ended)) // as in awaitRecovery
	}
	stopped := time.Now()
	ending, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	context.AfterFunc(ending, r.stopEnding)
	checking, cancel := context.WithTimeout(ctx, max(timeout, r.cfg.RecoveryTimeout)+checkTimeout)
	defer cancel()
	context.AfterFunc(checking, r.checker.skipRest)

	if r.load.Wait(); r.fault != nil {
		r.fault.writes.skip(time.Since(stopped))
	}
	for _, k := range r.keys {
		if k != nil {
			r.tasks.add(finalRead(k))
		}
	}
	r.readOldKeys()
	r.writeNewKey(func(*worker, *key) {})
	r.finishTasks()
	r.removeLeftovers()
	r.collecting.Wait()
	if r.fault != nil {
		gap = max(gap, r.recordEffect(r.fault))
		if r.cluster != nil && r.Progress().Err() == nil && !r.isInterrupted() {
			r.awaitLastRecovery(ctx, stopped.Add(r.cfg.RecoveryTimeout))
		}
	}
	r.stopEnding()
	r.watchers.Wait()
	r.leader.end()
	report := r.checker.stop(r.recorder.History().Events)
	r.complete(&report)
	report.Violations = append(report.Violations, r.streamViolations()...)
	if len(r.streams) > 0 && r.load.Stats().Writes > 0 && r.watched.Load() == 0 {
		report.Inconclusive = append(report.Inconclusive, "no watch has reported the changes of a key completely")
	}
	if err := r.checker.ofWorkload.Err(); err != nil && !r.aborted.Load() { // then the store had no chance
		report.Inconclusive = append(report.Inconclusive, err.Error())
	}
	r.close()
	if err := r.cluster.failure(); err != nil {
		report.Inconclusive = slices.Insert(report.Inconclusive, 0, err.Error())
	} else if len(report.Violations) == 0 && !r.aborted.Load() { // otherwise they explain the early end
		report.Inconclusive = append(report.Inconclusive, r.missingFaults()...)
	}
	r.addPowerWarning(&report)
	report.LongestGap = gap
	return report
}

// removeLeftovers deletes the keys that may still exist. A write with an unknown
// outcome may create one again even after that, which cannot be prevented.
func (r *Run) removeLeftovers() {
	for _, old := range r.oldKeys() {
		r.addLeftovers(old.name)
	}
	isFailing := func(w *worker) bool { return w.failing }
	workers := slices.DeleteFunc(slices.Clone(r.workers), isFailing)
	if len(workers) == 0 {
		workers = slices.Clone(r.workers)
	}
	// A driver that has never written may still be connected to a follower, so its deletes fail. Give its keys to the
	// other workers.
	for ; len(workers) > 0 && len(r.leftovers) > 0; workers = slices.DeleteFunc(workers, isFailing) {
		leftovers := r.leftovers
		r.leftovers = nil
		forEachWorker(workers, leftovers, (*worker).remove)
	}
	if n := len(r.leftovers); n > 0 && r.cluster == nil {
		r.cfg.Logger.Warn("could not delete all keys of this run", "keys", n, "prefix", r.prefix)
	}
}

// forEachWorker distributes items over the workers, calls do for each, and waits. The
// clients must have ended, because a worker is not safe for concurrent use.
func forEachWorker[T any](workers []*worker, items []T, do func(*worker, T)) {
	var sharing sync.WaitGroup
	for i, w := range workers {
		sharing.Go(func() {
			for at := i; at < len(items); at += len(workers) {
				do(w, items[at])
			}
		})
	}
	sharing.Wait()
}
