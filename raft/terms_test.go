package raft

import "testing"

// A follower accepts the leader even if it rejects its entries. As long as messages
// arrive, it does not start an election.
//
// Pitfall 14.
// Rules: timer.reset.
func TestFollowerRejectingEntriesDoesNotCampaign(t *testing.T) {
	s := newServer(t, 1, 3, 3)
	for range 3 * s.cfg.ElectionTicks {
		s.Tick()
		sent := s.receive(2, 3, &AppendEntries{Prev: EntryID{3, 9}, Entries: []Entry{testEntry(3, 10, "x")}})
		if reply, ok := sent[0].Body.(*AppendEntriesReply); !ok || reply.Success {
			t.Fatalf("answers %s", sent[0])
		}
	}
	if s.Role() != Follower || s.Leader() != 2 {
		t.Errorf("is %s, leader %s", s.Role(), s.Leader())
	}
}

// A candidate that neither wins nor loses starts another election after a new timeout,
// and not earlier, because the replies need time. In the new term it votes for itself,
// even if it voted for another server before.
//
// Pitfall 4.
// Rules: elect.retry, elect.start.
func TestLosingCandidateRetriesInLaterTerm(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	if !granted(s.receive(2, 2, &RequestVote{LastLog: EntryID{1, 1}})) {
		t.Fatal("no vote for n2 in term 2")
	}
	for s.Role() == Follower {
		s.Tick()
	}
	s.do()
	for term := Term(3); term < 6; term++ {
		s.Core.Step(Message{From: 3, To: 1, Term: term, Body: &RequestVoteReply{PreVote: true, Granted: true}})
		out := s.TakeOutput()
		if s.Role() != Candidate || out.Write == nil || out.Write.HardState != (HardState{CurrentTerm: term, VotedFor: 1}) {
			t.Fatalf("is %s and writes %s; want a candidate that has voted for itself in term %d", s.Role(), out.Write, term)
		}
		s.Written(out.Write.ID)
		ticks := 0
		for ; s.Role() == Candidate && ticks <= 2*s.cfg.ElectionTicks; ticks++ {
			s.Tick()
		}
		if ticks < s.cfg.ElectionTicks || ticks > 2*s.cfg.ElectionTicks {
			t.Errorf("after %d ticks without an answer it is %s; an election timeout is %d ticks or more, less than twice that",
				ticks, s.Role(), s.cfg.ElectionTicks)
		}
		s.do()
	}
}

// Pitfall 10.
// Rules: reply.term, prevote.term.
func TestOldVotesAndPreVotesDoNotElect(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	for s.Role() != PreCandidate {
		s.Tick()
	}
	s.do()
	s.receive(2, 2, &RequestVoteReply{PreVote: true, Granted: true}) // term 2 begins
	for s.Role() != PreCandidate {
		s.Tick()
	}
	s.do()
	s.receive(2, 3, &RequestVoteReply{PreVote: true, Granted: true}) // and term 3
	s.receive(3, 2, &RequestVoteReply{Granted: true})                // a late answer
	s.receive(3, 3, &RequestVoteReply{PreVote: true, Granted: true}) // another one
	if s.Role() != Candidate || s.currentTerm != 3 {
		t.Fatalf("is %s in term %d; want a candidate in term 3, who has one vote", s.Role(), s.currentTerm)
	}
	s.receive(3, 3, &RequestVoteReply{Granted: true})
	if s.Role() != Leader {
		t.Errorf("is %s with two votes of three", s.Role())
	}
	s.receive(2, 3, &RequestVoteReply{}) // a refusal that comes when it leads already
	if s.Role() != Leader {
		t.Errorf("a leader that is refused a vote is %s", s.Role())
	}
}

// A leader that steps down within its term keeps its vote for itself.
//
// Pitfall 3.
// Rules: elect.yield, vote.once.
func TestDeposedLeaderKeepsItsVote(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	s.becomeLeaderOf(3)
	for s.Role() == Leader { // no replies arrive
		s.Tick()
	}
	s.do()
	if granted(s.receive(3, 2, &RequestVote{LastLog: EntryID{2, 2}})) {
		t.Error("votes for n3 in the term that it has led itself")
	}
}

