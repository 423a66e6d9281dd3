package raft

import "testing"

// readFromLeader reads on a follower of server 2, and asks again after each failure, as a host does. The leader's
// heartbeats arrive in every tick, and its replies after the given delay. The result is the number of requests
// until one has succeeded, or zero if none has.
func readFromLeader(s *server, firstID uint64, delay int) (requests int) {
	replies := map[int]uint64{} // the IDs, by the tick of their arrival
	ask := func(now int) {
		id := firstID + uint64(requests)
		s.ReadIndex(id)
		replies[now+delay] = id
		requests++
	}
	ask(0)
	for now := 1; now < 10*delay; now++ {
		s.Tick()
		s.Step(Message{From: 2, To: 1, Term: 3, Body: &AppendEntries{}})
		if id, due := replies[now]; due {
			s.Step(Message{From: 2, To: 1, Term: 3, Body: &ReadIndexReply{ID: id, Index: 1}})
		}
		for _, result := range s.TakeOutput().Reads {
			if !result.Failed {
				return requests
			}
			ask(now)
		}
	}
	return 0
}

// followerOfSlowLeader returns a follower whose leader takes five election timeouts for a read.
func followerOfSlowLeader(t *testing.T) (s *server, delay int) {
	s = newServer(t, 1, 3, 3, 1, 2, 3)
	s.receive(2, 3, &AppendEntries{})
	delay = 5 * s.cfg.ElectionTicks
	if readFromLeader(s, 100, delay) == 0 {
		t.Fatal("no read succeeds, although the leader answers every request")
	}
	return s, delay
}

func TestFollowerLearnsToWaitForSlowLeader(t *testing.T) {
	s, delay := followerOfSlowLeader(t)
	if requests := readFromLeader(s, 200, delay); requests != 1 {
		t.Errorf("the next read needs %d requests, want 1", requests)
	}
}

func TestLostReadFailsAfterLeaderWasSlow(t *testing.T) {
	for name, c := range map[string]struct {
		then     func(s *server)
		timeouts int
	}{
		"it is quick again": {func(s *server) { readFromLeader(s, 200, 1) }, 1},
		"it begins a new term": {func(s *server) {
			s.receive(3, 4, &AppendEntries{})
			s.receive(2, 5, &AppendEntries{})
		}, 1},
		"many replies are late": {func(s *server) {
			for range 100 {
				s.receive(2, 3, &ReadIndexReply{ID: 1, Index: 1})
			}
		}, 32},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := followerOfSlowLeader(t)
			c.then(s)
			s.ReadIndex(300)
			var results []ReadResult
			for range c.timeouts * s.cfg.ElectionTicks {
				s.Tick()
				s.Step(Message{From: 2, To: 1, Term: s.Term(), Body: &AppendEntries{}})
				results = append(results, s.TakeOutput().Reads...)
			}
			if len(results) != 1 || !results[0].Failed {
				t.Errorf("%v after %d election timeouts, want a failure", results, c.timeouts)
			}
		})
	}
}
