package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

func TestEmptiedMajorityWaitsForRecovery(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		all := ids(1, 2, 3, 4, 5)
		old := m.found(all[:3], all...)
		m.install(all[3:], 3, all...)
		m.start(4, 5)
		m.expect("data", 4, 5)
		m.loseDisk(1, 2, 3)
		m.start(1, 2, 3)
		m.expectWaiting(all[:3])
		survivor := m.configs[4].DataDir
		m.loseDisk(4, 5)
		m.expectWaiting(all[:3], old.String(), "stop all nodes first")

		check(t, Restore(t.Context(), *m.configs[4], new(text), survivor))
		m.start(4)
		m.expect("data", 1, 2, 3, 4)
		for id, r := range m.nodes {
			if conflicts := r.server.Gossip.Conflicts(); len(conflicts) > 0 {
				t.Errorf("node %d reports %v", id, conflicts)
			}
		}
	})
}

func TestFoundersJoinDistantCluster(t *testing.T) {
	for name, withSeed := range map[string][]int{"all know it": {4, 5, 6}, "the last one knows it": {6}} {
		t.Run(name, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.found(ids(1), 1)
				m.setRoundTrip(ids(1), ids(4, 5, 6), 160*time.Millisecond)
				m.install(ids(4, 5, 6), 3, 4, 5, 6)
				m.install(withSeed, 3, 1, 4, 5, 6)
				m.start(4, 5, 6)
				m.expect("data", 4, 5, 6)
			})
		})
	}
}

func TestSingleFounderJoinsClusterOfItsSeed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.setRoundTrip(ids(1), ids(2, 3), 160*time.Millisecond)
		m.install(ids(2, 3), 1, 1)
		m.configs[3].ID = 1
		m.start(3)
		m.expectWaiting(ids(3), "two nodes claim ID 1")
		m.stop(3)
		m.start(2)
		m.expect("data", 2)
	})
}

func TestSingleFoundersThatMeetWait(t *testing.T) {
	for name, seeds := range map[string][]int{"all seeds answer": {1, 2, 3}, "a seed is silent": {1, 2, 3, 9}} {
		t.Run(name, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				all := ids(1, 2, 3)
				m.split(9)
				m.install(all, 1, seeds...)
				m.startAtOnce(all...)
				m.expectWaiting(all, "(n1, n2, n3) take part, but 1 is expected; stop the extra ones")
				m.stop(2, 3)
				m.nodes[1].append("data", "data")
				m.start(2, 3)
				m.expect("data", all...)
			})
		})
	}
}

func TestSingleFounderIgnoresNodesWithOtherSettings(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.install(ids(2), 0, 1)
		m.install(ids(3), 3, 1)
		m.start(2, 3)
		m.found(ids(1), 2, 3)
		m.expect("data", 2, 3)
	})
}

func TestReplicasThatFoundTogetherIgnoreCalls(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		founders := ids(1, 2, 3)
		m.found(founders, founders...)
		m.install(ids(4, 5), 0, founders...)
		m.start(4, 5)
		m.nodes[1].awaitStatus(func(s raft.Status) bool { return len(s.Configuration.Voters()) == 5 })
		time.Sleep(time.Second)
		m.split(4, 5)
		m.loseDisk(founders...)
		m.start(founders...)
		m.expect("", founders...)
		m.split()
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

func TestForgottenNodeIsNamed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		founders := ids(1, 2, 3)
		m.found(founders, founders...)
		m.install(ids(4), 0, founders...)
		m.network.Split(ipOf(4) + rpcPort) // it sees the cluster, but cannot join
		m.start(4)
		time.Sleep(10 * time.Second)
		m.loseDisk(founders...)
		time.Sleep(time.Minute)
		m.start(1, 2)
		m.expectWaiting(ids(1, 2, 4), "stop all nodes first", "n2 at 127.0.0.2:20001, n4 at 127.0.0.4:20001")
	})
}

func TestSingleFounderSaysThatItWaitsForItsName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log strings.Builder
		cfg := inMemory(testConfig(t, 1))
		cfg.Gossip.Transport = nil
		cfg.Gossip.Resolver = hostsFile{}
		cfg.Gossip.Advertise = "pod:20001"
		cfg.BootstrapExpect = 1
		cfg.Seeds = []string{"pod:20001"}
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		_, err := Replicate(testContext(t), cfg, new(text))
		wantError(t, err, "no cluster was created")
		if strings.Count(log.String(), "Without seeds, it would create its cluster at once") != 1 {
			t.Errorf("the log is:\n%s", &log)
		}
	})
}

