package linearizability_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/api/torture"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// Partitions, for proxies and for network namespaces.
var (
	// leaderIsolated separates the leader, alone or in a minority, from the other nodes. It
	// must step down, and the others must elect a new leader.
	leaderIsolated = partitionNemesis("leader isolated", 1, func(s *testRun) {
		minority := []*process{s.waitForLeader()}
		if len(s.nodes) > 3 {
			minority = append(minority, s.others(minority...)[s.rng.IntN(len(s.nodes)-1)])
		}
		s.split(minority, s.others(minority...))
	})
	// leaderReceivesNothing blocks all messages to the leader, but not its heartbeats. It must
	// step down, or no write would ever succeed again. Its successor commits the writes that it could not answer.
	leaderReceivesNothing = partitionNemesis("leader receives nothing", 1, func(s *testRun) {
		leader := s.waitForLeader()
		for _, p := range s.others(leader) {
			s.links.cut(p, leader)
		}
	})
	// leaderSendsNothing blocks all messages from the leader.
	leaderSendsNothing = partitionNemesis("leader sends nothing", 1, func(s *testRun) {
		leader := s.waitForLeader()
		for _, p := range s.others(leader) {
			s.links.cut(leader, p)
		}
	})
	// onlyOneReachesAll leaves only the links between one follower and all other nodes. That
	// follower is the only possible leader, although it still hears from the old one.
	onlyOneReachesAll = partitionNemesis("all nodes reach only one", 1, func(s *testRun) {
		rest := s.others(s.others(s.waitForLeader())[0])
		for i, p := range rest {
			s.split([]*process{p}, rest[i+1:])
		}
	})
	// followerReceivesNothing blocks all messages to a follower, so it starts elections. It
	// must not disturb the others.
	followerReceivesNothing = partitionNemesis("follower receives nothing", 0, func(s *testRun) {
		follower := s.others(s.waitForLeader())[0]
		for _, p := range s.others(follower) {
			s.links.cut(p, follower)
		}
	})
	// halvesWithBridge splits the cluster into two halves that are connected only through one
	// more node. With this node, the leader's half is a majority, so the leader must stay.
	halvesWithBridge = partitionNemesis("two halves and a bridge", 0, func(s *testRun) {
		leader := s.waitForLeader()
		rest := s.others(leader)
		s.rng.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		half := (len(rest) - 1) / 2
		s.split(append(rest[1:1+half:1+half], leader), rest[1+half:])
	})
	// chainOfNodes lets each node reach only its neighbors. The leader is at one end, so it
	// reaches a majority only in a chain of three.
	chainOfNodes = partitionNemesis("a chain of nodes", 0, func(s *testRun) {
		leader := s.waitForLeader()
		row := append([]*process{leader}, s.others(leader)...)
		for i, p := range row {
			for _, far := range row[min(i+2, len(row)):] {
				s.split([]*process{p}, []*process{far})
			}
		}
	})
	// ring lets each of five nodes reach a different majority.
	ring = partitionNemesis("a ring of majorities", 0, func(s *testRun) {
		row := s.randomNodes(len(s.nodes))
		for i, p := range row {
			s.split([]*process{p}, []*process{row[(i+2)%len(row)]})
		}
	})
)

// onlyRPCCut is for proxies, which block the leader's Raft messages but not gossip. So gossip still
// reports it as alive, and its connections stay open without an error.
var onlyRPCCut = partitionNemesis("only rpc blocked", 1, func(s *testRun) {
	leader := s.waitForLeader()
	s.split([]*process{leader}, s.others(leader))
})

// Durations of a partition and of the recovery after it.
const (
	partitionedFor = 2500 * time.Millisecond
	healedFor      = 500 * time.Millisecond
)

