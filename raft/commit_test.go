package raft

import (
	"math/rand/v2"
	"testing"
)

// A new leader commits the entries of earlier terms without a new proposal, because its
// no-op is an entry of its own term.
//
// Pitfall 22.
// Rules: commit.noop, commit.ownterm, append.only.
func TestNewLeaderCommitsInheritedEntries(t *testing.T) {
	s := newServer(t, 1, 3, 2, 1, 2, 2)
	s.becomeLeaderOf(3)
	s.receive(2, 3, &AppendEntriesReply{Success: true, MatchIndex: 3, Round: 1})
	if s.commitIndex != 0 {
		t.Fatalf("commitIndex = %d: entries of an earlier term were counted", s.commitIndex)
	}
	s.receive(2, 3, &AppendEntriesReply{Success: true, MatchIndex: 4, Round: 1})
	if s.commitIndex != 4 {
		t.Errorf("commitIndex = %d, want 4: two of three have the no-op", s.commitIndex)
	}
}

// The leader has committed three entries. This follower still has others at the end of its log
// when it learns that from the reply to a read.
//
// Rules: append.commit.
func TestReadReplyCommitsOnlyVerifiedEntries(t *testing.T) {
	s := newServer(t, 1, 3, 2, 1, 2, 2)
	s.receive(2, 3, &AppendEntries{Prev: EntryID{1, 1}})
	s.ReadIndex(7)
	s.receive(2, 3, &ReadIndexReply{ID: 7, Index: 3})
	if s.commitIndex != 1 {
		t.Errorf("commitIndex = %d, want 1: the leader has verified no more", s.commitIndex)
	}
}

// Pitfall 34.
// Rules: commit.monotonic, match.monotonic.
func TestCommitAndMatchIndexNeverDecrease(t *testing.T) {
	follower := newServer(t, 1, 3, 1)
	entries := []Entry{testEntry(2, 2, "a"), testEntry(2, 3, "b")}
	follower.receive(2, 2, &AppendEntries{Prev: EntryID{1, 1}, Entries: entries, LeaderCommit: 3})
	follower.receive(2, 2, &AppendEntries{Prev: EntryID{1, 1}, Entries: entries[:1], LeaderCommit: 1}) // late
	if follower.commitIndex != 3 {
		t.Errorf("the follower's commitIndex = %d after a late message, want 3", follower.commitIndex)
	}

	leader := newServer(t, 1, 3, 1)
	leader.becomeLeaderOf(3)
	if _, err := leader.Propose([]byte("x")); err != nil {
		t.Fatal(err)
	}
	leader.do()
	for _, match := range []Index{3, 2, 1} {
		leader.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: match, Round: 1})
		if got := leader.peers[2].match; got != 3 || leader.commitIndex != 3 {
			t.Errorf("matchIndex = %d, commitIndex = %d after an acknowledgement of %d, want 3", got, leader.commitIndex, match)
		}
	}
}

// A server that was down for a while lacks the entries that a heartbeat refers to, but
// it still reports the leader's commitIndex.
func TestStatusReportsLeaderCommit(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	expect := func(want Index, when string) {
		t.Helper()
		if st := s.Status(); st.LeaderCommit != want || st.CommitIndex != 0 {
			t.Errorf("%s: LeaderCommit = %d, want %d; CommitIndex = %d, want 0", when, st.LeaderCommit, want, st.CommitIndex)
		}
	}
	s.receive(2, 2, &AppendEntries{Prev: EntryID{2, 500}, LeaderCommit: 490})
	expect(490, "after a heartbeat")
	s.receive(2, 2, &AppendEntries{Prev: EntryID{2, 400}, LeaderCommit: 390})
	expect(490, "after an older heartbeat that arrives late")
	s.ConnectionLost(2)
	expect(0, "while no leader is known")
	s.receive(3, 3, &AppendEntries{Prev: EntryID{2, 450}, LeaderCommit: 440})
	expect(440, "after a heartbeat of the next leader")
	s.becomeLeaderOf(3)
	expect(0, "on the leader")
}

func TestStatusReportsTimeSinceLeader(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	s.receive(2, 2, &AppendEntries{})
	for range 3 {
		s.Tick()
	}
	if got := s.Status().TicksSinceLeader; got != 3 {
		t.Errorf("3 ticks after a heartbeat: %d", got)
	}
	s.ConnectionLost(2)
	if got := s.Status().TicksSinceLeader; got != 0 {
		t.Errorf("without a leader: %d", got)
	}
}

func TestStatusReportsLatestTerms(t *testing.T) {
	var terms []Term
	for term := Term(1); term <= 2*MaxStatusTerms; term++ {
		terms = append(terms, term, term)
	}
	got := newServer(t, 1, 3, 2*MaxStatusTerms, terms...).Status().Terms
	if len(got) != MaxStatusTerms || got[0] != (TermSpan{MaxStatusTerms + 1, 2*MaxStatusTerms + 1}) {
		t.Errorf("%v", got)
	}
}

