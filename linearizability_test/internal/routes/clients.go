package routes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"balsa/api/wire"
	"balsa/kv/history"
)

// Clients are any number of concurrent clients with one history. All methods are safe for concurrent use.
type Clients struct {
	recorder       *history.Recorder
	onError        func(Node, error)
	known          versions
	values, chosen atomic.Int64 // calls of NewValue and RandomKey
	updaters       []*updater

	mu      sync.Mutex
	busy    []bool         // by client number
	answers map[string]int // by route
}

// NewClients returns clients that record their operations. They call onError for each request that fails.
func NewClients(recorder *history.Recorder, onError func(Node, error)) *Clients {
	cs := &Clients{
		recorder: recorder, onError: onError,
		known:   versions{ofKey: map[history.Text][]version{}, sent: map[history.Text]map[version]bool{}, listed: map[listed]listing{}},
		answers: map[string]int{},
	}
	for i, u := range Updates {
		cs.updaters = append(cs.updaters, &updater{Update: u, clients: cs, prefix: fmt.Sprintf("u%d-", i), recorder: recorder.Sibling()})
	}
	return cs
}

// Do sends an operation once, and records it.
func (cs *Clients) Do(ctx context.Context, n Node, route Route, in history.Input) history.Output {
	op := cs.Begin(route, in, "")
	op.Send(ctx, n)
	return op.End()
}

// Operation is an operation in the history. With an idempotency key, it can be sent several times.
type Operation struct {
	clients        *Clients
	route          Route
	in             history.Input
	idempotencyKey string

	client  int
	pending history.Pending
	out     history.Output
}

// Begin records the call of an operation, for the first client that is idle.
func (cs *Clients) Begin(route Route, in history.Input, idempotencyKey string) *Operation {
	if c := (call{Input: in}); c.writes() {
		cs.known.addSent(in.Key, version{exists: !c.deletes(), value: in.Value})
	}
	client := cs.takeIdle()
	return &Operation{
		clients: cs, route: route, in: in, idempotencyKey: idempotencyKey,
		client: client, pending: cs.recorder.Begin(client, 0, in),
	}
}

// takeIdle returns the number of a client, which is busy until it is released.
func (cs *Clients) takeIdle() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	client := slices.Index(cs.busy, false)
	if client < 0 {
		client, cs.busy = len(cs.busy), append(cs.busy, false)
	}
	cs.busy[client] = true
	return client
}

func (cs *Clients) release(client int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.busy[client] = false
}

// Send makes one attempt, and reports whether the node has answered with a result.
func (op *Operation) Send(ctx context.Context, n Node) bool {
	c := op.callAt(n)
	out, err := op.route.send(ctx, c)
	return op.received(c, out, err)
}

func (op *Operation) callAt(n Node) call {
	return call{
		Input:          op.in,
		node:           n,
		idempotencyKey: op.idempotencyKey,
		expiry:         op.route.Expiry,
		known:          &op.clients.known,
	}
}

func (op *Operation) received(c call, out history.Output, err error) (answered bool) {
	cs := op.clients
	op.pending.AnsweredBy(fmt.Sprintf("n%d (%s)", c.node.ID, op.route.Name))
	if out, err = op.interpret(c, out, err); err != nil {
		cs.onError(c.node, err)
		if op.out.Outcome != history.Unknown { // otherwise, an earlier attempt may still take effect
			op.out = out
		}
		return false
	}
	op.out = out
	if c.writes() && out.Outcome == history.OK && out.Revision != 0 {
		cs.known.add(c.Key, version{out.Revision, !c.deletes(), c.Value})
	}
	cs.countAnswer(op.route.Name)
	return true
}

func (cs *Clients) countAnswer(route string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.answers[route]++
}

// interpret converts a response for the history. Its error names the operation.
func (op *Operation) interpret(c call, out history.Output, err error) (history.Output, error) {
	if out, err = c.result(out, err); err == nil {
		return out, nil
	}
	request := op.route.Name
	if op.idempotencyKey != "" {
		request += ", request " + op.idempotencyKey
	}
	return out, fmt.Errorf("%v (%s): %w", op.in, request, err)
}

// result converts an error for the history. A missing key and a failed comparison are results, if the operation
// can have them.
func (c call) result(out history.Output, err error) (history.Output, error) {
	problem, _ := errors.AsType[*wire.Problem](err)
	differs := IsProblem(err, wire.PreconditionFailed) && problem.Revision != nil
	unknown := history.Output{Outcome: history.Unknown}
	switch {
	case err == nil && c.writes() && out.Revision == 0:
		return unknown, fmt.Errorf("%w: a write has succeeded without a revision", ErrImpossible)
	case err == nil:
		return out, nil
	case IsProblem(err, wire.KeyNotFound) && c.writes() && !c.deletes():
		return unknown, fmt.Errorf("%w: a write of a value does not need the key: %v", ErrImpossible, err)
	case differs && c.writes() && !c.compares():
		return unknown, fmt.Errorf("%w: a write without a condition has ended in a conflict: %v", ErrImpossible, err)
	case IsProblem(err, wire.KeyNotFound):
		return notFound, nil
	case differs && c.writes():
		return history.Output{Outcome: history.Conflict, Revision: *problem.Revision}, nil
	case differs:
		return c.known.read(c.Key, *problem.Revision), nil
	case c.writes():
		return history.Output{Outcome: Outcome(err)}, err
	}
	return noInformation, err
}

// End records the result of the attempts, and returns it.
func (op *Operation) End() history.Output {
	op.pending.End(op.out)
	op.clients.release(op.client)
	return op.out
}

// Repeat sends a write with an idempotency key again, after it was answered. It returns an error if the node
// answers differently.
func (op *Operation) Repeat(ctx context.Context, n Node) error {
	c := op.callAt(n)
	out, err := op.route.send(ctx, c)
	if out, err = op.interpret(c, out, err); err != nil {
		op.clients.onError(n, err)
	} else if out != op.out {
		return fmt.Errorf("request %s, a %s of %q, was answered with %s at revision %d, but n%d answers its retry with %s at revision %d",
			op.idempotencyKey, c.Kind, c.Key, op.out.Outcome, op.out.Revision, n.ID, out.Outcome, out.Revision)
	}
	return nil
}

// Revision returns the highest revision of an acknowledged write.
func (cs *Clients) Revision() uint64 {
	cs.known.mu.Lock()
	defer cs.known.mu.Unlock()
	return cs.known.highest
}

// Keys returns the keys that a client has tried to write.
func (cs *Clients) Keys() []history.Text {
	cs.known.mu.Lock()
	defer cs.known.mu.Unlock()
	return slices.Sorted(maps.Keys(cs.known.sent))
}

// Acknowledged records a put from another history, such as a transaction's, so that watches are checked against it.
func (cs *Clients) Acknowledged(key, value string, revision uint64) {
	cs.known.add(history.Text(key), version{revision, true, history.Text(value)})
}

// Answers returns how many operations each route has answered. It omits those that have answered none.
func (cs *Clients) Answers() map[string]int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return maps.Clone(cs.answers)
}
