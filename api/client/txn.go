package client

import (
	"context"
	"net/http"
	"slices"

	"balsa/api/wire"
)

// Txn is a transaction: see [Client.Txn]. It has at most 1000 comparisons and operations, and
// its keys and values have at most 4 MiB in total.
type Txn struct {
	If         []Condition
	Then, Else []Op
}

// Condition is a comparison in a [Txn]. It holds if the key has the given revision, where 0
// means that the key does not exist.
type Condition struct {
	Key      []byte
	Revision uint64
}

// Op is a write in a [Txn]: see [PutOp] and [DeleteOp].
type Op struct {
	Key, Value []byte
	// Delete removes the key. Otherwise, it is set to Value.
	Delete bool
	// Session is the number of the session that the key belongs to from now on. With zero, a key stays with its
	// session. If the named one has ended, nothing is written, and the transaction fails with [ErrSessionEnded].
	Session uint64
}

// PutOp returns the operation that sets a key.
func PutOp(key, value []byte) Op { return Op{Key: key, Value: value} }

// DeleteOp returns the operation that deletes a key. It does nothing if the key does not exist.
func DeleteOp(key []byte) Op { return Op{Key: key, Delete: true} }

// TxnResult is the result of a transaction.
type TxnResult struct {
	// Succeeded reports whether all comparisons held, so that Then was carried out. Otherwise,
	// Else was.
	Succeeded bool
	// Revision is the log index of the transaction, and the new revision of every key that it
	// has set.
	Revision uint64
}

// Txn carries out all operations in Then if all comparisons hold, and those in Else otherwise.
// Nothing else is written in between, and readers see all of the writes or none. Each branch
// may contain a key only once.
//
// If a comparison fails and Else is empty, Txn writes nothing and fails with ErrConflict.
// Error.Problem then contains the key and its current revision.
func (c *Client) Txn(ctx context.Context, txn Txn) (TxnResult, error) {
	return c.SendTxn(ctx, txn.wire())
}

// SendTxn is like [Client.Txn], for a transaction in the form of the HTTP API. The cluster checks
// that it is valid; otherwise, the error is ErrRejected.
func (c *Client) SendTxn(ctx context.Context, txn wire.Txn) (TxnResult, error) {
	r := request{method: http.MethodPost, path: "/api/txn", writes: true, forLeader: true}.withTxn(txn)
	r.steps = txn.Steps()
	answer, err := c.do(ctx, r)
	if err != nil {
		return TxnResult{}, err
	}
	return answer.txnResult()
}

func (a *answer) txnResult() (TxnResult, error) {
	if a.result != nil {
		return TxnResult{Succeeded: *a.result.Succeeded, Revision: a.result.Revision}, nil
	}
	result, err := decodeJSON(a, func(result wire.TxnResult) bool { return result.Revision != 0 })
	return TxnResult{Succeeded: result.Succeeded, Revision: result.Revision}, err
}

// withTxn returns r with a transaction as its body. JSON needs up to six bytes for a control character, so a legal
// transaction may fit only in Base64.
func (r request) withTxn(txn wire.Txn) request {
	if r = r.withJSON(txn); len(r.body) <= wire.MaxTxnBody {
		return r
	}
	txn.If = slices.Clone(txn.If)
	for i := range txn.If {
		c := &txn.If[i]
		moveToBase64(&c.Key, &c.KeyBase64)
	}
	txn.Then = inBase64(txn.Then)
	txn.Else = inBase64(txn.Else)
	return r.withJSON(txn)
}

func inBase64(ops []wire.TxnOperation) []wire.TxnOperation {
	ops = slices.Clone(ops)
	for i := range ops {
		op := &ops[i]
		moveToBase64(&op.Key, &op.KeyBase64)
		if op.Value != nil && *op.Value != "" && op.ValueBase64 == nil {
			op.ValueBase64 = []byte(*op.Value)
			op.Value = nil
		}
	}
	return ops
}

// moveToBase64 keeps a key that is given in both ways, so that the node still rejects it.
func moveToBase64(key *string, keyBase64 *[]byte) {
	if *keyBase64 == nil {
		*keyBase64 = []byte(*key)
		*key = ""
	}
}

func (txn Txn) wire() wire.Txn {
	request := wire.Txn{Then: operations(txn.Then), Else: operations(txn.Else)}
	for _, c := range txn.If {
		key := wire.NewKeyValue(c.Key, nil)
		request.If = append(request.If, wire.Condition{Key: key.Key, KeyBase64: key.KeyBase64, Revision: &c.Revision})
	}
	return request
}

// longestText is the longest value that a transaction sends as text. Base64 is faster than JSON's escapes.
const longestText = 64 << 10

func operations(ops []Op) []wire.TxnOperation {
	all := make([]wire.TxnOperation, len(ops))
	for i, op := range ops {
		if op.Delete {
			all[i] = wire.TxnOperation{Op: wire.OpDelete, KeyValue: wire.NewKeyValue(op.Key, nil)}
			continue
		}
		value := op.Value
		if value == nil {
			value = []byte{} // an empty value, not a missing one
		}
		all[i] = wire.TxnOperation{Op: wire.OpPut, Session: op.Session}
		if len(value) <= longestText {
			all[i].KeyValue = wire.NewKeyValue(op.Key, value)
		} else {
			all[i].KeyValue = wire.NewKeyValue(op.Key, nil)
			all[i].ValueBase64 = value
		}
	}
	return all
}
