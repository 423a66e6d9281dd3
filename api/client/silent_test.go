package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
)

// pipedClient is like virtualClient, with real HTTP servers, so that responses can be streams.
func pipedClient(t *testing.T, config client.Config, nodes ...http.HandlerFunc) *client.Client {
	t.Helper()
	listeners := map[string]*apitest.Listener{}
	for i, node := range nodes {
		l := apitest.NewListener()
		address := fmt.Sprintf("127.0.0.1:%d", i+1)
		listeners[address], config.Addresses = l, append(config.Addresses, address)
		server := &http.Server{Handler: node}
		go func() { _ = server.Serve(l) }()
		t.Cleanup(func() { server.Close() })
	}
	config.WithoutBatches = true
	c := openClient(t, config)
	c.SetTransport(&http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		return listeners[address].Dial(ctx, network, address)
	}})
	return c
}

// threeNodes is a cluster in virtual time whose nodes share one store.
type threeNodes struct {
	store *apitest.Store
	// leader leads, in a term of the same number. silent never responds. Both are IDs, from 1.
	leader, silent atomic.Int64
	allSilent      atomic.Bool
	// delay is the time that each write takes.
	delay  atomic.Int64
	writes atomic.Int64
	// lastWriteAt is the ID of the node that has received the last write.
	lastWriteAt atomic.Int64
}

func startThree(t *testing.T, config client.Config) (*threeNodes, *client.Client) {
	t.Helper()
	n := &threeNodes{store: apitest.NewStore(t)}
	n.store.RaiseVersion(t)
	put(t, n.store, "k", "v")
	n.leader.Store(1)
	serve := serveStore(n.store)
	node := func(id int64) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			switch leader := n.leader.Load(); {
			case id == n.silent.Load() || n.allSilent.Load():
				_, _ = io.Copy(io.Discard, r.Body) // otherwise, the server does not notice that the client has left
				neverAnswer(w, r)
			case r.URL.Path == "/api/cluster":
				fmt.Fprintf(w, `{"node_id":%d,"leader_id":%d,"term":%[2]d}`, id, leader)
			case r.Method == http.MethodPut:
				n.writes.Add(1)
				n.lastWriteAt.Store(id)
				select {
				case <-time.After(time.Duration(n.delay.Load())):
					serve(w, r)
				case <-r.Context().Done():
				}
			default:
				serve(w, r)
			}
		}
	}
	return n, pipedClient(t, config, node(1), node(2), node(3))
}

func TestOperationsLeaveSilentNodeWithinOneSecond(t *testing.T) {
	for name, operation := range map[string]func(context.Context, *client.Client) error{
		"put":       operations["put"].call,
		"get":       operations["get"].call,
		"stale get": operations["stale get"].call,
		"list": func(ctx context.Context, c *client.Client) error {
			_, err := c.List(ctx, nil, client.ListOptions{})
			return err
		},
		"watch": func(ctx context.Context, c *client.Client) error {
			for _, err := range c.Watch(ctx, nil, 0) {
				return err
			}
			return nil
		},
		"backup": func(ctx context.Context, c *client.Client) error {
			return c.Backup(ctx, func(r io.Reader) error { _, err := io.Copy(io.Discard, r); return err })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, c := startThree(t, client.Config{})
				if err := operation(t.Context(), c); err != nil {
					t.Fatal(err)
				}
				n.silent.Store(1)
				time.AfterFunc(600*time.Millisecond, func() { n.leader.Store(3) })
				began := time.Now()
				if err := operation(t.Context(), c); err != nil || time.Since(began) > time.Second {
					t.Errorf("%v after %v", err, time.Since(began))
				}
			})
		})
	}
}

func TestWriteWithoutSessionStaysAtSilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{WithoutSessions: true})
		n.silent.Store(1)
		n.leader.Store(2)
		if _, err := c.Put(t.Context(), []byte("k"), nil); !errors.Is(err, client.ErrOutcomeUnknown) || n.writes.Load() != 0 {
			t.Errorf("%v, after %d copies to other nodes", err, n.writes.Load())
		}
	})
}

// More copies would only make it slower.
func TestSlowLeaderGetsOneCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{})
		n.delay.Store(int64(4 * time.Second))
		var writing sync.WaitGroup
		for range 5 {
			writing.Go(func() {
				if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
					t.Error(err)
				}
			})
		}
		writing.Wait()
		if n.writes.Load() != 5 {
			t.Errorf("%d copies of 5 writes", n.writes.Load())
		}
	})
}

