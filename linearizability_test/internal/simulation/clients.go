package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"balsa/kv"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// requestTimeout is the deadline of a request, in virtual time. It is longer than an
// election.
const requestTimeout = 3 * time.Second

// client sends one request at a time.
type client struct {
	w   *world
	id  int
	rng *rand.Rand
	n   int // numbers its values
	// listed are the shared keys for its next transaction, or nil.
	listed []sharedKey
	// request is the last request of its session, if it has one.
	request kv.RequestID
	// answered is that request, if it is an operation on one key and was answered.
	answered *routes.Operation
}

func (w *world) newClient(id int) *client { return &client{w: w, id: id, rng: w.source()} }

// run sends requests until clientsStop is closed.
func (c *client) run() {
	for c.think() {
		p := c.chooseProcess()
		if p == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		began := time.Now()
		c.act(ctx, p)
		cancel()
		if took := time.Since(began); took > requestTimeout+time.Second {
			c.w.fail("n%d took %v to answer a request with a timeout of %v", p.id, took, requestTimeout)
		}
	}
}

// chooseProcess lets half of the clients stay with one server. Otherwise, all would soon wait for a server that is
// cut off.
func (c *client) chooseProcess() *process {
	if all := c.w.all(); c.id%2 == 0 {
		return all[c.id/2%len(all)].process()
	}
	return c.w.anyProcess(c.rng)
}

func (c *client) act(ctx context.Context, p *process) {
	switch n := c.rng.IntN(20); {
	case len(routes.Updates) > 0 && c.rng.IntN(6) == 0:
		c.update(ctx, p)
	case n < 1:
		c.changeSession(ctx, p)
	case n < 2:
		c.repeat(ctx, p)
	case n < 4:
		c.writeOnce(ctx, p)
	case n < 6:
		c.writeLargeValue(ctx, p)
	case n < 9:
		c.transact(ctx, p)
	case n < 11:
		c.batch(ctx, p)
	default:
		c.one(ctx, p)
	}
}

// update uses a read-modify-write route. Only one client does so at a time, because the handler may hold a mutex while
// it waits, and virtual time would stop if a second request waited for that mutex. The others compete with ordinary writes.
func (c *client) update(ctx context.Context, p *process) {
	if c.w.updating.Swap(true) {
		c.w.api.PutBetweenUpdates(ctx, p.endpoint(), c.rng)
		return
	}
	defer c.w.updating.Store(false)
	c.w.api.Update(ctx, p.endpoint(), c.rng, c.nextRequest())
}

// value returns a unique value.
func (c *client) value() string {
	c.n++
	return fmt.Sprintf("%d/%d", c.id, c.n)
}

// writeOnce writes a key that is written only once. If the write is acknowledged, the
// key must exist at the end, whatever else happens.
func (c *client) writeOnce(ctx context.Context, p *process) {
	value := c.value()
	key := "once/" + value
	result, err := p.store.Write(ctx, kv.Write{Key: []byte(key), Value: []byte(value)})
	if err == nil && !p.stopped.Load() {
		c.w.checker.acknowledge(key, value, result.Revision)
		c.w.seen.answered.Add(1)
		c.w.happens(p, answersWrite)
	}
}

// writeLargeValue makes the state large, so that snapshots have several chunks.
func (c *client) writeLargeValue(ctx context.Context, p *process) {
	key := "much/" + strconv.Itoa(c.rng.IntN(12))
	value := strings.Repeat(c.value()+" ", c.rng.IntN(c.w.plan.largeValue/6))
	if c.rng.IntN(5) == 0 {
		_, _ = p.store.Write(ctx, kv.Write{Key: []byte(key), Delete: true})
		return
	}
	_, _ = p.store.Write(ctx, kv.Write{Key: []byte(key), Value: []byte(value)})
}

// randomOperation returns an operation on one of the few keys that all clients share.
func (c *client) randomOperation() history.Input {
	return c.w.api.RandomOperation(c.rng, c.w.api.RandomKey(c.rng, c.w.plan.keys))
}

func (c *client) batch(ctx context.Context, p *process) {
	var inputs []history.Input
	for range 2 + c.rng.IntN(3) {
		inputs = append(inputs, c.randomOperation())
	}
	c.w.api.Batch(ctx, p.endpoint(), inputs)
}

// one performs one operation through a random route.
func (c *client) one(ctx context.Context, p *process) {
	in := c.randomOperation()
	route, request := routes.RandomRoute(c.rng, in.Kind), ""
	if in.Kind != history.Get && !route.RefusesSessions {
		request = c.nextRequest()
	}
	op := c.w.api.Begin(route, in, request)
	answered := c.attempt(ctx, op, p)
	if next := c.chooseProcess(); !answered && request != "" && next != nil {
		answered = c.attempt(ctx, op, next)
	}
	op.End()
	if !answered {
		return
	}
	c.w.seen.answered.Add(1)
	if in.Kind != history.Get {
		c.w.happens(p, answersWrite)
	}
	if request != "" {
		c.answered = op
	}
	c.readBack(in.Key)
}

// attempt sends an operation. Sometimes, it gives up while the servers are still working on it.
func (c *client) attempt(ctx context.Context, op *routes.Operation, p *process) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.rng.IntN(6) == 0 {
		defer time.AfterFunc(c.w.upTo(8*c.w.plan.network.delay), cancel).Stop()
	}
	return op.Send(ctx, p.endpoint())
}

// readBack reads a key as soon as a response has arrived, because that is when a server is most likely to be
// behind. The client does not wait for the result.
func (c *client) readBack(key history.Text) {
	in := history.Input{Kind: history.Get, Key: key}
	switch c.rng.IntN(10) {
	case 0:
		in = c.w.api.StaleRead(key)
	case 1:
		in.Kind = history.StaleGet
	}
	if p, route := c.w.anyProcess(c.rng), routes.RandomRoute(c.rng, in.Kind); p != nil {
		c.w.clients.Go(func() { c.w.send(p, route, in) })
	}
}
