package client_test

import (
	"context"
	"crypto/sha256"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// namedCluster is a cluster whose key k has its ID as the value, at revision 3.
type namedCluster struct {
	*apitest.Store
	http.Handler
}

func newNamed(t *testing.T, id string) *namedCluster {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	put(t, store, "k", id)
	return &namedCluster{store, api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, ClusterID: func() string { return id }})}
}

// address is an address whose cluster can be replaced.
type address struct {
	cluster atomic.Pointer[namedCluster]
	// open ends the last watch.
	open atomic.Pointer[context.CancelFunc]
}

func (a *address) set(c *namedCluster) *address {
	a.cluster.Store(c)
	if cancel := a.open.Load(); cancel != nil {
		(*cancel)()
	}
	return a
}

func (a *address) serve(w http.ResponseWriter, r *http.Request) {
	c := a.cluster.Load()
	if c == nil {
		cut(w, r)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if r.URL.Path == "/api/watch" {
		a.open.Store(&cancel)
	}
	c.ServeHTTP(w, r.WithContext(ctx))
}

// In the new cluster, the same revisions and sessions exist.
func TestNothingCarriesOnInReplacedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, k := t.Context(), []byte("k")
		old, replacement := newNamed(t, "old"), newNamed(t, "new")
		a := new(address).set(old)
		c := pipedClient(t, client.Config{}, a.serve)
		s := openSession(t, c, time.Minute)
		if twin := openSession(t, pipedClient(t, client.Config{}, replacement.ServeHTTP), time.Hour); twin.ID() != s.ID() {
			t.Fatalf("the sessions are %d and %d", s.ID(), twin.ID())
		}
		if _, err := c.Put(ctx, []byte("other"), nil); err != nil { // leaves an idle session
			t.Fatal(err)
		}
		for range 5 {
			put(t, replacement.Store, "filler", "")
		}
		watch := func(after uint64) error {
			for update, err := range c.Watch(ctx, nil, after) {
				if err != nil || a.cluster.Load() == replacement {
					return err
				}
				if len(update.Changes) == 0 {
					a.set(replacement)
				}
			}
			return nil
		}
		errorOf := func(_ any, err error) error { return err }
		follow := func() error {
			for _, err := range c.Follow(ctx, nil) {
				return err
			}
			return nil
		}
		before := replacement.Applied()
		for i, err := range []error{
			watch(0),
			watch(3),
			watch(0),
			follow(),
			errorOf(c.Get(ctx, k)),
			errorOf(c.GetStale(ctx, k)),
			errorOf(c.List(ctx, nil, client.ListOptions{})),
			errorOf(c.Put(ctx, k, nil)),
			errorOf(c.Delete(ctx, k)),
			errorOf(c.CompareAndSet(ctx, []byte("absent"), 0, nil)),
			errorOf(c.Txn(ctx, client.Txn{Then: []client.Op{client.PutOp(k, nil)}})),
			c.Backup(ctx, func(io.Reader) error { return nil }),
			errorOf(c.GetMinRevision(ctx, k, 3)),
			errorOf(c.List(ctx, nil, client.ListOptions{Stale: true, MinRevision: 3})),
			errorOf(c.CompareAndSet(ctx, k, 3, nil)),
			errorOf(c.CompareAndDelete(ctx, k, 3)),
			errorOf(c.CompareAndSetExpiring(ctx, k, 3, nil, time.Minute)),
			errorOf(c.Fence(k, 3).Put(ctx, []byte("other"), nil)),
			errorOf(c.Txn(ctx, client.Txn{Then: []client.Op{{Key: k, Session: s.ID()}}})),
			errorOf(s.Put(ctx, k, nil)),
			errorOf(s.TryLock(ctx, []byte("lock"), nil)),
			errorOf(c.OpenSession(ctx, time.Minute)),
		} {
			if !errors.Is(err, client.ErrOtherCluster) {
				t.Errorf("operation %d: %v, want ErrOtherCluster", i, err)
			}
		}
		began := time.Now()
		<-s.Context().Done()
		if cause := context.Cause(s.Context()); !errors.Is(cause, client.ErrSessionEnded) || !errors.Is(cause, client.ErrOtherCluster) {
			t.Errorf("the session has ended with %v", cause)
		}
		if err := s.Close(ctx); !errors.Is(err, client.ErrOtherCluster) || time.Since(began) > 20*time.Second {
			t.Errorf("the session has ended after %v, and closing it gives %v", time.Since(began), err)
		}
		if replacement.Applied() != before || c.ClusterID() != "old" {
			t.Errorf("%d writes in the new cluster; the client belongs to %q", replacement.Applied()-before, c.ClusterID())
		}

		a.set(old)
		if item, err := c.Get(ctx, k); err != nil || string(item.Value) != "old" {
			t.Errorf("a read after the cluster has returned: %q, %v", item.Value, err)
		}
		if _, err := c.Put(ctx, k, nil); err != nil {
			t.Errorf("a write after the cluster has returned: %v", err)
		}
	})
}

func TestFollowEndsWithItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, replacement := new(address).set(newNamed(t, "old")), newNamed(t, "new")
		for update, err := range pipedClient(t, client.Config{}, a.serve).Follow(t.Context(), nil) {
			if a.cluster.Load() == replacement {
				if !errors.Is(err, client.ErrOtherCluster) {
					t.Errorf("got %+v, %v", update, err)
				}
				return
			}
			if !update.Full {
				a.set(replacement)
			}
		}
	})
}

func TestPagesComeFromOneCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, replacement := newNamed(t, "old"), newNamed(t, "new")
		put(t, old.Store, "l", "")
		put(t, replacement.Store, "l", "")
		a := new(address).set(old)
		c := pipedClient(t, client.Config{}, a.serve)
		var last error
		for _, last = range c.All(t.Context(), nil, client.ListOptions{Limit: 1, Inexact: true}) {
			a.set(replacement)
		}
		if !errors.Is(last, client.ErrOtherCluster) {
			t.Errorf("the list ends with %v", last)
		}
	})
}

func TestAddressesOfOtherClustersAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, foreign := newNamed(t, "ours"), newNamed(t, "foreign")
		first, third := new(address).set(ours), new(address).set(ours)
		// A proxy removes the header in both directions.
		withoutID := serveStore(ours.Store)
		proxy := func(w http.ResponseWriter, r *http.Request) {
			if third.cluster.Load() == nil {
				cut(w, r)
			}
			withoutID(w, r)
		}
		c := pipedClient(t, client.Config{}, first.serve, foreign.ServeHTTP, proxy)
		check := func(c *client.Client, want error) {
			t.Helper()
			_, written := c.Put(t.Context(), []byte("other"), nil)
			item, err := c.Get(t.Context(), []byte("k"))
			if (written == nil) != (want == nil) || !errors.Is(err, want) || err == nil && string(item.Value) != "ours" || foreign.Applied() != 3 {
				t.Errorf("put: %v; get: %q, %v; the other cluster is at revision %d", written, item.Value, err, foreign.Applied())
			}
		}
		check(c, nil)
		first.set(nil)
		check(c, nil)
		third.set(nil)
		check(c, client.ErrOtherCluster)
		first.set(ours)
		check(c, nil)
		check(pipedClient(t, client.Config{ClusterID: "ours"}, foreign.ServeHTTP, ours.ServeHTTP), nil)
		check(pipedClient(t, client.Config{ClusterID: "ours"}, foreign.ServeHTTP), client.ErrOtherCluster)
	})
}

// A proxy removes the header, so the node of the other cluster executes the write.
func TestWriteToOtherClusterIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		foreign := newNamed(t, "foreign")
		c := pipedClient(t, client.Config{ClusterID: "ours", WithoutSessions: true}, func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del(wire.HeaderCluster)
			foreign.ServeHTTP(w, r)
		})
		if _, err := c.Put(t.Context(), []byte("k"), nil); !errors.Is(err, client.ErrOutcomeUnknown) {
			t.Error(err)
		}
	})
}

func TestClientContinuesInRestoredCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const id = "0b5a54c2-6f0e-4c7e-9d53-3c1f1d0e8a77"
		origin := sha256.Sum256([]byte(id))
		ctx, k := t.Context(), []byte("k")
		old := newNamed(t, id)
		first, second := new(address).set(old), new(address).set(old)
		c := pipedClient(t, client.Config{}, first.serve, second.serve)
		pinned := pipedClient(t, client.Config{ClusterID: id}, first.serve, second.serve)
		following := pipedClient(t, client.Config{ClusterID: id, FollowRestore: true}, first.serve, second.serve)
		s := openSession(t, c, time.Minute)
		for _, start := range []string{"11111111", "22222222"} { // the same backup, twice
			restoredID := fmt.Sprintf("%s-0000-8000-8000-%x", start, origin[:6])
			restored, before := newNamed(t, restoredID), c.ClusterID()
			for restored.Applied() < first.cluster.Load().Applied() { // a restore skips the earlier revisions
				put(t, restored.Store, "filler", "")
			}
			second.set(first.cluster.Load())
			first.set(restored)
			if item, err := c.Get(ctx, k); err != nil || string(item.Value) != before {
				t.Errorf("while a node of cluster %s responds: %q, %v", before, item.Value, err)
			}
			second.set(nil)
			item, err := c.Get(ctx, k)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.CompareAndSet(ctx, k, item.Revision, []byte(restoredID)); err != nil || c.ClusterID() != restoredID {
				t.Fatalf("a write with a revision: %v, in cluster %s", err, c.ClusterID())
			}
		}
		if _, err := s.Put(ctx, k, nil); !errors.Is(err, client.ErrSessionEnded) {
			t.Errorf("a write in the old session: %v", err)
		}
		if _, err := openSession(t, c, time.Minute).Lock(ctx, []byte("lock"), nil); err != nil {
			t.Errorf("a lock in a new session: %v", err)
		}
		if _, err := pinned.Get(ctx, k); !errors.Is(err, client.ErrOtherCluster) {
			t.Errorf("with Config.ClusterID: %v", err)
		}
		err := following.Backup(ctx, func(io.Reader) error { return nil })
		if err != nil || following.ClusterID() != c.ClusterID() {
			t.Errorf("with Config.FollowRestore, a backup: %v, in cluster %s", err, following.ClusterID())
		}
	})
}

