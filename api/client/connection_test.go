package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// balancer is one address in front of two nodes, in virtual time. Connections lead to the first node
// until it fails, and then to both in turn.
type balancer struct {
	store *apitest.Store
	// fault, if it is set, handles the requests to the first node.
	fault atomic.Pointer[http.HandlerFunc]
	dials atomic.Int64 // since the fault
}

// startBalancer returns a client that has many idle connections to the first node.
func startBalancer(t *testing.T) (*balancer, *client.Client) {
	t.Helper()
	b := &balancer{store: apitest.NewStore(t)}
	b.store.RaiseVersion(t)
	put(t, b.store, "k", "v")
	serve := serveStore(b.store)
	first := func(w http.ResponseWriter, r *http.Request) {
		if fault := b.fault.Load(); fault != nil {
			_, _ = io.Copy(io.Discard, r.Body)
			(*fault)(w, r)
			return
		}
		time.Sleep(time.Millisecond) // so that concurrent requests need a connection each
		serve(w, r)
	}
	var listeners []*apitest.Listener
	for _, node := range []http.HandlerFunc{first, serve} {
		l, server := apitest.NewListener(), &http.Server{Handler: node}
		listeners = append(listeners, l)
		go func() { _ = server.Serve(l) }()
		t.Cleanup(func() { server.Close() })
	}
	const connections = 50
	c := openClient(t, client.Config{Addresses: []string{"127.0.0.1:1"}, WithoutBatches: true})
	c.SetTransport(&http.Transport{MaxIdleConnsPerHost: connections, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if b.fault.Load() == nil {
			return listeners[0].Dial(ctx, network, address)
		}
		return listeners[b.dials.Add(1)%2].Dial(ctx, network, address)
	}})
	var reads sync.WaitGroup
	for range connections {
		reads.Go(func() {
			if _, err := c.Get(t.Context(), []byte("k")); err != nil {
				t.Error(err)
			}
		})
	}
	reads.Wait()
	return b, c
}

func (b *balancer) fail(fault http.HandlerFunc) { b.fault.Store(&fault) }

// cutOff waits for a leader as long as a node does.
func cutOff(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close")
	select {
	case <-time.After(5 * time.Second):
		answerProblem(wire.NoQuorum)(w, r)
	case <-r.Context().Done():
	}
}

func TestOperationsLeaveNodeBehindBalancer(t *testing.T) {
	for name, operation := range map[string]func(context.Context, *client.Client) error{
		"read": func(ctx context.Context, c *client.Client) error {
			_, err := c.Get(ctx, []byte("k"))
			return err
		},
		"write": func(ctx context.Context, c *client.Client) error {
			_, err := c.Put(ctx, []byte("k"), nil)
			return err
		},
		"watch": func(ctx context.Context, c *client.Client) (err error) {
			for _, err = range c.Watch(ctx, nil, 0) {
				break
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, c := startBalancer(t)
				b.fail(cutOff)
				if err := operation(t.Context(), c); err != nil {
					t.Errorf("with a node that is cut off: %v", err)
				}
			})
			synctest.Test(t, func(t *testing.T) {
				b, c := startBalancer(t)
				b.fail(neverAnswer)
				_ = operation(t.Context(), c) // with one address, the frozen node gets all the time
				b.dials.Store(0)
				if err := operation(t.Context(), c); err != nil {
					t.Errorf("with a frozen node: %v", err)
				}
			})
		})
	}
}

func TestSessionBehindBalancerIsRenewedBeforeWorkMustStop(t *testing.T) {
	for name, fault := range map[string]http.HandlerFunc{"cut off": cutOff, "frozen": neverAnswer} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, c := startBalancer(t)
				s := openSession(t, c, 10*time.Second)
				b.fail(fault)
				for range 10 {
					stop, _ := s.Deadlines()
					time.Sleep(time.Until(stop) - time.Millisecond)
					if later, _ := s.Deadlines(); !later.After(stop) {
						t.Fatal("no renewal has succeeded in time")
					}
				}
			})
		})
	}
}

// Each new connection may lead to the failed node again, so those to the working one must last.
func TestRequestsThatFailTogetherReconnectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := startBalancer(t)
		b.fail(cutOff)
		var reads sync.WaitGroup
		for range 10 {
			reads.Go(func() {
				if _, err := c.Get(t.Context(), []byte("k")); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		reads.Wait()
		if dials := b.dials.Load(); dials != 1 {
			t.Errorf("%d new connections, want 1", dials)
		}
	})
}

func TestConnectionsStayIfNodeIsNotToBlame(t *testing.T) {
	for _, uri := range []string{wire.Busy, wire.KeyNotFound, wire.InsufficientStorage, wire.UnsupportedCommand} {
		synctest.Test(t, func(t *testing.T) {
			b, c := startBalancer(t)
			b.fail(answerProblem(uri))
			for range 2 {
				_, err := c.Get(t.Context(), []byte("k"))
				if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem == nil || e.Problem.Type != uri {
					t.Errorf("%v, want %s", err, uri)
				}
			}
		})
	}
}