// partitionNemesis returns a nemesis that repeatedly cuts links and heals them. The leader is
// always affected. The parameter elections is the number of elections that must follow.
func partitionNemesis(name string, elections int, cut func(*testRun)) nemesis {
	return nemesis{
		name:     name,
		required: requirement{faults: 1, leaders: 1, elections: elections},
		inject: repeat(healedFor, func(ctx context.Context, s *testRun) {
			recovered := s.fault(name, s.waitForLeader())
			cut(s)
			load.Pause(ctx, partitionedFor)
			s.links.heal()
			recovered()
		}),
	}
}

// flapping cuts and heals random links, faster than the cluster can recover.
var flapping = nemesis{
	name:     "flapping links",
	required: requirement{faults: 10, leaders: 1},
	inject: func(ctx context.Context, s *testRun) {
		for ctx.Err() == nil {
			pair := s.randomNodes(2)
			recovered := s.fault("link cut", pair...)
			s.split(pair[:1], pair[1:])
			s.pauseBetween(ctx, 50*time.Millisecond, 500*time.Millisecond)
			s.links.heal()
			recovered()
			s.pauseBetween(ctx, 10*time.Millisecond, 200*time.Millisecond)
		}
	},
}

func (s *testRun) pauseBetween(ctx context.Context, least, most time.Duration) {
	load.Pause(ctx, least+time.Duration(s.rng.Int64N(int64(most-least))))
}

// throughProxies returns the nemesis for a network of proxies.
func throughProxies(n nemesis) nemesis {
	n.prepare = behindProxies
	return n
}

// with returns the nemesis for a cluster of the given size.
func (n nemesis) with(nodes int) nemesis {
	n.nodes = nodes
	return n
}

var proxyNemeses = []combination{
	{workload: "lists", sample: true, nemesis: throughProxies(leaderIsolated)},
	{workload: "registers", nemesis: throughProxies(leaderIsolated.with(5))},
	{workload: "registers", quick: true, nemesis: throughProxies(leaderReceivesNothing)},
	{workload: "counters", nemesis: throughProxies(leaderSendsNothing)},
	{workload: "followers", nemesis: throughProxies(onlyRPCCut)},
	{workload: "stale", nemesis: throughProxies(followerReceivesNothing)},
	{workload: "followers", nemesis: throughProxies(onlyOneReachesAll.with(5))},
	{workload: "mixed", nemesis: throughProxies(halvesWithBridge.with(5))},
	{workload: "lists", nemesis: throughProxies(chainOfNodes)},
	{workload: "stale", nemesis: throughProxies(chainOfNodes.with(5))},
	{workload: "registers", nemesis: throughProxies(ring.with(5))},
	{workload: "counters", nemesis: throughProxies(flapping)},
	{workload: "followers", nemesis: throughProxies(slowLinks)},
	{workload: "mixed", nemesis: throughProxies(narrowLink("leader with a link of 32 Mbit/s", 32, theLeader))},
	{workload: "registers", nemesis: throughProxies(narrowLink("links of 32 Mbit/s", 32, allNodes))},
	{workload: "lists", nemesis: throughProxies(narrowLink("leader with a link of 100 Mbit/s", 100, theLeader))},
	{workload: "counters", nemesis: throughProxies(narrowLink("links of 100 Mbit/s", 100, allNodes))},
	{workload: "lists", nemesis: throughProxies(damagingLinks)},
	{workload: "stale", nemesis: throughProxies(connectionsReset)},
	{workload: "registers", nemesis: throughProxies(connectionsReset)},
	{workload: "transfers", sample: true, nemesis: throughProxies(connectionsReset)}, // its clients retry transactions
}

var (
	slowLinks = badLinkNemesis("slow links", linkQuality{delay: latency{5, 60}})
	// damagingLinks flip a bit in some chunks. The receiver detects it by the frame's checksum
	// and closes the connection.
	damagingLinks = badLinkNemesis("bytes corrupted", linkQuality{damage: 0.01})
)

// badLinkNemesis degrades all links for most of the time.
func badLinkNemesis(name string, c linkQuality) nemesis {
	return nemesis{
		name:     name,
		required: requirement{faults: 1, leaders: 1},
		inject: repeat(healedFor, func(ctx context.Context, s *testRun) {
			recovered := s.fault(name, s.nodes...)
			s.links.(*proxies).degrade(c)
			load.Pause(ctx, 2*partitionedFor)
			s.links.heal()
			recovered()
		}),
	}
}

