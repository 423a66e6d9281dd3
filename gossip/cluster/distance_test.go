package cluster

import (
	"strings"
	"testing"
	"time"

	"balsa/raft/node"
)

// At 600 ms, the nodes cannot even elect a leader.
func TestNodeWarnsIfItsTimeoutsAreTooShort(t *testing.T) {
	for roundTrip, want := range map[time.Duration]string{
		30 * time.Millisecond:  "",
		160 * time.Millisecond: "heartbeat-interval=170ms election-timeout=1.7s",
		600 * time.Millisecond: "heartbeat-interval=610ms election-timeout=6.1s",
	} {
		inBubble(t, func(t *testing.T) {
			c := newFarCluster(t, roundTrip)
			c.heartbeat, c.election = node.DefaultHeartbeat, node.DefaultElection
			var log warningLog
			r := c.start(nil, log.attach)
			other := c.start(nil).server.Gossip.Self()
			initAll(c.nodes...)
			time.Sleep(time.Minute)
			c.network.Split(other.RPCAddr) // an outage does not end the problem
			time.Sleep(30 * time.Second)
			problem, heartbeat, election := r.server.TimeoutAdvice()
			check(t, Config{ID: 1, DataDir: "data", Node: node.Config{Heartbeat: heartbeat,
				Election: election}}.checkSettings())
			warnings := strings.Count(log.String(), "too long for the election timeout of 300ms")
			if (problem == "") != (want == "") || warnings != min(len(want), 1) || !strings.Contains(log.String(), want) {
				t.Errorf("at %v, the problem is %q; want one warning with %q, if any, in:\n%s", roundTrip, problem, want, &log)
			}
		})
	}
}

func TestBusyMachineIsNotTakenForADistantOne(t *testing.T) {
	for name, test := range map[string]struct {
		samples [pings]time.Duration
		want    time.Duration
	}{
		"far":              {[...]time.Duration{160, 161, 160, 163, 160, 160, 162, 160, 161}, 160},
		"far and busy":     {[...]time.Duration{400, 161, 180, 900, 160, 170, 250, 165, 175}, 175},
		"one quick answer": {[...]time.Duration{100, 100, 100, 100, 100, 100, 100, 100, 1}, 0},
		"overloaded":       {[...]time.Duration{400, 90, 180, 900, 120, 300, 250, 80, 500}, 0},
	} {
		next := 0
		got, _ := roundTripAbove(75, func() (time.Duration, error) {
			next++
			return test.samples[next-1], nil
		})
		if got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
