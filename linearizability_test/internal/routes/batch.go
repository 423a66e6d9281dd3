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
	var batch wire.BatchRequest
	for _, c := range calls {
		plain := c.operation()
		op := wire.BatchOperation{Op: plain.Op, KeyValue: plain.KeyValue, IdempotencyKey: c.idempotencyKey}
		if c.compares() {
			op.IfRevision = &c.Expected
		}
		batch.Operations = append(batch.Operations, op)
	}
	response, err := Call[wire.BatchResponse](ctx, calls[0].node, Request{Method: http.MethodPost, Path: "/api/batch", Body: batch})
	if err == nil && len(response.Results) != len(calls) {
		err = fmt.Errorf("%w: %d results for %d operations", ErrImpossible, len(response.Results), len(calls))
	}
	if err != nil {
		return slices.Repeat([]batchResult{{err: err}}, len(calls))
	}
	results := make([]batchResult, len(calls))
	for i, r := range response.Results {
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
