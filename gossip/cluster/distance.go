package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"balsa/raft"
)

// Raft needs an election timeout of many round trips (§5.6). With a shorter one, a cluster can look healthy
// and still fail: a follower's read takes up to three round trips, and starts over after an election timeout.
// So each member measures its distance to the voters, and warns if the timeouts do not allow for it.

const (
	// distanceInterval is the pause between two measurements of all voters.
	distanceInterval = 10 * time.Second
	// pings is how many round trips in a row must be too long before a voter counts as too far away.
	pings = 9
	// pingedLearners is how many learners a member pings in each interval. If it pinged all, 200 members
	// would open 4,000 connections per second.
	pingedLearners = 2
	// nearby is the longest round trip that never causes a warning.
	nearby = 30 * time.Millisecond
	// syncTime is the time that TimeoutAdvice allows for a disk sync.
	syncTime = 10 * time.Millisecond
)

// distance is the round-trip time to a member.
type distance struct {
	to        raft.NodeID
	roundTrip time.Duration
}

// TimeoutAdvice describes a voter that is too far away for the election timeout, and returns the heartbeat
// interval and the election timeout that all nodes should use. problem is empty if there is no such voter.
func (s *Server) TimeoutAdvice() (problem string, heartbeat, election time.Duration) {
	d := s.tooFar.Load()
	if d == nil {
		return "", 0, 0
	}
	heartbeat = max(d.roundTrip+syncTime, 50*time.Millisecond).Round(10 * time.Millisecond)
	return fmt.Sprintf("a round trip from node %d to node %d takes %v, which is too long for the election timeout of %v",
		s.cfg.ID, d.to, d.roundTrip.Round(time.Millisecond), s.cfg.Node.Election), heartbeat, 10 * heartbeat
}

// watchDistances keeps TimeoutAdvice up to date, and logs when a problem begins.
func (s *Server) watchDistances(ctx context.Context) {
	for pause := time.Second; sleepAbout(ctx, pause); pause = distanceInterval {
		farthest := s.farthestVoter(ctx)
		if s.tooFar.Swap(farthest) == nil && farthest != nil {
			problem, heartbeat, election := s.TimeoutAdvice()
			s.log.Warn(problem+"; elections and reads on followers can fail until all nodes have longer timeouts",
				"heartbeat-interval", heartbeat.String(), "election-timeout", election.String())
		}
		s.pingLearners(ctx)
	}
}

// pingLearners pings a few learners, so that [rpc.Transport.RoundTrip] allows for distant ones.
func (s *Server) pingLearners(ctx context.Context) {
	configuration, _ := s.configuration()
	alive := s.aliveInGossip()
	learners := slices.DeleteFunc(configuration.Learners(), func(id raft.NodeID) bool { return id == s.cfg.ID || !alive[id] })
	for _, id := range pickRandom(learners, pingedLearners) {
		_, _ = s.Transport.Ping(ctx, id) // the transport records the result
	}
}

// farthestVoter returns the most distant voter if it is too far away, or else nil.
func (s *Server) farthestVoter(ctx context.Context) (farthest *distance) {
	configuration, _ := s.configuration()
	distances := make([]distance, len(configuration.Members))
	alive := s.aliveInGossip()
	var all sync.WaitGroup
	for i, m := range configuration.Members {
		if m.ID != s.cfg.ID && configuration.IsVoter(m.ID) {
			all.Go(func() { distances[i] = s.measure(ctx, m.ID, alive[m.ID]) })
		}
	}
	all.Wait()
	for _, d := range distances {
		if d.roundTrip > 0 && (farthest == nil || d.roundTrip > farthest.roundTrip) {
			farthest = &d
		}
	}
	return farthest
}

// measure returns the distance of a voter, with a zero roundTrip unless it is too far away. If that is unclear,
// the last finding stands, so that the warning does not come and go.
func (s *Server) measure(ctx context.Context, id raft.NodeID, alive bool) distance {
	if alive {
		ping := func() (time.Duration, error) { return s.Transport.Ping(ctx, id) }
		if roundTrip, certain := roundTripAbove(max(s.cfg.Node.Election/5, nearby), ping); certain {
			return distance{id, roundTrip}
		}
	}
	if last := s.tooFar.Load(); last != nil && last.to == id {
		return *last
	}
	return distance{}
}

// roundTripAbove returns the round-trip time if the network makes it exceed the limit, or else zero. A busy
// machine delays answers, too, but only some of them, and by varying amounts. Distance delays all alike.
func roundTripAbove(limit time.Duration, ping func() (time.Duration, error)) (roundTrip time.Duration, certain bool) {
	var samples []time.Duration
	for range pings {
		sample, err := ping()
		if err != nil || sample <= limit {
			return 0, err == nil
		}
		samples = append(samples, sample)
	}
	slices.Sort(samples)
	shortest, median := samples[0], samples[pings/2]
	if median > shortest+shortest/2 {
		return 0, false
	}
	return median, true
}
