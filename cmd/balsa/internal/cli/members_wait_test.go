package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"balsa/api/wire"
)

func TestWaitOutlastsTheStartOfANode(t *testing.T) {
	t.Parallel()
	for _, problem := range []*wire.Problem{
		wire.NewProblem(wire.MemberNotFound, "node 4 is not a member of this cluster"),
		wire.NewProblem(wire.InvalidChange, "node 4 cannot join: the leader gets no answer from db4:1"),
		wire.NewProblem(wire.ConfigurationChanged, "the autopilot was quicker"),
		nil, // the leader that has accepted the change is replaced
	} {
		n := &fakeNode{status: learner(""), problem: problem, result: wire.MemberResult{ID: 4, Message: "begun"}}
		n.polled = func(_ int, s *wire.ClusterStatus) {
			if n.problem = nil; len(n.asked) > 1 {
				s.Voters, s.Learners, s.Members[2].Role = []uint64{1, 4}, nil, wire.RoleFollower
			}
		}
		if out, errs, code := startFake(t, n).run("promote", "4", "--wait", testTimeout.String()); code != exitOK || out != "node 4 is a voter now\n" {
			t.Errorf("after %v: exit code %d, %q, %q", problem, code, out, errs)
		}
	}
}

func TestWaitEndsIfWaitingCannotHelp(t *testing.T) {
	t.Parallel()
	status := learner("")
	status.Voters = []uint64{1}
	n := startFake(t, &fakeNode{status: status, problem: wire.NewProblem(wire.InvalidChange, "nothing would change")})
	if _, errs, code := n.run("add", "4", "--voter", "--wait", "1h"); code == exitOK || !strings.Contains(errs, "nothing would change") {
		t.Errorf("a learner: exit code %d, %q", code, errs)
	}
	if out, errs, code := n.run("promote", "1", "--wait", "1h"); code != exitOK {
		t.Errorf("a voter: exit code %d, %q, %q", code, out, errs)
	}
	n = startFake(t, &fakeNode{status: status, problem: wire.NewProblem(wire.MemberNotFound, "node 6 is not a member")})
	if _, errs, code := n.run("promote", "6", "--wait", "10ms"); code != exitNotFound || !strings.Contains(errs, "not a voter after 10ms") {
		t.Errorf("an unknown node: exit code %d, %q", code, errs)
	}
}

func TestInterruptedWaitDoesNotClaimThatItsTimeIsOver(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	n := startFake(t, &fakeNode{
		status: learner(""), result: wire.MemberResult{ID: 4, Message: "begun"},
		polled: func(int, *wire.ClusterStatus) { interrupt() },
	})
	root := newRoot()
	root.SetArgs([]string{"promote", "4", "--wait", "1h", "--endpoints", n.URL})
	root.SetErr(io.Discard)
	if err := root.ExecuteContext(ctx); err == nil || !strings.Contains(err.Error(), "not a voter") || strings.Contains(err.Error(), "1h") {
		t.Errorf("the error is %v, want one with the time that has passed", err)
	}
}

// A node caches the other nodes' reports for a second, so it may still list a voter that was just removed.
func TestWaitIgnoresOldReports(t *testing.T) {
	t.Parallel()
	status, removed := learner(""), time.Now()
	status.Voters, status.Learners, status.Members[2].Role = []uint64{1, 4}, nil, wire.RoleFollower
	n := startFake(t, &fakeNode{
		status: status, problem: wire.NewProblem(wire.MemberNotFound, "node 4 is not a member"),
		polled: func(_ int, s *wire.ClusterStatus) {
			if time.Since(removed) > time.Second {
				s.Voters, s.Members = s.Voters[:1], s.Members[:1]
			}
		},
	})
	if out, errs, code := n.run("promote", "4", "--wait", "10ms"); code != exitNotFound {
		t.Errorf("just after the node was removed: exit code %d, %q, %q", code, out, errs)
	}
}
