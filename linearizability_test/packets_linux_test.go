package linearizability_test

import (
	"context"
	"fmt"

	"balsa/api/load"
)

// packetNemeses drop packets between network namespaces. They need root, so only those faults are
// here that proxies cannot inject: each also hits gossip, which uses UDP.
var packetNemeses = []combination{
	{workload: "registers", nemesis: throughNamespaces(leaderIsolated)},
	{workload: "counters", nemesis: throughNamespaces(leaderReceivesNothing)},
	{workload: "lists", nemesis: throughNamespaces(leaderSendsNothing)},
	{workload: "mixed", nemesis: throughNamespaces(onlyGossipCut)},
	{workload: "stale", sample: true, nemesis: throughNamespaces(packetsLost)},
}

// onlyGossipCut blocks gossip but not Raft messages, so gossip reports the leader as dead
// although it still leads.
var onlyGossipCut = partitionNemesis("only gossip blocked", 0, func(s *testRun) {
	leader := s.waitForLeader()
	for _, match := range []string{"udp dport", "tcp dport", "tcp sport"} {
		s.links.(*namespaces).drop(leader, fmt.Sprint(match, " ", gossipPort))
	}
})

func throughNamespaces(n nemesis) nemesis {
	n.name += ", real packets"
	n.needs, n.prepare = namespacesMissing, inNamespaces
	return n
}

// packetsLost drops 10 % of all packets. The kernel resends them with growing delays.
var packetsLost = nemesis{
	name:     "packets lost",
	required: requirement{faults: 1, leaders: 1},
	inject: repeat(healedFor, func(ctx context.Context, s *testRun) {
		recovered := s.fault("10 % of the packets lost", s.nodes...)
		for _, p := range s.nodes {
			s.links.(*namespaces).drop(p, "numgen random mod 100 < 10")
		}
		load.Pause(ctx, 2*partitionedFor)
		s.links.heal()
		recovered()
	}),
}
