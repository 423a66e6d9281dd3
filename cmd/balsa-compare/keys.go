package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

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

func randomValue(size int) string {
	start := rand.IntN(len(text()) - size)
	return text()[start : start+size]
}

func keyName(i int) string { return fmt.Sprintf("key%07d", i) }

// worker is one client. It writes and reads its own keys, so that it knows their values.
type worker struct {
	store  store
	keys   []string
	values []string // written last to the key at the same position
}

// newWorkers distributes some keys to a worker for each store.
func newWorkers(stores []store, keys int) (workers []*worker) {
	for i, s := range stores {
		w := &worker{store: s}
		for key := i; key < keys; key += len(stores) {
			w.keys = append(w.keys, keyName(key))
		}
		w.values = make([]string, len(w.keys))
		workers = append(workers, w)
	}
	return workers
}

func (w *worker) write(ctx context.Context, key, size int) error {
	w.values[key] = randomValue(size)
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

func (w *worker) check(ctx context.Context) error {
	return repeat(min(checkedKeys, len(w.keys)), func(key int) error { return w.read(ctx, key) })
}

// keepWriting writes a key at least once, and then about 50 times per second until stop is called.
func keepWriting(ctx context.Context, s store) (stop func() (latencies []time.Duration, err error)) {
	writing, cancel := context.WithCancel(ctx)
	write := timed(func(ctx context.Context) error { return s.put(ctx, "meanwhile", "") })
	var latencies []time.Duration
	ended := make(chan error)
	go func() {
		for {
			took, err := write(ctx)
			latencies = append(latencies, took)
			if sleep(writing, 20*time.Millisecond); err != nil || writing.Err() != nil {
				ended <- err
				return
			}
		}
	}()
	return func() ([]time.Duration, error) {
		cancel()
		err := <-ended
		return latencies, err
	}
}

func prepareWrites(ctx context.Context, o options, c *contestant) error {
	return prepareKeys(ctx, o, c, func(w *worker, ctx context.Context, key int) error { return w.write(ctx, key, c.load.size) })
}

func prepareReads(ctx context.Context, o options, c *contestant) error {
	return prepareKeys(ctx, o, c, (*worker).read)
}

// prepareKeys writes all keys. Each step is an operation with a random one.
func prepareKeys(ctx context.Context, o options, c *contestant, operation func(*worker, context.Context, int) error) error {
	// A single client would take long to write all keys, so others help it.
	writers := c.load.clients
	if writers == 1 {
		writers = min(64, o.keys)
	}
	stores, err := c.openStores(o, writers)
	if err != nil {
		return err
	}
	workers := newWorkers(stores, o.keys)
	err = together(writers, func(i int) error {
		return repeat(len(workers[i].keys), func(key int) error { return workers[i].write(ctx, key, c.load.size) })
	})
	for _, helper := range workers[c.load.clients:] {
		first := workers[0]
		first.keys, first.values = append(first.keys, helper.keys...), append(first.values, helper.values...)
	}
	for _, w := range workers[:c.load.clients] {
		c.steps = append(c.steps, timed(func(ctx context.Context) error { return operation(w, ctx, rand.IntN(len(w.keys))) }))
		c.checks = append(c.checks, w.check)
	}
	return err
}

// swapper is a worker that writes its keys in pairs, each in a transaction that compares the
// revisions of both.
type swapper struct {
	*worker
	size      int
	revisions []uint64 // of each pair
}

func (s *swapper) swap(ctx context.Context, pair int, expected uint64) error {
	values := []string{randomValue(s.size), randomValue(s.size)}
	revision, err := s.store.(database).txn(ctx, s.keys[2*pair:2*pair+2], values, &expected)
	if err != nil {
		return fmt.Errorf("transaction: %w", err)
	}
	s.revisions[pair] = revision
	copy(s.values[2*pair:], values)
	return nil
}

// check also makes sure that the system does compare.
func (s *swapper) check(ctx context.Context) error {
	if err := s.swap(ctx, 0, s.revisions[0]-1); !errors.Is(err, errComparisonFailed) {
		return fmt.Errorf("a transaction with an old revision has not failed its comparison: %v", err)
	}
	return s.worker.check(ctx)
}

func prepareTransactions(ctx context.Context, o options, c *contestant) error {
	stores, err := c.openStores(o, c.load.clients)
	if err != nil {
		return err
	}
	pairs := max(1, o.keys/len(stores)/2)
	var swappers []*swapper
	for _, w := range newWorkers(stores, 2*pairs*len(stores)) {
		s := &swapper{w, c.load.size, make([]uint64, pairs)}
		swappers, c.checks = append(swappers, s), append(c.checks, s.check)
		c.steps = append(c.steps, timed(func(ctx context.Context) error {
			pair := rand.IntN(pairs)
			return s.swap(ctx, pair, s.revisions[pair])
		}))
	}
	return together(len(swappers), func(i int) error {
		return repeat(pairs, func(pair int) error { return swappers[i].swap(ctx, pair, 0) })
	})
}
