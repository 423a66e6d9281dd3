package sim

import (
	"slices"
	"testing"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// configuration returns a configuration of the fixture's servers.
func (s fixture) configuration(voters []*node, learners ...*node) raft.Configuration {
	var c raft.Configuration
	for _, n := range s.nodes {
		for _, v := range voters {
			if v == n {
				c.Members = append(c.Members, n.member(true))
			}
		}
		for _, l := range learners {
			if l == n {
				c.Members = append(c.Members, n.member(false))
			}
		}
	}
	return c
}

// appendsConfiguration makes the oracle believe that the leader has appended a
// configuration.
func (s fixture) appendsConfiguration(c raft.Configuration) {
	v := &s.leader.view
	e := raft.NewEntry(raft.EntryID{Term: s.term(), Index: v.log.Last() + 1}, raft.EntryConfiguration, c.Encode())
	s.oracle.checkSubmitted(s.leader, &raft.Write{ID: v.lastWrite + 1, HardState: v.hardState, Entries: []raft.Entry{e}})
	s.oracle.checkInForce(s.leader)
}

func TestOracleDetectsMembershipViolations(t *testing.T) {
	expectViolations(t, []falseStep{
		{"the voters change in one step", "Configuration", func(s fixture) {
			s.appendsConfiguration(s.configuration([]*node{s.leader, s.follower}, s.third))
		}},
		{"a member vanishes", "Configuration", func(s fixture) {
			c := s.configuration(s.nodes)
			c.Members[s.third.id-1].OldVoter = true
			c.Members[s.leader.id-1].OldVoter = true
			c.Members[s.follower.id-1].OldVoter = true
			s.appendsConfiguration(c)
			c = s.configuration([]*node{s.leader, s.follower})
			s.appendsConfiguration(c)
		}},
		{"a member's disk changes in one step", "Configuration", func(s fixture) {
			c := s.configuration(s.nodes)
			c.Members[0].Instance[5]++
			s.appendsConfiguration(c)
		}},
		{"a removed server is a member again", "Configuration", func(s fixture) {
			c := s.configuration(s.nodes)
			c.Removed = []raft.RemovedMember{{ID: s.third.id, Instance: s.third.instance}}
			s.appendsConfiguration(c)
		}},
		{"two changes are in progress", "One Change", func(s fixture) {
			c := s.configuration(s.nodes)
			s.appendsConfiguration(c)
			c.Members[0].Address = "elsewhere"
			s.appendsConfiguration(c)
		}},
		{"two disjoint groups may decide", "Disjoint Quorums", func(s fixture) {
			s.oracle.checkOverlap(s.leader,
				committedConfiguration{Configuration: s.configuration([]*node{s.leader}), chain: 1},
				committedConfiguration{Configuration: s.configuration([]*node{s.follower, s.third}), chain: 2})
		}},
		{"a configuration does not overlap with a sibling", "Disjoint Quorums", func(s fixture) {
			s.oracle.successors[s.oracle.newestConfiguration().chain] = []raft.Configuration{s.configuration([]*node{s.third})}
			s.appendsConfiguration(s.configuration(s.nodes))
		}},
		{"a leader that has committed nothing in its term accepts a change", "Configuration", func(s fixture) {
			s.leader.view.commit = 1
			s.oracle.checkAcceptedChange(s.leader)
		}},
		{"a change is accepted while another one is in progress", "Configuration", func(s fixture) {
			s.appendsConfiguration(s.configuration(s.nodes))
			s.oracle.checkAcceptedChange(s.leader)
		}},
		{"a leader is elected without a quorum", "Election Quorum", func(s fixture) {
			clear(s.oracle.votes)
			s.oracle.checkElectionQuorum(s.leader, s.term())
		}},
		{"a leader is elected with the vote of a lost disk", "Election Quorum", func(s fixture) {
			for vote := range s.oracle.votes {
				if vote.voter != s.leader.instance {
					s.oracle.votes[voteOf(raft.InstanceID{99}, vote.term)] = s.oracle.votes[vote]
					delete(s.oracle.votes, vote)
				}
			}
			s.oracle.checkElectionQuorum(s.leader, s.term())
		}},
		{"a server whose disk is not a member starts an election", "Campaign", func(s fixture) {
			s.follower.instance[5]++
			s.oracle.checkCampaign(s.follower)
		}},
		{"a learner's acknowledgement is counted", "Durability", func(s fixture) {
			c := s.configuration([]*node{s.leader, s.follower}, s.third)
			s.leader.view.log.Configurations = []raft.IndexedConfiguration{{Index: 1, Configuration: c}}
			s.leader.view.began.configurations = s.leader.view.log.Configurations
			i := s.appends(s.leader, "new")
			s.leader.disk.log.Records = s.leader.view.log.Records
			s.third.disk.log.Records = s.leader.view.log.Records
			s.oracle.checkCommit(s.leader, raft.Event{Role: raft.Leader, Term: s.term(), Last: i})
		}},
		{"only the old voters have an entry committed in a joint configuration", "Durability", func(s fixture) {
			c := s.configuration([]*node{s.third}, s.leader, s.follower)
			for i := range c.Members {
				c.Members[i].OldVoter = true
			}
			s.leader.view.log.Configurations = []raft.IndexedConfiguration{{Index: 1, Configuration: c}}
			s.leader.view.began.configurations = s.leader.view.log.Configurations
			i := s.appends(s.leader, "new")
			s.leader.disk.log.Records = s.leader.view.log.Records
			s.follower.disk.log.Records = s.leader.view.log.Records
			s.oracle.checkCommit(s.leader, raft.Event{Role: raft.Leader, Term: s.term(), Last: i})
		}},
		{"a follower sends TimeoutNow", "Transfer", func(s fixture) {
			s.oracle.checkRequested(s.follower, s.message(s.follower, s.third, s.term(), &raft.TimeoutNow{}))
		}},
		{"a transfer to a server that lacks a part of the log", "Transfer", func(s fixture) {
			s.appends(s.leader, "new")
			s.leader.view.turn(s.leader)
			s.leader.view.successors = []raft.NodeID{s.third.id}
			s.oracle.checkRequested(s.leader, s.message(s.leader, s.third, s.term(), &raft.TimeoutNow{}))
		}},
		{"a leader that is a voter sends TimeoutNow without a transfer", "Transfer", func(s fixture) {
			s.oracle.checkRequested(s.leader, s.message(s.leader, s.third, s.term(), &raft.TimeoutNow{}))
		}},
		{"a leader does not step down after committing a configuration without itself", "Retirement", func(s fixture) {
			s.leader.view.log.Configurations = []raft.IndexedConfiguration{{Index: 1, Configuration: s.configuration([]*node{s.follower, s.third})}}
			s.oracle.checkStepDown(s.leader)
		}},
		{"an election because of a TimeoutNow that was not sent", "Transfer", func(s fixture) {
			s.follower.disk.hardState.VotedFor = s.follower.id
			s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term(), &raft.RequestVote{Transfer: true}))
		}},
		{"a joint configuration that never ends", "Liveness", func(s fixture) {
			c := s.configuration(s.nodes)
			for i := range c.Members {
				c.Members[i].OldVoter = true
			}
			for _, n := range s.nodes {
				n.view.log.Configurations = []raft.IndexedConfiguration{{Index: 1, Configuration: c}}
			}
			s.checkProgress(s.noRemainingFaults())
		}},
	})
}

