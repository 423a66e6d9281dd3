package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft"
)

// scriptedNode gives every request the same response, and counts the requests.
type scriptedNode struct {
	*httptest.Server
	requests atomic.Int64
}

func startScripted(t *testing.T, handler http.HandlerFunc) *scriptedNode {
	t.Helper()
	n := &scriptedNode{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.requests.Add(1)
		// A real node would have read the request before it fails.
		_, _ = io.Copy(io.Discard, r.Body)
		handler(w, r)
	}))
	t.Cleanup(n.Close)
	return n
}

// answerProblem returns a handler that responds with a problem, as a node would.
func answerProblem(uri string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		t, _ := wire.LookupProblem(uri)
		w.Header().Set("Content-Type", wire.ProblemContentType)
		w.WriteHeader(t.Status)
		_ = json.NewEncoder(w).Encode(wire.Problem{Type: uri, Title: t.Title, Status: t.Status, Detail: "as the test wants it"})
	}
}

// An overloaded node should not have to receive large values only to discard them, and
// should not be asked again at once.
func TestBusyNodeGetsNoLargeBody(t *testing.T) {
	t.Parallel()
	var received, requests atomic.Int64
	var began time.Time
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			began = time.Now()
			answerProblem(wire.Busy)(w, r)
			return
		}
		n, _ := io.Copy(io.Discard, r.Body)
		received.Add(n)
		if pause := time.Since(began); pause < 400*time.Millisecond {
			t.Errorf("the client asks a busy node again after %v", pause)
		}
		_ = json.NewEncoder(w).Encode(wire.Revision{Revision: 1})
	}))
	defer node.Close()
	c := plainClient(t, node.URL)
	value := make([]byte, 1<<20)
	if _, err := c.Put(t.Context(), []byte("k"), value); err != nil {
		t.Fatal(err)
	}
	if n := received.Load(); n > int64(len(value)) {
		t.Errorf("the node received %d bytes for a value of %d", n, len(value))
	}
}

