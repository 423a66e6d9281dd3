package raft

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Every message of a later term ends this server's current term, even a reply. A leader
// learns about the later term from a follower that only replies (§5.1).
//
// Rules: term.adopt.
func TestNewerTermIsAdopted(t *testing.T) {
	snapshot := Snapshot{Last: EntryID{1, 1}, Configuration: IndexedConfiguration{1, testConfiguration(3)}}
	for _, body := range []Body{
		&RequestVote{Transfer: true}, &RequestVoteReply{}, &RequestVoteReply{PreVote: true}, &RequestVoteReply{Granted: true},
		&AppendEntries{Prev: EntryID{1, 1}}, &AppendEntriesReply{}, &AppendEntriesReply{Success: true, MatchIndex: 1},
		&ReadIndex{}, &ReadIndexReply{}, &InstallSnapshot{snapshot},
	} {
		s := newServer(t, 1, 3, 1)
		s.becomeLeaderOf(3)
		s.receive(2, 7, body)
		if s.currentTerm != 7 || s.Role() != Follower || s.votedFor != None && s.votedFor != 2 {
			t.Errorf("after %s of term 7 it is %s in term %d", body, s.Role(), s.currentTerm)
		}
	}
}

// A leader can learn only from the rejection that one of its followers is in a later
// term (§5.1).
//
// Rules: term.reject, vote.reject.
func TestOldRequestIsAnsweredWithCurrentTerm(t *testing.T) {
	for name, body := range map[string]Body{
		"AppendEntries": &AppendEntries{Prev: EntryID{1, 1}}, "RequestVote": &RequestVote{}, "PreVote": &RequestVote{PreVote: true},
	} {
		s := newServer(t, 1, 3, 9)
		sent := s.receive(2, 2, body)
		if len(sent) != 1 || sent[0].Term != 9 || s.Leader() != None {
			t.Errorf("%s of term 2 is not answered with term 9: %v", name, sent)
		}
	}
}

// lockstep returns servers whose clocks tick at the same moment and whose messages take
// no time. They differ only in their random timeouts.
func lockstep(t *testing.T, n int) []*server {
	t.Helper()
	var servers []*server
	for id := NodeID(1); id <= NodeID(n); id++ {
		s := newServer(t, id, n, 1)
		s.cfg.Random = rand.New(rand.NewPCG(uint64(id), 0)).IntN
		s.resetElectionTimer()
		servers = append(servers, s)
	}
	return servers
}

// tickAll advances time by one tick on all servers. It then delivers messages in steps,
// all pending ones at once, until there are none.
func tickAll(servers []*server) {
	var network []Message
	for _, s := range servers {
		s.Tick()
		network = append(network, s.do()...)
	}
	for len(network) > 0 {
		delivered := network
		network = nil
		for _, m := range delivered {
			servers[m.To-1].Core.Step(m)
		}
		for _, s := range servers {
			network = append(network, s.do()...)
		}
	}
}

func leaderOf(servers []*server) *server {
	for _, s := range servers {
		if s.Role() == Leader {
			return s
		}
	}
	return nil
}

// Without random timeouts, all servers would start an election at the same moment and
// vote for themselves, again and again (§5.2).
//
// Rules: timer.random.
func TestServersInLockstepElectLeader(t *testing.T) {
	for _, n := range []int{2, 3, 5} {
		servers := lockstep(t, n)
		const elections = 20
		for range 2 * elections * servers[0].cfg.ElectionTicks {
			tickAll(servers)
		}
		if leaderOf(servers) == nil {
			t.Errorf("no leader of %d servers after %d election timeouts", n, 2*elections)
		}
	}
}

// All followers notice at the same moment that the leader's process is gone. If they
// started elections together, they would split the vote.
func TestFollowersCampaignInTurnsAfterLeaderCrash(t *testing.T) {
	for _, n := range []int{3, 5, 7} {
		servers := lockstep(t, n)
		for leaderOf(servers) == nil {
			tickAll(servers)
		}
		dead := leaderOf(servers)
		for _, s := range servers {
			s.ConnectionLost(dead.id)
		}
		term := dead.Term()
		dead.becomeFollower(term, None)
		for range 2 {
			tickAll(servers)
		}
		if leader := leaderOf(servers); leader == nil || leader.Term() != term+1 {
			t.Errorf("%d servers have not elected a leader in one election: %v", n, leader)
		}
	}
}

