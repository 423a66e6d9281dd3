package api_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

// txnStore returns a store that supports transactions. The next write has revision 3.
func txnStore(t *testing.T) *apitest.Store {
	t.Helper()
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	return store
}

func TestTransactionComparesAndWrites(t *testing.T) {
	url := serve(t, txnStore(t), &apitest.Cluster{}).URL
	txn := func(body string) reply { return send(t, "POST", url+"/api/txn", body) }
	wantBody(t, txn(`{"if":[{"key":"a","revision":0}],"then":[{"op":"put","key":"a","value":"1"},{"op":"put","key_base64":"/w==","value_base64":"/g=="}]}`),
		200, `{"succeeded":true,"revision":3}`)
	wantBody(t, txn(`{"if":[{"key":"a","revision":3},{"key_base64":"/w==","revision":1}],"else":[{"op":"delete","key":"a"},{"op":"delete","key":"b"}]}`),
		200, `{"succeeded":false,"revision":4}`)
	wantBody(t, send(t, "GET", url+"/api/kv?prefix=", ""), 200, `{"revision":4,"items":[`+"\n"+`{"key_base64":"/w==","value_base64":"/g==","revision":3}]}`)

	p := wantProblem(t, txn(`{"if":[{"key":"b","revision":0},{"key":"a","revision":3}],"then":[{"op":"put","key":"a","value":""}]}`), wire.PreconditionFailed)
	if p.Key != "a" || p.Revision == nil || *p.Revision != 0 {
		t.Errorf("the problem is %+v, want that key a does not exist", p)
	}
	p = wantProblem(t, txn(`{"if":[{"key_base64":"/w==","revision":0}]}`), wire.PreconditionFailed)
	if p.Key != "" || string(p.KeyBase64) != "\xff" || *p.Revision != 3 {
		t.Errorf("the problem is %+v, want that the key exists with revision 3", p)
	}
}

func TestTransactionIsOneEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.store.RaiseVersion(t)
		txn := kv.Txn{Then: []kv.Op{{Key: []byte("b"), Value: []byte("1")}, {Key: []byte("a"), Value: []byte("1")}}}
		if _, err := n.store.Write(t.Context(), kv.Write{Txn: &txn}); err != nil {
			t.Fatal(err)
		}
		n.events("?after=2").want("id: 3\n" + `data: {"revision":3,"changes":[{"key":"a","value":"1"},{"key":"b","value":"1"}]}`)
	})
}

func TestRetriedTransactionGetsOriginalResponse(t *testing.T) {
	url := serve(t, txnStore(t), &apitest.Cluster{}).URL
	wantBody(t, send(t, "POST", url+"/api/sessions", ""), 200, `{"session":3}`)
	for range 2 {
		got := send(t, "POST", url+"/api/txn", `{"if":[{"key":"a","revision":0}],"then":[{"op":"put","key":"a","value":"1"}]}`, "Idempotency-Key", `"3-1"`)
		wantBody(t, got, 200, `{"succeeded":true,"revision":4}`)
	}
	got := send(t, "POST", url+"/api/txn", `{"then":[{"op":"delete","key":"a"}]}`, "Idempotency-Key", `"3-1"`)
	wantProblem(t, got, wire.IdempotencyKeyReused)
}

func TestInvalidTransactionIsRejected(t *testing.T) {
	store := txnStore(t)
	url := serve(t, store, &apitest.Cluster{}).URL
	put := `{"op":"put","key":"k","value":"v"}`
	for body, want := range map[string]string{
		``:                                   wire.MalformedRequest,
		`{"then":[`:                          wire.MalformedRequest,
		`{}`:                                 wire.InvalidRequest,
		`{"then":[` + put + `,` + put + `]}`: wire.InvalidRequest,
		`{"then":[{"op":"get","key":"k"}]}`:  wire.InvalidRequest,
		`{"then":[{"op":"put","key":"k"}]}`:  wire.InvalidRequest,
		`{"then":[{"op":"put","key":"","value":"v"}]}`:                                             wire.InvalidRequest,
		`{"then":[{"op":"delete","key":"k","value":"v"}]}`:                                         wire.InvalidRequest,
		`{"then":[{"op":"delete","key":"k","if_revision":1}]}`:                                     wire.InvalidRequest,
		`{"if":[{"key":"k"}]}`:                                                                     wire.InvalidRequest,
		`{"if":[{"key":"k","key_base64":"aw==","revision":0}]}`:                                    wire.InvalidRequest,
		`{"if":[{"key":"k","revision":0,"value":"v"}]}`:                                            wire.InvalidRequest,
		`{"then":[` + strings.Repeat(put+`,`, kv.MaxTxnSteps) + put + `]}`:                         wire.TooLarge,
		`{"then":[{"op":"put","key":"k","value":"` + strings.Repeat("v", wire.MaxTxnBody) + `"}]}`: wire.TooLarge,
	} {
		p := wantProblem(t, send(t, "POST", url+"/api/txn", body), want)
		if t.Failed() {
			t.Fatalf("%.100s: %s", body, p.Detail)
		}
	}
	if applied := store.Applied(); applied != 2 {
		t.Errorf("the log has %d entries, want 2", applied)
	}
}

// The largest transaction fits into a request.
func TestLargestTransaction(t *testing.T) {
	url := serve(t, txnStore(t), &apitest.Cluster{}).URL
	txn := wire.Txn{}
	for i := range kv.MaxTxnSteps {
		value := []byte(strings.Repeat("\n", kv.MaxTxnBytes/kv.MaxTxnSteps-20))
		txn.Then = append(txn.Then, wire.TxnOperation{Op: wire.OpPut, KeyValue: wire.NewKeyValue(fmt.Append(nil, i), value)})
	}
	body, err := json.Marshal(txn)
	if err != nil {
		t.Fatal(err)
	}
	wantBody(t, send(t, "POST", url+"/api/txn", string(body)), 200, `{"succeeded":true,"revision":3}`)
}

func TestTransactionNeedsNewStateVersion(t *testing.T) {
	url := serve(t, apitest.NewStore(t), &apitest.Cluster{}).URL
	wantProblem(t, send(t, "POST", url+"/api/txn", `{"then":[{"op":"delete","key":"k"}]}`), wire.UnsupportedCommand)
}
