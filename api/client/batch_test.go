package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

// batchNode is a node whose first request for the key "first" waits for release, so that the
// operations that begin in the meantime share the next request.
type batchNode struct {
	*httptest.Server
	client           *Client
	entered, release chan struct{}
	requests         sync.Map // path, with and without its last part: *atomic.Int64
	noBackend        atomic.Bool
}

// startBatchNode starts a node with the given store. Each batch goes through handleBatch, if it
// is not nil.
func startBatchNode(t *testing.T, store *apitest.Store, handleBatch func(w http.ResponseWriter, r *http.Request, next http.Handler)) *batchNode {
	t.Helper()
	n := &batchNode{entered: make(chan struct{}), release: make(chan struct{})}
	handler := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 1})
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.Path[:strings.LastIndexByte(r.URL.Path, '/')]
		for _, counted := range []string{path, r.URL.Path} {
			count, _ := n.requests.LoadOrStore(counted, new(atomic.Int64))
			count.(*atomic.Int64).Add(1)
		}
		switch {
		case n.noBackend.Load():
			http.NotFound(w, r)
			return
		case r.URL.Path == "/api/kv/first":
			n.entered <- struct{}{}
			<-n.release
		case r.URL.Path == "/api/batch" && handleBatch != nil:
			handleBatch(w, r, handler)
			return
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(n.Server.Close)
	var err error
	if n.client, err = New(Config{Addresses: []string{n.URL}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.client.Close)
	// Disable overlapping. A slow machine would trigger it, and operations would not queue behind the held request.
	n.client.nodes[0].reads.overlapping, n.client.nodes[0].writes.overlapping = maxOverlapping, maxOverlapping
	return n
}

func (n *batchNode) count(path string) int64 {
	count, _ := n.requests.LoadOrStore(path, new(atomic.Int64))
	return count.(*atomic.Int64).Load()
}

// together runs operations at the same time, while a request of the same kind is in flight.
// They share the request after that.
func (n *batchNode) together(t *testing.T, writes bool, operations ...func()) {
	t.Helper()
	q := &n.client.nodes[0].reads
	if writes {
		q = &n.client.nodes[0].writes
	}
	var running sync.WaitGroup
	running.Go(func() {
		if writes {
			_, _ = n.client.Put(t.Context(), []byte("first"), nil)
		} else {
			_, _ = n.client.Get(t.Context(), []byte("first"))
		}
	})
	<-n.entered
	for i, operation := range operations {
		running.Go(operation)
		q.await(i + 1) // in this order
	}
	n.release <- struct{}{}
	running.Wait()
}

// await returns when n operations wait.
func (q *queue) await(n int) {
	for waiting := 0; waiting < n; runtime.Gosched() {
		q.mu.Lock()
		waiting = len(q.waiting)
		q.mu.Unlock()
	}
}

func TestConcurrentOperationsShareRequest(t *testing.T) {
	n := startBatchNode(t, apitest.NewStore(t), nil)
	ctx, c := t.Context(), n.client
	values := []string{"text", "<html>", "", "\xff\x00", "\u2028"}
	var writes []func()
	for i, value := range values {
		writes = append(writes, func() {
			if revision, err := c.CompareAndSet(ctx, fmt.Appendf(nil, "k%d\xff", i), 0, []byte(value)); err != nil || revision == 0 {
				t.Errorf("value %d: revision %d, %v", i, revision, err)
			}
		})
	}
	writes = append(writes,
		func() {
			if _, err := c.Delete(ctx, []byte("missing")); !errors.Is(err, ErrNotFound) {
				t.Errorf("deletion of a missing key: %v", err)
			}
		}, func() {
			_, err := c.CompareAndSet(ctx, []byte("first"), 99, nil)
			if e, ok := errors.AsType[*Error](err); !ok || e.Kind != ErrConflict || *e.Problem.Revision == 0 {
				t.Errorf("conflict: %v", err)
			}
		})
	n.together(t, true, writes...)
	reads := []func(){func() {
		if _, err := c.Get(ctx, []byte("missing")); !errors.Is(err, ErrNotFound) {
			t.Errorf("read of a missing key: %v", err)
		}
	}}
	for i, value := range values {
		reads = append(reads, func() {
			item, err := c.Get(ctx, fmt.Appendf(nil, "k%d\xff", i))
			if err != nil || string(item.Value) != value || item.Revision == 0 || item.Applied < item.Revision {
				t.Errorf("value %d: %+v, %v", i, item, err)
			}
		})
	}
	n.together(t, false, reads...)
	if batches, single := n.count("/api"), n.count("/api/kv"); batches < 2 || single != 2 {
		t.Errorf("%d batches and sessions, %d single requests; want 2 batches and 2 single requests", batches, single)
	}
}

// The response to a batch is lost after the node has executed it. The next attempt must get
// the results of the first.
func TestRepeatedBatchTakesEffectOnce(t *testing.T) {
	var lost atomic.Bool
	n := startBatchNode(t, apitest.NewStore(t), func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if lost.CompareAndSwap(false, true) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
	var writes []func()
	for i := range 5 {
		writes = append(writes, func() {
			if _, err := n.client.CompareAndSet(t.Context(), fmt.Appendf(nil, "k%d", i), 0, nil); err != nil {
				t.Errorf("the second copy of write %d was executed: %v", i, err)
			}
		})
	}
	n.together(t, true, writes...)
	if !lost.Load() {
		t.Error("no response was lost")
	}
}

// Without sessions, no write of a lost batch may be repeated.
func TestLostBatchWithoutSessionsHasUnknownOutcome(t *testing.T) {
	n := startBatchNode(t, apitest.NewStore(t), func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) })
	n.client.withoutSessions = true
	put := func() {
		if _, err := n.client.Put(t.Context(), []byte("k"), nil); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("%v, want ErrOutcomeUnknown", err)
		}
	}
	n.together(t, true, put, put)
	if single := n.count("/api/kv"); single != 1 {
		t.Errorf("%d single requests, want 1", single)
	}
}

