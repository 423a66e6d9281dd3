package server

import (
	"net/http"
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
