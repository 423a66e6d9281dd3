package raft

import (
	"errors"
	"testing"
)

// unknown is a server that no configuration of these tests lists.
const unknown NodeID = 9

func (s *server) message(from NodeID, term Term, body Body) Message {
	return Message{From: from, To: s.id, Term: term, Body: body}
}

// guarded passes a message to the core unless the guard refuses it.
func (s *server) guarded(g *Guard, m Message) error {
	s.t.Helper()
	err := g.Check(m)
	if err == nil {
		s.Core.Step(m)
		s.do()
	}
	return err
}

func TestTermFarAheadIsRefused(t *testing.T) {
	s := newServer(t, 1, 3, 5)
	for _, body := range []Body{&AppendEntriesReply{}, &RequestVote{}, &AppendEntries{}, &ReadIndex{}} {
		for _, term := range []Term{5 + maxTermStep + 1, 1 << 63, ^Term(0)} {
			if err := s.guarded(NewGuard(s.Core), s.message(2, term, body)); !errors.Is(err, ErrImpossibleMessage) {
				t.Errorf("%s of term %d in term 5: error %v", body, term, err)
			}
		}
	}
	if err := s.guarded(NewGuard(s.Core), s.message(2, 5+maxTermStep, &AppendEntriesReply{})); err != nil || s.currentTerm != 5+maxTermStep {
		t.Errorf("the highest possible term: error %v, now in term %d", err, s.currentTerm)
	}
}

// A new server has no term yet, and its cluster may be old.
func TestNewServerAcceptsAnyTerm(t *testing.T) {
	core, err := New(Config{ID: 1, Random: func(int) int { return 0 }}, InitialState{})
	if err != nil {
		t.Fatal(err)
	}
	s := &server{Core: core, t: t}
	if err := s.guarded(NewGuard(core), s.message(2, 1<<40, &AppendEntries{})); err != nil || s.leader != 2 {
		t.Errorf("error %v, follows %s", err, s.leader)
	}
}

// Each of these messages would make the core panic, or leave it in a state from which it
// cannot recover.
func TestImpossibleMessagesAreRefused(t *testing.T) {
	for _, test := range []struct {
		name string
		m    Message
	}{
		{"a second leader", Message{From: 3, Term: 2, Body: &AppendEntries{}}},
		{"a request for an election by another server than the leader", Message{From: 3, Term: 2, Body: &TimeoutNow{}}},
		{"a conflict with a committed entry", Message{From: 2, Term: 2, Body: &AppendEntries{
			Prev: EntryID{1, 1}, Entries: []Entry{testEntry(1, 2, "y")}}}},
		{"a conflict with a committed entry, in a later term", Message{From: 3, Term: 3, Body: &AppendEntries{
			Prev: EntryID{1, 1}, Entries: []Entry{testEntry(3, 2, "y")}}}},
		{"a leader that changes its own log", Message{From: 2, Term: 2, Body: &AppendEntries{
			Prev: EntryID{2, 2}, Entries: []Entry{testEntry(1, 3, "y")}}}},
		{"an entry of a later term", Message{From: 2, Term: 2, Body: &AppendEntries{
			Prev: EntryID{2, 3}, Entries: []Entry{testEntry(3, 4, "y")}}}},
		{"a lost entry of a later term", Message{From: 2, Term: 2, Body: &AppendEntries{Match: EntryID{3, 3}}}},
		{"a snapshot of a later term", Message{From: 2, Term: 2, Body: &InstallSnapshot{Snapshot{Last: EntryID{3, 9}}}}},
		{"a snapshot that conflicts with the leader's log", Message{From: 2, Term: 2, Body: &InstallSnapshot{Snapshot{Last: EntryID{1, 3}}}}},
		{"a snapshot with the last possible index", Message{From: 2, Term: 2, Body: &InstallSnapshot{Snapshot{Last: EntryID{1, ^Index(0)}}}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newServer(t, 1, 3, 1)
			g := NewGuard(s.Core)
			entries := []Entry{testEntry(2, 2, "x"), testEntry(2, 3, "x")}
			if err := s.guarded(g, s.message(2, 2, &AppendEntries{Prev: EntryID{1, 1}, Entries: entries, LeaderCommit: 2})); err != nil {
				t.Fatal(err)
			}
			s.ConnectionLost(2) // the core forgets its leader, the guard does not
			if err := g.Check(s.message(test.m.From, test.m.Term, test.m.Body)); !errors.Is(err, ErrImpossibleMessage) {
				t.Errorf("error %v", err)
			}
		})
	}
}

// A server that is not in the configuration may be the leader of a newer one (§6), so the
// others must listen to it. But while they hear from their own leader, there is no hurry.
func TestUnknownServerCannotDeposeLiveLeader(t *testing.T) {
	follower, leader := newServer(t, 1, 3, 1), newServer(t, 1, 3, 1)
	follower.receive(2, 2, &AppendEntries{})
	leader.becomeLeaderOf(3)
	for name, s := range map[string]*server{"follower": follower, "leader": leader} {
		g := NewGuard(s.Core)
		for _, body := range []Body{&AppendEntries{}, &AppendEntriesReply{}, &RequestVote{Transfer: true}} {
			if err := s.guarded(g, s.message(unknown, 3, body)); !errors.Is(err, ErrUnknownSender) {
				t.Errorf("%s: %s: error %v", name, body, err)
			}
		}
		reused := s.message(3, 3, &AppendEntriesReply{})
		reused.Instance = InstanceID{7}
		if err := s.guarded(g, reused); !errors.Is(err, ErrUnknownSender) {
			t.Errorf("%s: a server with the ID of a member and another data directory: error %v", name, err)
		}
		if s.currentTerm != 2 {
			t.Errorf("the %s is in term %d", name, s.currentTerm)
		}
	}
	for range follower.cfg.ElectionTicks {
		follower.Tick()
	}
	if err := follower.guarded(NewGuard(follower.Core), follower.message(unknown, 3, &AppendEntries{})); err != nil || follower.leader != unknown {
		t.Errorf("without a leader: error %v, follows %s", err, follower.leader)
	}
	if err := leader.guarded(NewGuard(leader.Core), leader.message(3, 3, &AppendEntriesReply{})); err != nil || leader.role != Follower {
		t.Errorf("a member reports a later term: error %v, is %s", err, leader.role)
	}
}

// A server that believes that it has lost entries starts no election until it has them again.
// If a mistake could convince two of three servers, there would be no leader any more.
func TestUnknownServerMustRepeatReportOfLoss(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	g := NewGuard(s.Core)
	report := s.message(unknown, 2, &AppendEntries{Prev: EntryID{2, 7}, Match: EntryID{2, 7}})
	other := s.message(unknown, 2, &AppendEntries{Prev: EntryID{2, 8}, Match: EntryID{2, 8}})
	for _, m := range []Message{report, other, report} {
		if err := s.guarded(g, m); !errors.Is(err, ErrUnknownSender) || s.recovering() {
			t.Fatalf("%s: error %v, recovering: %v", m, err, s.recovering())
		}
	}
	if err := s.guarded(g, report); err != nil || !s.recovering() {
		t.Errorf("the same report again: error %v, recovering: %v", err, s.recovering())
	}
	s = newServer(t, 1, 3, 1)
	report.From = 2
	if err := s.guarded(NewGuard(s.Core), report); err != nil || !s.recovering() {
		t.Errorf("a report of a member: error %v, recovering: %v", err, s.recovering())
	}
}