// A proxy may not know the endpoint, or reject it.
func TestNodeWithoutBatchesGetsSingleRequests(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden, http.StatusRequestEntityTooLarge} {
		n := startBatchNode(t, apitest.NewStore(t), func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(status) })
		put := func() {
			if _, err := n.client.Put(t.Context(), []byte("k"), nil); err != nil {
				t.Errorf("status %d: %v", status, err)
			}
		}
		n.together(t, true, put, put)
		if !n.client.nodes[0].withoutBatches.Load() {
			t.Errorf("status %d: the client would send another batch", status)
		}
	}
}

func TestGatewayWithoutBackendDoesNotEndBatches(t *testing.T) {
	var n *batchNode
	n = startBatchNode(t, apitest.NewStore(t), func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		n.noBackend.Store(true)
		http.NotFound(w, r)
	})
	get := func() {
		if _, err := n.client.Get(t.Context(), []byte("k")); !errors.Is(err, ErrRejected) {
			t.Errorf("%v, want ErrRejected", err)
		}
	}
	if n.together(t, false, get, get); n.client.nodes[0].withoutBatches.Load() {
		t.Error("the client would send no more batches")
	}
}

// A caller that gives up must not end the operations of the others.
func TestCallerLeavesBatch(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan struct{})
	n := startBatchNode(t, apitest.NewStore(t), func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		cancel()
		<-left
		next.ServeHTTP(w, r)
	})
	n.together(t, true, func() {
		defer close(left)
		if _, err := n.client.Put(ctx, []byte("a"), nil); !errors.Is(err, ErrOutcomeUnknown) || !errors.Is(err, context.Canceled) {
			t.Errorf("%v, want an unknown outcome", err)
		}
	}, func() {
		if _, err := n.client.Put(t.Context(), []byte("b"), nil); err != nil {
			t.Error(err)
		}
	})
}

// If all callers have given up, the request ends, so that the next operations do not wait
// for it.
func TestBatchWithoutCallersEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	n := startBatchNode(t, apitest.NewStore(t), func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body) // net/http notices only then that the client has left
		cancel()
		<-r.Context().Done()
	})
	get := func() {
		if _, err := n.client.Get(ctx, []byte("k")); !errors.Is(err, context.Canceled) {
			t.Errorf("%v, want context.Canceled", err)
		}
	}
	n.together(t, false, get, get)
	if _, err := n.client.Get(t.Context(), []byte("k")); !errors.Is(err, ErrNotFound) {
		t.Errorf("the next operation: %v", err)
	}
}

// The operations of a queue share timers.
func TestEachOperationHasItsOwnDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{Addresses: []string{"127.0.0.1:1"}})
		if err != nil {
			t.Fatal(err)
		}
		q := &c.nodes[0].reads
		var running sync.WaitGroup
		defer running.Wait()
		for _, timeout := range []time.Duration{3 * time.Second, time.Second, time.Hour, 2 * time.Second} {
			o := &operation{deadline: fixedDeadline(time.Now().Add(timeout)), result: make(chan operationResult)}
			q.add(o)
			running.Go(func() {
				result := c.await(t.Context(), 0, q, o)
				if late := time.Since(o.deadline.at); late != 0 || !errors.Is(result.err, context.DeadlineExceeded) {
					t.Errorf("an operation with a timeout of %v ends %v late: %v", timeout, late, result.err)
				}
			})
			synctest.Wait()
		}
	})
}

