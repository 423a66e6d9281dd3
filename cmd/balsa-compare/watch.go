package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

const watchedKey = "watched"

// prepareWatchers gives each watcher a client of its own, as if it were a process.
func prepareWatchers(ctx context.Context, o options, c *contestant) error {
	clients := make([]database, 1+o.shrunk(c.load.clients))
	for i := range clients {
		var err error
		if clients[i], err = c.openDatabase(); err != nil {
			return err
		}
	}
	a := &audience{writer: clients[0], size: c.load.size}
	c.steps, c.cleanUps = []step{timed(a.write)}, append(c.cleanUps, a.stop)
	return a.start(ctx, clients[1:])
}

// audience is a writer, and watchers that must each get every value once, in order.
type audience struct {
	writer   store
	size     int
	watchers int64
	// written is the number of writes so far, and missing that of the watchers that have not
	// got the last one. The last of them sends to complete.
	written, missing atomic.Int64
	complete         chan struct{}
	// watching ends with the first error of a watcher.
	watching context.Context
	fail     context.CancelCauseFunc
	running  sync.WaitGroup
}

// value returns the value of the nth write.
func (a *audience) value(n int64) string {
	start := int(n) % (len(text()) - a.size)
	return text()[start : start+a.size]
}

// start returns when all watches have begun.
func (a *audience) start(ctx context.Context, watchers []database) error {
	a.watchers, a.complete = int64(len(watchers)), make(chan struct{}, 1)
	a.watching, a.fail = context.WithCancelCause(ctx)
	for _, db := range watchers {
		began := make(chan struct{})
		a.running.Go(func() {
			var received int64
			a.fail(db.watch(a.watching, watchedKey, sync.OnceFunc(func() { close(began) }), func(value []byte) {
				if received++; received != a.written.Load() || string(value) != a.value(received) {
					a.fail(fmt.Errorf("change %d has the value %.20q, want %.20q", received, value, a.value(a.written.Load())))
				} else if a.missing.Add(-1) == 0 {
					a.complete <- struct{}{}
				}
			}))
		})
		if err := a.await(ctx, began); err != nil {
			return err
		}
	}
	return nil
}

// write returns when a write has been acknowledged, and all watchers have got it.
func (a *audience) write(ctx context.Context) error {
	a.missing.Store(a.watchers)
	if err := a.writer.put(ctx, watchedKey, a.value(a.written.Add(1))); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return a.await(ctx, a.complete)
}

func (a *audience) await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	case <-a.watching.Done():
	case <-ctx.Done():
		a.fail(context.Cause(ctx))
	}
	return fmt.Errorf("watch: %w", context.Cause(a.watching))
}

func (a *audience) stop() {
	a.fail(nil)
	a.running.Wait()
}
