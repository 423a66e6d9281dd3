package api_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"
)

// requests has one valid request for each endpoint that uses the store.
var requests = []struct {
	method, path, body string
	writes             bool
}{
	{"POST", "/api/write", `{"key":"k","value":"v"}`, true},
	{"PUT", "/api/kv/k", "v", true},
	{"DELETE", "/api/kv/k", "", true},
	{"POST", "/api/sessions", "", true},
	{"DELETE", "/api/sessions/1", "", true},
	{"GET", "/api/kv/k", "", false},
	{"GET", "/api/read/k", "", false},
	{"GET", "/api/consistent_read/k", "", false},
	{"GET", "/api/backup", "", false},
}

func TestStoreErrorsMapToProblems(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	for _, test := range []struct {
		err                   error
		whenWrites, whenReads string
	}{
		{raft.ErrBusy, wire.Busy, wire.Busy},
		{raft.ErrNoLeader, wire.NoLeader, wire.NoLeader},
		{node.ErrNoQuorum, wire.NoQuorum, wire.NoQuorum},
		{node.ErrStopped, wire.Stopping, wire.Stopping},
		{kv.ErrUnknownCommand, wire.UnsupportedCommand, wire.UnsupportedCommand},
		{raft.ErrTooLarge, wire.TooLarge, wire.TooLarge},
		{kv.ErrKeyEmpty, wire.InvalidRequest, wire.InvalidRequest},
		{kv.ErrSessionNotFound, wire.SessionNotFound, wire.SessionNotFound},
		{kv.ErrStaleRequest, wire.StaleRequest, wire.StaleRequest},
		{kv.ErrRequestMismatch, wire.IdempotencyKeyReused, wire.IdempotencyKeyReused},
		{kv.ErrRevisionNotReached, wire.RevisionNotReached, wire.RevisionNotReached},
		{kv.ErrIncomplete, wire.NotReady, wire.NotReady},
		{kv.ErrRevisionLost, wire.RevisionLost, wire.RevisionLost},
		{&kv.ConflictError{Expected: 1, Actual: 2}, wire.PreconditionFailed, wire.PreconditionFailed},
		{node.ErrOutcomeUnknown, wire.OutcomeUnknown, wire.OutcomeUnknown},
		{fmt.Errorf("%w: %w", node.ErrOutcomeUnknown, node.ErrStopped), wire.OutcomeUnknown, wire.OutcomeUnknown},
		{kv.ErrCorrupt, wire.Internal, wire.Internal},
		{kv.ErrFailed, wire.Internal, wire.Internal},
		{errors.New("unexpected"), wire.Internal, wire.Internal},
		{context.Canceled, wire.OutcomeUnknown, wire.NoQuorum},
		{context.DeadlineExceeded, wire.OutcomeUnknown, wire.NoQuorum},
	} {
		store.FailWith(func(context.Context) error { return fmt.Errorf("wrapped: %w", test.err) })
		for _, r := range requests {
			want := test.whenReads
			if r.writes {
				want = test.whenWrites
			}
			wantProblem(t, send(t, r.method, server.URL+r.path, r.body), want)
		}
	}
}

// A node can join a cluster while it serves requests.
func TestNotAMemberUntilThereIsAStore(t *testing.T) {
	var member atomic.Bool
	server := serveConfig(t, api.Config{Cluster: &apitest.Cluster{}, Store: func() (api.Store, error) {
		if !member.Load() {
			return nil, wire.NewProblem(wire.NotAMember, "waiting to be added")
		}
		return apitest.NewStore(t), nil
	}})
	for _, r := range requests {
		wantProblem(t, send(t, r.method, server.URL+r.path, r.body), wire.NotAMember)
	}
	for _, path := range []string{"/", "/spec", "/healthz", "/readyz", "/api/cluster", "/api/members"} {
		if got := send(t, "GET", server.URL+path, ""); got.status != 200 {
			t.Errorf("%s: %d %s", path, got.status, got.body)
		}
	}
	member.Store(true)
	for _, r := range requests {
		if got := send(t, r.method, server.URL+r.path, r.body); got.status != 200 && got.status != 404 {
			t.Errorf("%s %s, once it is a member: %d %s", r.method, r.path, got.status, got.body)
		}
	}
}

