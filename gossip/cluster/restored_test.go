package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/logstore"
)

// foundWithBackup creates a cluster of three nodes whose state is "data!". The backup lacks the last character.
func (m *machines) foundWithBackup(seeds ...int) (file string) {
	m.found(ids(1, 2, 3), seeds...)
	file = m.nodes[1].backup()
	m.nodes[1].append("!", "data!")
	m.expect("data!", 1, 2, 3)
	return file
}

// restore stops nodes, and restores the source on a new disk of each.
func (m *machines) restore(source string, nodes ...int) {
	m.t.Helper()
	m.loseDisk(nodes...)
	for _, id := range nodes {
		check(m.t, Restore(m.t.Context(), *m.configs[id], new(text), source))
	}
}

func TestMistakenRestoreWaitsAndIsReplaced(t *testing.T) {
	const advice = "If that cluster works, replace node 1 instead"
	onMachines(t, func(t *testing.T, m *machines) {
		m.restore(m.foundWithBackup(1, 2, 3), 1)
		m.start(1)
		m.expectWaiting(ids(1), advice)
		wantError(t, m.tryInit(1), advice)
		wantError(t, m.tryInit(1, 2, 3), advice)
		m.stop(2, 3)
		m.expectWaiting(ids(1), advice)
		wantError(t, m.tryInit(1), advice)
		m.start(2, 3)
		m.expect("data!", 2, 3)

		check(t, m.nodes[2].Remove(testContext(t), 1))
		m.expectWaiting(ids(1), advice)
		if members := m.nodes[2].status().Configuration.Members; len(members) != 2 {
			t.Errorf("the autopilot has added the restored node: %v", members)
		}
		m.loseDisk(1)
		m.start(1)
		m.expect("data!", 1)
	})
}

func TestRestoredNodeWithoutSeedsHeedsCall(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.restore(m.foundWithBackup(1), 1)
		m.configs[1].Seeds = nil
		for range 3 { // a script runs Init at once, while the leader pauses
			m.stop(1)
			time.Sleep(10 * time.Second)
			m.start(1)
			wantError(t, m.tryInit(1), "as a member", "replace node 1 instead")
		}
		m.expectWaiting(ids(1), "as a member", "replace node 1 instead")
		m.stop(1, 2, 3)
		m.start(1)
		m.expectWaiting(ids(1), "waits for Replica.Init")
		m.init(1)
		m.expect("data", 1)
	})
}

func TestOnlyOneRestoredNodeStarts(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.restore(m.foundWithBackup(1, 2, 3), 1, 2, 3)
		m.start(1, 2, 3)
		m.expectWaiting(ids(1, 2, 3), "Choose one node")
		for _, named := range [][]int{{1}, {2}, {3}, {1, 2, 3}} {
			wantError(t, m.tryInit(named...), "Choose one node")
		}
		m.loseDisk(1, 2)
		m.start(1, 2)
		m.expectWaiting(ids(1, 2, 3), "node 3 was restored or recovered, and waits")
		wantError(t, m.tryInit(1, 2), "node 3 was restored or recovered, so name it")
		wantError(t, m.tryInit(2, 1, 3), "call Init on node 3")
		wantError(t, m.tryInit(3, 1, 2, 4), "cannot reach node 4")
		m.init(3, 1, 2)
		m.init(3, 1, 2) // before the others have joined
		m.stop(3)
		m.start(3)
		m.expect("data", 1, 2, 3)
		m.init(3, 1, 2)
	})
}

func TestOldNodesBlockRestoreOrStopBesideIt(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		file := m.foundWithBackup(1, 2, 3)
		m.stop(2, 3)
		m.restore(file, 1)
		m.start(1, 2, 3)
		wantError(t, m.tryInit(1, 2, 3), "replace node 1 instead")
		m.expect("data!", 2, 3)

		m.stop(1, 2, 3)
		m.start(1)
		m.init(1)
		for range 2 { // as a supervisor would
			m.start(2, 3)
			for _, id := range ids(2, 3) {
				wantError(t, m.nodes[id].failure(), "its seed, node 1", "If that restore was a mistake, stop that node")
			}
		}
		m.expect("data", 1)
		m.stop(1)
		m.start(2, 3)
		m.expect("data!", 2, 3)

		m.start(1) // they have had a leader
		time.Sleep(time.Minute)
		m.expect("data!", 2, 3)
	})
}

func TestRestoreThatIsNoSeedStopsNobody(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		file := m.foundWithBackup(1, 2, 3)
		m.stop(1, 2, 3)
		m.install(ids(4), 1, 2, 3)
		m.restore(file, 4)
		m.start(4)
		m.init(4)
		m.start(1)
		time.Sleep(time.Minute)
		if len(m.nodes[1].server.Gossip.Conflicts()) == 0 {
			t.Error("node 1 has not seen the other cluster: the test proves less")
		}
		m.start(2)
		m.expect("data!", 1, 2)
	})
}

func TestRestoreWaitsForSlowLookupOfSeed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.install(ids(2))
		m.restore(m.nodes[1].backup(), 2)
		m.configs[2].Seeds = []string{"seed" + gossipPort}
		m.configs[2].Gossip.Resolver = slowNames(ipOf(1))
		m.start(2)
		wantError(t, m.tryInit(2), "replace node 2 instead")
	})
}

// The log of a follower can end with the first entry of a restored cluster, too.
func TestFollowerDoesNotTakeItselfForRestored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, isOwn := range []bool{false, true} {
			log, err := logstore.Open(filepath.Join(t.TempDir(), "log"), logstore.Options{NodeID: 2})
			check(t, err)
			only := raft.Member{ID: 1, Instance: raft.InstanceID{1}, Voter: true}
			if isOwn {
				only = raft.Member{ID: 2, Instance: log.Identity().InstanceID, Voter: true}
			}
			alone := raft.Configuration{Members: []raft.Member{only}}.Encode()
			check(t, log.Bootstrap([16]byte{1}, raft.HardState{CurrentTerm: 2}, []raft.Entry{
				raft.NewEntry(raft.EntryID{Term: 1, Index: 1}, raft.EntryConfiguration, alone),
				raft.NewEntry(raft.EntryID{Term: 2, Index: 2}, raft.EntryConfiguration, alone),
			}))
			if got := (&Server{logStore: log}).isAsRestored(); got != isOwn {
				t.Errorf("with the only member %d, the log counts as restored: %v", only.ID, got)
			}
			check(t, log.Close())
		}
	})
}

// Earlier releases have written that file beside another restore.
func TestRestoredDirectoryWithMarkStaysStopped(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1))
		m.restore(m.nodes[1].backup(), 1)
		m.start(1)
		mark := fmt.Sprintf("this data directory (%s)", gossip.UUID(m.nodes[1].log.Identity().InstanceID))
		m.stop(1)
		check(t, os.WriteFile(filepath.Join(m.configs[1].DataDir, "is-copy"), []byte(mark), 0o600))
		_, err := Replicate(t.Context(), onHost(m.network, ipOf(1), *m.configs[1]), new(text))
		wantError(t, err, "must not run")
	})
}