// narrowLink limits the bandwidth of the victims, to a rate in Mbit/s. Meanwhile, clients write
// values of 1 MiB, which fill the links. Heartbeats have to wait behind this data, but the
// followers must not take the leader for dead.
func narrowLink(name string, rate int, victims func(*testRun) []*process) nemesis {
	return nemesis{
		name:              name,
		required:          requirement{faults: 1, leaders: 1},
		timeout:           slowTimeout,
		writesLargeValues: true,
		inject: repeat(healedFor, func(_ context.Context, s *testRun) {
			chosen := victims(s)
			recovered := s.fault(name, chosen...)
			s.links.(*proxies).limitBandwidth(rate, chosen...)
			s.writeLargeValues()
			s.links.heal()
			recovered()
		}),
	}
}

// writeLargeValues writes values of 1 MiB through all nodes for slowFor. Some must succeed.
func (s *testRun) writeLargeValues() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), slowFor)
	defer cancel()
	var g load.Generator
	g.Start(ctx, 2*len(s.nodes), func(i int) {
		_ = g.Do(ctx, load.Write, func() error {
			_, err := s.nodes[i%len(s.nodes)].client.Put(ctx, fmt.Appendf(nil, "large/%d", i), make([]byte, 1<<20))
			return err
		})
	})
	g.Wait()
	writes := g.Stats().Writes
	s.t.Logf("%d writes of 1 MiB succeeded within %v", writes, slowFor)
	if writes == 0 {
		s.t.Errorf("no write of 1 MiB succeeded within %v", slowFor)
	}
}

// connectionsReset breaks all connections of a node, most often of the leader. With fast
// failover, the other nodes then assume that its process has died.
var connectionsReset = nemesis{
	name:     "connections reset",
	required: requirement{faults: 5, leaders: 2},
	inject: func(ctx context.Context, s *testRun) {
		for ctx.Err() == nil {
			victim := s.randomNodes(1)[0]
			if s.rng.IntN(2) == 0 {
				victim = s.waitForLeader()
			}
			s.fault("connections reset", victim)()
			s.links.(*proxies).reset(func(d direction) bool { return d.from == victim.ID || d.to == victim.ID })
			s.pauseBetween(ctx, 100*time.Millisecond, time.Second)
		}
	},
}

// The partial partitions of balsa torture need no privileges, and know nothing of balsa's protocol.
func TestPartialPartitionsOfTorture(t *testing.T) {
	level.Night(t)
	if runtime.GOOS == "windows" {
		t.Skip("this needs a Unix system")
	}
	program := testcluster.Program(t)
	node := fmt.Sprintf("exec %q serve --id {id} --data-dir {dir} --api-addr {api} --rpc-addr {rpc} --advertise-rpc-addr {proxy}"+
		" --gossip-addr {gossip} --seed-gossip-addrs {gossip1},{gossip2},{gossip3}", program)
	run, err := torture.Start(t.Context(), torture.Config{
		Nodes: slices.Repeat([]string{node}, 3), Faults: []string{"cut-link", "one-way", "slow-link"},
		Workload: "mixed", Seed: seed(), Timeout: time.Second, FaultInterval: 3 * time.Second,
		Setup: fmt.Sprintf("%q init 1 2 3 --endpoints {api1}", program),
	})
	if err != nil {
		t.Fatal(err)
	}
	for ended := false; !ended && run.FaultsLeft() > 0; {
		select {
		case <-run.Done():
			ended = true
		case <-time.After(100 * time.Millisecond):
		}
	}
	report := run.Stop(t.Context())
	t.Log(report)
	if err := report.Err(); err != nil || report.LongestGap > maxWriteGap {
		t.Errorf("%v; no write for %v, want at most %v", err, report.LongestGap, maxWriteGap)
	}
}
