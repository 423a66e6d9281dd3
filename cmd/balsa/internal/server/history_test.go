package server

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/gossip"
	"balsa/raft"
	"balsa/rpc"
)

// texts returns the events of a history, without the start of the node.
func texts(h *history) []string {
	var all []string
	for _, e := range h.events[1:] {
		all = append(all, e.Text)
	}
	return all
}

// The first period is the one that lasted when the visible past began, unless that leaves too few for the events.
func TestHistoryKeepsVisiblePast(t *testing.T) {
	for interval, want := range map[time.Duration]int{time.Hour: minPast, 2 * time.Second: 452} {
		start := time.Now()
		h := newHistory(1, start)
		status := raft.Status{ID: 1, Leader: 2, Configuration: threeVoters()}
		for i := range 2000 {
			status.CurrentTerm++
			h.observe(start.Add(time.Duration(i)*interval), status)
		}
		if len(h.past) != want || h.past[want-1].Term != 2000 {
			t.Errorf("with an election every %v: %d periods, want the last %d", interval, len(h.past), want)
		}
	}
}

func TestHistoryRecordsAbsences(t *testing.T) {
	// step is what node 1 knows of node 2 in one second. Only a leader has a silence and a match index.
	type step struct {
		leader  raft.NodeID
		link    rpc.PeerStats
		silence int
		match   raft.Index
	}
	first, second := rpc.PeerStats{Connections: 1, Connected: true}, rpc.PeerStats{Connections: 2, Connected: true}
	closed, down := rpc.PeerStats{Connections: 1}, rpc.PeerStats{Connections: 1, Unreachable: true}
	for name, tt := range map[string]struct {
		steps []step
		want  []overview.Absence
	}{
		"it starts later": {steps: []step{{link: rpc.PeerStats{Unreachable: true}}, {link: first}, {link: first}}},
		"it replies to the leader, although a new connection fails": {
			steps: []step{{1, first, 0, 5}, {1, down, 0, 5}, {1, first, 0, 5}},
		},
		"a crash during an outage": {
			[]step{{link: first}, {link: down}, {link: down}, {link: second}, {link: second}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 3000, Ended: true}},
		},
		"a quick restart": {
			[]step{{leader: 3, link: first}, {leader: 3, link: second}, {leader: 3, link: second}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 1000, Ended: true}},
		},
		"a restart, and a pause before the next attempt to connect": {
			[]step{{link: first}, {link: closed}, {link: closed}, {link: second}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 3000, Ended: true}},
		},
		"a restart, after which Raft's connection is not the first one": {
			[]step{{link: first}, {link: down}, {link: closed}, {link: second}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 3000, Ended: true}},
		},
		"the leader crashes, and this node takes over": {
			[]step{{leader: 2, link: first}, {1, down, 0, 0}, {1, down, 1, 0}, {1, second, 0, 5}},
			[]overview.Absence{{ID: 2, Since: 1000, Until: 3000, Ended: true}},
		},
		"it freezes, and this node stops leading": {
			[]step{{1, first, 0, 5}, {1, first, 1, 5}, {1, first, 2, 5}, {link: first}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 2000}},
		},
		"it freezes, and then becomes the leader": {
			[]step{{1, first, 0, 5}, {1, first, 1, 5}, {link: first}, {leader: 2, link: first}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 3000, Ended: true}},
		},
		"it freezes, returns under another leader, and crashes later": {
			[]step{{1, first, 0, 5}, {1, first, 1, 5}, {3, first, 0, 0}, {3, first, 0, 0}, {3, down, 0, 0}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 1000}, {ID: 2, Since: 3000, Until: 4000}},
		},
		"a learner returns under another leader, and this node leads again later": {
			[]step{{leader: 1, match: 5}, {leader: 1, silence: 1, match: 5}, {leader: 3}, {leader: 1, match: 5}},
			[]overview.Absence{{ID: 2, Since: 0, Until: 1000}},
		},
	} {
		h := newHistory(1, time.UnixMilli(0))
		for i, s := range tt.steps {
			now := time.Unix(int64(i), 0)
			status := raft.Status{ID: 1, Leader: s.leader, Configuration: threeVoters()}
			if s.leader == 1 {
				status.Peers = []raft.PeerStatus{{ID: 2, TicksSinceReply: s.silence, MatchIndex: s.match}}
			}
			h.observe(now, status)
			h.observeContacts(now, status, map[raft.NodeID]rpc.PeerStats{2: s.link}, time.Second, time.Second)
		}
		var r overview.Report
		if h.addTo(&r); !slices.Equal(r.Absences, tt.want) {
			t.Errorf("%s: %+v, want %+v", name, r.Absences, tt.want)
		}
	}
}

