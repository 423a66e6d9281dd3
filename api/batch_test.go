package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/raft"
	"balsa/raft/node"
)

// sendBatch sends operations, given as JSON objects, and returns the results.
func sendBatch(t *testing.T, url string, operations ...string) []wire.BatchResult {
	t.Helper()
	got := send(t, "POST", url+"/api/batch", `{"operations":[`+strings.Join(operations, ",")+`]}`)
	return batchResults(t, got, len(operations))
}

// batchResults returns the results in the response to a batch.
func batchResults(t *testing.T, got reply, operations int) []wire.BatchResult {
	t.Helper()
	var response wire.BatchResponse
	if err := json.Unmarshal([]byte(got.body), &response); err != nil || got.status != 200 || len(response.Results) != operations {
		t.Fatalf("%d %s, want 200 and %d results", got.status, got.body, operations)
	}
	// Successful results are not encoded by package json.
	var want, compact bytes.Buffer
	encoder := json.NewEncoder(&want)
	encoder.SetEscapeHTML(false)
	if err := errors.Join(encoder.Encode(response), json.Compact(&compact, []byte(got.body))); err != nil || compact.String()+"\n" != want.String() {
		t.Errorf("the response is %s, want %s (%v)", got.body, want.String(), err)
	}
	return response.Results
}

