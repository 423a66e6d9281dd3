package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

// applyRequests returns a handler that executes a request, but closes the connection
// without a response.
func applyRequests(node *healthyNode) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		node.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
		cut(w, r)
	}
}

// firstWrite returns a handler that passes the first write to first and later ones to
// then. The node itself opens and closes sessions.
func firstWrite(node *healthyNode, first, then http.HandlerFunc) http.HandlerFunc {
	var writes atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/api/sessions"):
			node.Config.Handler.ServeHTTP(w, r)
		case writes.Add(1) == 1:
			first(w, r)
		default:
			then(w, r)
		}
	}
}

// startBefore starts a server in front of a healthy node. It does not read the bodies
// of requests, so that the handler can.
func startBefore(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server
}

func TestRetriedWriteTakesEffectOnce(t *testing.T) {
	key := []byte("k")
	for name, write := range map[string]func(context.Context, *client.Client) (uint64, error){
		"put": func(ctx context.Context, c *client.Client) (uint64, error) { return c.Put(ctx, key, []byte("new")) },
		"set": func(ctx context.Context, c *client.Client) (uint64, error) {
			return c.CompareAndSet(ctx, key, 1, []byte("new"))
		},
		"delete":             func(ctx context.Context, c *client.Client) (uint64, error) { return c.Delete(ctx, key) },
		"compare-and-delete": func(ctx context.Context, c *client.Client) (uint64, error) { return c.CompareAndDelete(ctx, key, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			healthy := startHealthy(t)
			broken := startBefore(t, firstWrite(healthy, applyRequests(healthy), cut))
			// The log contains the value, the session, and the first copy of the write
			// at index 3. If a second copy took effect, it would have revision 4, or
			// fail because the key is deleted or has changed.
			if revision, err := write(t.Context(), newClient(t, broken.URL, healthy.URL)); revision != 3 || err != nil {
				t.Errorf("revision %d, %v", revision, err)
			}
		})
	}
}

// The response to a retry determines the outcome only if it is the result of the write
// itself.
func TestRejectedRetryKeepsOutcomeUnknown(t *testing.T) {
	t.Parallel()
	for _, problem := range wire.ProblemTypes {
		t.Run(strings.TrimPrefix(problem.URI, "/problems/"), func(t *testing.T) {
			healthy := startHealthy(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var copies atomic.Int64
			node := startBefore(t, firstWrite(healthy, cut, func(w http.ResponseWriter, r *http.Request) {
				if copies.Add(1) == 3 {
					cancel() // otherwise the client retries for ten seconds
				}
				answerProblem(problem.URI)(w, r)
			}))
			_, err := newClient(t, node.URL).Put(ctx, []byte("k"), nil)
			definite := problem.URI == wire.KeyNotFound || problem.URI == wire.PreconditionFailed
			if err == nil || errors.Is(err, client.ErrOutcomeUnknown) == definite {
				t.Errorf("%v, is the outcome known: %v", err, definite)
			}
		})
	}
}

func TestExpiredSessionIsReplaced(t *testing.T) {
	node := startHealthy(t)
	c := newClient(t, node.URL)
	for range 3 {
		revision, err := c.Put(t.Context(), []byte("k"), nil)
		if err != nil {
			t.Fatal(err)
		}
		for session := range revision { // the number of a session is the log index at which it was opened
			if err := node.store.CloseSession(t.Context(), session); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestConcurrentWritesUseSeparateSessions(t *testing.T) {
	const writers = 5
	node := startHealthy(t)
	var together sync.WaitGroup
	together.Add(writers)
	var writes atomic.Int64
	server := startBefore(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && writes.Add(1) <= writers { // no write finishes before all have started
			together.Done()
			together.Wait()
		}
		node.Config.Handler.ServeHTTP(w, r)
	})
	c := openClient(t, client.Config{Addresses: []string{server.URL}, WithoutBatches: true})
	for range 3 {
		var writing sync.WaitGroup
		for range writers {
			writing.Go(func() {
				if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
					t.Error(err)
				}
			})
		}
		writing.Wait()
	}
	if n := node.store.Sessions(t); n != writers {
		t.Errorf("%d sessions for %d writers", n, writers)
	}
	c.Close()
	if n := node.store.Sessions(t); n != 0 {
		t.Errorf("%d sessions are left", n)
	}
}

func TestClientWithoutSessionsOpensNone(t *testing.T) {
	node := startHealthy(t)
	before := node.calls()
	c := plainClient(t, node.URL)
	if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
		t.Error(err)
	}
	c.Close()
	if n := node.calls() - before; n != 1 {
		t.Errorf("%d requests for one write", n)
	}
}

// Three nodes of one cluster. At first, the last one leads.
func TestReadsAndWritesGoToTheLeader(t *testing.T) {
	store := apitest.NewStore(t)
	var leader atomic.Uint64
	leader.Store(3)
	var requests [4]atomic.Int64
	var addresses []string
	for id := uint64(1); id <= 3; id++ {
		handler := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: id, Leader: leader.Load})
		addresses = append(addresses, startBefore(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/kv/k" {
				requests[id].Add(1)
			}
			handler.ServeHTTP(w, r)
		}).URL)
	}
	operations := map[string]func(*client.Client) error{
		"writes": func(c *client.Client) error { _, err := c.Put(t.Context(), []byte("k"), nil); return err },
		"reads":  func(c *client.Client) error { _, err := c.Get(t.Context(), []byte("k")); return err },
	}
	for _, name := range []string{"writes", "reads"} {
		c := newClient(t, addresses...)
		for _, id := range []uint64{3, 1, 2} {
			leader.Store(id)
			before := requests[id].Load()
			for range 10 {
				if err := operations[name](c); err != nil {
					t.Fatal(err)
				}
			}
			if n := requests[id].Load() - before; n < 8 {
				t.Errorf("%d of 10 %s went to node %d, which leads", n, name, id)
			}
		}
	}
}

func TestMinRevisionReadFindsCurrentNode(t *testing.T) {
	behind, node := startHealthy(t), startHealthy(t)
	if _, err := node.store.Write(t.Context(), kv.Write{Key: []byte("k"), Value: []byte("new")}); err != nil {
		t.Fatal(err)
	}
	if item, err := newClient(t, behind.URL, node.URL).GetMinRevision(t.Context(), []byte("k"), 2); string(item.Value) != "new" || err != nil {
		t.Errorf("%+v, %v", item, err)
	}
}
