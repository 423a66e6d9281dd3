package cluster

import (
	"errors"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

func TestLearnerThatWasRemovedWhileAwayStops(t *testing.T) {
	for _, away := range []string{"stopped", "cut off", "stopped and unknown to gossip"} {
		t.Run(away, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.found(ids(1, 2, 3), 1)
				m.install(ids(4), 1)
				m.start(4)
				m.expect("data", 4)
				m.split(4)
				if away != "cut off" {
					m.stop(4)
				}
				time.Sleep(20 * time.Second)
				check(t, m.nodes[1].Remove(testContext(t), 4))
				time.Sleep(20 * time.Second)
				if away == "stopped and unknown to gossip" {
					m.stop(1, 2, 3)
					m.start(1, 2, 3)
					m.configs[4].Seeds = nil
				}
				m.split()
				if away != "cut off" {
					m.start(4)
				}
				if err := m.nodes[4].failure(); !errors.As(err, new(*RemovedError)) {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestRemovedNodeLeavesGossip(t *testing.T) {
	for role, id := range map[string]int{"leader": 1, "follower": 2, "learner": 4} {
		t.Run(role, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.found(ids(1, 2, 3), 1)
				m.install(ids(4), 1)
				m.start(4)
				m.expect("data", 4)
				time.Sleep(30 * time.Second)
				if leader := int(m.nodes[1].node.Leader()); leader != 1 {
					check(t, m.nodes[leader].node.TransferLeadership(testContext(t), 1))
				}
				check(t, m.nodes[3].Remove(testContext(t), raft.NodeID(id)))
				if err := m.nodes[id].failure(); !errors.As(err, new(*RemovedError)) {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				for _, member := range m.nodes[3].server.Gossip.Members() {
					if left := member.Status == gossip.StatusLeft; left != (member.ID == uint64(id)) {
						t.Errorf("node %d is %s in gossip", member.ID, member.Status)
					}
				}
			})
		})
	}
}

func TestNodeThatWasRemovedBeforeItJoinedLeavesGossip(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2, 3), 1)
		m.install(ids(4), 1)
		m.network.Split(ipOf(4) + rpcPort) // so it does not find out that it is added
		m.start(4)
		added := raft.Member{ID: 4, Instance: m.nodes[4].log.Identity().InstanceID, Address: ipOf(4) + rpcPort}
		leader := m.nodes[int(m.nodes[1].node.Leader())]
		check(t, leader.node.ChangeMembers(testContext(t), raft.Change{Set: []raft.Member{added}}))
		m.expectWaiting(ids(4), "does not respond")
		check(t, m.nodes[1].Remove(testContext(t), 4))
		m.split()
		if err := m.nodes[4].failure(); !errors.As(err, new(*RemovedError)) {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if member := m.nodes[1].server.Gossip.Members()[3]; member.Status != gossip.StatusLeft {
			t.Errorf("node %d is %s in gossip", member.ID, member.Status)
		}
	})
}

func TestLearnerOutlastsLostMajority(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2, 3), 1)
		m.install(ids(4), 1)
		m.start(4)
		m.expect("data", 4)
		m.stop(1, 2)
		time.Sleep(30 * time.Second)
		m.start(1)
		m.expect("data", 4)
	})
}