// cut closes the connection without a response.
func cut(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// operations are the operations of the client, as functions without further parameters.
var operations = map[string]struct {
	writes bool
	call   func(context.Context, *client.Client) error
}{
	"get":       {false, func(ctx context.Context, c *client.Client) error { _, err := c.Get(ctx, []byte("k")); return err }},
	"stale get": {false, func(ctx context.Context, c *client.Client) error { _, err := c.GetStale(ctx, []byte("k")); return err }},
	"status":    {false, func(ctx context.Context, c *client.Client) error { _, err := c.Status(ctx); return err }},
	"members":   {false, func(ctx context.Context, c *client.Client) error { _, err := c.Members(ctx); return err }},
	"put": {true, func(ctx context.Context, c *client.Client) error {
		_, err := c.Put(ctx, []byte("k"), []byte("v"))
		return err
	}},
	"set": {true, func(ctx context.Context, c *client.Client) error {
		_, err := c.CompareAndSet(ctx, []byte("k"), 1, []byte("v"))
		return err
	}},
	"delete": {true, func(ctx context.Context, c *client.Client) error { _, err := c.Delete(ctx, []byte("k")); return err }},
	"compare-and-delete": {true, func(ctx context.Context, c *client.Client) error {
		_, err := c.CompareAndDelete(ctx, []byte("k"), 1)
		return err
	}},
	"add": {true, func(ctx context.Context, c *client.Client) error {
		_, err := c.AddMember(ctx, 4, true, "", "")
		return err
	}},
	"promote":  {true, func(ctx context.Context, c *client.Client) error { _, err := c.Promote(ctx, 4); return err }},
	"demote":   {true, func(ctx context.Context, c *client.Client) error { _, err := c.Demote(ctx, 4); return err }},
	"remove":   {true, func(ctx context.Context, c *client.Client) error { _, err := c.RemoveMember(ctx, 4); return err }},
	"transfer": {true, func(ctx context.Context, c *client.Client) error { _, err := c.TransferLeadership(ctx, 2); return err }},
}

// healthyNode is a node that executes every request. It has the key k at revision 1.
type healthyNode struct {
	*httptest.Server
	store   *apitest.Store
	cluster *apitest.Cluster
}

func startHealthy(t *testing.T) *healthyNode {
	t.Helper()
	n := &healthyNode{cluster: &apitest.Cluster{
		StatusValue: wire.ClusterStatus{NodeID: 1}, Result: wire.MemberResult{ID: 4}, Leader: 2,
	}}
	n.reset(t)
	store := func() (api.Store, error) { return n.store, nil }
	n.Server = httptest.NewServer(api.New(api.Config{Store: store, Cluster: n.cluster, NodeID: 1}))
	t.Cleanup(n.Close)
	return n
}

// reset gives the node a new store, which costs much less than a new node. No request may
// be in progress.
func (n *healthyNode) reset(t *testing.T) {
	t.Helper()
	n.store = apitest.NewStore(t)
	if _, err := n.store.Write(t.Context(), kv.Write{Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
}

// calls returns the number of operations so far, including failed ones.
func (n *healthyNode) calls() int { return n.store.Calls() + len(n.cluster.Asked()) }

// failWith makes every later operation call f first. If f returns an error, the
// operation fails with it.
func (n *healthyNode) failWith(f func(context.Context) error) {
	n.store.FailWith(f)
	n.cluster.FailWith(f)
}

func TestDeadNodeIsSkipped(t *testing.T) {
	for name, operation := range operations {
		t.Run(name, func(t *testing.T) {
			healthy := startHealthy(t)
			c := newClient(t, deadAddress(t), deadAddress(t), healthy.URL)
			if err := operation.call(t.Context(), c); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestWorkingNodeIsReused(t *testing.T) {
	t.Parallel()
	busy := startScripted(t, answerProblem(wire.Busy))
	healthy := startHealthy(t)
	c := newClient(t, busy.URL, healthy.URL)
	for range 10 {
		if _, err := c.Get(t.Context(), []byte("k")); err != nil {
			t.Fatal(err)
		}
	}
	if n := busy.requests.Load(); n != 1 {
		t.Errorf("the failing node was asked %d times, want once", n)
	}
}

// This test covers every problem type with every operation. If a write may have
// happened, the client must report an unknown outcome and not repeat it. It must retry
// temporary errors on another node, and return all others.
func TestProblemsMapToErrors(t *testing.T) {
	shared := startHealthy(t)
	var pausing sync.WaitGroup
	defer pausing.Wait()
	for _, problem := range wire.ProblemTypes {
		for name, operation := range operations {
			check := func(t *testing.T, healthy *healthyNode) {
				healthy.reset(t)
				failing := startScripted(t, answerProblem(problem.URI))
				err := operation.call(t.Context(), plainClient(t, failing.URL, healthy.URL))
				if n := failing.requests.Load(); n != 1 {
					t.Errorf("the failing node was asked %d times", n)
				}
				unknown := operation.writes && problem.Effect == wire.UnknownEffect
				// Another node would ask the same leader.
				final := problem.URI == wire.InsufficientStorage || problem.URI == wire.UnsupportedCommand
				again := !unknown && (problem.Temporary || problem.Status >= 500) && !final
				switch {
				case again && err != nil:
					t.Errorf("%v, want success on the other node", err)
				case unknown && !errors.Is(err, client.ErrOutcomeUnknown):
					t.Errorf("%v, want ErrOutcomeUnknown", err)
				case !unknown && errors.Is(err, client.ErrOutcomeUnknown):
					t.Errorf("%v, although nothing was written", err)
				case !unknown && !again && err == nil:
					t.Error("the client retried after a final response")
				}
				if e, ok := errors.AsType[*client.Error](err); err != nil && (!ok || e.Problem == nil || e.Problem.Type != problem.URI || e.Address != failing.URL) {
					t.Errorf("%#v does not carry the problem", err)
				}
			}
			name = strings.TrimPrefix(problem.URI, "/problems/") + "/" + name
			if problem.URI == wire.Busy { // the client pauses for about a second, so these run at the same time
				pausing.Go(func() { t.Run(name, func(t *testing.T) { check(t, startHealthy(t)) }) })
			} else {
				t.Run(name, func(t *testing.T) { check(t, shared) })
			}
		}
	}
}

func TestWriteWithoutSessionIsNotRetried(t *testing.T) {
	for name, operation := range operations {
		t.Run(name, func(t *testing.T) {
			healthy := startHealthy(t)
			before := healthy.calls()
			broken := startScripted(t, cut)
			c := plainClient(t, broken.URL, healthy.URL)
			err := operation.call(t.Context(), c)
			if !operation.writes {
				if err != nil {
					t.Errorf("%v, want success on the other node", err)
				}
				return
			}
			if !errors.Is(err, client.ErrOutcomeUnknown) {
				t.Errorf("%v, want ErrOutcomeUnknown", err)
			}
			if n := broken.requests.Load(); n != 1 || healthy.calls() != before {
				t.Errorf("%d requests to the broken node and %d to the other", n, healthy.calls()-before)
			}
			// The next operation must not try the broken node first.
			if err := operation.call(t.Context(), c); err != nil || broken.requests.Load() != 1 {
				t.Errorf("the next one: %v, and %d requests to the broken node", err, broken.requests.Load())
			}
		})
	}
}

// The connection breaks after the status line. The write has happened, but the client
// lacks the result.
func TestTruncatedResponseIsError(t *testing.T) {
	broken := startScripted(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		_, _ = io.WriteString(w, `{"revision":`)
	})
	c := plainClient(t, broken.URL)
	if _, err := c.Put(t.Context(), []byte("k"), nil); !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Errorf("put: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if item, err := c.Get(ctx, []byte("k")); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("get: %+v, %v", item, err)
	}
}

func TestForeignResponseIsError(t *testing.T) {
	for name, body := range map[string]string{"page": "<html>login</html>", "empty": "", "JSON": `{"ok":true}`, "zero": `{"revision":0}`} {
		foreign := startScripted(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
		c := plainClient(t, foreign.URL)
		if _, err := c.Put(t.Context(), []byte("k"), nil); !errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("%s: put: %v", name, err)
		}
		if item, err := c.Get(t.Context(), []byte("k")); !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("%s: get: %+v, %v", name, item, err)
		}
	}
	// An error of a gateway between client and node does not tell whether the write
	// happened.
	for status, want := range map[int]error{502: client.ErrOutcomeUnknown, 503: client.ErrOutcomeUnknown, 401: client.ErrRejected, 302: client.ErrOutcomeUnknown} {
		gateway := startScripted(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(status)
		})
		if _, err := plainClient(t, gateway.URL).Put(t.Context(), []byte("k"), nil); !errors.Is(err, want) {
			t.Errorf("%d: %v, want %v", status, err, want)
		}
		if n := gateway.requests.Load(); n != 1 {
			t.Errorf("%d: %d requests", status, n)
		}
	}
}

func TestResponseSizeIsLimited(t *testing.T) {
	endless := startScripted(t, func(w http.ResponseWriter, r *http.Request) {
		chunk := bytes.Repeat([]byte{'x'}, 1<<16)
		for r.Context().Err() == nil {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	})
	// A slow machine needs more than the default timeout to reach the limit.
	_, err := openClient(t, client.Config{Addresses: []string{endless.URL}, Timeout: 5 * time.Minute}).Get(t.Context(), []byte("k"))
	if !errors.Is(err, client.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want an error about the length", err)
	}
}

func TestTemporaryFailureIsRetried(t *testing.T) {
	t.Parallel()
	for name, operation := range operations {
		if name == "stale get" || name == "status" || name == "members" {
			continue // they need no leader
		}
		t.Run(name, func(t *testing.T) {
			node := startHealthy(t)
			failures := 3
			node.failWith(func(context.Context) error {
				if failures--; failures >= 0 {
					return raft.ErrNoLeader
				}
				return nil
			})
			if err := operation.call(t.Context(), newClient(t, node.URL)); err != nil {
				t.Error(err)
			}
		})
	}
}
