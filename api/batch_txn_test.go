package api_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

// txnOperation returns a transaction as an operation of a batch.
func txnOperation(txn, idempotencyKey string) string {
	return fmt.Sprintf(`{"op":"txn","txn":%s,"idempotency_key":%q}`, txn, idempotencyKey)
}

// comparisons returns a transaction with that many steps, which succeeds.
func comparisons(steps int) string {
	return `{"if":[` + strings.Join(slices.Repeat([]string{`{"key":"none","revision":0}`}, steps), ",") + `]}`
}

// Two equal stores get the same transactions, one through each route.
func TestTransactionInBatchIsLikeSingleRequest(t *testing.T) {
	single, batched := serve(t, txnStore(t), &apitest.Cluster{}).URL, serve(t, txnStore(t), &apitest.Cluster{}).URL
	for _, url := range []string{single, batched} {
		wantBody(t, send(t, "POST", url+"/api/sessions", ""), 200, `{"session":3}`)
	}
	const put = `{"op":"put","key":"a","value":"1"}`
	const create = `{"if":[{"key":"a","revision":0}],"then":[` + put + `,{"op":"put","key_base64":"/w==","value":""}]}`
	for _, test := range []struct{ txn, key, problem string }{
		{create, "3-1", ""},
		{create, "3-1", ""},
		{`{"then":[` + put + `]}`, "3-1", wire.IdempotencyKeyReused},
		{create, "3-2", wire.PreconditionFailed},
		{create, "99-1", wire.SessionNotFound},
		{`{"if":[{"key":"b","revision":0},{"key_base64":"/w==","revision":1}]}`, "", wire.PreconditionFailed},
		{`{"if":[{"key":"a","revision":0}],"else":[{"op":"delete","key":"a"},{"op":"delete","key":"b"}]}`, "", ""},
		{`{"then":[` + put + `,{"op":"put","key":"b","value":"","session":99}]}`, "", wire.SessionNotFound},
		{`{}`, "", wire.InvalidRequest},
		{`{"if":[{"key":"a"}]}`, "", wire.InvalidRequest},
		{`{"then":[` + put + `,` + put + `]}`, "", wire.InvalidRequest},
		{`{"then":[` + put + `,{"op":"txn"}]}`, "", wire.InvalidRequest},
		{`{"then":[` + put + `,{"op":"delete","key":"` + strings.Repeat("k", 5000) + `"}]}`, "", wire.TooLarge},
	} {
		var want wire.BatchResult
		var headers []string
		if test.key != "" {
			headers = []string{"Idempotency-Key", test.key}
		}
		alone := send(t, "POST", single+"/api/txn", test.txn, headers...)
		if test.problem != "" {
			want.Problem = new(wantProblem(t, alone, test.problem))
		} else if err := json.Unmarshal([]byte(alone.body), &want); err != nil || want.Succeeded == nil {
			t.Fatalf("%.100s: %d %s", test.txn, alone.status, alone.body)
		}
		if got := sendBatch(t, batched, txnOperation(test.txn, test.key))[0]; !reflect.DeepEqual(got, want) {
			t.Errorf("%.100s: %+v (%+v), want %s", test.txn, got, got.Problem, alone.body)
		}
	}
	wantBody(t, send(t, "GET", batched+"/api/kv", ""), 200, strings.TrimSpace(send(t, "GET", single+"/api/kv", "").body))
}

func TestTransactionsOfBatchAreIndependent(t *testing.T) {
	url := serve(t, txnStore(t), &apitest.Cluster{}).URL
	create := func(other string) string {
		return txnOperation(`{"if":[{"key":"a","revision":0}],"then":[{"op":"put","key":"a","value":""},`+other+`]}`, "")
	}
	results := sendBatch(t, url, create(`{"op":"put","key":"invalid"}`), create(`{"op":"put","key":"b","value":""}`),
		create(`{"op":"put","key":"c","value":""}`), `{"op":"put","key":"d","value":""}`)
	wantTypes(t, results, wire.InvalidRequest, "", wire.PreconditionFailed, "")
	if results[3].Succeeded != nil {
		t.Error("the result of a put has the field of a transaction")
	}
	wantBody(t, send(t, "GET", url+"/api/kv?values=false", ""), 200, `{"revision":5,"items":[
{"key":"a","revision":3},
{"key":"b","revision":3},
{"key":"d","revision":5}]}`)
}

func TestStepsCountTowardLimitOfBatch(t *testing.T) {
	store := txnStore(t)
	url := serve(t, store, &apitest.Cluster{}).URL
	const get = `{"op":"get","key":"k"}`
	for _, steps := range []int{1, 2, 512} {
		full := slices.Repeat([]string{txnOperation(comparisons(steps), "")}, wire.MaxBatchOperations/steps)
		wantTypes(t, sendBatch(t, url, full...), make([]string, len(full))...)
		before := store.Calls()
		for _, more := range []string{get, txnOperation(`{}`, "")} {
			got := send(t, "POST", url+"/api/batch", `{"operations":[`+more+","+strings.Join(full, ",")+`]}`)
			wantProblem(t, got, wire.InvalidRequest)
		}
		if store.Calls() != before {
			t.Errorf("%d steps: a batch beyond the limit has reached the store", steps)
		}
	}
	tooLarge := txnOperation(comparisons(kv.MaxTxnSteps+1), "")
	wantTypes(t, sendBatch(t, url, tooLarge, get), wire.TooLarge, wire.KeyNotFound)
}

func TestTransactionsOfBatchCountAgainstMemory(t *testing.T) {
	config := api.Config{Store: apitest.Always(txnStore(t)), Cluster: &apitest.Cluster{}, MaxBodyMemory: 500_000}
	url := serveConfig(t, config).URL
	full := slices.Repeat([]string{txnOperation(comparisons(1), "")}, wire.MaxBatchOperations)
	wantProblem(t, send(t, "POST", url+"/api/batch", `{"operations":[`+strings.Join(full, ",")+`]}`), wire.Busy)
	wantTypes(t, sendBatch(t, url, full[:400]...), make([]string, 400)...)
	// Objects within a value are only text.
	wantTypes(t, sendBatch(t, url, `{"op":"put","key":"k","value":"`+strings.Repeat(`{\"txn\":1}`, 3000)+`"}`), "")
}
