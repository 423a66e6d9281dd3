package simulation

import (
	"sync/atomic"
	"time"
)

// load controls how fast the clients work. A request costs real time, and waiting costs none. So the clients
// are slow, except in bursts around a fault.
type load struct {
	quiet atomic.Bool // the clients send nothing
	// burst is the number of requests that follow without a pause.
	burst atomic.Int64
	wake  chan struct{} // ends the pause of one client
}

// timeStep is the resolution of the times at which requests and data arrive. Events at different virtual times
// never run concurrently, so with finer times there would be no batches and no races.
const timeStep = 100 * time.Microsecond

func nextStep(t time.Time) time.Time { return t.Truncate(timeStep).Add(timeStep) }

// think waits until the client's next request is due. It returns false if the clients must stop.
func (c *client) think() bool {
	l := &c.w.load
	for {
		due := time.Now()
		if l.burst.Add(-1) < 0 {
			due = due.Add(time.Duration(c.rng.Int64N(int64(c.w.plan.thinkTime))))
		}
		select {
		case <-c.w.clientsStop:
			return false
		case <-l.wake:
		case <-time.After(time.Until(nextStep(due))):
		}
		if !l.quiet.Load() {
			return true
		}
	}
}

// startBurst makes the clients send that many requests as fast as they can.
func (w *world) startBurst(requests int64) {
	w.load.burst.Store(requests)
	for range w.plan.clients {
		select {
		case w.load.wake <- struct{}{}:
		default:
		}
	}
}

// burst is like startBurst, but waits until the last request was sent.
func (w *world) burst(requests int64) {
	w.startBurst(requests)
	w.await("the clients to send their requests", func() bool { return w.load.burst.Load() <= 0 })
}
