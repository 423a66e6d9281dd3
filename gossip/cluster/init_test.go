package cluster

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

// Pitfall 52.
func TestNodesWithoutTheirDisksCreateNothing(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		all, disks := ids(1, 2, 3), map[int]string{}
		m.found(all, all...)
		for _, id := range all {
			disks[id] = m.configs[id].DataDir
		}
		m.loseDisk(all...)
		m.start(all...)
		m.expectWaiting(all, "waiting to join a cluster", "Replica.Init", "should have data")
		m.stop(all...)
		for _, id := range all {
			m.configs[id].DataDir = disks[id]
		}
		m.start(all...)
		m.expect("data", all...)
	})
}

func TestOnlyNodeOnLoopbackWithoutSeedsCreatesCluster(t *testing.T) {
	for addr, want := range map[string]bool{
		"127.0.0.1:1": true, "[::1]:1": true, "localhost:1": true, "192.0.2.1:1": false, "db1:1": false,
	} {
		inBubble(t, func(t *testing.T) {
			cfg := testConfig(t, 1)
			cfg.Gossip.RPCAddr = addr
			r := start(t, cfg, new(text))
			time.Sleep(time.Minute)
			if r.log.Empty() == want {
				t.Errorf("a node at %s has created a cluster: %v", addr, !want)
			}
			initAll(r)
			r.append("a", "a")
		})
	}
}

func TestEmptiedMajorityWaitsForRecovery(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		all := ids(1, 2, 3, 4, 5)
		old := m.found(all[:3], all...)
		m.install(all[3:], all...)
		m.start(4, 5)
		m.expect("data", 4, 5)
		m.loseDisk(1, 2, 3)
		m.start(1, 2, 3)
		wantError(t, m.tryInit(1, 2, 3), "as a seed", old.String())
		m.expectWaiting(all[:3])
		survivor := m.configs[4].DataDir
		m.loseDisk(4, 5)
		m.expectWaiting(all[:3], old.String(), "recover or restore")

		wantError(t, m.tryInit(1, 2, 3), old.String(), "stop the old nodes for good, and restart the waiting ones")

		check(t, Restore(t.Context(), *m.configs[4], new(text), survivor))
		m.start(4)
		m.init(4)
		m.expect("data", 1, 2, 3, 4)
		for id, r := range m.nodes {
			if conflicts := r.server.Gossip.Conflicts(); len(conflicts) > 0 {
				t.Errorf("node %d reports %v", id, conflicts)
			}
		}
	})
}

func TestRestartOfWaitingNodesAllowsEmptyCluster(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2, 3), 1, 2, 3)
		m.loseDisk(1, 2)
		m.start(1, 2)
		m.expectWaiting(ids(1, 2))
		m.stop(3)
		wantError(t, m.tryInit(1, 2), "has node 3 as a seed")
		wantError(t, m.nodes[1].server.InitRefusal(), "has node 3 as a seed")
		m.stop(1, 2)
		m.start(1, 2)
		m.expectWaiting(ids(1, 2), "restore a backup")
		m.init(1, 2)
		m.expect("", 1, 2)
	})
}

func TestInitNamesNeighbourWithSameIDs(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		neighbour := m.found(ids(1, 2), 1, 2, 3)
		m.install(ids(3, 4), 3, 4)
		m.configs[3].ID = 1
		m.configs[4].ID = 2
		m.start(3, 4)
		m.expectWaiting(ids(3, 4))
		wantError(t, m.nodes[3].Init(testContext(t), 1, 2), neighbour.String(), "leave it running")
		m.stop(3, 4)
		m.configs[3].Gossip.Cluster = "separate"
		m.configs[4].Gossip.Cluster = "separate"
		m.start(3, 4)
		check(t, m.nodes[3].Init(testContext(t), 1, 2))
		m.expect("", 3, 4)
		m.expect("data", 1, 2)
	})
}

