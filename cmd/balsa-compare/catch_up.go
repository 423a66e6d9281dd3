package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"time"
)

// lastKey is written after all others, so a node that has it has caught up.
const lastKey = "last"

func prepareCatchUp(ctx context.Context, o options, c *contestant) error {
	return prepareNewNodes(ctx, c, contents{keys: o.shrunk(1_000_000), size: c.load.size})
}

// prepareNewNodes fills the store with state. Each measurement then adds a new node, which has to catch up.
func prepareNewNodes(ctx context.Context, c *contestant, state contents) error {
	db, err := c.openDatabase()
	if err != nil {
		return err
	}
	id := nodes
	c.once = func(ctx context.Context) (result, error) {
		id++
		r, err := c.catchUp(ctx, db, state, c.node(id))
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, c.logs())
		}
		return r, err
	}
	if err := state.fill(ctx, db); err != nil {
		return err
	}
	return db.put(ctx, lastKey, lastKey)
}

// catchUp adds a learner with an empty disk, measures the time until it serves all keys, and
// removes it again.
func (c *contestant) catchUp(ctx context.Context, db database, state contents, n node) (r result, err error) {
	own, err := c.reserveEndpoints(n.ID)
	if err != nil {
		return r, err
	}
	n.Joins = &own
	began := time.Now()
	member, err := db.admit(ctx, n)
	for errors.Is(err, errTooEarly) {
		sleep(ctx, 500*time.Millisecond)
		began = time.Now()
		member, err = db.admit(ctx, n)
	}
	if err == nil {
		err = c.startNode(ctx, n)
	}
	if err != nil {
		return r, err
	}
	defer func() {
		c.processes[nodes].Process.Kill()
		c.processes[nodes].Wait()
		c.processes = c.processes[:nodes]
		os.RemoveAll(n.Directory)
	}()
	stopWrites := keepWriting(ctx, db) // without writes, a node of etcd may never get ready after a snapshot
	learner, err := c.awaitLastKey(ctx, own.API)
	r.median = time.Since(began)
	if err == nil {
		defer learner.close()
	}
	_, errWrites := stopWrites()
	if err := cmp.Or(err, errWrites); err != nil {
		return r, err
	}
	if r.memory, err = c.peakMemory(); err != nil {
		return r, err
	}
	if err := state.checkSample(ctx, learner); err != nil {
		return r, err
	}
	return r, db.remove(ctx, member)
}

// awaitLastKey returns a client of a new node when that has caught up.
func (c *contestant) awaitLastKey(ctx context.Context, address string) (database, error) {
	// Both clients pause between their attempts, so each attempt here is short. etcd's would also
	// pause for a second if the port were closed.
	const interval, attemptTime = 10 * time.Millisecond, 50 * time.Millisecond
	for ; ctx.Err() == nil; sleep(ctx, interval) {
		if conn, err := net.Dial("tcp", address); err == nil {
			conn.Close()
			break
		}
	}
	db, err := c.connect([]string{address})
	if err != nil {
		return nil, err
	}
	for ; ctx.Err() == nil; sleep(ctx, interval) {
		attempt, cancel := context.WithTimeout(ctx, attemptTime)
		value, _ := db.getLocal(attempt, lastKey)
		cancel()
		if value == lastKey {
			return db, nil
		}
	}
	db.close()
	return nil, fmt.Errorf("the new node has not caught up: %w", context.Cause(ctx))
}

// checkSample reads random keys from the state of one node.
func (c contents) checkSample(ctx context.Context, db database) error {
	return repeat(500, func(int) error {
		key := rand.IntN(c.keys)
		value, err := db.getLocal(ctx, keyName(key))
		if err == nil && value != c.value(key) {
			err = fmt.Errorf("key %s has the value %.20q on the new node, want %.20q", keyName(key), value, c.value(key))
		}
		return err
	})
}
