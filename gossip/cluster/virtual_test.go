package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/gossip/internal/memnet"
)

// inBubble runs a test in virtual time, so that a slow machine causes no timeout and no election.
func inBubble(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's goroutines end some seconds after Close
		test(t)
	})
}

// Most tests share one network, but no address is used twice.
var (
	network = memnet.New()
	hosts   atomic.Uint32
)

// inMemory returns the settings for one start of a node on that network.
func inMemory(cfg Config) Config { return onNetwork(network, cfg) }

func onNetwork(network *memnet.Network, cfg Config) Config {
	n := hosts.Add(1)
	return onHost(network, fmt.Sprintf("127.%d.%d.%d", byte(n>>16), byte(n>>8), byte(n)), cfg)
}

const rpcPort, gossipPort = ":21001", ":20001"

func onHost(network *memnet.Network, host string, cfg Config) Config {
	port := network.Listen(host + rpcPort)
	cfg.RPCAddr, cfg.RPC.Listener, cfg.RPC.Dial = "", port, port.Dial
	cfg.Gossip.Transport = network.Listen(host + gossipPort)
	return cfg
}
