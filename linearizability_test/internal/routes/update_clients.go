package routes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"balsa/api/wire"
	"balsa/kv/history"
)

// updatesPerKey is small, because each update with an unknown outcome can double the time for the check, and can hide
// a lost update.
const updatesPerKey = 12

// updater sends one entry of [Updates]. It has separate keys and a separate history, because the entry's steps determine
// which values are valid and which model applies.
type updater struct {
	Update
	clients  *Clients
	prefix   string
	recorder *history.Recorder
	calls    atomic.Int64
}

// Update sends a random entry of [Updates], which must not be empty, and then reads a key. The idempotency key may be empty.
func (cs *Clients) Update(ctx context.Context, n Node, rng *rand.Rand, idempotencyKey string) {
	u := cs.updaters[rng.IntN(len(cs.updaters))]
	c := u.nextCall(n)
	if u.TakesSessions {
		c.idempotencyKey = idempotencyKey
	}
	_ = u.update(ctx, c)  // the history has the outcome
	if rng.IntN(4) == 0 { // a fault may have undone earlier updates
		c.Key = u.key(rng.Int64N(u.calls.Load()))
	}
	_, _ = u.read(ctx, c)
}

// PutBetweenUpdates changes a key that [Clients.Update] is using, with a read and a compare-and-set. An update must be atomic
// with respect to ordinary writes, too.
func (cs *Clients) PutBetweenUpdates(ctx context.Context, n Node, rng *rand.Rand) {
	u := cs.updaters[rng.IntN(len(cs.updaters))]
	_ = u.put(ctx, u.nextCall(n)) // the history has the outcome
}

// UpdateHistories returns a history for each entry of [Updates].
func (cs *Clients) UpdateHistories() (all []history.History) {
	for _, u := range cs.updaters {
		all = append(all, u.history())
	}
	return all
}

func (u *updater) history() history.History {
	h := u.recorder.History()
	h.Model, h.Initial = u.change().model()
	return h
}

func (u *updater) key(call int64) history.Text {
	return history.Text(fmt.Sprint(u.prefix, call/updatesPerKey))
}

func (u *updater) nextCall(n Node) call {
	i := u.calls.Add(1)
	return call{Key: u.key(i), Value: history.Text(fmt.Sprint("v", i, endOfValue)), node: n}
}

func (u *updater) update(ctx context.Context, c call) error {
	err := u.record(c, u.Name, u.Steps, func() (string, error) {
		result, err := u.send(ctx, c)
		if c.idempotencyKey != "" {
			// A retry that fails tells nothing about the first attempt, unless it may have taken effect itself.
			again, errAgain := u.send(ctx, c)
			mayHaveWritten := Outcome(err) == history.Failed && Outcome(errAgain) == history.Unknown
			if errAgain == nil || findsNoKey(errAgain) || mayHaveWritten {
				return again, errAgain
			}
		}
		return result, err
	})
	if err == nil {
		u.clients.countAnswer(u.Name)
	}
	return err
}

func (u *updater) read(ctx context.Context, c call) (out history.Output, err error) {
	err = u.record(c, "GET /api/kv/{key}", []Step{Read}, func() (string, error) {
		if out, err = readBytes(ctx, c); IsProblem(err, wire.KeyNotFound) {
			return "", nil
		}
		return string(out.Value), err
	})
	return out, err
}

func (u *updater) put(ctx context.Context, c call) error {
	old, err := u.read(ctx, c)
	if err != nil {
		return err
	}
	value, step := u.change().asPut(string(old.Value), string(c.Value))
	put := call{Kind: history.CompareAndSet, Key: c.Key, Value: history.Text(value), Expected: old.Revision, node: c.node}
	return u.record(c, "PUT /api/kv/{key}", []Step{Read, step}, func() (string, error) {
		_, err := writeBytes(ctx, put)
		return string(old.Value), err
	})
}

// record records a request as a transaction. send returns the result of the Read, if the steps have one.
func (u *updater) record(c call, route string, steps []Step, send func() (string, error)) error {
	client := u.clients.takeIdle()
	defer u.clients.release(client)
	pending := u.recorder.Begin(client, 0, c.transaction(steps))
	pending.AnsweredBy(fmt.Sprintf("n%d (%s)", c.node.ID, route))
	value, err := send()
	if findsNoKey(err) { // nothing was written, but the response is wrong if the key exists
		nothing, _ := u.change().parse("")
		pending.Amend(c.transaction([]Step{Read}))
		pending.End(history.Output{
			Outcome: history.OK,
			Values:  history.ListOf(nothing),
		})
		return err
	}
	results := make([]any, len(steps))
	if i := slices.Index(steps, Read); i >= 0 && err == nil {
		results[i], err = u.change().parse(value)
	}
	out := history.Output{Outcome: Outcome(err)}
	if err == nil {
		out.Values = history.ListOf(results...)
	} else if errors.Is(err, ErrImpossible) { // other errors are allowed, because a new route may have its own
		u.clients.onError(c.node, fmt.Errorf("key %q (%s): %w", c.Key, route, err))
	}
	pending.End(out)
	return err
}

func (c call) transaction(steps []Step) history.Input {
	var recorded []any
	for _, s := range steps {
		recorded = append(recorded, s.recorded(c))
	}
	return history.Input{
		Kind:  history.Transaction,
		Steps: history.ListOf(recorded...),
	}
}
