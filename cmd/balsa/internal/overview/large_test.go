package overview

import (
	"strings"
	"testing"

	"balsa/api/wire"
)

// large returns a cluster of five voters and 195 learners.
func large() *fakeCluster {
	f := voters(5)
	for len(f.nodes) < 200 {
		f.learner()
	}
	return f
}

// askFifty returns the overview of node 1, which asks only nodes 2 to 51.
func askFifty(f *fakeCluster) wire.Overview {
	in := f.input(1)
	in.Others = in.Others[:50]
	return Build(in)
}

func TestSkippedLearnerIsNotDown(t *testing.T) {
	busyLeader, upgrading := large(), large()
	busyLeader.node(5).failure, busyLeader.node(5).unknown = Silent, true
	for _, n := range upgrading.nodes {
		n.change = func(r *Report) { r.StateVersion = 1 }
	}
	for name, tt := range map[string]struct {
		cluster             *fakeCluster
		severity, condition string
	}{
		"healthy":                   {large(), wire.SeverityOK, wire.ConditionUpToDate},
		"an upgrade":                {upgrading, wire.SeverityOK, wire.ConditionUpToDate},
		"an election":               {leaderless(large(), second), wire.SeverityAttention, "cannot vote"},
		"a new leader":              {large().reporting(5, func(r *Report) { r.Members[199].MatchIndex = new(uint64(0)) }), wire.SeverityOK, wire.StatusAlive},
		"no report from the leader": {busyLeader, wire.SeverityOK, wire.StatusAlive},
	} {
		o := askFifty(tt.cluster)
		if got := o.Members[199].Condition; got != tt.condition || o.Severity != tt.severity || strings.Contains(o.Text, "200") {
			t.Errorf("%s: node 200 is %q; %s: %s", name, got, o.Severity, o.Text)
		}
	}
}

func TestFailureOfSkippedLearnerIsReported(t *testing.T) {
	o := askFifty(large().fail(200, 2*second, Refused)) // only the leader has noticed
	if !strings.Contains(o.Text, "Node 200 has been unreachable") || o.FailuresTolerated != 2 || o.Facts[1].Text != "working on all nodes except node 200" {
		t.Errorf("%s %+v", o.Text, o.Facts)
	}
	o = askFifty(leaderless(large(), second).fail(200, minute, Refused)) // only gossip has
	if got := o.Members[199].Condition; !strings.HasPrefix(got, "unreachable") {
		t.Errorf("without a leader, node 200 is %q", got)
	}
}

func TestRecoveryStopsSkippedLearners(t *testing.T) {
	o := askFifty(large().fail(2, minute, Refused).fail(3, minute, Refused).fail(4, minute, Refused))
	if last := o.Advice[len(o.Advice)-1]; !strings.Contains(last.Text, "node 200") {
		t.Errorf("%+v", last)
	}
}
