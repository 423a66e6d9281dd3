package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"balsa/api/wire"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

const (
	// sharedPrefix is the beginning of the keys that only transactions write.
	sharedPrefix = "shared/"
	sharedKeys   = 4
)

// sharedKey is a key as a client has listed it. Its revision is 0 if it does not exist.
type sharedKey struct {
	name, value string
	revision    uint64
}

// transact lists the shared keys or, the next time, replaces some of them if others have not
// changed since. Both are recorded as transactions, for Porcupine: the second one has read what
// it compares.
func (c *client) transact(ctx context.Context, p *process) {
	listed := c.listed
	if listed == nil {
		c.listed = c.listShared(ctx, p)
		return
	}
	c.listed = nil
	var t wire.Txn
	var steps, results []any
	for _, i := range c.rng.Perm(sharedKeys)[:1+c.rng.IntN(sharedKeys)] {
		k := listed[i]
		if !c.w.bugs.ComparesNothing {
			t.If = append(t.If, wire.Condition{Key: k.name, Revision: &k.revision})
		}
		steps, results = append(steps, []any{"read", k.name}), append(results, k.result())
	}
	for _, i := range c.rng.Perm(sharedKeys)[:1+c.rng.IntN(sharedKeys)] {
		value := c.value()
		t.Then = append(t.Then, wire.TxnOperation{Op: wire.OpPut, Key: listed[i].name, Value: &value})
		steps, results = append(steps, []any{"write", listed[i].name, value}), append(results, nil)
	}
	send := p.endpoint().Txn
	if c.rng.IntN(2) == 0 {
		send = p.endpoint().TxnInBatch
	}
	c.record(p, steps, func() (history.Output, error) {
		result, err := send(ctx, t, c.nextRequest())
		if routes.IsProblem(err, wire.PreconditionFailed) {
			c.w.seen.conflicts.Add(1)
			c.checkConflict(p, t.If, err)
			return history.Output{Outcome: history.Failed}, nil
		}
		if err == nil {
			for _, op := range t.Then {
				c.w.api.Acknowledged(op.Key, *op.Value, result.Revision)
			}
		}
		return history.Output{Outcome: history.OK, Values: history.ListOf(results...)}, err
	})
}

// checkConflict checks that a failed transaction names a compared key that has changed. The history only records that
// it had no effect. Nobody deletes the shared keys, so their revisions only grow.
func (c *client) checkConflict(p *process, compared []wire.Condition, err error) {
	conflict, _ := errors.AsType[*wire.Problem](err)
	if !slices.ContainsFunc(compared, func(k wire.Condition) bool {
		return k.Key == conflict.Key && conflict.Revision != nil && *conflict.Revision > *k.Revision
	}) {
		c.w.violation("a transaction at n%d names no compared key that has changed: %v", p.id, err)
	}
}

// listShared returns the shared keys at one revision, or nil if no server can list them.
func (c *client) listShared(ctx context.Context, p *process) []sharedKey {
	var listed []sharedKey
	var steps []any
	for i := range sharedKeys {
		listed = append(listed, sharedKey{name: sharedPrefix + strconv.Itoa(i)})
		steps = append(steps, []any{"read", listed[i].name})
	}
	if !c.record(p, steps, func() (history.Output, error) {
		page, err := routes.Call[wire.Page](ctx, p.endpoint(), routes.Request{Path: "/api/kv?prefix=" + sharedPrefix})
		if err != nil {
			return history.Output{}, err
		}
		for _, item := range page.Items {
			_, value := item.Bytes()
			i := slices.IndexFunc(listed, func(k sharedKey) bool { return k.name == item.Key })
			if i < 0 {
				return history.Output{}, fmt.Errorf("%w: no client has written the key %q", routes.ErrImpossible, item.Key)
			}
			listed[i].value, listed[i].revision = string(value), item.Revision
		}
		var results []any
		for _, k := range listed {
			results = append(results, k.result())
		}
		return history.Output{Outcome: history.OK, Values: history.ListOf(results...)}, nil
	}) {
		return nil
	}
	return listed
}

// result is the result of a step that reads the key.
func (k sharedKey) result() any {
	if k.revision == 0 {
		return nil
	}
	return k.value
}

// record records a transaction. It returns false if the client received no response.
func (c *client) record(p *process, steps []any, ask func() (history.Output, error)) bool {
	in := history.Input{Kind: history.Transaction, Steps: history.ListOf(steps...)}
	pending := c.w.transactions.Begin(c.id, uint64(p.id), in)
	out, err := ask()
	if err != nil {
		c.w.checkError(p.endpoint(), err)
		out = history.Output{Outcome: routes.Outcome(err)}
	} else {
		c.w.seen.transactions.Add(1)
	}
	pending.End(out)
	return err == nil
}