// Every election timeout is a new random value from the whole range [T, 2T). Otherwise,
// two servers that start an election at the same time would do so again and again.
//
// Rules: timer.random.
func TestElectionTimeoutIsRandomizedEachTime(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	drawn := 0
	s.cfg.Random = func(n int) int {
		if n != s.cfg.ElectionTicks {
			t.Errorf("drawn from [0, %d), want [0, %d)", n, s.cfg.ElectionTicks)
		}
		drawn += 7
		return drawn % n
	}
	s.receive(2, 2, &AppendEntries{Prev: EntryID{1, 1}})
	for range 5 {
		want, ticks := s.cfg.ElectionTicks+drawn%s.cfg.ElectionTicks, 0
		for before := drawn; drawn == before && ticks < 3*s.cfg.ElectionTicks; ticks++ {
			s.Tick() // its PreVotes get no replies
		}
		s.do()
		if ticks != want {
			t.Errorf("the timeout was %d ticks, want %d", ticks, want)
		}
	}
}

// Rules: member.disrupt.
func TestServerSticksToLeaderForOneTimeout(t *testing.T) {
	for name, preVote := range map[string]bool{"a PreVote": true, "a real RequestVote": false} {
		s := newServer(t, 1, 3, 1)
		s.receive(2, 2, &AppendEntries{Prev: EntryID{1, 1}})
		s.electionTimeout = 2 * s.cfg.ElectionTicks // so that it still knows its leader at the end
		request := &RequestVote{PreVote: preVote, LastLog: EntryID{1, 1}}
		for tick := range s.cfg.ElectionTicks {
			if len(s.receive(3, 3, request)) > 0 {
				t.Fatalf("%s arrives %d ticks after a heartbeat, and it is answered", name, tick)
			}
			s.Tick()
		}
		if len(s.receive(3, 3, request)) == 0 {
			t.Errorf("%s arrives ElectionTicks after the last heartbeat, and it is still ignored", name)
		}
	}
}

// The leader needs replies from a majority of the voters, itself included, whatever their number.
// Learners do not count, and a joint configuration needs both of its majorities.
//
// The thesis leaves the length of the timeout open, and so does this test, which also judges the exercise.
// The script check-quorum has the exact length.
//
// Rules: elect.check-quorum.
func TestLeaderWithoutQuorumStepsDownInItsTerm(t *testing.T) {
	type situation struct {
		voters   int
		next     Configuration // in force after the election
		replying []NodeID
		stays    bool
	}
	var tests []situation
	others := []NodeID{2, 3, 4, 5, 6, 7}
	for voters := 2; voters <= 7; voters++ {
		for n := range voters {
			tests = append(tests, situation{voters, testConfiguration(voters), others[:n], 2*(n+1) > voters})
		}
	}
	withLearner, joint := testConfiguration(4), testConfiguration(5).enterJoint(testConfiguration(3))
	withLearner.Members[3].Voter = false
	for _, test := range append(tests, []situation{
		{3, withLearner, []NodeID{4}, false},
		{3, withLearner, []NodeID{2}, true},
		{3, joint, []NodeID{4, 5}, false},
		{3, joint, []NodeID{2}, false},
		{3, joint, []NodeID{2, 4}, true},
	}...) {
		s := newServer(t, 1, test.voters, 1)
		s.becomeLeaderOf(test.voters)
		s.appendConfiguration(test.next)
		term, ticks := s.currentTerm, 0
		for ; s.role == Leader && ticks < 3*s.cfg.ElectionTicks; ticks++ {
			for _, id := range test.replying {
				s.receive(id, term, &AppendEntriesReply{Success: true, MatchIndex: 1})
			}
			s.Tick()
		}
		want := map[bool]Role{true: Leader, false: Follower}[test.stays]
		if s.role != want || s.currentTerm != term {
			t.Fatalf("n1 leads term %d with %s, and gets replies from %v. After %d ticks it is a %s in term %d; "+
				"want a %s in term %d", term, test.next, test.replying, ticks, s.role, s.currentTerm, want, term)
		}
		if ticks < s.cfg.ElectionTicks {
			t.Fatalf("n1 steps down after %d ticks; want it to wait for an election timeout, which is at least %d",
				ticks, s.cfg.ElectionTicks)
		}
	}
}