// A node that was behind receives old entries, which are not the writes of that time.
func TestWritesAreUnknownWhileBehind(t *testing.T) {
	now := time.Now()
	h := newHistory(1, now)
	for _, commit := range []struct{ own, leader raft.Index }{{0, 100_000}, {60_000, 100_000}, {100_000, 100_000}, {100_500, 100_500}, {100_500, 100_500}} {
		h.measureWrites(now, raft.Status{ID: 1, Leader: 2, CommitIndex: commit.own, LeaderCommit: commit.leader}, uint64(commit.own))
		now = now.Add(overview.WriteInterval)
	}
	if want := []float64{-1, -1, 100, 0}; !slices.Equal(h.writes, want) {
		t.Errorf("%v, want %v", h.writes, want)
	}
}

// The node replays its log, applies only clock entries, is cut off, and catches up. None of that counts
// as client writes; only the last interval has any.
func TestOldAndInternalEntriesAreNoWrites(t *testing.T) {
	now := time.Now()
	h := newHistory(1, now)
	for _, step := range []struct {
		leader raft.NodeID
		commit raft.Index
		writes uint64
	}{{2, 0, 0}, {2, 500, 500}, {2, 505, 500}, {raft.None, 505, 500}, {2, 905, 900}, {2, 960, 950}} {
		h.measureWrites(now, raft.Status{ID: 1, Leader: step.leader, CommitIndex: step.commit, LeaderCommit: step.commit}, step.writes)
		now = now.Add(overview.WriteInterval)
	}
	if want := []float64{-1, 0, -1, -1, 10}; !slices.Equal(h.writes, want) {
		t.Errorf("%v, want %v", h.writes, want)
	}
}

func TestHistoryRecordsCommittedChanges(t *testing.T) {
	now := time.Now()
	h := newHistory(1, now)
	status := raft.Status{ID: 1, Configuration: threeVoters(), ConfigurationIndex: 1, CommitIndex: 1}
	change := func(members ...raft.Member) {
		status.Configuration.Members = members
		status.ConfigurationIndex++
		h.observe(now, status) // not committed yet
		status.CommitIndex++
		h.observe(now, status)
	}
	h.observe(now, status)
	members := threeVoters().Members
	learner := raft.Member{ID: 4, Instance: instance(4)}
	change(members[0], members[1], members[2], learner)
	change(members[0], members[1], learner)
	learner.Voter = true
	change(members[0], members[1], learner)
	want := []string{"Node 4 joined as a learner.", "Node 3 was removed.", "Node 4 became a voter."}
	if got := texts(h); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestDashboardsShareReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{background: newBackground(t.Context())}
		defer s.background.end()
		r := &reports{server: s}
		get := func() *round {
			got, err := r.get(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return got
		}
		first := get()
		if get() != first {
			t.Error("the members were asked twice within a second")
		}
		<-time.After(reportInterval)
		second := get()
		if second == first {
			t.Error("the reports are too old")
		}
		s.lastStatus.Store(&raft.Status{Configuration: raft.Configuration{Members: []raft.Member{{ID: s.cfg.ID}}}})
		if get() == second {
			t.Error("the reports are from before a change of the members")
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		r.latest = &round{done: make(chan struct{})}
		if _, err := r.get(ctx); err == nil {
			t.Error("a client waited in vain, without an error")
		}
	})
}

func TestSilentMemberKeepsOnlyItsOwnReport(t *testing.T) {
	report := func(n byte) *overview.Report { return &overview.Report{InstanceID: gossip.UUID(instance(n)).String()} }
	own, predecessor := report(2), report(93)
	next := &round{configuration: threeVoters(), answers: []overview.Answer{{ID: 2}, {ID: 3}}}
	next.keepReports(&round{answers: []overview.Answer{{ID: 2, Report: own}, {ID: 3, Report: predecessor}}})
	if next.answers[0].Report != own || next.answers[1].Report != nil {
		t.Errorf("got %+v, want a report of node 2 and none of node 3", next.answers)
	}
}