// Committed entries are applied in order and exactly once, however small the batches
// are and whenever the server restarts. The commitIndex is not stored: the leader sends
// it again (see pitfall 43).
//
// Pitfall 37.
// Rules: apply.order.
func TestEntriesAreAppliedOnceAcrossRestarts(t *testing.T) {
	bootstrap, err := BootstrapEntry(testConfiguration(3))
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(5, 6))
	disk, applied, runs := []Entry{bootstrap}, Index(0), 0
	for restart := range 200 {
		c := restarted(t, disk, applied)
		prev := disk[len(disk)-1].ID()
		c.Step(Message{From: 2, To: 1, Term: 2, Body: &AppendEntries{
			Prev:         prev,
			Entries:      []Entry{testEntry(2, prev.Index+1, "a"), testEntry(2, prev.Index+2, "b"), testEntry(2, prev.Index+3, "c")},
			LeaderCommit: prev.Index + 3,
		}})
		steps := rng.IntN(8)
		if restart == 199 {
			steps = 2000
		}
		for range steps {
			out := c.TakeOutput()
			if out.Write != nil {
				disk = append(disk, out.Write.Entries...)
				c.Written(out.Write.ID)
			}
			a := out.Apply
			if a.First == 0 {
				continue
			}
			if a.First != applied+1 || a.Last < a.First || a.Last > Index(len(disk)) {
				t.Fatalf("applies %d to %d after %d, the disk holds %d", a.First, a.Last, applied, len(disk))
			}
			if a.Entries != nil && (len(a.Entries) != 1 || a.Entries[0].Index != a.First || a.Last != a.First) {
				t.Fatalf("a run of %d entries from %s on, want the entry %d alone", len(a.Entries), a.Entries[0].ID(), a.First)
			}
			applied = a.Last
			runs++
			c.Applied(applied)
		}
	}
	if applied != Index(len(disk)) || runs < 200 {
		t.Errorf("applied %d of %d entries in %d runs", applied, len(disk), runs)
	}
}

// restarted returns server 1 of three with the given log and the given number of
// applied entries.
func restarted(t *testing.T, disk []Entry, applied Index) *Core {
	t.Helper()
	log := LogState{Last: Index(len(disk)), Spans: []TermSpan{{1, 1}}, Configurations: []IndexedConfiguration{{1, testConfiguration(3)}}}
	if len(disk) > 1 {
		log.Spans = append(log.Spans, TermSpan{2, 2})
	}
	state := InitialState{HardState: HardState{CurrentTerm: 2}, Log: log}
	if applied > 0 {
		state.State = Snapshot{Last: disk[applied-1].ID(), Configuration: log.Configurations[0]}
	}
	c, err := New(Config{ID: 1, MaxApplyBytes: 1, Random: func(int) int { return 0 }}, state)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A leader that has reached its limit is deposed and elected again. Its no-op is never
// rejected: without it, the entries that fill the log could not be committed.
//
// Pitfall 40.
func TestLimitDoesNotApplyToNoop(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	s.cfg.MaxUnappliedBytes, s.cfg.CacheBytes = 1000, 100
	s.becomeLeaderOf(3)
	var err error
	for err == nil {
		_, err = s.Propose(make([]byte, 100))
	}
	if err != ErrBusy {
		t.Fatal(err)
	}
	s.do()
	s.receive(3, 5, &AppendEntriesReply{}) // there is a later term
	s.becomeLeaderOf(3)
	if last := s.log.lastID(); last.Term != s.currentTerm {
		t.Errorf("the log ends with %s, without a no-op of term %d", last, s.currentTerm)
	}
}

// All messages of a full window arrive, but every reply is lost. The reply to the next
// heartbeat acknowledges all of them, and the leader can send again.
//
// Pitfall 39.
// Rules: append.heartbeat.
func TestHeartbeatReplyOpensFullWindow(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	s.cfg.MaxWindowMessages, s.cfg.SendAtOnce = 2, true
	s.becomeLeaderOf(3)
	s.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: 2, Round: 1})
	entries := 0
	for range 4 {
		if _, err := s.Propose([]byte("x")); err != nil {
			t.Fatal(err)
		}
		entries += countEntries(s.do(), 2)
	}
	if entries != 2 {
		t.Fatalf("%d entries were sent ahead, the window holds 2 messages", entries)
	}
	var heartbeat *AppendEntries
	for range s.cfg.HeartbeatTicks {
		s.Tick()
		for _, m := range s.do() {
			if m.To == 2 {
				heartbeat = m.Body.(*AppendEntries)
			}
		}
	}
	if heartbeat == nil || heartbeat.Prev.Index != 4 || len(heartbeat.Entries) > 0 {
		t.Fatalf("sent %s; want a heartbeat that asks for what was sent last, entry 4", heartbeat)
	}
	sent := s.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: 4, Round: heartbeat.Round})
	if got := countEntries(sent, 2); got != 2 {
		t.Errorf("%d entries were sent after the answer, want the other two", got)
	}
}

