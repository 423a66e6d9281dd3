package raft

import (
	"reflect"
	"testing"
)

// acknowledge makes a server lead a cluster of three with ten entries, of which the other
// two have acknowledged some.
func acknowledge(t *testing.T, second, third Index) *server {
	t.Helper()
	s := newServer(t, 1, 3, 1)
	s.becomeLeaderOf(3)
	for range 8 {
		if _, err := s.Propose([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	s.do()
	s.receive(2, 2, &AppendEntriesReply{Success: true, MatchIndex: second, Round: 1})
	s.receive(3, 2, &AppendEntriesReply{Success: true, MatchIndex: third, Round: 1})
	return s
}

// Rules: snap.stored.
func TestFollowersLearnWhatAllHaveStored(t *testing.T) {
	leader := acknowledge(t, 10, 6)
	if got := leader.StoredByAll(); got != 6 {
		t.Fatalf("StoredByAll = %d, want 6", got)
	}
	leader.AnnounceStored()
	for _, m := range leader.do() {
		follower := newServer(t, m.To, 3, 2, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2)
		encoded, err := DecodeMessage(m.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		replies := follower.receive(1, 2, encoded.Body)
		if got := follower.StoredByAll(); got != 5 {
			t.Errorf("%s: the follower's StoredByAll = %d, want 5", m, got)
		}
		// A reply like that to a heartbeat: it changes nothing.
		if reply := replies[0].Body.(*AppendEntriesReply); !reply.Success || reply.MatchIndex != 5 || reply.MatchLost {
			t.Errorf("%s: answered with %s", m, reply)
		}
		leader.receive(m.To, 2, replies[0].Body)
	}
	if leader.peers[2].match != 10 || leader.peers[3].match != 6 {
		t.Errorf("after the replies, matchIndex is %d and %d, want 10 and 6", leader.peers[2].match, leader.peers[3].match)
	}
}

// Followers of the last release read these fields, so the test spells them out.
func TestStoredByAllTravelsInPrevBeforeMatch(t *testing.T) {
	leader := acknowledge(t, 10, 6)
	leader.AnnounceStored()
	want := &AppendEntries{Prev: EntryID{2, 5}, Match: EntryID{2, 6}, LeaderCommit: 10, Round: 1}
	if got := leader.do()[1].Body; !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

// Other messages do not make a follower believe that all members have an entry, however late
// they arrive.
func TestHeartbeatsAnnounceNothing(t *testing.T) {
	leader := acknowledge(t, 10, 0)
	leader.AnnounceStored()
	if sent := leader.do(); len(sent) > 0 {
		t.Errorf("sends %v, but one member may have nothing", sent)
	}
	follower := newServer(t, 2, 3, 2, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2)
	for range 2 * leader.cfg.HeartbeatTicks {
		leader.Tick()
		for _, m := range leader.do() {
			if m.To == 2 {
				follower.receive(1, 2, m.Body)
			}
		}
	}
	if follower.leaderRound < 2 || follower.StoredByAll() != 0 {
		t.Errorf("after %d rounds, StoredByAll = %d, want 0", follower.leaderRound, follower.StoredByAll())
	}
}

// The leader keeps the entries that a follower has lost from now on, and those that a new
// member lacks.
func TestLossEndsStorageByAll(t *testing.T) {
	s := acknowledge(t, 10, 10)
	if got := s.StoredByAll(); got != 10 {
		t.Fatalf("StoredByAll = %d, want 10", got)
	}
	s.receive(2, 2, &AppendEntriesReply{MatchLost: true, RejectedPrev: 10, Hint: EntryID{2, 4}, Round: 1})
	if got := s.StoredByAll(); got != 0 {
		t.Errorf("StoredByAll = %d after a member has lost entries, want 0", got)
	}
}
