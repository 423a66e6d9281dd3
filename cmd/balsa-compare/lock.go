package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// prepareLock gives each waiter a client and a session of its own, as if it were a process.
func prepareLock(ctx context.Context, o options, c *contestant) error {
	r := new(resource)
	c.checks = append(c.checks, func(context.Context) error {
		r.last.holder = nil // the pause until the next round is no handover
		return nil
	})
	for range o.shrunk(c.load.clients) {
		db, err := c.openDatabase()
		if err != nil {
			return err
		}
		m, err := db.newMutex(ctx, "lock")
		if err != nil {
			return err
		}
		c.cleanUps = append(c.cleanUps, m.close)
		c.steps = append(c.steps, func(ctx context.Context) (time.Duration, error) { return r.use(ctx, m) })
	}
	return nil
}

// resource is what a lock protects.
type resource struct {
	used sync.Mutex
	last use
}

type use struct {
	holder mutex
	token  uint64
	ended  time.Time
}

// use takes the lock and releases it at once. It returns the time since the last holder began to
// release it. That counts only if it was another client.
func (r *resource) use(ctx context.Context, m mutex) (time.Duration, error) {
	token, err := m.lock(ctx)
	if err != nil {
		return 0, fmt.Errorf("lock: %w", err)
	}
	if !r.used.TryLock() {
		return 0, errors.New("two clients hold the lock")
	}
	last := r.last
	handover := time.Since(last.ended)
	runtime.Gosched() // a second holder could run now
	r.last = use{m, token, time.Now()}
	r.used.Unlock()
	if token <= last.token {
		return 0, fmt.Errorf("the lock has the token %d after %d", token, last.token)
	}
	if err := m.unlock(ctx); err != nil {
		return 0, fmt.Errorf("unlock: %w", err)
	}
	if last.holder == m || last.holder == nil {
		return 0, nil
	}
	return handover, nil
}