// A leader that was paused commits a joint configuration, commits the next entry with the
// new voters alone, and is deposed, all in one turn.
func TestNewVotersCommitAfterJointConfiguration(t *testing.T) {
	for _, committed := range []bool{false, true} {
		s := newFixture(t)
		c := s.configuration([]*node{s.leader}, s.follower, s.third)
		for i := range c.Members {
			c.Members[i].OldVoter = true
		}
		v := &s.leader.view
		v.log.Configurations = []raft.IndexedConfiguration{{Index: 1, Configuration: c}}
		v.began.configurations = v.log.Configurations
		i := s.appends(s.leader, "new")
		s.leader.disk.log.Records = v.log.Records
		if committed {
			v.newCommits = append(v.newCommits, raft.Event{Last: i - 1})
		}
		s.oracle.checkCommit(s.leader, raft.Event{Role: raft.Leader, Term: s.term(), Last: i})
		if (s.failure == nil) != committed {
			t.Errorf("the joint configuration was committed before: %v; the oracle reports: %v", committed, s.failure)
		}
	}
}

// A server that was paused is elected and deposed in one turn, in which the next leader
// also sends it a new configuration. Its votes came from the old one.
func TestLeaderDeposedInSameTurnNeedsOldQuorum(t *testing.T) {
	for _, deposed := range []bool{false, true} {
		s := newFixture(t)
		term, v := s.term(), &s.leader.view
		delete(s.oracle.votes, voteOf(s.third.instance, term))
		v.began.configurations = v.log.Configurations
		v.log.Configurations = []raft.IndexedConfiguration{{Index: 1, Configuration: s.configuration([]*node{s.third})}}
		if deposed {
			v.leads = 0
		}
		s.oracle.checkElectionQuorum(s.leader, term)
		if (s.failure == nil) != deposed {
			t.Errorf("deposed: %v; the oracle reports: %v", deposed, s.failure)
		}
	}
}

