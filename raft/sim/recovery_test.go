package sim

import "testing"

func TestQuietClusterMayFinishItsTransfer(t *testing.T) {
	s := newFixture(t)
	s.leader.receive(func() { s.leader.transferLeadership(s.follower.id) })
	s.checkQuiet(s.nodes)
	if s.failure != nil {
		t.Fatal(s.failure)
	}
	if agreedLeader(s.nodes) != s.follower {
		t.Errorf("%s has not taken over", s.follower.id)
	}
}

func TestTransferExcusesNoLaterElection(t *testing.T) {
	s := newFixture(t)
	s.leader.receive(func() { s.leader.transferLeadership(s.follower.id) })
	s.at(s.now+2*s.timeout(), func() { s.follower.crash("permanently") })
	s.checkQuiet(s.nodes)
	if s.failure == nil || s.failure.Rule != liveness {
		t.Errorf("got %v, want a violation of %s", s.failure, liveness)
	}
}
