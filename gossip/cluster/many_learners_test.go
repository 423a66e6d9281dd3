package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"balsa/raft"
)

// startLearner starts a node that joins through seed. The counter has the connections that it has opened.
func startLearner(t *testing.T, id raft.NodeID, seed testReplica) (testReplica, *atomic.Int64) {
	cfg := inMemory(testConfig(t, id))
	threeSlowVoters(&cfg)
	cfg.Gossip.Cluster, cfg.Seeds = seed.server.cfg.Gossip.Cluster, []string{seed.server.Gossip.Self().GossipAddr}
	dial, dials := cfg.RPC.Dial, new(atomic.Int64)
	cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, addr)
	}
	return startAsGiven(t, cfg, &text{}), dials
}

// threeSlowVoters keeps further nodes learners, and saves the processor time of frequent heartbeats.
func threeSlowVoters(cfg *Config) {
	cfg.Autopilot.MaxVoters = 3
	cfg.Node.Heartbeat, cfg.Node.Election = 200*time.Millisecond, time.Second
}

func TestNodesDoNotContactEveryMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		voters := startCluster(t, 3, nil, threeSlowVoters)
		wantAtMost := func(who string, dials *atomic.Int64, perRound int64, rounds int64, interval time.Duration) {
			t.Helper()
			dials.Store(0)
			time.Sleep(time.Duration(rounds) * interval)
			if n := dials.Load(); n == 0 || n > (rounds+1)*perRound {
				t.Errorf("%s has opened %d connections in %d rounds, want up to %d in each", who, n, rounds, perRound)
			}
		}
		var learner testReplica
		var dials *atomic.Int64
		for id := raft.NodeID(4); id <= 12; id++ {
			learner, dials = startLearner(t, id, voters[0])
			learner.expect("")
		}
		wantAtMost("an idle learner", dials, 3+pingedLearners, 2, distanceInterval)

		check(t, learner.Close())
		waiting, dials := startLearner(t, 12, voters[0]) // with another data directory, so it is not added
		time.Sleep(5 * maxJoinRetryPause)
		wantAtMost("a waiting node", dials, askedMembers+1, 5, maxJoinRetryPause)
		wantError(t, waiting.server.NotJoined(), idInUse)
	})
}

func TestVoterReturnsAlthoughLearnersHaveAllConnections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const limit = 8
		settings := map[raft.NodeID]Config{}
		voters := startCluster(t, 3, nil, threeSlowVoters, func(cfg *Config) {
			cfg.RPC.Limits.Connections = limit
			settings[cfg.ID] = *cfg
		})
		leader := voters[0]
		check(t, voters[1].Close())
		for id := raft.NodeID(4); id <= 6; id++ {
			learner, _ := startLearner(t, id, leader)
			learner.expect("")
			learner.append("", "")
		}
		if n := leader.server.Transport.Stats().Connections; n != limit {
			t.Fatalf("the leader has %d connections, but the test needs all %d in use", n, limit)
		}
		returned := start(t, settings[voters[1].server.cfg.ID], &text{})
		returned.append("a", "a")
		returned.expect("a")
	})
}