// wantTypes checks the problem types of results; "" means success.
func wantTypes(t *testing.T, results []wire.BatchResult, want ...string) {
	t.Helper()
	var got []string
	for _, r := range results {
		if r.Problem == nil {
			got = append(got, "")
			continue
		}
		got = append(got, r.Problem.Type)
		if known, _ := wire.LookupProblem(r.Problem.Type); r.Problem.Status != known.Status || r.Problem.Detail == "" {
			t.Errorf("incomplete problem %+v", r.Problem)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the results are %q, want %q", got, want)
	}
}

func TestBatchAnswersEachOperation(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	results := sendBatch(t, server.URL,
		`{"op":"put","key":"text","value":"1"}`,
		`{"op":"put","key_base64":"/w==","value_base64":"/g=="}`,
		`{"op":"put","key":"text","value":"2","if_revision":0}`,
		`{"op":"put","key":"text","value":"3","if_revision":1}`,
		`{"op":"put","key":"empty","value":""}`,
		`{"op":"delete","key":"missing"}`)
	wantTypes(t, results, "", "", wire.PreconditionFailed, "", "", wire.KeyNotFound)
	if results[0].Revision != 1 || *results[2].Problem.Revision != 1 || results[3].Revision != 4 {
		t.Errorf("wrong revisions: %+v", results)
	}

	results = sendBatch(t, server.URL,
		`{"op":"get","key":"text"}`, `{"op":"get","key_base64":"/w=="}`, `{"op":"get","key":"empty"}`, `{"op":"get","key":"missing"}`)
	wantTypes(t, results, "", "", "", wire.KeyNotFound)
	if r := results[0]; *r.Value != "3" || r.Revision != 4 || r.AppliedIndex != 6 {
		t.Errorf("text is %+v", r)
	}
	if r := results[1]; r.Value != nil || string(r.ValueBase64) != "\xfe" {
		t.Errorf("the bytes are %+v", r)
	}
	if r := results[2]; r.Value == nil || *r.Value != "" {
		t.Errorf("the empty value is %+v", r)
	}
}

// An invalid operation fails alone. A field that would have no effect makes it invalid.
func TestBatchRejectsInvalidOperations(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	const txn = `"txn":{"then":[{"op":"delete","key":"k"}]}}`
	for operation, want := range map[string]string{
		`{}`:                                 wire.InvalidRequest,
		`{"op":"increment","key":"k"}`:       wire.InvalidRequest,
		`{"op":"txn"}`:                       wire.InvalidRequest,
		`{"op":"delete","key":"k","txn":{}}`: wire.InvalidRequest,
		`{"op":"txn","key":"k",` + txn:       wire.InvalidRequest,
		`{"op":"txn","value":"v",` + txn:     wire.InvalidRequest,
		`{"op":"txn","if_revision":1,` + txn: wire.InvalidRequest,
		`{"op":"get"}`:                       wire.InvalidRequest,
		`{"op":"put","key":"k"}`:             wire.InvalidRequest,
		`{"op":"put","key":"k","key_base64":"aw==","value":"v"}`:   wire.InvalidRequest,
		`{"op":"put","key":"k","value":"v","value_base64":"dg=="}`: wire.InvalidRequest,
		`{"op":"get","key":"k","value":"v"}`:                       wire.InvalidRequest,
		`{"op":"get","key":"k","if_revision":1}`:                   wire.InvalidRequest,
		`{"op":"get","key":"k","idempotency_key":"1-1"}`:           wire.InvalidRequest,
		`{"op":"delete","key":"k","value":""}`:                     wire.InvalidRequest,
		`{"op":"delete","key":"k","if_revision":0}`:                wire.InvalidRequest,
		`{"op":"delete","key":"k","idempotency_key":"1"}`:          wire.MalformedRequest,
		`{"op":"delete","key":"k","idempotency_key":"99-1"}`:       wire.SessionNotFound,
		`{"op":"get","key":"` + strings.Repeat("k", 5000) + `"}`:   wire.TooLarge,
	} {
		wantTypes(t, sendBatch(t, server.URL, operation, `{"op":"put","key":"other","value":""}`), want, "")
	}
}

// Such a request could be a mistake in its entirety, so nothing of it is executed.
func TestInvalidBatchChangesNothing(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	put := `{"op":"put","key":"k","value":"v"}`
	for body, want := range map[string]string{
		`{"operations":[` + put + `]`: wire.MalformedRequest,
		`{"operations":[]}`:           wire.InvalidRequest,
		`{"operations":[{"op":"put","key":"k","value":"v","value":"w"}]}`:                                   wire.InvalidRequest,
		`{"operations":[{"op":"put","key":"k","value":"\ud800"}]}`:                                          wire.MalformedRequest,
		`{"operations":[{"op":"put","key":"k","value":"v","ttl":5}]}`:                                       wire.InvalidRequest,
		`{"operations":[` + strings.Repeat(put+",", wire.MaxBatchOperations) + put + `]}`:                   wire.InvalidRequest,
		`{"operations":[{"op":"put","key":"k","value":"` + strings.Repeat("v", wire.MaxBatchBytes) + `"}]}`: wire.TooLarge,
	} {
		wantProblem(t, send(t, "POST", server.URL+"/api/batch", body), want)
	}
	wantProblem(t, send(t, "POST", server.URL+"/api/batch", put, "Content-Type", "text/plain"), wire.UnsupportedMediaType)
	wantProblem(t, send(t, "POST", server.URL+"/api/batch", put, "Origin", "http://evil.example"), wire.CrossOrigin)
	if store.Calls() != 0 {
		t.Errorf("the store was called %d times", store.Calls())
	}
}

func TestRepeatedBatchTakesEffectOnce(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	for range 2 {
		send(t, "POST", server.URL+"/api/sessions", "") // sessions 1 and 2
	}
	batch := []string{
		`{"op":"put","key":"a","value":"1","if_revision":0,"idempotency_key":"1-1"}`,
		`{"op":"put","key":"b","value":"1","if_revision":7,"idempotency_key":"2-1"}`,
		`{"op":"put","key":"c","value":"1","idempotency_key":"2-2"}`,
	}
	first, second := sendBatch(t, server.URL, batch...), sendBatch(t, server.URL, batch...)
	for _, results := range [][]wire.BatchResult{first, second} {
		// The third one must not use the session of the second.
		wantTypes(t, results, "", wire.PreconditionFailed, wire.InvalidRequest)
		if results[0].Revision != 3 {
			t.Errorf("the first write has revision %d, want 3", results[0].Revision)
		}
	}
}

// A batch fails like its operations would fail alone: what reads report as an error of the
// cluster can be an unknown outcome for writes.
func TestBatchReportsErrorsOfTheCluster(t *testing.T) {
	store := apitest.NewStore(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, RequestTimeout: 20 * time.Millisecond})
	put, get := `{"op":"put","key":"k","value":"v"}`, `{"op":"get","key":"k"}`
	for _, test := range []struct {
		err      error
		put, get string
	}{
		{raft.ErrBusy, wire.Busy, wire.Busy},
		{raft.ErrNoLeader, wire.NoLeader, wire.NoLeader},
		{node.ErrOutcomeUnknown, wire.OutcomeUnknown, wire.OutcomeUnknown},
		{context.DeadlineExceeded, wire.OutcomeUnknown, wire.NoQuorum},
	} {
		store.FailWith(func(context.Context) error { return test.err })
		wantTypes(t, sendBatch(t, server.URL, put, get), test.put, test.get)
	}
	store.FailWith(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	wantTypes(t, sendBatch(t, server.URL, put), wire.OutcomeUnknown)
	wantTypes(t, sendBatch(t, server.URL, get), wire.NoQuorum)
}

func TestResponseToBatchHasLength(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", strings.Repeat("v", 100_000))
	got := send(t, "POST", server.URL+"/api/batch", `{"operations":[{"op":"get","key":"k"}]}`)
	if length := got.header.Get("Content-Length"); length != strconv.Itoa(len(got.body)) {
		t.Errorf("Content-Length is %q, want %d", length, len(got.body))
	}
}

// A short request can ask for more than the node has memory for.
func TestResponseToBatchIsLimited(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/long", strings.Repeat("v", apitest.MaxValue)), 200, `{"revision":1}`)
	results := sendBatch(t, server.URL, slices.Repeat([]string{`{"op":"get","key":"long"}`}, 100)...)
	for i, r := range results {
		if complete := r.Value != nil && len(*r.Value) == apitest.MaxValue; complete != (i < 4) || (r.Problem == nil) != complete {
			t.Fatalf("result %d is complete: %v, with problem %v", i, complete, r.Problem)
		}
	}
	wantTypes(t, results[4:5], wire.TooLarge)

	// The JSON text counts: here, it is six times as long as the value.
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/long", strings.Repeat("\x01", apitest.MaxValue)), 200, `{"revision":2}`)
	wantTypes(t, sendBatch(t, server.URL, `{"op":"get","key":"long"}`, `{"op":"get","key":"long"}`), "", wire.TooLarge)
}

// When a read finds no memory for its value, the writes have been executed, so the request as
// a whole must not fail.
func TestReadWithoutMemoryFailsAlone(t *testing.T) {
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}, MaxBodyMemory: apitest.MaxValue + 10_000})
	wantBody(t, send(t, "PUT", server.URL+"/api/kv/long", strings.Repeat("v", apitest.MaxValue)), 200, `{"revision":1}`)
	for range 2 {
		wantTypes(t, sendBatch(t, server.URL, `{"op":"get","key":"long"}`, `{"op":"get","key":"long"}`, `{"op":"put","key":"k","value":"v"}`, `{"op":"get","key":"k"}`),
			"", wire.Busy, "", "")
	}
}

func TestOperationsOfBatchAreCounted(t *testing.T) {
	var mu sync.Mutex
	counts := map[string]int{}
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{},
		OnRequest: func(operation string, status int, _ time.Duration) {
			mu.Lock()
			defer mu.Unlock()
			counts[fmt.Sprint(operation, " ", status)]++
		}})
	sendBatch(t, server.URL, `{"op":"put","key":"k","value":"v"}`, `{"op":"delete","key":"x"}`, `{"op":"get","key":"x"}`,
		`{"op":"get","key":"y"}`, `{"op":"any text"}`, txnOperation(`{}`, ""))
	server.Close() // waits for the handler, which counts its request last
	want := map[string]int{"put 200": 1, "delete 404": 1, "get 404": 2, "txn 422": 1, "batch 200": 1}
	if fmt.Sprint(counts) != fmt.Sprint(want) {
		t.Errorf("the requests were counted as %v, want %v", counts, want)
	}
}