func TestInitFindsDistantClusterThroughOneNodesSeed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.setRoundTrip(ids(1), ids(4, 5, 6), 160*time.Millisecond)
		m.install(ids(4, 5), 4, 5, 6)
		m.install(ids(6), 1, 4, 5, 6)
		m.start(4, 5, 6)
		wantError(t, m.tryInit(4, 5, 6), "already")
		m.expect("data", 4, 5, 6)
	})
}

func TestClusterFromInitIgnoresLeftoverNodes(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		founders := ids(1, 2, 3)
		m.found(founders, founders...)
		m.install(ids(4, 5), founders...)
		m.start(4, 5)
		m.nodes[1].awaitStatus(func(s raft.Status) bool { return len(s.Configuration.Voters()) == 5 })
		time.Sleep(time.Second)
		m.loseDisk(founders...)
		m.start(founders...)
		m.expectWaiting(founders, "no seed belongs to a cluster")
		m.init(founders...)
		m.expect("", founders...)
		time.Sleep(30 * time.Second)
		for _, id := range founders {
			s := m.nodes[id].server
			if _, reported := s.CalledByOtherCluster(); reported || s.otherCluster.Load() == nil {
				t.Errorf("node %d was called by %v; reported: %v", id, s.otherCluster.Load(), reported)
			}
		}
		m.expect("", founders...)
	})
}

func TestClusterDoesNotAbsorbNodeAtAddressOfItsSeed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2), 1, 2, 3)
		m.install(ids(3, 4), 3, 4)
		m.start(3)
		m.expectWaiting(ids(3), "no seed belongs to a cluster", "as a seed")
		m.nodes[1].awaitStatus(func(s raft.Status) bool { return len(s.Configuration.Members) == 2 })
		m.start(4)
		m.init(3, 4)
		m.expect("", 3, 4)
		m.expect("data", 1, 2)
	})
}

func TestOperatorCanAddNodeWithWrongSeeds(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.install(ids(2), 9)
		m.start(2)
		added := raft.Member{ID: 2, Instance: m.nodes[2].log.Identity().InstanceID, Address: ipOf(2) + rpcPort}
		check(t, m.nodes[1].node.ChangeMembers(testContext(t), raft.Change{Set: []raft.Member{added}}))
		m.expect("data", 2)
	})
}

func TestNodeJoinsAlthoughItsSeedHasDied(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2, 3), 1)
		m.install(ids(4), 1)
		m.network.Split(ipOf(4) + rpcPort)
		m.start(4)
		m.expectWaiting(ids(4), "does not respond")
		m.stop(1)
		time.Sleep(time.Minute)
		m.split()
		m.expect("data", 4)
	})
}

func TestInitWaitsForNameOfItsNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := inMemory(testConfig(t, 1))
		cfg.Gossip.Transport = nil
		cfg.Gossip.Resolver = hostsFile{}
		cfg.Gossip.Advertise = "pod:20001"
		cfg.Seeds = []string{"pod:20001"}
		wantError(t, startAsGiven(t, cfg, new(text)).Init(testContext(t), 1), "does not resolve yet", "deadline")
	})
}

func TestSilentSeedOnlyDelaysInit(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.split(9)
		m.found(ids(1, 2, 3), 1, 8, 9) // machine 8 refuses connections
	})
}

// slowNames resolves every name to this IP address, after the first name server has timed out.
type slowNames string

func (n slowNames) LookupNetIP(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	select {
	case <-time.After(6 * time.Second):
		return []netip.Addr{netip.MustParseAddr(string(n))}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestInitWaitsForSlowLookupOfSeed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.install(ids(2))
		m.configs[2].Seeds = []string{"seed" + gossipPort}
		m.configs[2].Gossip.Resolver = slowNames(ipOf(1))
		m.start(2)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		wantError(t, m.nodes[2].Init(ctx, 2), "deadline")
		wantError(t, m.tryInit(2), "has node 1 as a seed")
		m.expect("data", 2)
	})
}

