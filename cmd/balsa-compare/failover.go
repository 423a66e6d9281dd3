package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

func prepareSilentLeader(_ context.Context, o options, c *contestant) error {
	db, err := c.openDatabase()
	c.once = func(ctx context.Context) (result, error) {
		stopWrites := keepWriting(ctx, db)
		settle(ctx, o)
		if _, err := stopWrites(); err != nil {
			return result{}, err
		}
		return c.failover(ctx, func() { c.regions.hosts[c.leader+1].Silence() })
	}
	return err
}

func prepareKilledLeader(_ context.Context, o options, c *contestant) error {
	c.once = func(ctx context.Context) (result, error) {
		settle(ctx, o)
		return c.failover(ctx, func() { c.processes[c.leader].Process.Kill() })
	}
	return nil
}

// settle lets new nodes finish connecting to each other, and returns at a random point between two heartbeats.
func settle(ctx context.Context, o options) {
	heartbeat, election := timeouts(o.roundTrip)
	sleep(ctx, 2*election+rand.N(heartbeat))
}

// failover measures the time from the leader's failure until both other nodes have acknowledged a write.
func (cl *cluster) failover(ctx context.Context, failLeader func()) (r result, err error) {
	r.memory, err = cl.peakMemory()
	if err := cmp.Or(err, cl.findLeader(ctx)); err != nil {
		return r, err
	}
	failLeader()
	began := time.Now()
	pauses := make([]time.Duration, nodes-1)
	err = together(len(pauses), func(i int) error {
		acknowledged, err := cl.awaitWrite(ctx, cl.API[(cl.leader+1+i)%nodes])
		pauses[i] = acknowledged.Sub(began)
		return err
	})
	r.median = slices.Max(pauses)
	return r, err
}

// awaitWrite starts a write every 20 ms, until one succeeds. A client that waited for each response would
// measure a timeout instead, because etcd does not retry a write that it has forwarded to the old leader.
func (cl *cluster) awaitWrite(ctx context.Context, address string) (acknowledged time.Time, err error) {
	path := "/api/write"
	if cl.system == etcd {
		path = "/v3/kv/put"
	}
	const body = `{"key": "next", "value": "term"}` // also valid as base64, which etcd expects
	waiting, succeeded := context.WithCancel(ctx)
	defer succeeded()
	var writes sync.WaitGroup
	for ; waiting.Err() == nil; sleep(waiting, 20*time.Millisecond) {
		writes.Go(func() {
			if cl.call(waiting, http.MethodPost, address+path, body, new(any)) == nil {
				succeeded()
			}
		})
	}
	acknowledged = time.Now()
	writes.Wait()
	if ctx.Err() != nil {
		err = fmt.Errorf("no write has succeeded after the leader's failure: %w\n%s", context.Cause(ctx), cl.logs())
	}
	return acknowledged, err
}
