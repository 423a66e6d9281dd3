package node

import (
	"math"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"

	"balsa/linearizability_test/level"
)

// A node at rest spends nearly all of its CPU time on waking up. Between two heartbeats, no
// node has anything to do.
func TestNodesAtRestWakeUpOnlyForHeartbeats(t *testing.T) {
	level.Alone(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		c.propose(c.leader(), 10, "x")
		time.Sleep(time.Second)
		// On a busy machine, preemptions count as wake-ups, too. They only add, so the lowest count is valid.
		const heartbeats = 2500
		perHeartbeat := math.Inf(1)
		for range 4 {
			before := wakeUps()
			time.Sleep(heartbeats * DefaultHeartbeat)
			perHeartbeat = min(perHeartbeat, float64(wakeUps()-before)/heartbeats)
		}
		t.Logf("%.1f wake-ups per heartbeat", perHeartbeat)
		// The leader wakes up for the timer and for each reply, the followers for the heartbeat
		// and a few times per second. If the loops also yielded, it would be twice as much.
		if perHeartbeat > 10 {
			t.Errorf("%.1f wake-ups of all nodes per heartbeat, want about 7", perHeartbeat)
		}
	})
}

// wakeUps estimates how often goroutines of this process have started to run.
func wakeUps() uint64 {
	latencies := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(latencies)
	var sampled uint64
	for _, n := range latencies[0].Value.Float64Histogram().Counts {
		sampled += n
	}
	return 8 * sampled // the runtime samples one in eight
}

// If this process was paused, the leader was not silent in the meantime.
func TestClockDropsTicksAfterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClock(10 * time.Millisecond)
		expect := func(passed time.Duration, early int, due bool) {
			t.Helper()
			time.Sleep(passed)
			if gotEarly, gotDue := c.passed(); gotEarly != early || gotDue != due {
				t.Errorf("after %v: %d early ticks, due %v; want %d, %v", passed, gotEarly, gotDue, early, due)
			}
		}
		expect(9*time.Millisecond, 0, false)
		expect(time.Millisecond, 0, true)
		c.set(5)
		expect(35*time.Millisecond, 3, false) // an input arrives
		expect(15*time.Millisecond, 1, true)
		c.set(5)
		expect(time.Minute+time.Millisecond, 4, true)
		c.set(1)
		expect(8*time.Millisecond, 0, false)
		expect(time.Millisecond, 0, true)
		<-c.timer.C
	})
}

// A follower at rest wakes up for the messages of its leader, and not for its own timer, too.
func TestClockIsPostponedByMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClock(10 * time.Millisecond)
		time.Sleep(10 * time.Millisecond)
		c.passed()
		for message := range 100 {
			c.set(20)
			time.Sleep(50 * time.Millisecond)
			if _, due := c.passed(); due {
				t.Fatalf("the timer fired after message %d", message+1)
			}
		}
	})
}
