package cluster

import (
	"testing"
	"time"
)

// Even a replica without commands has data: its initial state.
func TestOtherClusterCannotStopReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := startCluster(t, 3, nil)[1]
		check(t, old.Close())
		cfg, port := inMemory(testConfig(t, old.server.cfg.ID)), network.Listen(old.server.cfg.Gossip.RPCAddr)
		cfg.RPC.Listener, cfg.RPC.Dial = port, port.Dial
		r := startAsGiven(t, cfg, new(text))
		time.Sleep(10 * time.Second)
		if _, called := r.server.CalledByOtherCluster(); !called {
			t.Fatal("the old cluster has not called")
		}
		r.append("x", "x")
	})
}
