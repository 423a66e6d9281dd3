package routes

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"balsa/api/wire"
	"balsa/kv/history"
)

const batchRoute = "POST /api/batch"

// Batch sends several operations in one request, and records them as concurrent. None may be a stale read.
// Every second one is a transaction, if it can be.
func (cs *Clients) Batch(ctx context.Context, n Node, inputs []history.Input) {
	var operations []*Operation
	var calls []call
	for _, in := range inputs {
		op := cs.Begin(Route{Name: batchRoute}, in, "")
		operations, calls = append(operations, op), append(calls, op.callAt(n))
	}
	for i, result := range sendBatch(ctx, calls) {
		operations[i].received(calls[i], result.out, result.err)
		operations[i].End()
	}
}

func batchOfOne(ctx context.Context, c call) (history.Output, error) {
	result := sendBatch(ctx, []call{c})[0]
	return result.out, result.err
}

type batchResult struct {
	out history.Output
	err error
}

func sendBatch(ctx context.Context, calls []call) []batchResult {
	var operations []wire.BatchOperation
	for i, c := range calls {
		plain := c.operation()
		op := wire.BatchOperation{Op: plain.Op, KeyValue: plain.KeyValue, IdempotencyKey: c.idempotencyKey}
		if i%2 == 1 && slices.Contains(txnWrites, c.Kind) {
			op = wire.BatchOperation{Op: wire.OpTxn, Txn: new(c.asTxn()), IdempotencyKey: c.idempotencyKey}
		} else if c.compares() {
			op.IfRevision = &c.Expected
		}
		operations = append(operations, op)
	}
	response, err := calls[0].node.batch(ctx, operations...)
	if err != nil {
		return slices.Repeat([]batchResult{{err: err}}, len(calls))
	}
	results := make([]batchResult, len(calls))
	for i, r := range response {
		switch {
		case r.Problem != nil:
			results[i].err = r.Problem
		case calls[i].writes():
			results[i].out = calls[i].written(r.Revision)
		case r.Value != nil:
			results[i].out = found(*r.Value, r.Revision)
		default:
			results[i].out = found(string(r.ValueBase64), r.Revision)
		}
	}
	return results
}

// batch returns one result for each operation.
func (n Node) batch(ctx context.Context, operations ...wire.BatchOperation) ([]wire.BatchResult, error) {
	request := Request{Method: http.MethodPost, Path: "/api/batch", Body: wire.BatchRequest{Operations: operations}}
	response, err := Call[wire.BatchResponse](ctx, n, request)
	if err == nil && len(response.Results) != len(operations) {
		err = fmt.Errorf("%w: %d results for %d operations", ErrImpossible, len(response.Results), len(operations))
	}
	return response.Results, err
}

// TxnInBatch is like [Node.Txn], but sends the transaction as an operation of a batch.
func (n Node) TxnInBatch(ctx context.Context, txn wire.Txn, idempotencyKey string) (none wire.TxnResult, _ error) {
	results, err := n.batch(ctx, wire.BatchOperation{Op: wire.OpTxn, Txn: &txn, IdempotencyKey: idempotencyKey})
	switch {
	case err != nil:
		return none, err
	case results[0].Problem != nil:
		return none, results[0].Problem
	case results[0].Succeeded == nil:
		return none, fmt.Errorf("%w: the result of a transaction lacks \"succeeded\"", ErrImpossible)
	}
	return wire.TxnResult{Succeeded: *results[0].Succeeded, Revision: results[0].Revision}, nil
}

// inBatch makes a route send its transaction in a batch.
func inBatch(send sender) sender {
	return func(ctx context.Context, c call) (history.Output, error) {
		c.inBatch = true
		return send(ctx, c)
	}
}
