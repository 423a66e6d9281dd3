package linearizability_test

import (
	"context"
	"time"

	"balsa/api/load"
)

// processNemeses crash, restart and pause nodes.
var processNemeses = []combination{
	{workload: "registers", quick: true, nemesis: leaderKilled},
	{workload: "lists", nemesis: leaderKilled}, // its clients send batches
	{workload: "counters", nemesis: nodeKilled},
	{workload: "followers", nemesis: majorityKilled},
	{workload: "mixed", nemesis: allKilled},
	{workload: "lists", nemesis: restartStorm},
	{workload: "stale", nemesis: crashLoop},
	{workload: "registers", nemesis: rollingRestart},
	{workload: "locks", quick: true, nemesis: leaderPaused},
	{workload: "counters", nemesis: leaderPaused},
	{workload: "registers", nemesis: leaderPaused},
	{workload: "followers", nemesis: followerPaused},
	{workload: "mixed", nemesis: allPaused},
	{workload: "expiry", nemesis: allPaused},
}

// repeat injects a fault again and again, and lets the cluster recover in between.
func repeat(between time.Duration, do func(context.Context, *testRun)) func(context.Context, *testRun) {
	return func(ctx context.Context, s *testRun) {
		for ctx.Err() == nil {
			do(ctx, s)
			s.waitReady()
			load.Pause(ctx, between)
		}
	}
}

var (
	leaderKilled   = killNemesis("leader killed", theLeader)
	nodeKilled     = killNemesis("one node killed", func(s *testRun) []*process { return s.randomNodes(1) })
	majorityKilled = killNemesis("majority killed", func(s *testRun) []*process { return s.randomNodes(len(s.nodes)/2 + 1) }).withoutMajority()
	allKilled      = killNemesis("all nodes killed", allNodes).withoutMajority()
)

// killNemesis repeatedly kills nodes and restarts them.
func killNemesis(name string, victims func(*testRun) []*process) nemesis {
	return nemesis{
		name:     name,
		required: requirement{faults: 2, leaders: 1, elections: 1},
		inject: repeat(500*time.Millisecond, func(ctx context.Context, s *testRun) {
			chosen := victims(s)
			recovered := s.fault("killed", chosen...)
			for _, p := range chosen {
				p.kill()
			}
			load.Pause(ctx, 300*time.Millisecond)
			for _, p := range chosen {
				p.start()
			}
			s.waitReady()
			recovered()
		}),
	}
}

// restartStorm kills a random node at least twice a second, without waiting until the others
// have recovered.
var restartStorm = nemesis{
	name:          "restart storm",
	required:      requirement{faults: 6, leaders: 1, elections: 1},
	stopsMajority: true, // when it kills a node before the last one is ready
	inject: func(ctx context.Context, s *testRun) {
		for ctx.Err() == nil {
			victim := s.randomNodes(1)
			recovered := s.fault("killed", victim...)
			victim[0].kill()
			victim[0].start()
			recovered()
			s.pauseBetween(ctx, 100*time.Millisecond, 500*time.Millisecond)
		}
	},
}

// crashLoop kills one follower shortly after each start, as if its configuration was wrong.
// This must not disturb the other nodes.
var crashLoop = nemesis{
	name:     "one node in a crash loop",
	required: requirement{faults: 3},
	inject: func(ctx context.Context, s *testRun) {
		victim := s.others(s.waitForLeader())[0]
		for ctx.Err() == nil {
			recovered := s.fault("killed", victim)
			victim.kill()
			load.Pause(ctx, 200*time.Millisecond)
			victim.start()
			recovered()
			load.Pause(ctx, time.Second)
		}
	},
}

// rollingRestart restarts one node after the other, as for an upgrade.
var rollingRestart = nemesis{
	name:     "rolling restart",
	required: requirement{faults: 3, leaders: 1, elections: 1},
	inject: func(ctx context.Context, s *testRun) {
		for ctx.Err() == nil {
			for _, p := range s.nodes {
				recovered := s.fault("restarted", p)
				p.terminate()
				p.start()
				s.waitReady()
				recovered()
			}
		}
	},
}

// leaderPaused pauses the leader until another one is elected. When it resumes, requests of
// clients are waiting, and it handles them before it can learn about the new leader.
var leaderPaused = nemesis{
	name:     "leader paused",
	required: requirement{faults: 2, leaders: 2, elections: 2},
	inject: repeat(200*time.Millisecond, func(ctx context.Context, s *testRun) {
		leader := s.waitForLeader()
		recovered := s.fault("paused", leader)
		leader.pause()
		defer recovered()
		defer leader.resume()
		for s.leader() == nil && ctx.Err() == nil {
			load.Pause(ctx, 20*time.Millisecond)
		}
		s.pauseBetween(ctx, 100*time.Millisecond, time.Second)
	}),
}

// followerPaused pauses a follower. When it resumes, its election timer may have expired, but
// it must not depose the leader.
var followerPaused = nemesis{
	name:     "follower paused",
	required: requirement{faults: 2},
	inject: repeat(200*time.Millisecond, func(ctx context.Context, s *testRun) {
		follower := s.others(s.waitForLeader())[s.rng.IntN(len(s.nodes)-1)]
		recovered := s.fault("paused", follower)
		follower.pause()
		s.pauseBetween(ctx, 500*time.Millisecond, 2*time.Second)
		follower.resume()
		recovered()
	}),
}

// allPaused pauses all nodes and resumes them one after the other.
var allPaused = nemesis{
	name:          "all nodes paused",
	required:      requirement{faults: 2, leaders: 2},
	stopsMajority: true,
	inject: repeat(300*time.Millisecond, func(ctx context.Context, s *testRun) {
		recovered := s.fault("paused", s.nodes...)
		for _, p := range s.nodes {
			p.pause()
		}
		s.pauseBetween(ctx, 500*time.Millisecond, 2*time.Second)
		for _, p := range s.randomNodes(len(s.nodes)) {
			p.resume()
			s.pauseBetween(ctx, time.Millisecond, 600*time.Millisecond)
		}
		recovered()
	}),
}