// Messages from a server that cannot win, or from a deposed leader, do not delay a
// follower's election (§5.2). The cluster may depend on that follower.
//
// Rules: timer.reset, term.reject, term.monotonic.
func TestOnlyLeaderAndGrantedVoteResetElectionTimer(t *testing.T) {
	for name, message := range map[string]Message{
		"the RequestVote of an older term":               {Term: 2, Body: &RequestVote{LastLog: EntryID{1, 1}}},
		"the RequestVote of a server that is behind":     {Term: 3, Body: &RequestVote{Transfer: true, LastLog: EntryID{1, 1}}},
		"the PreVote of a server that is behind":         {Term: 4, Body: &RequestVote{PreVote: true, LastLog: EntryID{1, 1}}},
		"the AppendEntries of a leader that was deposed": {Term: 2, Body: &AppendEntries{Prev: EntryID{1, 1}}},
		"a vote that was refused":                        {Term: 3, Body: &RequestVoteReply{}},
	} {
		s := newServer(t, 1, 3, 3, 1, 2, 3)
		waited := 0
		for s.Role() == Follower && waited < 10*s.cfg.ElectionTicks {
			if s.Tick(); waited%3 == 0 && s.Role() == Follower {
				s.receive(2, message.Term, message.Body)
			}
			waited++
		}
		if waited >= 2*s.cfg.ElectionTicks {
			t.Errorf("%s: no election within %d ticks", name, waited)
		}
	}
}

// A large AppendEntries on a slow link can take longer than an election timeout. The
// leader is alive as long as parts of it arrive. Parts of another server's message prove
// nothing.
//
// Rules: timer.reset.
func TestPartsOfLeadersMessageDelayElection(t *testing.T) {
	for sender, want := range map[NodeID]Role{2: Follower, 3: PreCandidate} {
		s := newServer(t, 1, 3, 3, 1, 2, 3)
		s.receive(2, 3, &AppendEntries{})
		for range 3 * s.cfg.ElectionTicks {
			s.Receiving(sender)
			s.Tick()
		}
		if s.Role() != want {
			t.Errorf("while parts of a message of %s arrive, n1 becomes %s, want %s", sender, s.Role(), want)
		}
	}
}

// The leader's reply to a forwarded read waits behind a large AppendEntries on a slow link. The
// read must not fail meanwhile, and must fail afterwards if no reply arrives.
func TestPartsOfLeadersMessageDelayTimeoutOfForwardedRead(t *testing.T) {
	s := newServer(t, 1, 3, 3, 1, 2, 3)
	s.receive(2, 3, &AppendEntries{})
	s.ReadIndex(7)
	var results []ReadResult
	tick := func() {
		s.Tick()
		results = append(results, s.TakeOutput().Reads...)
	}
	for range 3 * s.cfg.ElectionTicks {
		s.Receiving(2)
		tick()
	}
	if len(results) > 0 {
		t.Errorf("%v while parts of a message of the leader arrive, want no result", results)
	}
	for range s.cfg.ElectionTicks {
		tick()
	}
	if want := []ReadResult{{ID: 7, Failed: true}}; !slices.Equal(results, want) {
		t.Errorf("%v an election timeout later, want %v", results, want)
	}
}

// Without a message from the new leader, the other servers would start elections of
// their own (§5.2).
//
// Rules: elect.announce.
func TestNewLeaderSendsAppendEntriesAtOnce(t *testing.T) {
	servers := lockstep(t, 5)
	for leaderOf(servers) == nil {
		tickAll(servers)
	}
	leader := leaderOf(servers)
	for _, s := range servers {
		if s.Leader() != leader.id {
			t.Errorf("%s follows %s when %s has been elected and all messages have arrived", s.id, s.Leader(), leader.id)
		}
	}
}

// A late message can contain entries that have been compacted since, together with new
// ones. The compacted entries were committed, so they need no check.
func TestEntriesBeforeLogStartAreIgnored(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	late := &AppendEntries{Prev: EntryID{1, 1}, LeaderCommit: 3, Entries: []Entry{
		testEntry(2, 2, "a"), testEntry(2, 3, "b"), testEntry(2, 4, "c"), testEntry(2, 5, "d"),
	}}
	s.receive(2, 2, &AppendEntries{Prev: late.Prev, LeaderCommit: 4, Entries: late.Entries[:3]})
	s.Compact(3)
	s.receive(2, 2, late)
	if st := s.Status(); st.FirstIndex != 4 || st.LastIndex != 5 || st.CommitIndex != 4 {
		t.Errorf("the log is %d to %d, committed up to %d; want 4 to 5, and 4", st.FirstIndex, st.LastIndex, st.CommitIndex)
	}
}
