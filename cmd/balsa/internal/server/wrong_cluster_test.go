package server

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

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

// startServer starts a node whose first minute takes the given time. It runs until stop, or the end of the test.
func startServer(t *testing.T, cfg Config, minute time.Duration) (s *server, stop func()) {
	t.Helper()
	s = newServer(t.Context(), cfg)
	s.firstMinute = minute
	stop = sync.OnceFunc(s.stop)
	t.Cleanup(stop)
	if err := s.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, stop
}

// writeAndDelete leaves a store that is empty, but has held data.
func writeAndDelete(t *testing.T, s *server) {
	t.Helper()
	api := "http://" + s.ports.apiAddr
	waitReady(t, api)
	send(t, http.MethodPut, api+"/api/kv/a", "1")
	send(t, http.MethodDelete, api+"/api/kv/a", "")
}

func TestCallOfOtherClusterStopsOnlyMistakenCluster(t *testing.T) {
	const long = time.Hour // the first minute does not end, however slow the machine is
	for _, tt := range []struct {
		name  string
		stops bool
		start func(*testing.T) *server
	}{
		{"first minute, after a write", true, func(t *testing.T) *server {
			s, _ := startServer(t, singleNodeConfig(t), long)
			writeAndDelete(t, s)
			return s
		}},
		{"later, without a write", true, func(t *testing.T) *server {
			s, _ := startServer(t, singleNodeConfig(t), 0)
			return s
		}},
		{"later, after a write", false, func(t *testing.T) *server {
			s, _ := startServer(t, singleNodeConfig(t), 0)
			writeAndDelete(t, s)
			return s
		}},
		{"second member", false, func(t *testing.T) *server {
			s, _ := startServer(t, singleNodeConfig(t), long)
			writeAndDelete(t, s)
			runNode(t, waitingNodeConfig(t, 2, s.gossip.Self().GossipAddr))
			return s
		}},
		{"restart", false, func(t *testing.T) *server {
			cfg := singleNodeConfig(t)
			_, stop := startServer(t, cfg, long)
			stop()
			s, _ := startServer(t, cfg, long)
			return s
		}},
		{"init", false, func(t *testing.T) *server {
			s, _ := startServer(t, waitingNodeConfig(t, 1), long)
			initCluster(t, s.ports.apiAddr, 1)
			return s
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := tt.start(t)
			api := "http://" + s.ports.apiAddr
			waitReady(t, api)
			callFromOtherCluster(t, s.prepared.Config.Gossip.RPCAddr, 1)
			if !tt.stops {
				s.stopIfWrongCluster(t.Context(), s.member.Load()) // unlike the server's own call, this shows its end
				get(t, api+"/api/consistent_read/a", http.StatusNotFound)
				if err := s.checkNotWrongCluster(); err != nil {
					t.Error(err)
				}
				return
			}
			select {
			case err := <-s.failed:
				if !strings.Contains(err.Error(), "in the wrong cluster") || s.checkNotWrongCluster() == nil {
					t.Errorf("the node stops with %v, and its next start with %v", err, s.checkNotWrongCluster())
				}
			case <-time.After(time.Minute):
				t.Error("the node has not stopped")
			}
		})
	}
}
