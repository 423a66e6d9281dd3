package client

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

func startTxnNode(t *testing.T, handleBatch func(http.ResponseWriter, *http.Request, http.Handler)) *batchNode {
	t.Helper()
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	return startBatchNode(t, store, handleBatch)
}

// txn returns a function that runs a transaction, and checks its error. Without an error, Then must have happened.
func (n *batchNode) txn(t *testing.T, txn Txn, want error) func() {
	return func() {
		if result, err := n.client.Txn(t.Context(), txn); !errors.Is(err, want) || result.Succeeded != (want == nil) {
			t.Errorf("%+v, %v; want the error %v", result, err, want)
		}
	}
}

func (n *batchNode) wantRequests(t *testing.T, batches, single int64) {
	t.Helper()
	if b, s := n.count("/api/batch"), n.count("/api/txn"); b != batches || s != single {
		t.Errorf("%d batches and %d single transactions, want %d and %d", b, s, batches, single)
	}
}

func creation(key string) Txn {
	return Txn{If: []Condition{{Key: []byte(key)}}, Then: []Op{PutOp([]byte(key), []byte("<\xff"))}}
}

func TestConcurrentTransactionsShareRequest(t *testing.T) {
	n := startTxnNode(t, nil)
	ctx, c, lock := t.Context(), n.client, []byte("lock")
	taken, err := c.Txn(ctx, creation("lock"))
	if err != nil {
		t.Fatal(err)
	}
	n.wantRequests(t, 0, 1)
	fenced := func(token uint64, want error) func() {
		return func() {
			if _, err := c.Fence(lock, token).Put(ctx, fmt.Append(nil, token), nil); !errors.Is(err, want) {
				t.Errorf("fenced write: %v, want %v", err, want)
			}
		}
	}
	n.together(t, true,
		n.txn(t, creation("a"), nil),
		n.txn(t, creation("a"), ErrConflict),
		n.txn(t, Txn{Then: []Op{DeleteOp(lock), DeleteOp(lock)}}, ErrRejected),
		n.txn(t, Txn{Then: []Op{{Key: lock, Session: 999}}}, ErrSessionEnded),
		fenced(taken.Revision, nil),
		fenced(taken.Revision+1, ErrLockLost),
		func() {
			result, err := c.Txn(ctx, Txn{If: []Condition{{Key: lock}}, Else: []Op{PutOp([]byte("else"), nil)}})
			if item, _ := c.Get(ctx, []byte("else")); err != nil || result != (TxnResult{Revision: item.Revision}) {
				t.Errorf("Else: %+v, %v; the key has revision %d", result, err, item.Revision)
			}
		})
	n.wantRequests(t, 1, 1)
}

func TestRepeatedBatchOfTransactionsTakesEffectOnce(t *testing.T) {
	var lost atomic.Bool
	n := startTxnNode(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if lost.CompareAndSwap(false, true) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
	if n.together(t, true, n.txn(t, creation("a"), nil), n.txn(t, creation("b"), nil)); !lost.Load() {
		t.Error("no response was lost")
	}
}

const maxBatchedSteps = wire.MaxBatchOperations / minTxnsInBatch

func (n *batchNode) compare(t *testing.T, steps int) func() {
	return n.txn(t, Txn{If: slices.Repeat([]Condition{{Key: []byte("none")}}, steps)}, nil)
}

// A node would reject a batch with too many steps, and the client would then send no more batches.
func TestStepsFillBatch(t *testing.T) {
	n := startTxnNode(t, nil)
	full := slices.Repeat([]func(){n.compare(t, maxBatchedSteps)}, minTxnsInBatch)
	n.together(t, true, append(full, n.compare(t, 1), n.compare(t, 1))...)
	n.wantRequests(t, 2, 0)
}

func TestLargeTransactionsDoNotWaitForBatch(t *testing.T) {
	n := startTxnNode(t, nil)
	n.together(t, true, func() { // while another request is in flight
		n.compare(t, maxBatchedSteps+1)()
		n.txn(t, Txn{Then: []Op{PutOp([]byte("k"), bytes.Repeat([]byte("v"), 16<<10))}}, nil)()
		n.wantRequests(t, 0, 2)
		n.compare(t, 1)()
	})
}

// On a slow network, each full batch before it would cost a round trip.
func TestTransactionDoesNotWaitBehindFullBatch(t *testing.T) {
	n := startTxnNode(t, nil)
	full := slices.Repeat([]func(){n.compare(t, maxBatchedSteps)}, minTxnsInBatch)
	n.together(t, true, append(full, func() {
		n.compare(t, maxBatchedSteps)()
		n.wantRequests(t, 0, 1)
		n.compare(t, 1)()
	})...)
}

// A program may take its locks with Txn, and a node's reserve is only for single requests.
func TestBusyTransactionLeavesQueue(t *testing.T) {
	const busy = `{"type":"` + wire.Busy + `","status":429}`
	const count = 200 // some of their retries would meet in the queue
	each := `{"results":[` + strings.Repeat(`{"problem":`+busy+`},`, count-1) + `{"problem":` + busy + `}]}`
	for status, body := range map[int]string{http.StatusTooManyRequests: busy, http.StatusOK: each} {
		n := startTxnNode(t, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			w.Header().Set(wire.HeaderNode, "1")
			w.WriteHeader(status)
			_, _ = w.Write([]byte(body))
		})
		var txns []func()
		for i := range count {
			txns = append(txns, n.txn(t, creation(fmt.Sprint(i)), nil))
		}
		n.together(t, true, txns...)
		n.wantRequests(t, 1, count)
	}
}

func TestResultWithoutBranchIsError(t *testing.T) {
	n := startTxnNode(t, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		_, _ = w.Write([]byte(`{"results":[{"revision":1},{"revision":2}]}`))
	})
	n.client.withoutSessions = true
	n.together(t, true, n.txn(t, creation("a"), ErrOutcomeUnknown), n.txn(t, creation("b"), ErrOutcomeUnknown))
}

func TestLongValueOfTxnNeedsNoEscapes(t *testing.T) {
	n := startTxnNode(t, nil)
	for _, length := range []int{longestText, longestText + 1} {
		value := bytes.Repeat([]byte(`"`), length)
		txn := Txn{Then: []Op{PutOp([]byte("k"), value)}}
		if isText := txn.wire().Then[0].Value != nil; isText != (length == longestText) {
			t.Errorf("%d bytes are sent as text: %t", length, isText)
		}
		n.txn(t, txn, nil)()
		if item, err := n.client.Get(t.Context(), []byte("k")); err != nil || !bytes.Equal(item.Value, value) {
			t.Errorf("%d of %d bytes were stored, %v", len(item.Value), length, err)
		}
	}
}
