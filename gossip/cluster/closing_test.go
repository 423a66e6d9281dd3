package cluster

import (
	"testing"
	"time"

	"balsa/gossip"
)

// The leader outlives the others, because it tries to transfer its leadership.
func TestResetOfAllNodesFormsCluster(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		all := ids(1, 2, 3)
		m.found(all, all...)
		m.resetAtOnce(all...)
		m.init(all...)
		m.expect("", all...)
	})
}

// A node without a cluster outlives the others, because it tells gossip that it leaves.
func TestResetIncludesWaitingNode(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		all := ids(1, 2, 3)
		m.found(all, all...)
		m.install(ids(4), all...)
		m.loseDisk(3)
		m.start(3, 4)
		m.expectWaiting(ids(3), idInUse)
		m.split(4) // so node 3 also waits for an answer of node 4
		m.resetAtOnce(all...)
		m.init(all...)
		m.expect("", all...)
	})
}

// A store would stop for such a call.
func TestStoppingLeaderDoesNotCallNewCluster(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.install(ids(2, 3), 1)
		m.start(2, 3)
		time.Sleep(30 * time.Second)
		check(t, m.nodes[1].node.TransferLeadership(testContext(t), 2))
		m.expect("data", 1, 2, 3)
		m.resetAtOnce(1, 2, 3)
		m.expect("", 1, 2, 3)
		if caller, called := m.nodes[1].server.CalledByOtherCluster(); called {
			t.Errorf("node %d of the old cluster has called", caller.Node)
		}
	})
}

func TestOnlyNodesThatAreGoneForGoodLeaveGossip(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2, 3, 4), 1)
		m.install(ids(5), 1)
		m.network.Split(ipOf(5) + rpcPort) // it is in gossip, but cannot join
		m.start(5)
		m.expectWaiting(ids(5), "does not respond")
		check(t, m.nodes[4].Remove(testContext(t), 4))
		m.stop(3, 4, 5)
		time.Sleep(time.Minute)
		want := map[uint64]gossip.Status{3: gossip.StatusDead, 4: gossip.StatusLeft, 5: gossip.StatusLeft}
		for _, member := range m.nodes[1].server.Gossip.Members() {
			if member.Status == want[member.ID] {
				delete(want, member.ID)
			}
		}
		if len(want) > 0 {
			t.Errorf("gossip does not show %v, but %+v", want, m.nodes[1].server.Gossip.Members())
		}
	})
}