// An operation that gives up before it was sent has certainly not happened.
func TestWaitingWriteThatGivesUpIsNotSent(t *testing.T) {
	store := apitest.NewStore(t)
	n := startBatchNode(t, store, nil)
	n.client.withoutSessions = true
	var first sync.WaitGroup
	first.Go(func() { _, _ = n.client.Put(t.Context(), []byte("first"), nil) })
	<-n.entered
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		n.client.nodes[0].writes.await(1)
		cancel()
	}()
	if _, err := n.client.Put(ctx, []byte("k"), nil); errors.Is(err, ErrOutcomeUnknown) || !errors.Is(err, ErrUnavailable) {
		t.Errorf("%v, although nothing was sent", err)
	}
	n.release <- struct{}{}
	first.Wait()
	if _, err := n.client.Put(t.Context(), []byte("next"), nil); err != nil {
		t.Error(err)
	}
	if _, found, err := store.Get([]byte("k")); found || err != nil {
		t.Errorf("the key exists: %v, %v", found, err)
	}
}

// They would otherwise be sent to the silent node, too, and wait as long again.
func TestWaitingOperationsLeaveSilentNodeTogether(t *testing.T) {
	t.Parallel()
	silent := startBatchNode(t, apitest.NewStore(t), nil)
	var elected atomic.Bool
	handler := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)),
		Cluster: &apitest.Cluster{StatusValue: wire.ClusterStatus{NodeID: 2, LeaderID: 2, Term: 2}}})
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if elected.Load() {
			handler.ServeHTTP(w, r)
		}
	}))
	defer other.Close()
	c, err := New(Config{Addresses: []string{silent.URL, other.URL}, Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	defer close(silent.release)
	var reading sync.WaitGroup
	read := func(key string) {
		reading.Go(func() {
			if _, err := c.Get(t.Context(), []byte(key)); !errors.Is(err, ErrNotFound) {
				t.Error(err)
			}
		})
	}
	read("first")
	<-silent.entered
	read("second")
	read("third")
	c.nodes[0].reads.await(2)
	elected.Store(true)
	reading.Wait()
	if n := silent.count("/api") + silent.count("/api/kv"); n != 1 {
		t.Errorf("the silent node has got %d requests, want 1", n)
	}
}

func TestLongValuesAreSentAlone(t *testing.T) {
	store := apitest.NewStore(t)
	n := startBatchNode(t, store, nil)
	// Eight values of 1 MiB do not fit into the response to a batch.
	long := strings.Repeat("v", apitest.MaxValue)
	if _, err := store.Write(t.Context(), kv.Write{Key: []byte("long"), Value: []byte(long)}); err != nil {
		t.Fatal(err)
	}
	var reads []func()
	for range 8 {
		reads = append(reads, func() {
			if item, err := n.client.Get(t.Context(), []byte("long")); err != nil || string(item.Value) != long {
				t.Errorf("%d bytes, %v", len(item.Value), err)
			}
		})
	}
	n.together(t, false, reads...)
	// Escapes make the JSON form six times as long, so not all of these fit into one request.
	var writes []func()
	for range 4 {
		writes = append(writes, func() {
			if _, err := n.client.Put(t.Context(), []byte("k"), make([]byte, maxBatched-1)); err != nil {
				t.Error(err)
			}
		})
	}
	n.together(t, true, writes...)
	before := n.count("/api/kv")
	if _, err := n.client.Put(t.Context(), []byte("k"), make([]byte, maxBatched)); err != nil || n.count("/api/kv") != before+1 {
		t.Errorf("%d single requests for a long value, %v", n.count("/api/kv")-before, err)
	}
}

func TestForeignResponseToBatchIsError(t *testing.T) {
	for _, body := range []string{"<html>", `{}`, `{"results":[{"revision":1}]}`, `{"results":[{"revision":1},{}]}`} {
		n := startBatchNode(t, apitest.NewStore(t), func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			_, _ = w.Write([]byte(body))
		})
		n.client.withoutSessions = true
		put := func() {
			if _, err := n.client.Put(t.Context(), []byte("k"), nil); !errors.Is(err, ErrOutcomeUnknown) {
				t.Errorf("%s: %v, want ErrOutcomeUnknown", body, err)
			}
		}
		n.together(t, true, put, put)
	}
}

