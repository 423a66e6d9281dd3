package server

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/api/wire"
	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
)

func instance(n byte) raft.InstanceID { return raft.InstanceID{n} }

func threeVoters() raft.Configuration {
	var c raft.Configuration
	for id := range 3 {
		n := byte(id + 1)
		c.Members = append(c.Members, raft.Member{ID: raft.NodeID(n), Instance: instance(n), Address: "configured", Voter: true})
	}
	return c
}

func seen(id uint64, n byte, status gossip.Status) gossip.Member {
	return gossip.Member{ID: id, InstanceID: gossip.UUID(instance(n)), RPCAddr: "announced", APIAddr: "api", Status: status}
}

// The entry of a member contains its data from gossip. Another node with the same ID but another
// data directory gets a separate entry with the role none.
func TestRaftAndGossipMembersAreMerged(t *testing.T) {
	status := raft.Status{ID: 1, Leader: 1, Role: raft.Follower, Configuration: threeVoters()}
	members := mergeMembers(status, time.Millisecond, []gossip.Member{
		seen(1, 1, gossip.StatusAlive),
		seen(2, 9, gossip.StatusAlive),
		seen(4, 4, gossip.StatusDead),
	})
	type line struct {
		id                  uint64
		role, status, where string
	}
	var got []line
	for _, m := range members {
		got = append(got, line{m.ID, m.Role, m.Status, m.RPCAddr})
	}
	want := []line{
		{1, wire.RoleLeader, wire.StatusAlive, "announced"},
		{2, wire.RoleFollower, wire.StatusDead, "configured"},
		{2, wire.RoleNone, wire.StatusAlive, "announced"},
		{3, wire.RoleFollower, wire.StatusDead, "configured"},
		{4, wire.RoleNone, wire.StatusDead, "announced"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestOnlyLeaderReportsProgress(t *testing.T) {
	status := raft.Status{ID: 1, Leader: 1, Role: raft.Leader, DurableIndex: 7, Configuration: threeVoters(),
		Peers: []raft.PeerStatus{{ID: 2, MatchIndex: 5, TicksSinceReply: 3}}}
	members := mergeMembers(status, 10*time.Millisecond, nil)
	if m := members[0]; *m.MatchIndex != 7 || *m.LastContactMS != 0 {
		t.Errorf("the leader itself: %d, %d ms", *m.MatchIndex, *m.LastContactMS)
	}
	if m := members[1]; *m.MatchIndex != 5 || *m.LastContactMS != 30 {
		t.Errorf("its follower: %d, %d ms", *m.MatchIndex, *m.LastContactMS)
	}
	status.Role = raft.Follower
	for _, m := range mergeMembers(status, 10*time.Millisecond, nil) {
		if m.MatchIndex != nil || m.LastContactMS != nil {
			t.Errorf("a follower reports %+v", m)
		}
	}
}

func TestStatusExplainsUnreadyNode(t *testing.T) {
	status := raft.Status{ID: 1, Configuration: threeVoters()}
	cluster := wire.ClusterStatus{
		Members: mergeMembers(status, 0, []gossip.Member{seen(1, 1, gossip.StatusAlive), seen(2, 2, gossip.StatusLeft)}),
	}
	if state, message := describeState(status, cluster, nil, 0); state != stateElecting ||
		message != "no leader: an election needs 2 of 3 voters; unreachable voters: node 2 (left), node 3 (dead)" {
		t.Errorf("without a leader: %s, %s", state, message)
	}
	status.Leader = 2
	if state, message := describeState(status, cluster, nil, 0); state != stateReady || message != "following node 2" {
		t.Errorf("a follower: %s, %s", state, message)
	}
	status.Role, status.Leader = raft.Leader, 1
	status.Peers = []raft.PeerStatus{{ID: 2, TicksSinceReply: 1}, {ID: 3, TicksSinceReply: 250}}
	cluster.Members = mergeMembers(status, 10*time.Millisecond, nil)
	if state, message := describeState(status, cluster, nil, 0); state != stateReady || message != "leading 3 voters; no response from node 3 for 2.5s" {
		t.Errorf("a leader: %s, %s", state, message)
	}
}

func TestStatusShowsCatchUpProgress(t *testing.T) {
	status := raft.Status{ID: 4, Leader: 1, Configuration: threeVoters(), LastIndex: 10_000, CommitIndex: 10_000, LastApplied: 10_000}
	status.Configuration.Members = append(status.Configuration.Members, raft.Member{ID: 4, Instance: instance(4)})
	snapshot := node.SnapshotProgress{From: 1, Snapshot: raft.Snapshot{Last: raft.EntryID{Term: 2, Index: 9000}}, Offset: 43, Size: 100}
	for _, test := range []struct {
		change func(*raft.Status, *wire.ClusterStatus)
		want   string
	}{
		{func(s *raft.Status, _ *wire.ClusterStatus) { s.Configuration = raft.Configuration{} },
			"catching-up: added to the cluster; waiting for the leader to send the log"},
		{func(_ *raft.Status, c *wire.ClusterStatus) {
			c.Receiving = addSnapshots(nil, []node.SnapshotProgress{snapshot})
		},
			"receiving-snapshot: receiving a snapshot up to entry 9000 from node 1: 43 %"},
		{func(s *raft.Status, _ *wire.ClusterStatus) { s.LastApplied = 2000 }, "catching-up: applying the log: entry 2000 of 10000"},
		{func(s *raft.Status, _ *wire.ClusterStatus) { s.LeaderCommit = 90_000 },
			"catching-up: following node 1 and catching up: entry 10000 of 90000"},
		{func(s *raft.Status, _ *wire.ClusterStatus) { s.LeaderCommit = 10_500 }, "ready: following node 1 as a learner"},
		{func(s *raft.Status, _ *wire.ClusterStatus) { s.ID = 9 }, "ready: following node 1, but the log received so far does not list this node as a member"},
		{func(s *raft.Status, _ *wire.ClusterStatus) { s.Leader = raft.None }, "electing: no leader; this node does not vote"},
	} {
		s, c := status, wire.ClusterStatus{}
		test.change(&s, &c)
		if state, message := describeState(s, c, nil, 0); state+": "+message != test.want {
			t.Errorf("%s: %s; want %s", state, message, test.want)
		}
	}

	// The leader reports the same progress for the others.
	status.Role, status.Leader, status.ID = raft.Leader, 1, 1
	status.Peers = []raft.PeerStatus{{ID: 2, MatchIndex: 4300}, {ID: 3, MatchIndex: 9500}, {ID: 4, MatchIndex: 0}}
	members := mergeMembers(status, 10*time.Millisecond, nil)
	sent := snapshot
	sent.To = 4
	addSnapshots(members, []node.SnapshotProgress{sent})
	addCatchUp(members, status, 0)
	if m := members[1]; m.CaughtUp == nil || *m.CaughtUp != 43 {
		t.Errorf("n2 has 4300 of 10000 entries: %v", m.CaughtUp)
	}
	if m := members[2]; m.CaughtUp != nil {
		t.Errorf("n3 is only as far behind as concurrent writes make it: %d", *m.CaughtUp)
	}
	if m := members[3]; m.CaughtUp == nil || *m.CaughtUp != 43 || m.Snapshot == nil {
		t.Errorf("n4 receives a snapshot: %v, %v", m.CaughtUp, m.Snapshot)
	}
}

// The scripts of package e2e test all other settings.
func TestPublicPortsNeedSecurity(t *testing.T) {
	cfg := singleNodeConfig(t)
	cfg.RPCAddr = "0.0.0.0:1"
	cfg.Gossip.RPCAddr = "192.0.2.1:1"
	if err := cfg.Validate(t.Context()); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "add --insecure") {
		t.Errorf("without --insecure: %v", err)
	}
	insecure, secure := cfg, cfg
	insecure.Insecure = true
	secure.CertsDir, secure.TokenFile = "certs/node1", "tokens"
	for _, cfg := range []Config{insecure, secure} {
		if err := cfg.Validate(t.Context()); err != nil {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}

func TestCatchUpIsUnknownWithoutReply(t *testing.T) {
	members := []wire.Member{
		{MatchIndex: new(uint64(0)), LastContactMS: new(int64(5000))},
		{MatchIndex: new(uint64(0)), LastContactMS: new(int64(10))},
	}
	addCatchUp(members, raft.Status{LastIndex: 100_000}, 0)
	if members[0].CaughtUp != nil || members[1].CaughtUp == nil {
		t.Errorf("%+v, want a percentage only for the member that replies", members)
	}
}
