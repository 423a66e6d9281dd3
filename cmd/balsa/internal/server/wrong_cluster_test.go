package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/gossip/cluster"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/rpc"
)

// callFromOtherCluster returns once the node has rejected a message for the given member of another cluster.
func callFromOtherCluster(t *testing.T, addr string, member raft.NodeID) {
	t.Helper()
	listener, err := rpc.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	refused := make(chan struct{}, 1)
	transport, err := rpc.New(rpc.Config{
		Listener: listener, Node: 2, Instance: instance(2), Cluster: func() [16]byte { return [16]byte{1} },
		Handler: struct{ rpc.Handler }{}, Resolver: func(raft.NodeID) []string { return []string{addr} },
		OnRefused: func(raft.NodeID, *rpc.Refusal) { refused <- struct{}{} },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer transport.Close()
	transport.Send([]raft.Message{{From: 2, To: member, Term: 1, Body: &raft.TimeoutNow{}}})
	select {
	case <-refused:
	case <-time.After(time.Minute):
		t.Fatal("the call was not rejected")
	}
}

// For a call with the node's own ID, see TestNodeInWrongDirectoryStaysStopped in package e2e.
func TestCallForAnotherIDDoesNotStopNewCluster(t *testing.T) {
	a, _ := runNode(t, singleNodeConfig(t))
	callFromOtherCluster(t, a.RPC, 7)
	send(t, http.MethodPut, "http://"+a.API+"/api/kv/a", "1")
}

func TestOtherClusterCannotStopOneThatHasHeldData(t *testing.T) {
	cfg := singleNodeConfig(t)
	a, stop := runNode(t, cfg)
	send(t, http.MethodPut, "http://"+a.API+"/api/kv/a", "1")
	send(t, http.MethodDelete, "http://"+a.API+"/api/kv/a", "")
	callFromOtherCluster(t, a.RPC, cfg.ID)
	get(t, "http://"+a.API+"/api/kv/a", http.StatusNotFound)

	stop()
	a, _ = runNode(t, cfg)
	callFromOtherCluster(t, a.RPC, cfg.ID)
	get(t, "http://"+a.API+"/api/kv/a", http.StatusNotFound)
}

func TestOtherClusterCannotStopFounderThatLags(t *testing.T) {
	level.CI(t)
	var cutOff atomic.Bool // node 3 is cut off from the others
	var nodes []Addresses
	var seeds []string
	var lagging string
	for _, id := range []raft.NodeID{3, 1, 2} {
		cfg := singleNodeConfig(t)
		cfg.ID = id
		cfg.BootstrapExpect = 3
		cfg.Seeds = seeds
		cfg.AdjustCluster = func(c *cluster.Config) error {
			if id == 3 {
				lagging = c.RPC.Listener.Addr().String()
			}
			c.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
				if err != nil || id != 3 && addr != lagging {
					return conn, err
				}
				return cutConn{conn, &cutOff}, nil
			}
			return nil
		}
		a, _ := startNode(t, cfg)
		nodes = append(nodes, a)
		seeds = append(seeds, a.Gossip)
	}
	for _, a := range nodes {
		waitReady(t, "http://"+a.API)
	}
	cutOff.Store(true)
	others, err := client.New(client.Config{Addresses: []string{nodes[1].API, nodes[2].API}})
	if err != nil {
		t.Fatal(err)
	}
	defer others.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := others.Put(ctx, []byte("a"), []byte("1")); err != nil {
		t.Fatal(err)
	}
	callFromOtherCluster(t, lagging, 3)
	cutOff.Store(false)
	founder, err := client.New(client.Config{Addresses: []string{nodes[0].API}})
	if err != nil {
		t.Fatal(err)
	}
	defer founder.Close()
	if _, err := founder.Put(ctx, []byte("b"), []byte("1")); err != nil {
		t.Fatal(err)
	}
}

// cutConn fails while its link is cut.
type cutConn struct {
	net.Conn
	isCut *atomic.Bool
}

func (c cutConn) Write(b []byte) (int, error) {
	if c.isCut.Load() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(b)
}
