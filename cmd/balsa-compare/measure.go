package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// load is what the clients do. Each client sends its next request when it has the
// response to the last one.
type load struct {
	name string
	// prepare writes the keys that the load needs, and gives the contestant its steps.
	prepare  func(context.Context, options, *contestant) error
	goClient bool // otherwise HTTP
	clients  int  // 0: the nodes are at rest
	size     int  // of values, in bytes
	// withoutBatches makes balsa's Go client send a request for each operation, as etcd's does.
	withoutBatches bool
	// brief shortens a measurement and its warm-up to a third. It is for loads that write too little
	// to cause flushes, snapshots or compactions.
	brief bool
	// long means that a measurement takes too long to repeat. The load has only one round.
	long bool
	// far puts each node in its own region.
	far bool
	// slowSyncs makes each sync take syncDelay.
	slowSyncs bool
	// failover means that each round needs new clusters. There are almost twice as many rounds, because election
	// timeouts are random.
	failover bool
	// flags are further arguments for the nodes of a system.
	flags map[system][]string
}

// result is one measurement.
type result struct {
	perSecond   float64       // successful operations
	median, p99 time.Duration // latency
	roundTrips  float64       // the mean latency, in round trips between regions
	slowest     time.Duration // only of the fill
	written     int           // bytes that a node writes to its disk per operation, or per key of the fill
	memory      int           // the most bytes that a node has had in memory since its start
	// leaderCPU and allCPU are the CPU times per operation of the leader and of all nodes.
	leaderCPU, allCPU time.Duration
	// atRest is the CPU time of a node per second, the mean of all nodes, and others that of
	// all processes that have nothing to do with the measurement.
	atRest, others float64
}

func (r result) String() string {
	if r.perSecond == 0 && r.median > 0 {
		return fmt.Sprintf("%s ms, %.0f MiB", number(latency.value(r)), memory.value(r)) // a single operation
	}
	return fmt.Sprintf("%s/s, median %s ms, p99 %s ms, %.0f MiB, %s µs of CPU; %.1f cores used by other processes",
		number(r.perSecond), number(latency.value(r)), number(p99.value(r)), memory.value(r), number(r.allCPU.Seconds()*1e6), r.others)
}

// step is the next operation of one client. It returns the latency, or 0 if the operation does not
// count. It fails if the response is wrong.
type step func(context.Context) (time.Duration, error)

// timed returns the step that measures a whole operation.
func timed(operation func(context.Context) error) step {
	return func(ctx context.Context) (time.Duration, error) {
		began := time.Now()
		err := operation(ctx)
		return time.Since(began), err
	}
}

// contestant is a running cluster with its clients.
type contestant struct {
	*cluster
	load  *load
	steps []step // one for each client
	// once, if it is set, is a whole measurement, and there are no steps.
	once func(context.Context) (result, error)
	// checks are called at the same time after each measurement, and cleanUps in the end.
	checks   []func(context.Context) error
	cleanUps []func()
}

// start starts a cluster, and prepares it for a load.
func start(ctx context.Context, o options, s subject, l *load) (*contestant, error) {
	flags := l.flags[s.system]
	if s.system == balsaStore {
		flags = slices.Concat(flags, o.storeFlags)
	}
	cl, err := startCluster(ctx, o, s, flags, l)
	if err != nil {
		return nil, err
	}
	c := &contestant{cluster: cl, load: l}
	if err := l.prepare(ctx, o, c); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

func (c *contestant) stop() {
	for _, cleanUp := range slices.Backward(c.cleanUps) {
		cleanUp()
	}
	c.cluster.stop()
}

// extraTime is how much longer than planned a measurement may take, and longTime the limit of a long
// one. etcd's client has no limit.
const extraTime, longTime = time.Minute, 20 * time.Minute

// measure measures the cluster once. It fails if a single operation or check fails.
func (c *contestant) measure(ctx context.Context, o options) (r result, err error) {
	limit := o.warmUp + o.duration + extraTime
	if c.load.long {
		limit = longTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if c.once != nil {
		return c.once(ctx)
	}
	if r, err = c.run(ctx, o); err != nil {
		return result{}, err
	}
	if r.memory, err = c.peakMemory(); err != nil {
		return result{}, err
	}
	return r, together(len(c.checks), func(i int) error { return c.checks[i](ctx) })
}

// repeat calls do with the numbers below n, until it fails.
func repeat(n int, do func(int) error) error {
	for i := range n {
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

// together calls do with the numbers below n at the same time, and returns one of the errors.
func together(n int, do func(int) error) error {
	errs := make([]error, n)
	var wait sync.WaitGroup
	for i := range n {
		wait.Go(func() { errs[i] = do(i) })
	}
	wait.Wait()
	return cmp.Or(errs...)
}

// run puts the load on the cluster, and measures it after the warm-up.
func (c *contestant) run(ctx context.Context, o options) (result, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	if c.load.brief {
		o.duration, o.warmUp = o.duration/3, o.warmUp/3
	}
	var measuring, counted, stopped atomic.Bool
	latencies := make([][]time.Duration, len(c.steps))
	ended := make(chan error)
	go func() {
		ended <- together(len(c.steps), func(i int) error {
			for !stopped.Load() && ctx.Err() == nil {
				if took, err := c.steps[i](ctx); err != nil {
					fail(err)
				} else if took > 0 && measuring.Load() {
					latencies[i] = append(latencies[i], took)
					counted.Store(true)
				}
			}
			return context.Cause(ctx)
		})
	}()
	sleep(ctx, o.warmUp)
	before, errBefore := c.cpu()
	writtenBefore, errWrittenBefore := c.bytesWritten()
	began := time.Now()
	measuring.Store(true)
	sleep(ctx, o.duration)
	for len(c.steps) > 0 && !counted.Load() && ctx.Err() == nil {
		sleep(ctx, time.Millisecond) // one operation takes longer than the measurement
	}
	measuring.Store(false)
	duration := time.Since(began)
	after, errAfter := c.cpu()
	written, errWritten := c.bytesWritten()
	stopped.Store(true)
	if err := cmp.Or(<-ended, errBefore, errWrittenBefore, errAfter, errWritten); err != nil {
		return result{}, err
	}
	all := slices.Concat(latencies...)
	r := newResult(len(all), all, duration, before, after, c.leader)
	r.written = (written - writtenBefore) / nodes / max(len(all), 1)
	if c.load.far {
		for _, took := range all {
			r.roundTrips += took.Seconds() / o.roundTrip.Seconds() / float64(len(all))
		}
	}
	return r, nil
}

func newResult(operations int, latencies []time.Duration, duration time.Duration, before, after cpuTimes, leader int) result {
	var all time.Duration
	for i := range nodes {
		all += after.nodes[i] - before.nodes[i]
	}
	r := result{
		atRest: all.Seconds() / nodes / duration.Seconds(),
		others: max(0, (after.others-before.others).Seconds()/duration.Seconds()), // two counters, which differ a little
	}
	if n := operations; n > 0 {
		r.perSecond, r.median = float64(n)/duration.Seconds(), median(latencies)
		r.p99 = latencies[len(latencies)*99/100] // median has sorted them
		r.leaderCPU, r.allCPU = (after.nodes[leader]-before.nodes[leader])/time.Duration(n), all/time.Duration(n)
	}
	return r
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
