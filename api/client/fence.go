package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"balsa/api/wire"
)

// Fence makes writes depend on a lock: they fail with [ErrLockLost] once another process could
// have it. It needs neither a clock nor a running [Session], so a process can also use it for a lock
// that another one holds for it.
//
// For a resource outside of the cluster, pass on the token. The resource must remember the
// highest token that it has seen, and refuse lower ones.
type Fence struct {
	client *Client
	key    []byte
	token  uint64
	// send carries out a transaction: the client does, or an outer fence.
	send func(context.Context, wire.Txn) (TxnResult, error)
}

// Fence returns the fence of a lock: its key, and the token of its holder.
func (c *Client) Fence(key []byte, token uint64) *Fence {
	return &Fence{client: c, key: key, token: token, send: c.SendTxn}
}

// Nested returns the fence of another lock in the same cluster. Its writes need both locks.
func (f *Fence) Nested(key []byte, token uint64) *Fence {
	return &Fence{client: f.client, key: key, token: token, send: f.SendTxn}
}

// Key returns the key of the lock.
func (f *Fence) Key() []byte { return f.key }

// Token returns the fencing token: the revision of the lock's key. Each holder of a lock has a
// higher one than all holders before it.
func (f *Fence) Token() uint64 { return f.token }

// Put writes a key if the lock is still held, and returns the new revision.
func (f *Fence) Put(ctx context.Context, key, value []byte) (revision uint64, err error) {
	result, err := f.Txn(ctx, Txn{Then: []Op{PutOp(key, value)}})
	return result.Revision, err
}

// Delete deletes a key if the lock is still held, and returns the log index of this write. It
// does nothing if the key does not exist.
func (f *Fence) Delete(ctx context.Context, key []byte) (revision uint64, err error) {
	result, err := f.Txn(ctx, Txn{Then: []Op{DeleteOp(key)}})
	return result.Revision, err
}

// Txn carries out a transaction if the lock is still held. Else must be empty, because it would
// also be carried out if the lock is lost.
//
// Neither Txn nor Put can set the lock's own key, because its new revision would no longer be the token.
// Publish a value that changes in another key.
func (f *Fence) Txn(ctx context.Context, txn Txn) (TxnResult, error) {
	return f.SendTxn(ctx, txn.wire())
}

// SendTxn is like [Fence.Txn], for a transaction in the form of the HTTP API.
func (f *Fence) SendTxn(ctx context.Context, txn wire.Txn) (TxnResult, error) {
	if len(txn.Else) > 0 {
		return TxnResult{}, fmt.Errorf("%w: a transaction under a lock must not have operations in Else: "+
			"they would also be carried out without the lock", ErrRejected)
	}
	for _, op := range txn.Then {
		if key, _ := op.Bytes(); op.Op == wire.OpPut && bytes.Equal(key, f.key) {
			return TxnResult{}, fmt.Errorf("%w: %.60q is the key of the lock itself, "+
				"and a new value would end the lock: write the value to another key", ErrRejected, key)
		}
	}
	txn.If = append(f.guard().wire().If, txn.If...)
	result, err := f.send(ctx, txn)
	return result, f.explain(err)
}

// guard returns a transaction that carries out operations if the lock is held.
func (f *Fence) guard(then ...Op) Txn {
	return Txn{If: []Condition{{Key: f.key, Revision: f.token}}, Then: then}
}

// explain turns a conflict on the lock's key into ErrLockLost.
func (f *Fence) explain(err error) error {
	if e, ok := errors.AsType[*Error](err); ok && e.Kind == ErrConflict {
		failed, _ := wire.KeyValue{Key: e.Problem.Key, KeyBase64: e.Problem.KeyBase64}.Bytes()
		held := e.Problem.Revision != nil && *e.Problem.Revision == f.token // the caller has compared the key, too
		if bytes.Equal(failed, f.key) && !held {
			lost := *e
			lost.Kind = ErrLockLost
			return &lost
		}
	}
	return err
}
