package simulation

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"
)

// counter is a client that increments the value of its own key by compare-and-set. If
// it gets no response, it repeats the same request of its session, on any server. No
// other client writes this key. If a comparison fails, a request has therefore taken
// effect twice, or a repeated request was not recognized.
type counter struct {
	w   *world
	rng *rand.Rand
	key string

	request  kv.RequestID
	value    int
	revision uint64
}

func (w *world) newCounter(id int) *counter {
	return &counter{w: w, rng: w.source(), key: "count/" + strconv.Itoa(id)}
}

// run increments the value until clientsStop is closed. The last acknowledged value
// must exist at the end.
func (c *counter) run() {
	defer func() {
		if c.revision > 0 {
			c.w.checker.acknowledge(c.key, strconv.Itoa(c.value), c.revision)
		}
	}()
	if !c.retryUntilAnswered("open a session", func(ctx context.Context, p *process) error {
		session, err := p.store.OpenSession(ctx)
		c.request.Session = session
		return err
	}) {
		return
	}
	for {
		select {
		case <-c.w.clientsStop:
			return
		case <-time.After(time.Duration(c.rng.Int64N(int64(c.w.plan.thinkTime)))):
		}
		if !c.w.load.quiet.Load() && !c.increment() {
			return
		}
	}
}

func (c *counter) increment() bool {
	c.request.Serial++
	next, sent := strconv.Itoa(c.value+1), 0
	var result kv.Result
	answered := c.retryUntilAnswered("count to "+next, func(ctx context.Context, p *process) (err error) {
		if sent++; sent > 1 {
			c.w.seen.repeated.Add(1)
			if c.w.bugs.Renumbers {
				c.request.Serial++
			}
		}
		write := kv.Write{Request: c.request, Key: []byte(c.key), Value: []byte(next), Expected: new(c.revision)}
		result, err = p.store.Write(ctx, write)
		return err
	})
	if answered {
		c.value, c.revision = c.value+1, result.Revision
	}
	return answered
}

// retryUntilAnswered sends a request to one server after another until it gets a
// response. It stops testTimeout after the end of all faults, and returns false. That
// is not a violation here: other checks report a cluster that does not respond.
func (c *counter) retryUntilAnswered(what string, ask func(context.Context, *process) error) bool {
	for end := time.Now().Add(c.w.plan.duration + testTimeout); !c.w.failed.Load(); {
		p := c.w.anyProcess(c.rng)
		if p == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(1+c.rng.Int64N(int64(requestTimeout))))
		err := ask(ctx, p)
		cancel()
		switch {
		case p.stopped.Load(): // the client never receives this response
		case err == nil:
			return true
		case time.Now().After(end):
			return false
		case temporary(p, err):
		default:
			c.w.violation("%s could not %s with request %s: n%d returned: %v", c.key, what, c.request, p.id, err)
			return false
		}
	}
	return false
}

// temporary reports whether the same request may succeed a moment later.
func temporary(p *process, err error) bool {
	for _, known := range []error{node.ErrOutcomeUnknown, node.ErrNoQuorum, raft.ErrNoLeader, raft.ErrBusy, node.ErrStopped, context.DeadlineExceeded} {
		if errors.Is(err, known) {
			return true
		}
	}
	return errors.Is(err, kv.ErrFailed) && p.diskFailure.Load() != nil
}

// copies returns the number of repeated requests of counters in the log.
func (c *checker) copies() (n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	requests := map[string]bool{}
	for _, e := range c.entries {
		if !bytes.Contains(e.Data, []byte("count/")) {
			continue
		}
		if requests[string(e.Data)] {
			n++
		}
		requests[string(e.Data)] = true
	}
	return n
}
