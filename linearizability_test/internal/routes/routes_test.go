package routes

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"

	"balsa/api/wire"
	"balsa/kv/history"
)

func TestOnlyImpliedReadsAreRemoved(t *testing.T) {
	read := func(call, returned int64, revision uint64) history.Operation {
		return history.Operation{Input: history.Input{Kind: history.Get, Key: "k"}, Output: found("v", revision), Call: call, Return: returned}
	}
	implied := read(1, 9, 1)
	kept := []history.Operation{read(2, 9, 2), read(3, 5, 1), read(3, 5, 1), read(4, 6, 1), read(7, 10, 1)}
	if got := WithoutImpliedReads(history.History{Operations: append([]history.Operation{implied}, kept...)}); !slices.Equal(got.Operations, kept) {
		t.Errorf("kept %v, want %v", got.Operations, kept)
	}
}

// response is a node that always responds in the same way.
type response struct {
	status int
	body   any
}

func (r response) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.WriteHeader(r.status)
	err := json.NewEncoder(w).Encode(r.body)
	return w.Result(), err
}

func TestImpossibleResponseNamesItsOperation(t *testing.T) {
	for want, c := range map[string]struct {
		route string
		response
	}{
		"ended in a conflict":   {"POST /api/write", response{412, wire.Problem{Type: wire.PreconditionFailed, Revision: new(uint64(7))}}},
		"does not need the key": {"PUT /api/kv/{key}", response{404, wire.Problem{Type: wire.KeyNotFound}}},
		"without a revision":    {"POST /api/write", response{200, wire.Revision{}}},
		"wrong branch":          {"POST /api/txn with else", response{200, wire.TxnResult{Succeeded: true, Revision: 7}}},
	} {
		var reported error
		recorder := history.NewRecorder()
		clients := NewClients(recorder, func(_ Node, err error) { reported = err })
		op := clients.Begin(Named(c.route), history.Input{Kind: history.Put, Key: "k1", Value: "v"}, "5-3")
		op.Send(t.Context(), Node{URL: "http://localhost", Transport: c.response})
		op.End()
		pattern := `put\("k1", "v"\) \(` + regexp.QuoteMeta(c.route) + `, request 5-3\).*` + want
		if !errors.Is(reported, ErrImpossible) || !regexp.MustCompile(pattern).MatchString(reported.Error()) {
			t.Errorf("%v, want %s", reported, pattern)
		}
		if err := history.Write(httptest.NewRecorder(), recorder.History()); err != nil {
			t.Errorf("%s: the history cannot be saved: %v", want, err)
		}
	}
}
