package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/rpc/certs"
)

// tlsNodes is a cluster with TLS in virtual time, which counts the work that its clients cause.
type tlsNodes struct {
	t      *testing.T
	config client.Config
	nodes  []*tlsNode
	// leader is an ID, from 1, or 0.
	leader atomic.Int64
	// dials omits those that are refused, and handshakes those that are not completed.
	dials, handshakes, questions atomic.Int64
}

type tlsNode struct {
	listener *apitest.Listener
	server   *http.Server
	down     atomic.Bool
	// queue is how long a new connection waits for its handshake, and watchDelay how long a watch waits after that.
	queue, watchDelay atomic.Int64
	watches           atomic.Int64
}

const frozen = int64(time.Hour)

func withTLSNodes(t *testing.T, name string, size int, test func(*testing.T, *tlsNodes)) {
	t.Run(name, func(t *testing.T) {
		server, config := newTLSConfigs(t)
		synctest.Test(t, func(t *testing.T) {
			n := &tlsNodes{t: t, config: client.Config{TLS: config, WithoutBatches: true}}
			store := apitest.NewStore(t)
			store.RaiseVersion(t)
			put(t, store, "k", "v")
			serve := serveStore(store)
			for range size {
				n.add(server, serve)
			}
			n.leader.Store(1)
			test(t, n)
		})
	})
}

func newTLSConfigs(t *testing.T) (server, config *tls.Config) {
	dir := filepath.Join(t.TempDir(), "certs")
	if err := certs.CreateCA(dir); err != nil {
		t.Fatal(err)
	}
	path, err := certs.CreateNode(dir, 1, []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	own, err := certs.OpenNode(path)
	if err != nil {
		t.Fatal(err)
	}
	config, now := own.Client().Clone(), time.Now()
	config.Certificates = nil
	config.Time = func() time.Time { return now } // the certificates are not valid in virtual time
	return own.Server(), config
}

func (n *tlsNodes) add(secure *tls.Config, serve http.HandlerFunc) {
	node, id := &tlsNode{listener: apitest.NewListener()}, len(n.nodes)+1
	n.nodes = append(n.nodes, node)
	n.config.Addresses = append(n.config.Addresses, fmt.Sprint("127.0.0.1:", id))
	node.server = &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
	node.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/cluster":
			n.questions.Add(1)
			fmt.Fprintf(w, `{"node_id":%d,"leader_id":%d,"term":2}`, id, n.leader.Load())
			return
		case "/api/watch":
			time.Sleep(time.Duration(node.watchDelay.Load()))
			node.watches.Add(1)
		}
		serve(w, r)
	})
	secure = secure.Clone()
	secure.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		select {
		case <-time.After(time.Duration(node.queue.Load())):
		case <-n.t.Context().Done():
		}
		return nil, nil
	}
	secure.VerifyConnection = func(tls.ConnectionState) error {
		n.handshakes.Add(1)
		return nil
	}
	go func() { _ = node.server.Serve(tls.NewListener(node.listener, secure)) }()
	n.t.Cleanup(func() { n.kill(id) })
}

func (n *tlsNodes) newClient() *client.Client {
	c := openClient(n.t, n.config)
	c.SetDial(n.t, func(ctx context.Context, _, address string) (net.Conn, error) {
		node := n.nodes[address[len(address)-1]-'1']
		if node.down.Load() {
			return nil, syscall.ECONNREFUSED
		}
		n.dials.Add(1)
		return node.listener.Dial(ctx, "", "")
	})
	return c
}

// kill also resets the counters.
func (n *tlsNodes) kill(id int) {
	n.dials.Store(0)
	n.handshakes.Store(0)
	n.questions.Store(0)
	n.nodes[id-1].down.Store(true)
	n.nodes[id-1].server.Close()
}

// watch starts a watch with its own client, and returns once that is served.
func (n *tlsNodes) watch() {
	c := n.newClient()
	var watching sync.WaitGroup
	n.t.Cleanup(watching.Wait)
	watching.Go(func() {
		for _, err := range c.Watch(n.t.Context(), nil, 1) { // the first update has a change
			if err != nil && n.t.Context().Err() == nil {
				n.t.Error(err)
			}
		}
	})
	synctest.Wait()
}

func (n *tlsNodes) expectAtMost(dials, handshakes, questions int64) {
	n.t.Helper()
	if n.dials.Load() > dials || n.handshakes.Load() > handshakes || n.questions.Load() > questions {
		n.t.Errorf("%d dials, %d handshakes and %d questions; want at most %d, %d and %d",
			n.dials.Load(), n.handshakes.Load(), n.questions.Load(), dials, handshakes, questions)
	}
}

func (n *tlsNodes) watchesOnSurvivors() (sum int64) {
	for _, node := range n.nodes[1:] {
		sum += node.watches.Load()
	}
	return sum
}

