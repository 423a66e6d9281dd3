package torture

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"balsa/api/wire"
)

// faultyNode is a node that sometimes gives a wrong response.
type faultyNode struct {
	node  http.Handler
	fault fault
	oneIn int64 // the number of requests for each one that may get a wrong response
	calls atomic.Int64
	wrong atomic.Int64 // the number of wrong responses
}

// fault returns the response to a request for a key, and whether it is wrong. It returns nil if
// it has not executed the request.
type fault func(node http.Handler, r *http.Request) (answer *httptest.ResponseRecorder, wrong bool)

func (n *faultyNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.HasPrefix(r.URL.Path, "/api/kv/") && r.URL.Path != "/api/txn" || n.calls.Add(1)%n.oneIn != 0 {
		n.node.ServeHTTP(w, r)
		return
	}
	answer, wrong := n.fault(n.node, r)
	if wrong {
		n.wrong.Add(1)
	}
	if answer == nil {
		n.node.ServeHTTP(w, r)
		return
	}
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes())
}

func answerOf(node http.Handler, r *http.Request) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	node.ServeHTTP(answer, r)
	return answer
}

// forget acknowledges a write without executing it.
func forget(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.Method != http.MethodPut {
		return nil, false
	}
	get := r.Clone(r.Context())
	get.Method, get.Header, get.Body = http.MethodGet, http.Header{}, http.NoBody
	found := answerOf(node, get)
	expected := r.Header.Get("If-Match")
	if found.Code != http.StatusOK || r.Header.Get("If-None-Match") != "" || expected != "" && expected != found.Header().Get("ETag") {
		return nil, false // the correct response may be a conflict
	}
	applied, _ := strconv.ParseUint(found.Header().Get(wire.HeaderAppliedIndex), 10, 64)
	return answerJSON(http.StatusOK, wire.Revision{Revision: applied + 1}), true
}

// deny executes a compare-and-set, but reports a conflict. A store without sessions
// does this if a client repeats a write after a lost response.
func deny(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.Method != http.MethodPut || r.Header.Get("If-Match") == "" {
		return nil, false
	}
	answer := answerOf(node, r)
	var done wire.Revision
	if answer.Code != http.StatusOK || json.Unmarshal(answer.Body.Bytes(), &done) != nil {
		return answer, false
	}
	return answerJSON(http.StatusPreconditionFailed, wire.Problem{
		Type: wire.PreconditionFailed, Status: http.StatusPreconditionFailed, Revision: &done.Revision,
	}), true
}

// refuse reports a conflict for a write without a condition.
func refuse(_ http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.Method != http.MethodPut || r.Header.Get("If-Match")+r.Header.Get("If-None-Match") != "" {
		return nil, false
	}
	return answerJSON(http.StatusPreconditionFailed, wire.Problem{
		Type: wire.PreconditionFailed, Status: http.StatusPreconditionFailed, Revision: new(uint64(1)),
	}), true
}

// grantTwice lets a client take a lock that another one holds.
func grantTwice(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.URL.Path != "/api/txn" {
		return nil, false
	}
	body, txn := readTransaction(r)
	takesLock := len(txn.Then) > 0 && txn.Then[0].Session != 0
	if takesLock {
		txn.If = nil
		body, _ = json.Marshal(txn)
	}
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return answerOf(node, r), takesLock
}

// miss does not find an existing key.
func miss(_ http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.Method != http.MethodGet {
		return nil, false
	}
	return answerJSON(http.StatusNotFound, wire.Problem{Type: wire.KeyNotFound, Status: http.StatusNotFound}), true
}

// denyTransaction does the same with a transaction.
func denyTransaction(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.URL.Path != "/api/txn" {
		return nil, false
	}
	body, txn := readTransaction(r)
	r.Body = io.NopCloser(bytes.NewReader(body))
	answer := answerOf(node, r)
	var done wire.TxnResult
	if answer.Code != http.StatusOK || json.Unmarshal(answer.Body.Bytes(), &done) != nil {
		return answer, false
	}
	return answerJSON(http.StatusPreconditionFailed, wire.Problem{
		Type: wire.PreconditionFailed, Status: http.StatusPreconditionFailed, Key: txn.If[0].Key, Revision: &done.Revision,
	}), true
}

// halve executes only the first write of a transaction.
func halve(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.URL.Path != "/api/txn" {
		return nil, false
	}
	_, txn := readTransaction(r)
	txn.Then = txn.Then[:1]
	body, _ := json.Marshal(txn)
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	answer := answerOf(node, r)
	return answer, answer.Code == http.StatusOK
}

func readTransaction(r *http.Request) (body []byte, txn wire.Txn) {
	body, _ = io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &txn)
	return body, txn
}

func answerJSON(status int, v any) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	answer.WriteHeader(status)
	_ = json.NewEncoder(answer).Encode(v)
	return answer
}

// invent responds to a read with a value that no client wrote.
func invent(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
	if r.Method != http.MethodGet {
		return nil, false
	}
	answer := answerOf(node, r)
	if answer.Code == http.StatusOK {
		answer.Body = bytes.NewBufferString("no client wrote this")
		answer.Header().Del("Content-Length")
	}
	return answer, answer.Code == http.StatusOK
}

// past responds to each read of a key like to the first one.
func past() fault {
	var first sync.Map // by path
	return func(node http.Handler, r *http.Request) (*httptest.ResponseRecorder, bool) {
		if r.Method != http.MethodGet {
			return nil, false
		}
		answer := answerOf(node, r)
		if answer.Code != http.StatusOK {
			return answer, false
		}
		old, wrong := first.LoadOrStore(r.URL.Path, answer)
		return old.(*httptest.ResponseRecorder), wrong
	}
}
