package cluster

import (
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/gossip/internal/memnet"
	"balsa/raft"
)

var logNodes = flag.Bool("log-nodes", false, "print the logs of the nodes that run on machines")

// machines runs replicas with real gossip, bootstrap and autopilot, on a network of their own. Each
// machine has the number of its node, and keeps its addresses and its disk when that node restarts.
type machines struct {
	t       *testing.T
	network *memnet.Network
	configs map[int]*Config
	nodes   map[int]testReplica // those that were started, and not stopped by the test
}

func onMachines(t *testing.T, test func(*testing.T, *machines)) {
	inBubble(t, func(t *testing.T) {
		m := &machines{t: t, network: memnet.New(), configs: map[int]*Config{}, nodes: map[int]testReplica{}}
		m.network.RoundTrip = time.Millisecond
		test(t, m)
	})
}

func ipOf(id int) string { return fmt.Sprint("127.0.0.", id) }

func ids(list ...int) []int { return list }

// install gives machines their settings and empty disks.
func (m *machines) install(nodes []int, seeds ...int) {
	for _, id := range nodes {
		cfg := testConfig(m.t, raft.NodeID(id))
		cfg.Node.Heartbeat = 200 * time.Millisecond
		cfg.Node.Election = time.Second
		cfg.Autopilot.StabilizationTime = 3 * time.Second
		if *logNodes {
			cfg.Logger = slog.New(slog.NewTextHandler(m.t.Output(), nil)).With("machine", id)
		}
		for _, seed := range seeds {
			cfg.Seeds = append(cfg.Seeds, ipOf(seed)+gossipPort)
		}
		m.configs[id] = &cfg
	}
}

func (m *machines) start(nodes ...int) {
	m.t.Helper()
	for _, id := range nodes {
		m.nodes[id] = startAsGiven(m.t, onHost(m.network, ipOf(id), *m.configs[id]), new(text))
	}
}

// found creates a cluster whose state is "data".
func (m *machines) found(nodes []int, seeds ...int) gossip.UUID {
	m.t.Helper()
	m.install(nodes, seeds...)
	m.start(nodes...)
	m.init(nodes...)
	m.expect("", nodes...)
	m.nodes[nodes[0]].append("data", "data")
	m.expect("data", nodes...)
	return m.clusterOf(nodes[0])
}

func (m *machines) stop(nodes ...int) {
	for _, id := range nodes {
		if r, running := m.nodes[id]; running {
			_ = r.Close() // a node without a cluster fails to tell unreachable nodes that it leaves
			delete(m.nodes, id)
		}
	}
}

// loseDisk stops nodes, and gives them empty disks.
func (m *machines) loseDisk(nodes ...int) {
	m.stop(nodes...)
	for _, id := range nodes {
		m.configs[id].DataDir = m.t.TempDir()
	}
}

// resetAtOnce stops all nodes at the same moment. Each of the given machines then starts its node with an empty
// disk, without waiting for the other machines.
func (m *machines) resetAtOnce(nodes ...int) {
	m.t.Helper()
	const startOfProcess = 20 * time.Millisecond
	stopped := make(chan int, len(m.nodes))
	for id, r := range m.nodes {
		go func() {
			_ = r.Close()
			time.Sleep(startOfProcess)
			stopped <- id
		}()
	}
	for range len(m.nodes) {
		id := <-stopped
		if m.loseDisk(id); slices.Contains(nodes, id) {
			m.start(id)
		}
	}
}

// tryInit calls Init on the first of the nodes.
func (m *machines) tryInit(nodes ...int) error {
	return m.nodes[nodes[0]].Init(testContext(m.t), nodeIDs(nodes)...)
}

func (m *machines) init(nodes ...int) {
	m.t.Helper()
	check(m.t, m.tryInit(nodes...))
}

func nodeIDs(nodes []int) (converted []raft.NodeID) {
	for _, id := range nodes {
		converted = append(converted, raft.NodeID(id))
	}
	return converted
}

func (m *machines) setRoundTrip(some, others []int, roundTrip time.Duration) {
	for _, a := range some {
		for _, b := range others {
			m.network.SetRoundTrip(ipOf(a)+rpcPort, ipOf(b)+rpcPort, roundTrip)
			m.network.SetRoundTrip(ipOf(a)+gossipPort, ipOf(b)+gossipPort, roundTrip)
		}
	}
}

// split cuts some machines off from the others, and ends any earlier partition.
func (m *machines) split(side ...int) {
	var addrs []string
	for _, id := range side {
		addrs = append(addrs, ipOf(id)+rpcPort, ipOf(id)+gossipPort)
	}
	m.network.Split(addrs...)
}

func (m *machines) clusterOf(id int) gossip.UUID { return m.nodes[id].server.clusterID() }

func (m *machines) expect(state string, nodes ...int) {
	m.t.Helper()
	for _, id := range nodes {
		m.nodes[id].expect(state)
	}
}

// expectWaiting checks that nodes still have no cluster after a while, and the reason that they give.
func (m *machines) expectWaiting(nodes []int, texts ...string) {
	m.t.Helper()
	time.Sleep(30 * time.Second)
	for _, id := range nodes {
		if cluster := m.clusterOf(id); cluster != (gossip.UUID{}) {
			m.t.Fatalf("node %d belongs to cluster %s", id, cluster)
		}
		wantError(m.t, m.nodes[id].server.NotJoined(), texts...)
	}
}