func voteOf(voter raft.InstanceID, term raft.Term) vote { return vote{voter, term} }

func TestQuorums(t *testing.T) {
	member := func(id raft.NodeID, votes, before bool) raft.Member {
		return raft.Member{ID: id, Voter: votes, OldVoter: before}
	}
	var (
		three  = raft.Configuration{Members: []raft.Member{member(1, true, false), member(2, true, false), member(3, true, false), member(4, false, false)}}
		others = raft.Configuration{Members: []raft.Member{member(3, true, false), member(4, true, false), member(5, true, false)}}
		joint  = raft.Configuration{Members: []raft.Member{
			member(1, false, true), member(2, false, true), member(3, true, true), member(4, true, false), member(5, true, false),
		}}
	)
	for _, test := range []struct {
		c    raft.Configuration
		yes  []raft.NodeID
		want bool
	}{
		{three, nil, false},
		{three, []raft.NodeID{1, 4}, false}, // a learner does not count
		{three, []raft.NodeID{1, 2}, true},
		{joint, []raft.NodeID{1, 2, 3}, false}, // only a majority of the old voters
		{joint, []raft.NodeID{3, 4, 5}, false}, // only a majority of the new voters
		{joint, []raft.NodeID{1, 3, 4}, true},
	} {
		yes := func(m raft.Member) bool {
			return slices.Contains(test.yes, m.ID)
		}
		if got := check.Quorum(test.c, yes); got != test.want {
			t.Errorf("%s, %v agree: %v, want %v", test.c, test.yes, got, test.want)
		}
	}
	for _, test := range []struct {
		a, b raft.Configuration
		want bool
	}{
		{three, three, true},
		{three, others, false},
		{three, joint, true},
		{joint, others, true},
		{joint, joint, true},
	} {
		if got := check.Overlap(test.a, test.b); got != test.want || check.Overlap(test.b, test.a) != test.want {
			t.Errorf("%s and %s overlap: %v, want %v", test.a, test.b, got, test.want)
		}
	}
}

// canRecover must require neither too much nor too little.
func TestClusterWithQuorumsMustRecover(t *testing.T) {
	s := newFixture(t)
	all, two := s.nodes, []*node{s.leader, s.follower}
	if !s.oracle.canRecover(all) || !s.oracle.canRecover(two) || s.oracle.canRecover([]*node{s.leader}) {
		t.Error("three voters: want all and any two to be enough, and one not")
	}
	// The leader has appended another configuration, in which it is not a voter.
	newest := s.oracle.newestConfiguration().chain
	s.oracle.successors[newest] = []raft.Configuration{s.configuration([]*node{s.follower, s.third})}
	if s.oracle.canRecover(two) {
		t.Error("both of the others may be needed")
	}
	if !s.oracle.canRecover([]*node{s.follower, s.third}) {
		t.Error("both of the others are enough in either")
	}
	delete(s.oracle.successors, newest)
	// The vote of a lost disk is gone.
	s.follower.newDisk()
	if s.oracle.canRecover(two) {
		t.Error("one of two voters has lost its disk")
	}
}
