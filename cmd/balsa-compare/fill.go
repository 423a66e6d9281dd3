package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// fillKeys is the number of keys in the end. They are random, so an LSM tree must merge each new
// table with all older ones: this is the load in which it writes the most.
const fillKeys = 2_500_000

func prepareFill(_ context.Context, o options, c *contestant) error {
	writer, err := c.openDatabase()
	if err != nil {
		return err
	}
	other, err := c.openDatabase()
	c.once = func(ctx context.Context) (result, error) { return c.fill(ctx, writer, other, o.shrunk(fillKeys)) }
	return err
}

// fill fills an empty store. The latencies are those of another client, and the bytes written those
// of the last fifth of the keys.
func (c *contestant) fill(ctx context.Context, writer, other database, keys int) (r result, err error) {
	before, errBefore := c.cpu()
	began, last := time.Now(), max(keys/5, 1)
	stopWrites := keepWriting(ctx, other)
	errFirst := writeRandomKeys(ctx, writer, keys-last, c.load.size)
	writtenBefore, errWrittenBefore := c.bytesWritten()
	errLast := writeRandomKeys(ctx, writer, last, c.load.size)
	written, errWritten := c.bytesWritten()
	duration := time.Since(began)
	latencies, errOther := stopWrites()
	after, errAfter := c.cpu()
	if err := cmp.Or(errBefore, errFirst, errWrittenBefore, errLast, errWritten, errOther, errAfter); err != nil {
		return r, fmt.Errorf("%w\n%s", err, c.logs())
	}
	r = newResult(keys, latencies, duration, before, after, c.leader)
	r.slowest, r.written = slices.Max(latencies), (written-writtenBefore)/nodes/last
	r.memory, err = c.peakMemory()
	return r, err
}

// writeRandomKeys writes n new keys in transactions, and reads one of each hundredth transaction.
func writeRandomKeys(ctx context.Context, db database, n, size int) error {
	const writers, txnKeys = 4, 100
	var begun atomic.Int64
	return together(writers, func(int) error {
		for {
			first := int(begun.Add(txnKeys)) - txnKeys
			if first >= n {
				return nil
			}
			w := worker{store: db}
			for range min(txnKeys, n-first) {
				w.keys = append(w.keys, fmt.Sprintf("k/%016x%08x", rand.Uint64(), rand.Uint32()))
				w.values = append(w.values, randomValue(size))
			}
			if _, err := db.txn(ctx, w.keys, w.values, nil); err != nil {
				return fmt.Errorf("transaction: %w", err)
			}
			if first%(100*txnKeys) == 0 {
				if err := w.read(ctx, 0); err != nil {
					return err
				}
			}
		}
	})
}
