package overview

import (
	"slices"
	"testing"

	"balsa/api/wire"
	"balsa/raft/view"
)

func unconnected(ids ...uint64) func(*Report) {
	return func(r *Report) { r.Unreachable, r.UnconnectedVoters = ids, ids }
}

func refusedBy(id uint64, refusal Refusal) func(*Report) {
	return func(r *Report) {
		unconnected(id)(r)
		r.Refusals = map[uint64]Refusal{id: refusal}
	}
}

var otherCA = Refusal{Message: "the certificate of node 2 comes from another CA", Certificate: true}

func TestLinksBetweenVoters(t *testing.T) {
	restarted := func(r *Report) { r.Past[0].Since = now - second }
	promoted := func(r *Report) {
		r.Past = append(r.Past, r.Past[0])
		r.Past[0].Member, r.Past[1].Since = view.Learner, now-second
	}
	oneWay := func(n int) *fakeCluster { return voters(n).reporting(1, unconnected(2)) }
	noAnswer := func(failure Failure) *fakeCluster {
		f := threeVoters()
		f.node(2).failure, f.node(2).unknown = failure, true
		return f
	}
	for _, tt := range []struct {
		name      string
		cluster   *fakeCluster
		tolerated int
		warns     bool
		awaited   []uint64 // the nodes whose condition makes balsa status --wait wait
	}{
		{"one direction", oneWay(3), 0, true, []uint64{1, 2}},
		{"to the leader", threeVoters().reporting(2, unconnected(3)), 0, true, []uint64{2}},
		{"gossip is blocked, too", threeVoters().reporting(1, func(r *Report) {
			unconnected(2)(r)
			r.Members[1].Status = wire.StatusDead
		}), 0, true, []uint64{1, 2}},
		{"two of five", oneWay(5), 1, true, []uint64{1, 2}},
		{"two of five, and a third is dead", oneWay(5).fail(4, minute, Refused), 0, true, []uint64{1, 2, 4}},
		{"one of five reaches only the leader", voters(5).reporting(2, unconnected(1, 3, 4)), 1, true, []uint64{1, 2, 3, 4}},
		{"only the leader joins two pairs", voters(5).reporting(1, unconnected(3, 4)).reporting(2, unconnected(3, 4)), 0, true, []uint64{1, 2, 3, 4}},
		{"a dead voter counts once", oneWay(5).fail(2, minute, Refused), 1, true, []uint64{2}},

		{"a voter has stopped since its report", threeVoters().reporting(3, unconnected(2)), 1, false, []uint64{2}},
		{"to a restarted voter", oneWay(3).reporting(2, restarted), 1, false, []uint64{1, 2}},
		{"from a restarted voter", threeVoters().reporting(1, func(r *Report) { unconnected(2)(r); restarted(r) }), 1, false, []uint64{1, 2}},
		{"to a promoted voter", oneWay(3).reporting(2, promoted), 1, false, []uint64{1, 2}},
		{"a restarted voter knows no leader", threeVoters().reporting(2, func(r *Report) { r.LeaderID = 0 }), 1, false, []uint64{2}},

		{"a restarted voter has connected", threeVoters().reporting(2, restarted), 1, false, nil},
		{"a busy voter answers late", noAnswer(Silent), 1, false, nil},
		{"an attempt to connect failed long ago", threeVoters().reporting(2, func(r *Report) { r.Unreachable = []uint64{1} }), 1, false, nil},
		{"the leader's heartbeats arrive, and only its request for a report has failed", noAnswer(Unreachable), 1, false, nil},
	} {
		o := Build(tt.cluster.input(3))
		var awaited []uint64
		for _, m := range o.Members {
			if m.Condition != wire.ConditionLeader && m.Condition != wire.ConditionUpToDate {
				awaited = append(awaited, m.ID)
			}
		}
		severity := wire.SeverityOK
		if tt.warns {
			severity = wire.SeverityAttention
		}
		if o.FailuresTolerated != tt.tolerated || o.Severity != severity || !slices.Equal(awaited, tt.awaited) {
			t.Errorf("%s: tolerates %d and waits for %v, want %d, %v and %s:\n%s",
				tt.name, o.FailuresTolerated, awaited, tt.tolerated, tt.awaited, severity, format(o))
		}
	}
	if o := Build(noAnswer(Unreachable).input(1)); o.FailuresTolerated != 0 {
		t.Errorf("a follower cannot ask the other one for its report:\n%s", format(o))
	}
}
