package cluster

import (
	"net"
	"strings"
	"testing"
	"time"

	"balsa/raft"
	"balsa/rpc"
)

// slowListener accepts connections that receive 10 kB per second.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return slowConn{nc}, err
}

type slowConn struct{ net.Conn }

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 1000)])
	time.Sleep(time.Duration(n) * time.Second / 10_000)
	return n, err
}

// The snapshot's only chunk takes 20 s to arrive. Until then, the replica's configuration lacks the leader.
func TestSlowReplicaCatchesUpWithLeaderThatItDoesNotKnow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		settings := map[raft.NodeID]Config{}
		all := startCluster(t, 3, nil, func(cfg *Config) { settings[cfg.ID] = *cfg })
		leader, behind := all[0], all[1].server.cfg.ID
		check(t, all[1].Close())
		large := strings.Repeat("x", 200_000)
		leader.append(large, large)

		newcomer, _ := leader.join(4, large).status().Configuration.Member(4)
		newcomer.Voter = true
		check(t, leader.node.ChangeMembers(testContext(t), raft.Change{Set: []raft.Member{newcomer}}))
		check(t, leader.node.TransferLeadership(testContext(t), 4))

		cfg := inMemory(settings[behind])
		cfg.Seeds = []string{leader.server.Gossip.Self().GossipAddr}
		cfg.RPC.Listener = slowListener{cfg.RPC.Listener}
		cfg.RPC.Limits.SnapshotStall = 5 * time.Second
		returned := startAsGiven(t, cfg, new(text))
		returned.awaitStatus(func(s raft.Status) bool { return s.Leader == 4 && s.Configuration.IsVoter(4) })
		returned.expect(large)
		if member, _ := returned.server.isMember(rpc.Identity{Node: 4, Instance: raft.InstanceID{1}}); member {
			t.Error("another process with the leader's ID counts as a member")
		}
	})
}
