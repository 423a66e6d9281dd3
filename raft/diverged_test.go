package raft

import (
	"errors"
	"testing"
)

// oldLeader returns server 1 of three, restarted in term 3. Its log has these terms, and it has
// applied all but the last entry:
//
//	index  1 2 3 4 5 6
//	term   1 1 2 3 3 3
func oldLeader(t *testing.T) (*server, *Guard) {
	t.Helper()
	s := newServer(t, 1, 3, 3, 1, 1, 2, 3, 3, 3)
	s.commitIndex, s.applying, s.lastApplied = 5, 5, 5
	return s, NewGuard(s.Core)
}

func entriesAfter(prev EntryID, terms ...Term) *AppendEntries {
	request := &AppendEntries{Prev: prev}
	for i, term := range terms {
		request.Entries = append(request.Entries, testEntry(term, prev.Index+1+Index(i), "x"))
	}
	return request
}

func isDiverged(err error) bool {
	_, diverged := errors.AsType[*DivergedError](err)
	return diverged
}

// Rules: diverge.detect.
func TestConflictWithCommittedEntryIsDetected(t *testing.T) {
	for _, test := range []struct {
		name    string
		compact Index
		request *AppendEntries
	}{
		{"another entry", 0, entriesAfter(EntryID{2, 3}, 4)},
		{"another entry at commitIndex", 0, entriesAfter(EntryID{3, 4}, 4)},
		{"another Prev", 0, entriesAfter(EntryID{4, 5})},
		{"Prev of an earlier term", 0, entriesAfter(EntryID{2, 4})},
		{"an earlier term after the end of the log", 0, entriesAfter(EntryID{2, 90})},
		{"another entry at the start of the log", 5, entriesAfter(EntryID{2, 3}, 2, 4)},
		{"a later term in the compacted part", 5, entriesAfter(EntryID{1, 2}, 4)},
		{"Prev of a later term in the compacted part", 5, entriesAfter(EntryID{4, 3})},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, g := oldLeader(t)
			s.Compact(test.compact)
			m := s.message(2, 4, test.request)
			if err := g.Check(m); !isDiverged(err) {
				t.Errorf("the conflict is not detected: error %v", err)
			}
			otherDisk, nonMember := m, m
			otherDisk.Instance, nonMember.From = InstanceID{7}, unknown
			for _, m := range []Message{otherDisk, nonMember} {
				if err := g.Check(m); isDiverged(err) || !errors.Is(err, ErrImpossibleMessage) {
					t.Errorf("from %s, which is not a member: error %v", m.From, err)
				}
				m.Body = entriesAfter(EntryID{1, 2})
				if err := g.Check(m); !errors.Is(err, ErrImpossibleMessage) {
					t.Errorf("the next heartbeat of %s: error %v", m.From, err)
				}
			}
		})
	}
}

func TestOtherConflictsDoNotStopServer(t *testing.T) {
	for _, test := range []struct {
		name    string
		follows bool // server 3 leads term 4, and has the same log
		m       Message
	}{
		{"an entry that is not committed", false, Message{From: 2, Term: 4, Body: entriesAfter(EntryID{3, 5}, 4)}},
		{"a deposed leader", false, Message{From: 2, Term: 2, Body: entriesAfter(EntryID{2, 3}, 2)}},
		{"Prev without a term", false, Message{From: 2, Term: 4, Body: entriesAfter(EntryID{0, 3})}},
		{"Prev of a future term", false, Message{From: 2, Term: 4, Body: entriesAfter(EntryID{9, 3})}},
		{"another first entry", false, Message{From: 2, Term: 4, Body: entriesAfter(EntryID{}, 4)}},
		{"a second leader", true, Message{From: 2, Term: 4, Body: entriesAfter(EntryID{2, 3}, 4)}},
		{"a leader that contradicts itself", true, Message{From: 3, Term: 4, Body: entriesAfter(EntryID{2, 3}, 4)}},
	} {
		s, g := oldLeader(t)
		if test.follows {
			s.receive(3, 4, entriesAfter(EntryID{3, 6}))
		}
		if err := g.Check(s.message(test.m.From, test.m.Term, test.m.Body)); isDiverged(err) {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestConflictWithEntryAppliedBeforeCrash(t *testing.T) {
	for applied, want := range map[EntryID]bool{{3, 6}: true, {3, 5}: false, {2, 6}: false, {3, 7}: false} {
		s, g := oldLeader(t)
		g.WasApplied(applied)
		if err := g.Check(s.message(2, 4, entriesAfter(EntryID{3, 5}, 4))); isDiverged(err) != want {
			t.Errorf("entry 6/t3 is replaced after %s was applied: error %v", applied, err)
		}
	}
}

func TestReadIndexBelowCommitIndexIsDetected(t *testing.T) {
	for index, want := range map[Index]bool{4: true, 5: false} {
		s, g := oldLeader(t)
		s.receive(2, 3, entriesAfter(EntryID{2, 3}))
		s.ReadIndex(7)
		if err := g.Check(s.message(2, 3, &ReadIndexReply{ID: 7, Index: index})); isDiverged(err) != want {
			t.Errorf("read index %d at commitIndex 5: error %v", index, err)
		}
	}
}

// Rules: read.verified.
func TestFollowerReadWaitsUntilLogIsVerified(t *testing.T) {
	s, _ := oldLeader(t)
	read := func(id uint64) ReadResult {
		s.ReadIndex(id)
		s.Step(s.message(2, 3, &ReadIndexReply{ID: id, Index: 5}))
		return s.TakeOutput().Reads[0]
	}
	s.receive(2, 3, entriesAfter(EntryID{2, 3}))
	if r := read(1); !r.Failed {
		t.Errorf("the read is served at %d, but the log is verified only up to 3", r.Index)
	}
	s.receive(2, 3, entriesAfter(EntryID{3, 5}))
	if r := read(2); r.Failed || r.Index != 5 {
		t.Errorf("after the verification: %+v", r)
	}
}

// After a crash in the earlier term, the server would take a deposed leader's entries for a
// conflict with committed ones.
func TestEntriesAreAppliedOnlyInDurableTerm(t *testing.T) {
	s, _ := oldLeader(t)
	s.Step(s.message(2, 5, &AppendEntries{Prev: EntryID{3, 6}, LeaderCommit: 7}))
	out := s.TakeOutput()
	if out.Apply.First != 0 {
		t.Fatal("entry 6 is applied before the term is durable")
	}
	s.Written(out.Write.ID)
	if apply := s.TakeOutput().Apply; apply.Last != 6 {
		t.Errorf("applies %+v, want entry 6", apply)
	}
}
