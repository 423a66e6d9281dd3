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
	clients int // 0: the nodes are at rest
	size    int // of values, in bytes
	reads   bool
}

// subject is a system with the interface over which it is measured.
type subject struct {
	system   string
	goClient bool // otherwise HTTP
}

func overHTTP(system string) subject { return subject{system, false} }
func goClient(system string) subject { return subject{system, true} }

// result is one measurement.
type result struct {
	perSecond float64       // successful operations
	median    time.Duration // latency
	// leaderCPU and allCPU are the CPU times per operation of the leader and of all nodes.
	leaderCPU, allCPU time.Duration
	// atRest is the CPU time of a node per second, the mean of all nodes, and others that of
	// all processes that have nothing to do with the measurement.
	atRest, others float64
}

// text is a source of values that cannot be compressed. Two values are the same only by
// chance.
var text = func() string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	b := make([]byte, 1<<20)
	for i := range b {
		b[i] = letters[rand.IntN(len(letters))]
	}
	return string(b)
}()

// worker is one client. It writes and reads its own keys, so that it knows their values.
type worker struct {
	store     store
	keys      []string
	values    []string // written last to the key at the same position
	latencies []time.Duration
}

func (w *worker) write(ctx context.Context, key, size int) error {
	start := rand.IntN(len(text) - size)
	w.values[key] = text[start : start+size]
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
	cl, err := startCluster(ctx, o, s.system)
	if err != nil {
		return nil, err
	}
	stores, closeStores, err := openStores(o, cl, s.goClient, l.clients)
	if err != nil {
		cl.stop()
		return nil, err
	}
	c := &contestant{cluster: cl, load: l, workers: make([]*worker, l.clients), closeStores: closeStores}
	for i := range c.workers {
		w := &worker{store: stores[i]}
		for key := i; key < o.keys; key += l.clients {
			w.keys = append(w.keys, fmt.Sprintf("key%07d", key))
		}
		w.values = make([]string, len(w.keys))
		c.workers[i] = w
	}
	err = each(c.workers, func(w *worker) error {
		return repeat(len(w.keys), func(key int) error { return w.write(ctx, key, l.size) })
	})
	if err != nil {
		c.stop()
		return nil, err
	}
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
	return r, each(c.workers, func(w *worker) error {
		return repeat(checkedKeys, func(key int) error { return w.read(ctx, key) })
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