func TestSessionIsRenewedBeforeWorkMustStop(t *testing.T) {
	for name, fault := range map[string]func(*threeNodes){
		"silent leader":                     func(n *threeNodes) { n.silent.Store(1); n.leader.Store(2) },
		"leader cut off from this client":   func(n *threeNodes) { n.silent.Store(1) },
		"every write takes a fourth of ttl": func(n *threeNodes) { n.delay.Store(int64(2500 * time.Millisecond)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, c := startThree(t, client.Config{})
				s := openSession(t, c, 10*time.Second)
				if stop, end := s.Deadlines(); time.Until(stop) != 6*time.Second || time.Until(end) != 9*time.Second {
					t.Errorf("work must stop in %v, and the session ends in %v", time.Until(stop), time.Until(end))
				}
				fault(n)
				for range 10 {
					stop, _ := s.Deadlines()
					time.Sleep(time.Until(stop) - time.Millisecond) // in virtual time
					if later, _ := s.Deadlines(); !later.After(stop) {
						t.Fatal("no renewal has succeeded in time")
					}
				}
			})
		})
	}
}

// timedPut returns how long a successful write takes.
func timedPut(t *testing.T, c *client.Client) time.Duration {
	t.Helper()
	began := time.Now()
	if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
	return time.Since(began)
}

func TestNewLeaderIsFollowedWhileClusterIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{})
		for _, delay := range []time.Duration{4 * time.Second, 7 * time.Second} { // the second lasts beyond half time
			n.delay.Store(int64(delay / 2))
			timedPut(t, c)
			n.delay.Store(int64(delay))
			n.writes.Store(0)
			if timedPut(t, c); n.writes.Load() != 1 {
				t.Errorf("%d copies of a write that takes %v", n.writes.Load(), delay)
			}
		}
		n.silent.Store(1)
		time.AfterFunc(600*time.Millisecond, func() { n.leader.Store(3) })
		if took := timedPut(t, c); took > 8*time.Second {
			t.Errorf("a write of 7 s took %v", took)
		}
	})
}

// The leader keeps its followers, so only a timeout makes the client leave it.
func TestClientRecoversIfOnlyItCannotReachLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowCluster{bottleneck: slowLeader, value: []byte("v")}
		c := openClient(t, client.Config{Addresses: threeAddresses, WithoutBatches: true})
		c.SetTransport(s)
		timedPut(t, c)
		s.queue.add(3 * time.Second)
		timedPut(t, c)
		s.silent.Store(2)
		_, _ = c.Put(t.Context(), []byte("k"), nil) // after a slow write, this one waits until its time is up
		for range 10 {
			timedPut(t, c)
			time.Sleep(3 * time.Second)
		}
	})
}

// Without a majority, there is no leader to follow.
func TestStaleReadFindsOnlyNodeThatResponds(t *testing.T) {
	for alive := range 5 {
		synctest.Test(t, func(t *testing.T) {
			store := apitest.NewStore(t)
			put(t, store, "k", "v")
			nodes := slices.Repeat([]http.HandlerFunc{neverAnswer}, 5)
			nodes[alive] = serveStore(store)
			if _, err := virtualClient(t, nodes...).GetStale(t.Context(), []byte("k")); err != nil {
				t.Errorf("node %d responds: %v", alive+1, err)
			}
		})
	}
}

// A firewall forgets the idle connections of a client that reads rarely. Each read must still get a second attempt.
func TestSuccessfulRetryEndsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		put(t, store, "k", "v")
		var lose atomic.Bool
		serve := serveStore(store)
		node := func(w http.ResponseWriter, r *http.Request) {
			if lose.Swap(false) {
				neverAnswer(w, r)
			} else {
				serve(w, r)
			}
		}
		c := virtualClient(t, node, node, node)
		for i := range 3 {
			lose.Store(true)
			if _, err := c.Get(t.Context(), []byte("k")); err != nil {
				t.Errorf("read %d: %v", i+1, err)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestSlowOperationIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowCluster{bottleneck: slowLeader, value: []byte("v")}
		c := openClient(t, client.Config{Addresses: threeAddresses, WithoutBatches: true})
		c.SetTransport(s)
		timedPut(t, c)
		s.queue.add(3 * time.Second)
		timedPut(t, c)
		time.Sleep(2 * time.Minute)
		s.silent.Store(2)
		timedPut(t, c)
	})
}

// A query that got no response during an outage must not count as a slow one.
func TestNewLeaderIsFollowedSoonAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{})
		timedPut(t, c)
		n.allSilent.Store(true)
		for range 3 {
			_, _ = c.Put(t.Context(), []byte("k"), nil)
		}
		n.allSilent.Store(false)
		timedPut(t, c)
		n.silent.Store(n.lastWriteAt.Load())
		n.leader.Store(n.silent.Load()%3 + 1)
		if took := timedPut(t, c); took > time.Second {
			t.Errorf("the write took %v", took)
		}
	})
}

func TestFirstReadLeavesNodeThatFreezesWithinResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		put(t, store, "k", "v")
		freezing := func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			neverAnswer(w, r)
		}
		c := pipedClient(t, client.Config{}, freezing, serveStore(store))
		if _, err := c.Get(t.Context(), []byte("k")); err != nil {
			t.Error(err)
		}
	})
}