// Without a majority, every request must time out with the correct problem.
func TestRequestsTimeOut(t *testing.T) {
	store := apitest.NewStore(t)
	store.FailWith(func(ctx context.Context) error { // a store that never finds a leader
		<-ctx.Done()
		return ctx.Err()
	})
	server := serveConfig(t, api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, RequestTimeout: 10 * time.Millisecond})
	for _, r := range requests {
		got := send(t, r.method, server.URL+r.path, r.body)
		if !r.writes {
			wantProblem(t, got, wire.NoQuorum)
			continue
		}
		problem := wantProblem(t, got, wire.OutcomeUnknown)
		if !strings.Contains(problem.Detail, "may or may not") {
			t.Errorf("detail %q does not say that the write may have happened", problem.Detail)
		}
	}
}

// A problem type that means "nothing was written" must never be used for a write with
// an unknown outcome, and vice versa.
func TestProblemTypesAreComplete(t *testing.T) {
	seen := map[string]bool{}
	last := 0
	for _, p := range wire.ProblemTypes {
		if !strings.HasPrefix(p.URI, "/problems/") || seen[p.URI] {
			t.Errorf("URI %q is malformed or used twice", p.URI)
		}
		seen[p.URI] = true
		if http.StatusText(p.Status) == "" || p.Status < 400 {
			t.Errorf("%s has status %d", p.URI, p.Status)
		}
		if p.Title == "" || !strings.HasSuffix(p.Explanation, ".") || !strings.HasSuffix(p.Remedy, ".") {
			t.Errorf("%s lacks a text", p.URI)
		}
		if unknown := p.Effect == wire.UnknownEffect; unknown != (p.URI == wire.OutcomeUnknown || p.URI == wire.Internal) {
			t.Errorf("%s has an unknown effect: %v", p.URI, unknown)
		}
		if p.Temporary && p.Effect == wire.UnknownEffect {
			t.Errorf("%s invites clients to repeat a write that may have happened", p.URI)
		}
		last = max(last, p.Status)
	}
	if last != http.StatusInsufficientStorage {
		t.Errorf("the highest status is %d, want 507", last)
	}
}

func TestNodeExplainsProblemTypes(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	list := send(t, "GET", server.URL+"/problems", "")
	for _, p := range wire.ProblemTypes {
		if !strings.Contains(list.body, fmt.Sprintf("%d  %s ", p.Status, p.URI)) {
			t.Errorf("/problems does not list %s", p.URI)
		}
		got := send(t, "GET", server.URL+p.URI, "")
		for _, part := range []string{p.Title, strconv.Itoa(p.Status), p.Explanation, p.Remedy} {
			if got.status != 200 || !strings.Contains(got.body, part) {
				t.Errorf("%s: %d %q does not contain %q", p.URI, got.status, got.body, part)
			}
		}
	}
	wantProblem(t, send(t, "GET", server.URL+"/problems/none", ""), wire.EndpointNotFound)
}

func TestLateReadNamesStateMachineAndNotMajority(t *testing.T) {
	store := apitest.NewStore(t)
	store.FailWith(func(context.Context) error {
		return errors.Join(node.ErrNotApplied, node.ErrNoQuorum, context.DeadlineExceeded)
	})
	server := serve(t, store, &apitest.Cluster{})
	for _, r := range requests {
		if r.writes {
			continue
		}
		problem := wantProblem(t, send(t, r.method, server.URL+r.path, r.body), wire.NoQuorum)
		if !strings.Contains(problem.Detail, node.ErrNotApplied.Error()) {
			t.Errorf("%s %s: the detail is %q", r.method, r.path, problem.Detail)
		}
	}
}

// An error must not recommend something that the same route then refuses.
func TestAdviceFitsTheRoute(t *testing.T) {
	url := serve(t, txnStore(t), &apitest.Cluster{}).URL
	for _, test := range []struct {
		method, path, body string
		headers            []string
		want               string
	}{
		{"POST", "/api/txn", `{"then":[{"op":"PUT","key":"k","value":"v"}]}`, nil, "must be put or delete"},
		{"POST", "/api/txn", `{"else":[{"key":"k"}]}`, nil, "must be put or delete"},
		{"POST", "/api/txn", `{"then":[{"op":"get","key":"k"}]}`, nil, "read the keys first"},
		{"POST", "/api/batch", `{"operations":[{"op":"PUT","key":"k","value":"v"}]}`, nil, "must be get, put, delete or txn"},
		{"DELETE", "/api/kv/k", "", []string{"If-Match", "*", "Idempotency-Key", "1-1"}, "If-None-Match: * on a PUT"},
		{"PUT", "/api/kv/k?session=mine", "v", nil, "open one that has a ttl"},
	} {
		if got := send(t, test.method, url+test.path, test.body, test.headers...); !strings.Contains(got.body, test.want) {
			t.Errorf("%s %s %s: got %s, want %q", test.method, test.path, test.body, got.body, test.want)
		}
	}
}