// After an outage, the client waits long for each node. It must still get through all addresses.
func TestRestoredClusterIsFoundBesideFrozenNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old = "5b0c2c3e-8f0e-4c53-9f65-5c7c7a3c1a11"
		hash := sha256.Sum256([]byte(old))
		restored := fmt.Sprintf("00000000-0000-0000-0000-%x", hash[:6])
		var id atomic.Value
		id.Store(old)
		node := func(survives bool) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				id, wanted := id.Load().(string), r.Header.Get(wire.HeaderCluster)
				w.Header().Set(wire.HeaderCluster, id)
				switch {
				case id == "" || id == restored && !survives:
					neverAnswer(w, r)
				case wanted != "" && wanted != id:
					answerProblem(wire.OtherCluster)(w, r)
				default:
					fmt.Fprintf(w, `{"node_id":1,"leader_id":1,"cluster_id":%q}`, id)
				}
			}
		}
		c := virtualClient(t, node(false), node(false), node(true))
		for _, next := range []string{old, "", restored, restored, restored} {
			id.Store(next)
			_, _ = c.Status(t.Context())
		}
		if _, err := c.Status(t.Context()); err != nil || c.ClusterID() != restored {
			t.Errorf("%v in cluster %s", err, c.ClusterID())
		}
	})
}

// After a recovery, an old node has returned. It has no majority, but it describes itself, and answers a batch.
func TestOldNodeDoesNotLockNewClientOut(t *testing.T) {
	var batches atomic.Int64
	old := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderCluster, "old")
		var batch wire.BatchRequest
		_ = json.UnmarshalRead(r.Body, &batch)
		switch wanted := r.Header.Get(wire.HeaderCluster); {
		case wanted != "" && wanted != "old":
			answerProblem(wire.OtherCluster)(w, r)
		case slices.Contains([]string{"/api/cluster", "/api/view", "/api/members", "/metrics"}, r.URL.Path):
			fmt.Fprint(w, `{"node_id":1,"cluster_id":"old"}`)
		case r.URL.Path == "/api/batch":
			batches.Add(1)
			failed := []wire.BatchResult{{Problem: wire.NewProblem(wire.NoQuorum, "")}}
			_ = json.MarshalWrite(w, wire.BatchResponse{Results: slices.Repeat(failed, len(batch.Operations))})
		default:
			answerProblem(wire.NoLeader)(w, r)
		}
	}
	ctx, k := t.Context(), []byte("k")
	errorOf := func(_ any, err error) error { return err }
	oldNode, newNode := httptest.NewServer(http.HandlerFunc(old)), httptest.NewServer(newNamed(t, "new"))
	t.Cleanup(oldNode.Close)
	t.Cleanup(newNode.Close)
	for name, first := range map[string]func(*client.Client) error{
		"put":     func(c *client.Client) error { return errorOf(c.Put(ctx, k, nil)) },
		"get":     func(c *client.Client) error { return errorOf(c.Get(ctx, k)) },
		"status":  func(c *client.Client) error { return errorOf(c.Status(ctx)) },
		"view":    func(c *client.Client) error { return errorOf(c.View(ctx)) },
		"members": func(c *client.Client) error { return errorOf(c.Members(ctx)) },
		"metrics": func(c *client.Client) error { return errorOf(c.Metrics(ctx)) },
		"backup": func(c *client.Client) error {
			return c.Backup(ctx, func(r io.Reader) error { return errorOf(io.ReadAll(r)) })
		},
	} {
		c := newClient(t, oldNode.URL, newNode.URL)
		if err := errors.Join(first(c), errorOf(c.Get(ctx, k))); err != nil || c.ClusterID() != "new" {
			t.Errorf("after %s: %v, in cluster %q", name, err, c.ClusterID())
		}
	}

	for batches.Load() == 0 && !t.Failed() {
		c := newClient(t, oldNode.URL, newNode.URL)
		burst(t, 64, func() error { return errorOf(c.Get(ctx, k)) })
		c.Close()
	}
}
