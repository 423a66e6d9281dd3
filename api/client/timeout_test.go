package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

// virtualNetwork calls the handler of a host directly, for tests in virtual time.
type virtualNetwork map[string]http.HandlerFunc

func (n virtualNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	response := make(chan *http.Response, 1)
	go func() {
		defer close(response)
		defer func() { _ = recover() }() // see cut
		w := httptest.NewRecorder()
		n[r.URL.Host](w, r.Clone(r.Context()))
		response <- w.Result()
	}()
	select {
	case got, ok := <-response:
		if !ok {
			return nil, io.ErrUnexpectedEOF
		}
		return got, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// virtualClient returns a client for nodes with the given handlers, in virtual time.
func virtualClient(t *testing.T, nodes ...http.HandlerFunc) *client.Client {
	t.Helper()
	network := virtualNetwork{}
	var addresses []string
	for i, node := range nodes {
		address := fmt.Sprintf("127.0.0.1:%d", i+1)
		network[address] = node
		addresses = append(addresses, address)
	}
	// Batches reuse channels, which tests in virtual time cannot share.
	c := openClient(t, client.Config{Addresses: addresses, WithoutSessions: true, WithoutBatches: true})
	c.SetTransport(network)
	return c
}

// serveStore returns the real API.
func serveStore(store *apitest.Store) http.HandlerFunc {
	return api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 1}).ServeHTTP
}

func neverAnswer(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func freeze(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // otherwise, the server does not notice that the client has left
	neverAnswer(w, r)
}

// noLeaderOnce returns a handler that reports after the given time that there is no leader, and
// does not answer any later request.
func noLeaderOnce(after time.Duration) http.HandlerFunc {
	asked := atomic.Bool{}
	return func(w http.ResponseWriter, r *http.Request) {
		if asked.Swap(true) {
			neverAnswer(w, r)
			return
		}
		time.Sleep(after)
		answerProblem(wire.NoLeader)(w, r)
	}
}

func TestTimeoutErrorReportsOutcome(t *testing.T) {
	inVirtualTime := func(name string, test func(t *testing.T)) {
		t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
	}
	t.Run("no node responds", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		c := plainClient(t, deadAddress(t), deadAddress(t))
		if _, err := c.Put(ctx, []byte("k"), nil); !errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("got %v", err)
		}
	})
	inVirtualTime("no leader", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := virtualClient(t, answerProblem(wire.NoLeader)).Put(ctx, []byte("k"), nil)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Kind != client.ErrUnavailable || e.Problem.Type != wire.NoLeader {
			t.Errorf("got %v", err)
		}
	})
	inVirtualTime("no leader, then no answer", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := virtualClient(t, noLeaderOnce(0)).Get(ctx, []byte("k"))
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem == nil || e.Problem.Type != wire.NoLeader {
			t.Errorf("%v does not contain the reason", err)
		}
	})
	inVirtualTime("no leader until the time is nearly up", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := virtualClient(t, noLeaderOnce(1800*time.Millisecond)).Put(ctx, []byte("k"), nil)
		if errors.Is(err, client.ErrOutcomeUnknown) || !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("%v, although nothing was written", err)
		}
	})
	inVirtualTime("no answer", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := virtualClient(t, neverAnswer).Put(ctx, []byte("k"), nil)
		if !errors.Is(err, client.ErrOutcomeUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("put: %v", err)
		}
		_, err = virtualClient(t, neverAnswer).Get(ctx, []byte("k"))
		if !errors.Is(err, client.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("get: %v", err)
		}
	})
	t.Run("cancelled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		hung := startScripted(t, func(_ http.ResponseWriter, r *http.Request) {
			cancel()
			<-r.Context().Done()
		})
		_, err := plainClient(t, hung.URL).Put(ctx, []byte("k"), nil)
		if !errors.Is(err, client.ErrOutcomeUnknown) || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	})
}

// A node that would wait longer than the client could not tell it why the request fails.
func TestNodeWaitsLessThanClient(t *testing.T) {
	for name, operation := range operations {
		t.Run(name, func(t *testing.T) {
			for _, addresses := range []int{1, 3} {
				synctest.Test(t, func(t *testing.T) {
					var left, wait time.Duration
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					node := func(w http.ResponseWriter, r *http.Request) {
						deadline, _ := ctx.Deadline()
						milliseconds, _ := strconv.Atoi(r.Header.Get(wire.HeaderTimeout))
						left, wait = time.Until(deadline), time.Duration(milliseconds)*time.Millisecond
						answerProblem(wire.TooLarge)(w, r)
					}
					_ = operation.call(ctx, virtualClient(t, slices.Repeat([]http.HandlerFunc{node}, addresses)...))
					if wait < 20*time.Second || wait >= left {
						t.Errorf("%d addresses: the node may wait %v, and the client waits %v", addresses, wait, left)
					}
				})
			}
		})
	}
}

// The process of the node is suspended, not dead: its kernel still accepts connections.
func TestReadMovesOnFromSilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		if _, err := store.Write(t.Context(), kv.Write{Key: []byte("k"), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := virtualClient(t, neverAnswer, serveStore(store)).Get(ctx, []byte("k")); err != nil {
			t.Error(err)
		}
	})
}

func TestCancelledRetryKeepsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err := virtualClient(t, answerProblem(wire.NoLeader)).Get(ctx, []byte("k"))
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem == nil || !errors.Is(err, context.Canceled) || !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("%v, want the problem and %v", err, context.Canceled)
		}
	})
}

// timeOutAfter returns a node that waits for the cluster in vain, as long as it and the client allow.
func timeOutAfter(limit time.Duration, requests *atomic.Int64) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		milliseconds, _ := strconv.Atoi(r.Header.Get(wire.HeaderTimeout))
		time.Sleep(min(limit, time.Duration(milliseconds)*time.Millisecond))
		answerProblem(wire.NoQuorum)(w, r)
	}
}

func TestNodeTimeoutIsRetriedOnlyWithEnoughTime(t *testing.T) {
	for deadline, want := range map[time.Duration][]int64{ // the attempts of two reads in a row
		time.Second:      {1, 1},
		5 * time.Second:  {1, 1},
		7 * time.Second:  {2, 1},
		10 * time.Second: {2, 2},
		20 * time.Second: {4, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			c := virtualClient(t, timeOutAfter(5*time.Second, &requests))
			for i := range want {
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				_, err := c.Get(ctx, []byte("k"))
				cancel()
				if got := requests.Swap(0); got != want[i] || !errors.Is(err, client.ErrUnavailable) {
					t.Errorf("deadline %v, read %d: %v after %d attempts, want %d", deadline, i, err, got, want[i])
				}
			}
		})
	}
}

// The node must not give up a read that would finish shortly before the client's deadline.
func TestSlowClusterGetsNearlyAllTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowCluster{bottleneck: slowLeader, value: []byte("v")}
		c := openClient(t, client.Config{Addresses: threeAddresses[1:2], Timeout: time.Second, WithoutBatches: true})
		c.SetTransport(s)
		for _, latency := range []time.Duration{600 * time.Millisecond, 900 * time.Millisecond} {
			s.queue.add(latency)
			if _, err := c.Get(t.Context(), []byte("k")); err != nil {
				t.Errorf("with a latency of %v: %v", latency, err)
			}
		}
	})
}