func TestSilentSeedOnlyDelaysFounders(t *testing.T) {
	for _, founders := range [][]int{{1}, {1, 2, 3}} {
		onMachines(t, func(t *testing.T, m *machines) {
			m.split(9)
			m.install(founders, len(founders), 1, 8, 9) // machine 8 refuses connections
			m.start(founders...)
			if len(founders) > 1 {
				time.Sleep(seedWait)
			}
			if m.nodes[1].log.Empty() {
				t.Fatalf("%d founders have stored no cluster: %v", len(founders), m.nodes[1].notJoined())
			}
			m.expect("", founders...)
		})
	}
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

func TestSingleFounderWaitsForSlowLookupOfSeed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.install(ids(2), 1)
		m.configs[2].Seeds = []string{"seed" + gossipPort}
		m.configs[2].Gossip.Resolver = slowNames(ipOf(1))
		m.start(2)
		m.expect("data", 2)
	})
}

func TestInterruptedFounderCreatesNoCluster(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.split(1)
		m.install(ids(2), 1, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := Replicate(ctx, onHost(m.network, ipOf(2), *m.configs[2]), new(text))
		wantError(t, err, "no cluster was created", "deadline")
		m.split()
		m.start(2)
		m.expect("data", 2)
	})
}

// Each new node replaces an old one in gossip, so in the end gossip lists no member of the cluster.
func TestStartingOverNeedsAllNodesStopped(t *testing.T) {
	for _, founders := range [][]int{{1, 2, 3}, {3}} {
		onMachines(t, func(t *testing.T, m *machines) {
			all := ids(1, 2, 3)
			m.install(all, 0, all...)
			m.install(founders, len(founders), all...)
			m.start(all...)
			m.expect("", all...)
			old := m.clusterOf(1)
			for _, id := range all {
				m.loseDisk(id)
				time.Sleep(15 * time.Second)
				m.start(id)
				time.Sleep(time.Second)
			}
			m.expectWaiting(all, old.String(), "stop all nodes first", "with new data directories")
			m.loseDisk(all...)
			m.start(all...)
			m.expect("", all...)
		})
	}
}

func TestCorrectedIDNoLongerBlocks(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.install(ids(1, 2, 3), 3, 1)
		m.configs[3].ID = 2
		m.start(1, 2, 3)
		m.expectWaiting(ids(1, 2, 3), "two nodes claim ID 2")
		m.loseDisk(3)
		m.configs[3].ID = 3
		m.start(3)
		m.expect("", 1, 2, 3) // gives up before the conflict would expire
	})
}

func TestFounderWithoutSettingIsNamed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.install(ids(1, 2), 3, 1)
		m.install(ids(3), 0, 1)
		m.start(1, 3)
		m.expectWaiting(ids(1, 3), "reach")
		m.start(2)
		m.expectWaiting(ids(1, 2), "(n3) were started to join", "Config.BootstrapExpect")
		for id, r := range m.nodes {
			if err := r.notJoined(); !errors.Is(err, ErrTooFewFounders) || strings.Contains(err.Error(), "reach") {
				t.Errorf("node %d: %v", id, err)
			}
		}
		m.stop(3)
		m.configs[3].BootstrapExpect = 3
		m.start(3)
		m.expect("", 1, 2, 3)
	})
}

// Node 3 agrees to the plan, but returns only when no log has the first configuration any more.
func TestLateFounderJoinsWithoutPlan(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.install(ids(1, 2, 3, 4), 3, 1, 2)
		m.start(1)
		s := m.nodes[1].server
		save, cut := s.saveInitial, make(chan struct{})
		s.saveInitial = func(cluster gossip.UUID, first raft.Entry) error {
			m.split(3)
			close(cut)
			return save(cluster, first)
		}
		m.start(2, 3)
		<-cut
		m.stop(3)
		m.split()
		for id := 4; id <= 5; id++ { // they receive a snapshot with a later configuration
			m.install(ids(id), 0, 1, 2)
			m.start(id)
			m.expect("", id)
		}
		m.nodes[1].awaitStatus(func(s raft.Status) bool { return len(s.Configuration.Voters()) == 5 })
		time.Sleep(time.Second)
		m.stop(1, 2)
		m.configs[3].Seeds = []string{ipOf(4) + gossipPort}
		m.start(3)
		m.expect("", 3)
	})
}