func TestSlowFailoverCostsWatchOneHandshake(t *testing.T) {
	withTLSNodes(t, "queues of 7 s", 3, func(t *testing.T, n *tlsNodes) {
		const watches = 30
		for range watches {
			n.watch()
		}
		n.leader.Store(2)
		n.nodes[1].queue.Store(int64(7 * time.Second))
		n.nodes[2].queue.Store(int64(7 * time.Second))
		n.kill(1)
		time.Sleep(8 * time.Second)
		n.expectAtMost(2*watches, watches, 0)
		second, third := n.nodes[1].watches.Load(), n.nodes[2].watches.Load()
		if second+third != watches || second == 0 || third == 0 {
			t.Errorf("the watches continue as %d and %d", second, third)
		}
	})
}

func TestWatchAsksLessOftenWhileLeaderIsSlow(t *testing.T) {
	withTLSNodes(t, "5 s", 3, func(_ *testing.T, n *tlsNodes) {
		n.nodes[0].watchDelay.Store(int64(5 * time.Second))
		n.watch()
		time.Sleep(time.Minute)
		n.expectAtMost(3, 3, 2*12) // every 150 ms would be 30 for each node
	})
}

func TestWatchLeavesSecondFailedNodeWithinOneSecond(t *testing.T) {
	for name, leader := range map[string]int64{"for the leader": 3, "without a leader among the addresses": 4} {
		withTLSNodes(t, name, 3, func(t *testing.T, n *tlsNodes) {
			const watches = 10 // about half of them try node 2 first
			for range watches {
				n.watch()
			}
			n.leader.Store(leader)
			n.nodes[1].queue.Store(frozen)
			n.kill(1)
			if time.Sleep(time.Second); n.watchesOnSurvivors() != watches {
				t.Errorf("only %d watches continue", n.watchesOnSurvivors())
			}
		})
	}
}

func TestWatchEndsIfAllNodesAreFrozen(t *testing.T) {
	withTLSNodes(t, "five nodes", 5, func(t *testing.T, n *tlsNodes) {
		for _, node := range n.nodes {
			node.queue.Store(frozen)
		}
		began := time.Now()
		for _, err := range n.newClient().Watch(t.Context(), nil, 0) {
			if !errors.Is(err, client.ErrUnavailable) || time.Since(began) > 21*time.Second {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
	})
}

func TestSlowFailoverCostsRenewalThreeDialsAndOneHandshake(t *testing.T) {
	withTLSNodes(t, "queues of 2.5 s", 3, func(t *testing.T, n *tlsNodes) {
		s := openSession(t, n.newClient(), 10*time.Second)
		n.nodes[1].queue.Store(int64(2500 * time.Millisecond))
		n.nodes[2].queue.Store(int64(2500 * time.Millisecond))
		n.kill(1)
		opened := s.Renewed()
		if time.Sleep(6500 * time.Millisecond); !s.Renewed().After(opened) {
			t.Error("the session has not been renewed")
		}
		n.expectAtMost(3, 1, 0)
	})
}

func TestRenewalLeavesFrozenNodeAfterOtherHasFailedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		store.RaiseVersion(t)
		serve := serveStore(store)
		var isFrozen, hasFailed atomic.Bool
		first := func(w http.ResponseWriter, r *http.Request) {
			if isFrozen.Load() {
				freeze(w, r)
			} else {
				serve(w, r)
			}
		}
		second := func(w http.ResponseWriter, r *http.Request) {
			if hasFailed.Swap(true) {
				serve(w, r)
			} else {
				answerProblem(wire.NoLeader)(w, r)
			}
		}
		s := openSession(t, pipedClient(t, client.Config{}, first, second), 10*time.Second)
		isFrozen.Store(true)
		if time.Sleep(time.Minute); s.Context().Err() != nil {
			t.Error("the session has ended")
		}
	})
}

func TestOperationsLeaveHandshakeOfFrozenNode(t *testing.T) {
	for name, withoutSessions := range map[string]bool{"stale get": false, "put": true} {
		withTLSNodes(t, name, 3, func(t *testing.T, n *tlsNodes) {
			n.config.WithoutSessions = withoutSessions
			n.leader.Store(0)
			n.nodes[0].queue.Store(frozen)
			began := time.Now()
			err := operations[name].call(t.Context(), n.newClient())
			if err != nil || time.Since(began) > 3*time.Second {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		})
	}
}

func TestSlowHandshakeWithOneAddressIsNotLost(t *testing.T) {
	withTLSNodes(t, "queue of 3 s", 1, func(t *testing.T, n *tlsNodes) {
		n.nodes[0].queue.Store(int64(3 * time.Second))
		began := time.Now()
		if _, err := n.newClient().Get(t.Context(), []byte("k")); err != nil || time.Since(began) != 3*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
