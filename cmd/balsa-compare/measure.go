package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// load is what the clients do. Each client sends its next request when it has the
// response to the last one.
type load struct {
	name     string
	goClient bool // otherwise HTTP
	clients  int  // 0: the nodes are at rest
	size     int  // of values, in bytes
	reads    bool
}

// subject is a system, or a variant of balsa.
type subject struct {
	name, system string
	// program and flags start a node of balsa.
	program string
	flags   []string
}

// result is one measurement.
type result struct {
	perSecond   float64       // successful operations
	median, p99 time.Duration // latency
	memory      int           // the most bytes that a node has had in memory since its start
	// leaderCPU and allCPU are the CPU times per operation of the leader and of all nodes.
	leaderCPU, allCPU time.Duration
	// atRest is the CPU time of a node per second, the mean of all nodes, and others that of
	// all processes that have nothing to do with the measurement.
	atRest, others float64
}

func (r result) String() string {
	return fmt.Sprintf("%s/s, median %s ms, p99 %s ms, %.0f MiB; %.1f cores used by other processes",
		number(r.perSecond), number(latency.value(r)), number(p99.value(r)), memory.value(r), r.others)
}

// text is a source of values that cannot be compressed. Two values are the same only by
// chance. Nodes do not need it, and their memory is measured.
var text = sync.OnceValue(func() string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	b := make([]byte, 1<<20)
	for i := range b {
		b[i] = letters[rand.IntN(len(letters))]
	}
	return string(b)
})

// worker is one client. It writes and reads its own keys, so that it knows their values.
type worker struct {
	store     store
	keys      []string
	values    []string // written last to the key at the same position
	latencies []time.Duration
}

func (w *worker) write(ctx context.Context, key, size int) error {
	start := rand.IntN(len(text()) - size)
	w.values[key] = text()[start : start+size]
	if err := w.store.put(ctx, w.keys[key], w.values[key]); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

func (w *worker) read(ctx context.Context, key int) error {
	value, err := w.store.get(ctx, w.keys[key])
	if err != nil {
		return fmt.Errorf("read: %w", err)
	}
	if value != w.values[key] {
		return fmt.Errorf("read: key %s has the value %.20q, want %.20q", w.keys[key], value, w.values[key])
	}
	return nil
}

// checkedKeys is the number of keys of each worker that are read after a measurement.
const checkedKeys = 20

// contestant is a running cluster with its clients.
type contestant struct {
	*cluster
	load        load
	workers     []*worker
	closeStores func()
}

// start starts a cluster, and writes the keys that the clients will read.
func start(ctx context.Context, o options, s subject, l load) (*contestant, error) {
	cl, err := startCluster(ctx, o, s)
	if err != nil {
		return nil, err
	}
	c := &contestant{cluster: cl, load: l}
	// A single client would take long to write all keys, so others help it.
	writers := l.clients
	if writers == 1 {
		writers = 64
	}
	stores, closeStores, err := openStores(o, cl, l.goClient, writers)
	if err != nil {
		cl.stop()
		return nil, err
	}
	c.closeStores = closeStores
	for i, s := range stores {
		w := &worker{store: s}
		for key := i; key < o.keys; key += writers {
			w.keys = append(w.keys, fmt.Sprintf("key%07d", key))
		}
		w.values = make([]string, len(w.keys))
		c.workers = append(c.workers, w)
	}
	err = each(c.workers, func(w *worker) error {
		return repeat(len(w.keys), func(key int) error { return w.write(ctx, key, l.size) })
	})
	if err != nil {
		c.stop()
		return nil, err
	}
	for _, helper := range c.workers[l.clients:] {
		first := c.workers[0]
		first.keys, first.values = append(first.keys, helper.keys...), append(first.values, helper.values...)
	}
	c.workers = c.workers[:l.clients]
	return c, nil
}

func (c *contestant) stop() {
	c.closeStores()
	c.cluster.stop()
}

// measure measures the cluster once. It fails if a single operation fails, or if a read returns
// another value than the one written last.
func (c *contestant) measure(ctx context.Context, o options) (result, error) {
	r, err := c.run(ctx, o)
	if err != nil {
		return result{}, err
	}
	if r.memory, err = c.peakMemory(); err != nil {
		return result{}, err
	}
	return r, each(c.workers, func(w *worker) error {
		return repeat(min(checkedKeys, len(w.keys)), func(key int) error { return w.read(ctx, key) })
	})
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

// each calls do for all workers at the same time, and returns one of the errors.
func each(workers []*worker, do func(*worker) error) error {
	errs := make([]error, len(workers))
	var wait sync.WaitGroup
	for i, w := range workers {
		wait.Go(func() { errs[i] = do(w) })
	}
	wait.Wait()
	return cmp.Or(errs...)
}

// run puts the load on the cluster, and measures it after the warm-up.
func (c *contestant) run(ctx context.Context, o options) (result, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var measuring, stopped atomic.Bool
	ended := make(chan error)
	go func() {
		ended <- each(c.workers, func(w *worker) error {
			w.latencies = w.latencies[:0]
			for !stopped.Load() && ctx.Err() == nil {
				start, key := time.Now(), rand.IntN(len(w.keys))
				var err error
				if c.load.reads {
					err = w.read(ctx, key)
				} else {
					err = w.write(ctx, key, c.load.size)
				}
				if err != nil {
					fail(err)
				}
				if measuring.Load() {
					w.latencies = append(w.latencies, time.Since(start))
				}
			}
			return context.Cause(ctx)
		})
	}()
	sleep(ctx, o.warmUp)
	before, errBefore := c.cpu()
	began := time.Now()
	measuring.Store(true)
	sleep(ctx, o.duration)
	measuring.Store(false)
	duration := time.Since(began)
	after, errAfter := c.cpu()
	stopped.Store(true)
	if err := cmp.Or(<-ended, errBefore, errAfter); err != nil {
		return result{}, err
	}
	return newResult(c.workers, duration, before, after, c.leader), nil
}

func newResult(workers []*worker, duration time.Duration, before, after cpuTimes, leader int) result {
	var all time.Duration
	for i := range nodes {
		all += after.nodes[i] - before.nodes[i]
	}
	r := result{
		atRest: all.Seconds() / nodes / duration.Seconds(),
		others: max(0, (after.others-before.others).Seconds()/duration.Seconds()), // two counters, which differ a little
	}
	var latencies []time.Duration
	for _, w := range workers {
		latencies = append(latencies, w.latencies...)
	}
	if n := len(latencies); n > 0 {
		r.perSecond, r.median = float64(n)/duration.Seconds(), median(latencies)
		r.p99 = latencies[n*99/100] // median has sorted them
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
