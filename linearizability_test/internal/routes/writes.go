package routes

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv/history"
)

// impossibleRevision is higher than any that a test reaches.
const impossibleRevision uint64 = 1 << 40

func (c call) written(revision uint64) history.Output {
	return history.Output{Outcome: history.OK, Found: c.deletes(), Revision: revision}
}

func (c call) write(ctx context.Context, r Request) (history.Output, error) {
	r.IdempotencyKey = c.idempotencyKey
	result, err := Call[wire.Revision](ctx, c.node, r)
	return c.written(result.Revision), err
}

func writeText(ctx context.Context, c call) (history.Output, error) {
	return c.write(ctx, Request{Method: http.MethodPost, Path: "/api/write", Body: c.operation().KeyValue})
}

func writeBytes(ctx context.Context, c call) (history.Output, error) {
	return c.write(ctx, c.bytesRequest())
}

// writeIfAny sends conditions that allow several revisions. The result is that of writeBytes, but the node has to read
// the key first. In a list, the real revision is in the middle, in case the node reads only one end of the list.
func writeIfAny(ctx context.Context, c call) (history.Output, error) {
	r := c.bytesRequest()
	if r.IfMatch != "" {
		r.IfMatch = tag(impossibleRevision) + ", " + r.IfMatch + ", " + tag(impossibleRevision+1)
	} else if !c.compares() {
		r.IfMatch = "*"
	}
	if c.Kind == history.Put {
		r.IfNoneMatch = tag(impossibleRevision)
	}
	out, err := c.write(ctx, r)
	switch {
	case c.compares() || !findsNoKey(err):
		return out, err
	case c.deletes():
		return out, errNoKey
	}
	r.IfMatch = "" // a put must also create a missing key
	return c.write(ctx, r)
}

// errNoKey is the result of a deletion on a route that reports a missing key in another way.
var errNoKey error = wire.NewProblem(wire.KeyNotFound, "")

func (c call) bytesRequest() Request {
	r := Request{Method: http.MethodPut, Path: c.path() + c.expiry.query(), Body: expand(c.Value)}
	if c.deletes() {
		r.Method = http.MethodDelete
	}
	switch {
	case c.compares() && c.Expected == 0:
		r.IfNoneMatch = "*"
	case c.compares():
		r.IfMatch = tag(c.Expected)
	}
	return r
}

func writeInTxn(ctx context.Context, c call) (history.Output, error) { return c.txn(ctx, c.asTxn()) }

func (c call) asTxn() wire.Txn {
	txn := wire.Txn{Then: []wire.TxnOperation{c.operation()}}
	if c.compares() {
		txn.If = []wire.Condition{{Key: string(c.Key), Revision: &c.Expected}}
	}
	return txn
}

func writeInElse(ctx context.Context, c call) (history.Output, error) {
	if c.deletes() {
		return deleteInBothBranches(ctx, c)
	}
	return c.txn(ctx, wire.Txn{
		If:   []wire.Condition{{Key: string(c.Key), Revision: new(impossibleRevision)}},
		Else: []wire.TxnOperation{c.operation()},
	})
}

// deleteInBothBranches learns from the branch whether the key existed. A transaction reports that in no other way.
func deleteInBothBranches(ctx context.Context, c call) (history.Output, error) {
	result, err := c.sendTxn(ctx, wire.Txn{
		If:   []wire.Condition{{Key: string(c.Key), Revision: new(uint64(0))}},
		Then: []wire.TxnOperation{c.operation()},
		Else: []wire.TxnOperation{c.operation()},
	})
	if err == nil && result.Succeeded {
		err = errNoKey
	}
	return c.written(result.Revision), err
}

func (c call) sendTxn(ctx context.Context, txn wire.Txn) (wire.TxnResult, error) {
	if c.inBatch {
		return c.node.TxnInBatch(ctx, txn, c.idempotencyKey)
	}
	return c.node.Txn(ctx, txn, c.idempotencyKey)
}

// Txn sends a transaction in a request of its own.
func (n Node) Txn(ctx context.Context, txn wire.Txn, idempotencyKey string) (wire.TxnResult, error) {
	return Call[wire.TxnResult](ctx, n, Request{
		Method:         http.MethodPost,
		Path:           "/api/txn",
		Body:           txn,
		IdempotencyKey: idempotencyKey,
	})
}

func (c call) txn(ctx context.Context, txn wire.Txn) (history.Output, error) {
	result, err := c.sendTxn(ctx, txn)
	if err == nil && result.Succeeded != (txn.Else == nil) {
		err = fmt.Errorf("%w: the transaction reports the wrong branch, with \"succeeded\": %t", ErrImpossible, result.Succeeded)
	}
	return c.written(result.Revision), err
}

// operation returns the operation without its condition.
func (c call) operation() wire.TxnOperation {
	op := wire.TxnOperation{Op: wire.OpGet, Key: string(c.Key)}
	if c.deletes() {
		op.Op = wire.OpDelete
	} else if c.writes() {
		op.Op, op.Value = wire.OpPut, new(expand(c.Value))
		op.Session = c.expiry.Owner
	}
	return op
}

// PutWith writes a value with the Go client, which decides by itself whether it may send the write again.
func (cs *Clients) PutWith(ctx context.Context, c *client.Client, key, value history.Text, inTxn bool) {
	put := cs.Begin(Route{}, history.Input{Kind: history.Put, Key: key, Value: value}, "")
	defer put.End()
	write, method := c.Put, "Put"
	if inTxn {
		method = "Txn"
		write = func(ctx context.Context, key, value []byte) (uint64, error) {
			result, err := c.Txn(ctx, client.Txn{Then: []client.Op{client.PutOp(key, value)}})
			return result.Revision, err
		}
	}
	put.pending.AnsweredBy("the Go client (" + method + ")")
	switch revision, err := write(ctx, []byte(key), []byte(expand(value))); {
	case err == nil:
		put.out = history.Output{Outcome: history.OK, Revision: revision}
		cs.known.add(key, version{revision, true, value})
	case errors.Is(err, client.ErrOutcomeUnknown):
		put.out = history.Output{Outcome: history.Unknown}
	default:
		put.out = history.Output{Outcome: history.Failed}
	}
}
