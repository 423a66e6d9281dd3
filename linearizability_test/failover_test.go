package linearizability_test

import (
	"context"
	"flag"
	"slices"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/linearizability_test/level"
)

var leaderStops = flag.Int("leader-stops", 3, "how often each failover test stops the leader")

// maxFailover is the longest acceptable time without a successful write after the leader has
// failed. It is generous, because the time depends on the machine; docs/reference/measurements.md has real
// figures.
const maxFailover = 3 * time.Second

// A leader that is stopped with SIGTERM transfers leadership before it exits, so clients of the
// other nodes wait only a few milliseconds.
func TestWritesContinueAfterLeaderStops(t *testing.T) {
	level.Alone(t)
	measureGaps(startCluster(t, 3), "SIGTERM", stop((*process).terminate))
}

// When the leader's process dies, its connections break, so the others start an election
// without waiting for the election timeout.
func TestWritesContinueAfterLeaderCrash(t *testing.T) {
	level.Alone(t)
	c := startCluster(t, 3)
	measureGaps(c, "SIGKILL", stop((*process).kill))

	// The default election timeout is below maxFailover, too. With this one, only fast failover
	// is in time. It tries once and can fail, for example by a split vote, so the test repeats it.
	const attempts = 5
	for _, p := range c.nodes {
		p.Flags = append(p.Flags, "--election-timeout", "10s", "--stabilization-time", "20s")
	}
	leader := c.waitForLeader()
	for _, p := range c.others(leader) { // the leader gets the flags after its crash
		p.terminate()
		p.start()
		c.waitReady()
	}
	for range attempts {
		var elections int
		gap := measureGap(t, c.nodes, func() {
			elections = c.electionsWon()
			leader.kill()
		})
		t.Logf("with an election timeout of 10 s, no write succeeded for %v", gap.Round(time.Millisecond))
		if gap <= maxFailover && c.electionsWon() > elections { // without an election, it was not the leader
			return
		}
		leader.start()
		c.waitReady()
		leader = c.waitForLeader()
	}
	t.Errorf("after each of %d crashes, the followers waited for their election timeout", attempts)
}

// The same with --fast-failover=false, for comparison: the others wait for the election timeout.
func TestWritesContinueWithoutFastFailover(t *testing.T) {
	level.Alone(t)
	measureGaps(startCluster(t, 3, "--fast-failover=false"), "SIGKILL without fast failover", stop((*process).kill))
}

// A leader whose disk stalls still sends heartbeats, so the others do not start an election. It
// must transfer leadership.
func TestWritesContinueWhileLeaderDiskStalls(t *testing.T) {
	level.Alone(t)
	measureGaps(startClusterOnDisks(t, 3), "stalled disk", func(leader *process) (repair func()) {
		return leader.tellDisk(diskStallsSyncs)
	})
}

// stop returns a fault for measureGaps.
func stop(stop func(*process)) func(*process) (repair func()) {
	return func(leader *process) func() {
		stop(leader)
		return leader.start
	}
}

// measureGaps repeatedly injects a fault into the leader while clients write through all nodes,
// and prints the longest time without a successful write for each fault.
func measureGaps(c *cluster, name string, fault func(leader *process) (repair func())) {
	t := c.t
	var measured []time.Duration
	for range *leaderStops {
		leader, repair := c.waitForLeader(), func() {}
		gap := measureGap(t, c.nodes, func() { repair = fault(leader) })
		repair()
		measured = append(measured, gap.Round(time.Millisecond))
		c.waitReady()
	}
	sorted := slices.Sorted(slices.Values(measured))
	t.Logf("%s of the leader: no write succeeded for %v; median %v", name, measured, sorted[len(sorted)/2])
	if longest := sorted[len(sorted)-1]; longest > maxFailover {
		t.Errorf("no write succeeded for %v, want at most %v", longest, maxFailover)
	}
}

// measureGap returns the longest time without a successful write around an event. Two clients
// write through each of the given nodes, and 50 writes must succeed before and after the event.
// If they do not, measureGap gives up after 30 s.
func measureGap(t *testing.T, through []*process, event func()) time.Duration {
	ctx, stop := context.WithCancel(t.Context())
	var g load.Generator
	g.Start(ctx, 2*len(through), func(i int) {
		p := through[i%len(through)]
		_ = g.Do(ctx, load.Write, func() error {
			_, err := p.client.Put(ctx, []byte(p.API), []byte("x"))
			return err
		})
	})
	awaitWrites := func() {
		limit, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		for before := g.Stats().Writes; g.Stats().Writes < before+50 && limit.Err() == nil; {
			load.Pause(limit, 5*time.Millisecond)
		}
	}
	awaitWrites() // the first ones open connections and sessions
	g.RestartGap()
	event()
	awaitWrites()
	gap := g.Stats().LongestGap
	stop()
	g.Wait()
	return gap
}
