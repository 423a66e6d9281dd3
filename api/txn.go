package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft"

	"github.com/danielgtaylor/huma/v2"
)

type txnInput struct {
	IdempotencyKey string `header:"Idempotency-Key" doc:"Makes retries safe. The numbers of the session and of the request: 12-3 is request 3 of session 12. See POST /api/sessions."`
	RawBody        []byte `contentType:"application/json"`
}

type txnOutput struct {
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   wire.TxnResult
}

// registerTxn adds the endpoint for transactions.
func (h *handler) registerTxn(api huma.API) {
	txn := huma.Operation{
		OperationID: "txn",
		Metadata:    needs(access.Write),
		Method:      http.MethodPost,
		Path:        "/api/txn",
		Tags:        []string{tagTxn},
		Summary:     "Compare and write several keys at once",
		Description: "If all comparisons in `if` hold, the writes in `then` happen, otherwise those in `else`: all of them or none. " +
			"No other write happens in between, and no reader sees only some of them. All keys that are set get the same revision.\n\n" +
			fmt.Sprintf("A transaction has up to %d comparisons and writes. Its keys and values have up to %d MiB in total.", kv.MaxTxnSteps, kv.MaxTxnBytes>>20),
		RequestBody:      &huma.RequestBody{Description: "The transaction.", Required: true},
		SkipValidateBody: true, // decodeStrict checks more than a schema can
		MaxBodyBytes:     wire.MaxTxnBody + 1,
		Responses: problemResponses(api, append([]string{wire.MalformedRequest, wire.CrossOrigin, wire.RequestTimeout, wire.PreconditionFailed,
			wire.TooLarge, wire.UnsupportedMediaType, wire.InvalidRequest, wire.Busy, wire.UnsupportedCommand, wire.NoLeader, wire.NotAMember,
			wire.Stopping, wire.OutcomeUnknown}, sessionProblems...)...),
	}
	direct[txnInput, txnOutput](api, txn, h.txn)
	txn.RequestBody.Content["application/json"].Schema = schemaOf[wire.Txn](api)
}

func (h *handler) txn(ctx context.Context, w http.ResponseWriter, r *request) error {
	if contentType := r.Header.Get("Content-Type"); !acceptsAsJSON(contentType) {
		return newProblem(wire.UnsupportedMediaType, "the body must be JSON, not "+quoteShort(contentType))
	}
	if len(r.body) > longestLockBody && !r.store.Accepts(operationSize*min(bytes.Count(r.body, []byte("{")), kv.MaxTxnSteps)) {
		return raft.ErrBusy // before the work of decoding it
	}
	decoded := bodyInFlight{memory: &h.memory, w: w}
	defer decoded.end()
	if p := decoded.reserveOperations(r.body, kv.MaxTxnSteps); p != nil {
		return p
	}
	txn, err := decodeInTurn(ctx, h.decoders, r.body, decodeTxn)
	if err != nil {
		return err
	}
	request, err := requestIDOf(r)
	if err != nil {
		return err
	}
	result, err := r.store.Write(ctx, kv.Write{Request: request, Txn: txn})
	if err != nil {
		return h.txnFailed(err)
	}
	h.sendJSON(w, wire.TxnResult{Succeeded: result.Succeeded, Revision: result.Revision})
	return nil
}

// txnFailed is like failed, for a transaction. It names the key of a conflict, because the client
// cannot know which comparison has failed.
func (h *handler) txnFailed(err error) *problem {
	e, isConflict := errors.AsType[*kv.ConflictError](err)
	if !isConflict {
		return h.failed(err)
	}
	p := newProblem(wire.PreconditionFailed, conflictDetail("key "+quoteShort(string(e.Key)), e))
	key := wire.NewKeyValue(e.Key, nil)
	p.Key, p.KeyBase64, p.Revision = key.Key, key.KeyBase64, &e.Actual
	return p
}

const wantTxn = `; want {"if":[{"key":"...","revision":12}],"then":[{"op":"put","key":"...","value":"..."}]}`

// decodeTxn parses the body of POST /api/txn.
func decodeTxn(body []byte) (*kv.Txn, error) {
	var request wire.Txn
	switch err := decodeAtMost(kv.MaxTxnSteps, body, &request, wantTxn); {
	case errors.Is(err, errTooManyElements):
		return nil, newProblem(wire.TooLarge,
			fmt.Sprintf("the transaction has more than %d comparisons and operations", kv.MaxTxnSteps))
	case err != nil:
		return nil, err
	}
	return txnOf(&request)
}

// txnOf validates a transaction, and converts it.
func txnOf(request *wire.Txn) (*kv.Txn, error) {
	if request.Steps() == 0 {
		return nil, newProblem(wire.InvalidRequest, "the transaction is empty"+wantTxn)
	}
	txn := new(kv.Txn)
	for i, c := range request.If {
		key, _ := wire.KeyValue{Key: c.Key, KeyBase64: c.KeyBase64}.Bytes()
		switch {
		case c.Key != "" && c.KeyBase64 != nil:
			return txn, newProblem(wire.InvalidRequest, fmt.Sprintf("if/%d: the key must be text or Base64, not both", i))
		case c.Revision == nil:
			return txn, newProblem(wire.InvalidRequest, fmt.Sprintf(`if/%d: "revision" is missing (0 means that the key must not exist)`, i))
		}
		txn.If = append(txn.If, kv.Condition{Key: key, Revision: *c.Revision})
	}
	var err error
	if txn.Then, err = txnOps("then", request.Then); err != nil {
		return txn, err
	}
	txn.Else, err = txnOps("else", request.Else)
	return txn, err
}

// txnOps converts the writes of one branch of a transaction.
func txnOps(branch string, operations []wire.TxnOperation) ([]kv.Op, error) {
	ops := make([]kv.Op, len(operations))
	for i, operation := range operations {
		key, value := operation.Bytes()
		if p := checkTxnOperation(operation, value); p != nil {
			p.Detail = fmt.Sprintf("%s/%d: %s", branch, i, p.Detail)
			return nil, p
		}
		ops[i] = kv.Op{Key: key, Value: value, Delete: operation.Op == wire.OpDelete, Session: operation.Session}
	}
	return ops, nil
}

// checkTxnOperation is like [checkOperation], but accepts only writes.
func checkTxnOperation(operation wire.TxnOperation, value []byte) *problem {
	switch {
	case operation.Op == wire.OpGet:
		return newProblem(wire.InvalidRequest, "a transaction cannot read: read the keys first, and compare their revisions")
	case operation.Op != wire.OpPut && operation.Op != wire.OpDelete:
		return newProblem(wire.InvalidRequest, `"op" must be put or delete, not `+quoteShort(operation.Op))
	case operation.Op == wire.OpDelete && operation.Session != 0:
		return newProblem(wire.InvalidRequest, `only put has a "session"`)
	}
	return checkOperation(wire.BatchOperation{Op: operation.Op, KeyValue: operation.KeyValue}, value)
}