// The connection is slow, so one of two writes in a batch gives up before the batch is sent. The
// other one still sends both.
func TestWriteThatLeavesUnsentBatchMayHappen(t *testing.T) {
	c, err := New(Config{Addresses: []string{"127.0.0.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	var operations []*operation
	for range 2 {
		o := operationPool.Get().(*operation)
		o.request, o.deadline = request{method: http.MethodPut, key: []byte("k"), writes: true}, fixedDeadline(time.Now())
		operations = append(operations, o)
	}
	(&queue{waiting: operations}).newBatch(c.nodes[0])
	if result := c.await(t.Context(), 0, &c.nodes[0].writes, operations[0]); !errors.Is(result.err, ErrOutcomeUnknown) {
		t.Errorf("%v, want %v", result.err, ErrOutcomeUnknown)
	}
}

// stuckBatch returns a handler for batches that reports each one, and does not respond.
func stuckBatch(arrived chan<- struct{}) func(http.ResponseWriter, *http.Request, http.Handler) {
	return func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
		<-r.Context().Done()
	}
}

func TestCloseEndsBatchAndWaitingWrites(t *testing.T) {
	arrived := make(chan struct{})
	n := startBatchNode(t, apitest.NewStore(t), stuckBatch(arrived))
	n.client.timeout = time.Hour
	put := func(want error) func() {
		return func() {
			if _, err := n.client.Put(t.Context(), []byte("k"), nil); !errors.Is(err, want) || !errors.Is(err, ErrClosed) {
				t.Errorf("%v, want %v because of Close", err, want)
			}
		}
	}
	var running sync.WaitGroup
	running.Go(func() {
		<-arrived
		for range 3 {
			running.Go(put(ErrUnavailable))
		}
		n.client.nodes[0].writes.await(3)
		n.client.Close()
	})
	n.together(t, true, put(ErrOutcomeUnknown), put(ErrOutcomeUnknown))
	running.Wait()
}

func TestCancelledWriteJoinsNoBatch(t *testing.T) {
	n := startBatchNode(t, apitest.NewStore(t), nil)
	n.client.withoutSessions = true
	ended, end := context.WithCancel(t.Context())
	end()
	// As if another write had arrived at the same moment.
	other := &operation{request: request{method: http.MethodPut, key: []byte("other"), writes: true},
		deadline: fixedDeadline(time.Now().Add(time.Minute)), result: make(chan operationResult, 1)}
	n.client.nodes[0].writes.waiting = []*operation{other}
	if _, err := n.client.Put(ended, []byte("k"), nil); !errors.Is(err, ErrUnavailable) || !errors.Is(err, context.Canceled) {
		t.Errorf("%v, although the write need not have been sent", err)
	}
}

func TestRenewalAndReleaseDoNotWaitForBatches(t *testing.T) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	arrived := make(chan struct{})
	n := startBatchNode(t, store, stuckBatch(arrived))
	n.client.timeout = time.Hour
	s, err := n.client.OpenSession(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Lock(t.Context(), []byte("lock"), nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	put := func() { _, _ = n.client.Put(ctx, []byte("k"), nil) }
	get := func() { _, _ = n.client.Get(ctx, []byte("k")) }
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { n.together(t, true, put, put) })
	<-arrived
	running.Go(func() { n.together(t, false, get, get) })
	<-arrived
	l.Context() // its read waits behind the others
	opened := s.Renewed()
	if s.renew(t.Context(), nil, 0); !s.Renewed().After(opened) {
		t.Error("the renewal has failed")
	}
	if err := errors.Join(l.Unlock(t.Context()), s.Close(t.Context())); err != nil {
		t.Error(err)
	}
}

// The status of the response is 200, and the node closes only that connection.
func TestProblemInBatchClosesIdleConnections(t *testing.T) {
	store := apitest.NewStore(t)
	var counter idleCounter
	n := startBatchNode(t, store, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if counter.closed.Load() == 0 {
			store.FailWith(func(context.Context) error { return kv.ErrIncomplete })
			defer store.FailWith(nil)
		}
		next.ServeHTTP(w, r)
	})
	counter.RoundTripper = n.client.http.Transport
	n.client.http.Transport = &counter
	get := func() {
		if _, err := n.client.Get(t.Context(), []byte("k")); !errors.Is(err, ErrNotFound) {
			t.Error(err)
		}
	}
	n.together(t, false, get, get)
	if closed := counter.closed.Load(); closed != 1 {
		t.Errorf("the idle connections were closed %d times, want once", closed)
	}
}

// idleCounter counts the calls of CloseIdleConnections.
type idleCounter struct {
	http.RoundTripper
	closed atomic.Int64
}

func (c *idleCounter) CloseIdleConnections() { c.closed.Add(1) }

// An operation that must be sent again reads its credit as soon as it has its result.
func TestBatchCountsAsProgressBeforeItsFirstResult(t *testing.T) {
	c := startBatchNode(t, apitest.NewStore(t), nil).client
	q := &c.nodes[0].reads
	for range 2 {
		q.add(&operation{request: request{method: http.MethodGet, key: []byte("k")},
			deadline: movableDeadline(time.Minute), result: make(chan operationResult)})
	}
	first, second := q.waiting[0], q.waiting[1]
	c.sendWaiting(0, q)
	<-first.result
	if q.served.last.Load() == nil {
		t.Error("the queue has recorded no progress")
	}
	<-second.result
}