func TestInitRejectsMistakes(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.install(ids(1, 2, 3), 1)
		m.configs[3].ID = 2
		m.start(1, 2, 3)
		time.Sleep(30 * time.Second)
		wantError(t, m.nodes[1].Init(t.Context()), "name 1 to 15")
		wantError(t, m.tryInit(1, 2, 2), "named twice")
		wantError(t, m.tryInit(2, 1), "call Init on node 1")
		wantError(t, m.tryInit(1, 2), "two nodes have the ID 2")
		m.loseDisk(3)
		wantError(t, m.tryInit(1, 2, 3), "cannot reach node 3", "deadline")
		for i := range 100 { // the deadline also falls into an attempt, which then fails at a healthy node
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(100+i)*time.Millisecond)
			wantError(t, m.nodes[1].Init(ctx, 1, 2, 3), "cannot reach node 3")
			cancel()
		}
		m.expectWaiting(ids(1, 2))
		m.configs[3].ID = 3
		m.start(3)
		m.init(1, 2, 3)
		m.expect("", 1, 2, 3)
	})
}

// interruptInit returns when the nodes before the given one have written the plan.
func (f *founders) interruptInit(before int) {
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	cfg := inMemory(f.configs[0])
	cfg.Seeds = f.seeds
	dial := cfg.RPC.Dial
	var last atomic.Pointer[Replica]
	next := f.running[before].server.cfg.Gossip.RPCAddr
	cfg.RPC.Dial = func(dialing context.Context, addr string) (net.Conn, error) {
		if r := last.Load(); ctx.Err() == nil && addr == next && r != nil && !r.log.Empty() {
			cancel()
			return nil, errors.New("cut off")
		}
		return dial(dialing, addr)
	}
	f.running[0] = startAsGiven(f.t, cfg, &text{b: []byte("first")})
	last.Store(f.running[before-1].Replica)
	f.seeds = append(f.seeds, f.running[0].server.Gossip.Self().GossipAddr)
	time.Sleep(10 * time.Second) // so that the first attempt finds all nodes
	wantError(f.t, f.running[0].Init(ctx, 1, 2, 3), "may be incomplete")
}

func TestRepeatCompletesClusterAtOtherAddresses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		f.start(1, "second")
		f.start(2, "third")
		f.interruptInit(1)
		cluster := gossip.UUID(f.running[0].server.clusterID())
		for i, r := range f.running {
			_ = r.Close()
			f.start(i, "another")
		}
		f.init()
		f.expect("first")
		if got := gossip.UUID(f.running[2].server.clusterID()); got != cluster {
			t.Errorf("node 3 belongs to cluster %s, not to %s", got, cluster)
		}
	})
}

func TestRepeatDoesNotAdmitWipedDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		f.start(1, "second")
		f.start(2, "third")
		f.interruptInit(1)
		_ = f.running[2].Close()
		f.configs[2].DataDir = t.TempDir()
		f.start(2, "")
		wantError(t, f.running[0].Init(testContext(t), 1, 2, 3), "another data directory for node 3")
		if !f.running[2].log.Empty() {
			t.Error("the wiped disk belongs to the cluster")
		}
	})
}

// Node 3 creates a cluster of its own between the survey and its turn.
func TestInitStopsAtNodeThatAnotherCallHasTaken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		f.start(2, "third")
		f.start(1, "second")
		cfg := inMemory(f.configs[0])
		cfg.Seeds = f.seeds
		dial := cfg.RPC.Dial
		var first atomic.Pointer[Replica]
		cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if r := first.Load(); r != nil && !r.log.Empty() {
				_ = f.running[2].Init(t.Context(), 3)
			}
			return dial(ctx, addr)
		}
		first.Store(startAsGiven(t, cfg, new(text)).Replica)
		time.Sleep(10 * time.Second)
		wantError(t, first.Load().Init(testContext(t), 1, 2, 3), "node 3 belongs to cluster", "nodes before node 3")
		wantError(t, first.Load().Init(testContext(t), 1, 2, 3), "node 3")
	})
}

func TestLastFounderJoinsWithoutRepeat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		f.start(1, "second")
		f.start(2, "third")
		f.interruptInit(2)
		f.expect("first")
		f.running[2].awaitStatus(func(s raft.Status) bool { return s.Configuration.IsVoter(3) })
	})
}
