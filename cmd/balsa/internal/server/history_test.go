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
)

// texts returns the events of a history, without the start of the node.
func texts(h *history) []string {
	var all []string
	for _, e := range h.events[1:] {
		all = append(all, e.Text)
	}
	return all
}

// The first period is the one that lasted when the visible past began.
func TestHistoryKeepsVisiblePast(t *testing.T) {
	start := time.Now()
	h := newHistory(1, start)
	status := raft.Status{ID: 1, Leader: 2, Configuration: threeVoters()}
	for minute := range 60 {
		status.CurrentTerm = raft.Term(minute/2 + 1)
		h.observe(start.Add(time.Duration(minute)*time.Minute), status)
	}
	if len(h.past) != 9 || h.past[0].Term != 22 || h.past[8].Term != 30 {
		t.Errorf("%d periods: %+v", len(h.past), h.past)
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