func countEntries(messages []Message, to NodeID) int {
	n := 0
	for _, m := range messages {
		if ae, ok := m.Body.(*AppendEntries); ok && m.To == to {
			n += len(ae.Entries)
		}
	}
	return n
}

// Under load, a follower gets few large messages instead of many small ones.
func TestFewEntriesWaitForReply(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	s.becomeLeaderOf(3)
	s.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: s.log.last, Round: 1})
	propose := func(bytes int) (sent int) {
		t.Helper()
		if _, err := s.Propose(make([]byte, bytes)); err != nil {
			t.Fatal(err)
		}
		return countEntries(s.do(), 2)
	}
	if n := propose(10); n != 1 {
		t.Errorf("%d entries were sent to an idle follower, want 1", n)
	}
	for range 3 {
		if n := propose(10); n != 0 {
			t.Errorf("%d entries were sent while another one is on its way, want 0", n)
		}
	}
	s.Core.Step(Message{From: 2, To: 1, Term: 2, Body: &AppendEntriesReply{Success: true, MatchIndex: s.log.last - 3, Round: 1}})
	if n := countEntries(s.do(), 2); n != 3 {
		t.Errorf("%d entries were sent after the reply, want the 3 that waited", n)
	}
	propose(10)
	if quiet := s.QuietTicks(); quiet != 0 {
		t.Errorf("the leader may sleep for %d ticks while an entry waits", quiet)
	}
	s.Tick()
	if n := countEntries(s.do(), 2); n != 1 {
		t.Errorf("%d entries were sent after a tick without a reply, want the one that waited", n)
	}
	if n := propose(smallMessage); n != 1 {
		t.Errorf("%d large entries were sent while others are on their way, want 1", n)
	}
}

// A client that writes again and again does not cause an additional message for each
// write.
func TestCommitIndexAloneIsSentOncePerTick(t *testing.T) {
	s := newServer(t, 1, 3, 1)
	s.becomeLeaderOf(3)
	s.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: s.log.last, Round: 1})
	alone := 0
	const ticks, writes = 4, 10
	for range ticks {
		s.Tick()
		for range writes {
			if _, err := s.Propose([]byte("x")); err != nil {
				t.Fatal(err)
			}
			s.do()
			s.Core.Step(Message{From: 2, To: 1, Term: 2, Body: &AppendEntriesReply{Success: true, MatchIndex: s.log.last, Round: 1}})
			for _, m := range s.do() {
				if m.To == 2 {
					alone++
				}
			}
		}
	}
	if alone != ticks {
		t.Errorf("%d messages without entries in %d ticks with %d writes each, want one per tick", alone, ticks, writes)
	}
	s.Tick()
	if sent := s.do(); len(sent) == 0 {
		t.Error("the last commitIndex is not sent")
	}
}

// On a slow connection, the entries on their way must not delay heartbeats until the
// leader looks dead.
func TestWindowFitsSlowConnection(t *testing.T) {
	const size = 100 << 10
	for _, c := range []struct{ bytesPerTick, least, most int }{
		{1 << 30, 4 << 20, 4<<20 + size}, // the configured maximum
		{40_000, 300_000, 750_000},       // 32 Mbit/s
		{2_000, size, size + 1000},       // at least one message
	} {
		s := newServer(t, 1, 3, 1)
		s.cfg.MaxWindowMessages, s.cfg.MaxMessageBytes = 100, 1
		s.becomeLeaderOf(3)
		s.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: s.log.last, Round: 1})
		p, arrived := s.peers[2], 0
		fill := func() {
			for s.log.last < p.match+60 {
				if _, err := s.Propose(make([]byte, size)); err != nil {
					t.Fatal(err)
				}
			}
			s.do()
		}
		for range 200 {
			fill()
			s.Core.now++
			for arrived += c.bytesPerTick; len(p.flow.window) > 0 && arrived >= p.flow.window[0].bytes; {
				arrived -= p.flow.window[0].bytes
				s.Core.Step(Message{From: 2, To: 1, Term: 2, Body: &AppendEntriesReply{Success: true, MatchIndex: p.flow.window[0].last, Round: 1}})
			}
			if len(p.flow.window) == 0 {
				arrived = 0
			}
		}
		fill()
		if p.flow.windowBytes < c.least || p.flow.windowBytes > c.most {
			t.Errorf("%d bytes per tick: %d bytes are on their way, want %d to %d", c.bytesPerTick, p.flow.windowBytes, c.least, c.most)
		}
	}
}
