package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"balsa/api"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
)

// fakeNode serves the real API with a fake cluster. It returns a given status, records the
// requests for changes, and responds to them with a given result.
type fakeNode struct {
	*httptest.Server

	mu     sync.Mutex
	status wire.ClusterStatus
	others []overview.Answer
	asked  []string
	// result and problem are the response to changes. polled is called before each response
	// with the status.
	result  wire.MemberResult
	problem *wire.Problem
	polled  func(n int, status *wire.ClusterStatus)
	polls   int
}

func startFake(t *testing.T, n *fakeNode) *fakeNode {
	t.Helper()
	n.Server = httptest.NewServer(api.New(api.Config{Cluster: n, NodeID: n.status.NodeID}))
	t.Cleanup(n.Close)
	return n
}

func (n *fakeNode) Ready(context.Context) error { return nil }

func (n *fakeNode) Status(context.Context) (wire.ClusterStatus, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.polls++
	if n.polled != nil {
		n.polled(n.polls, &n.status)
	}
	return n.status, nil
}

// View returns what the node concludes from its status and the answers of the others.
func (n *fakeNode) View(ctx context.Context) (wire.Overview, error) {
	status, err := n.Status(ctx)
	return overview.Build(overview.Input{Self: overview.Report{ClusterStatus: status, Version: "v1.2.0"}, Others: n.others}), err
}

func (n *fakeNode) answer(format string, args ...any) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.asked = append(n.asked, fmt.Sprintf(format, args...))
	if n.problem != nil {
		return n.problem
	}
	return nil
}

func (n *fakeNode) Init(_ context.Context, ids []uint64) (wire.InitResult, error) {
	return wire.InitResult{ClusterID: "c", Created: true, Message: "created cluster c"}, n.answer("init %v", ids)
}

func (n *fakeNode) SetMember(_ context.Context, r wire.MemberRequest) (wire.MemberResult, error) {
	voter := "unsaid"
	if r.Voter != nil {
		voter = fmt.Sprint(*r.Voter)
	}
	return n.result, n.answer("set %d voter=%s existing=%v %s %s", r.ID, voter, r.Existing, r.RPCAddr, r.InstanceID)
}

func (n *fakeNode) RemoveMember(_ context.Context, id uint64) (wire.MemberResult, error) {
	return n.result, n.answer("remove %d", id)
}

func (n *fakeNode) TransferLeadership(_ context.Context, to uint64) (uint64, error) {
	return 2, n.answer("transfer %d", to)
}

// runAt runs a command in this process, with the nodes as endpoints.
func runAt(nodes []*fakeNode, args ...string) (out, errs string, code int) {
	var stdout, stderr bytes.Buffer
	for _, n := range nodes {
		args = append(args, "--endpoints", n.URL)
	}
	code = Run(args, strings.NewReader(""), &stdout, &stderr)
	return stdout.String(), stderr.String(), code
}

func (n *fakeNode) run(args ...string) (out, errs string, code int) {
	return runAt([]*fakeNode{n}, args...)
}

func TestMemberCommandRequests(t *testing.T) {
	const uuid = "9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c04"
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"add", "4"}, "set 4 voter=unsaid existing=false  "},
		{[]string{"add", "4", "--voter"}, "set 4 voter=true existing=false  "},
		{[]string{"add", "4", "--rpc-addr", "db4:1", "--instance-id", uuid}, "set 4 voter=unsaid existing=false db4:1 " + uuid},
		{[]string{"promote", "4"}, "set 4 voter=true existing=true  "},
		{[]string{"demote", "4"}, "set 4 voter=false existing=true  "},
		{[]string{"remove", "4"}, "remove 4"},
	} {
		n := startFake(t, &fakeNode{status: wire.ClusterStatus{NodeID: 7}, result: wire.MemberResult{ID: 4, Message: "it is done"}})
		told := n.result
		if out, errs, code := n.run(test.args...); out != told.Message+"\n" || errs != "" || code != exitOK {
			t.Errorf("%v: exit code %d, %q, %q", test.args, code, out, errs)
		}
		if !slices.Equal(n.asked, []string{test.want}) {
			t.Errorf("%v asked for %q, want %q", test.args, n.asked, test.want)
		}
		out, _, code := n.run(append(test.args, "--output", "json")...)
		var result wire.MemberResult
		if err := json.Unmarshal([]byte(out), &result); err != nil || code != exitOK || result != told {
			t.Errorf("%v: exit code %d, %q, %v", test.args, code, out, err)
		}
	}
}

func TestTransferPrintsNewLeader(t *testing.T) {
	n := startFake(t, &fakeNode{status: wire.ClusterStatus{NodeID: 7}})
	if out, errs, code := n.run("transfer"); out != "node 2 is the leader now\n" || code != exitOK {
		t.Errorf("exit code %d, %q, %q", code, out, errs)
	}
	if out, errs, code := n.run("transfer", "2", "--output", "json"); !strings.Contains(out, `"leader_id": 2`) || code != exitOK {
		t.Errorf("exit code %d, %q, %q", code, out, errs)
	}
	if !slices.Equal(n.asked, []string{"transfer 0", "transfer 2"}) {
		t.Errorf("asked %q", n.asked)
	}
}

// BALSA_RPC_ADDR is the address of a node on this machine, not of the node to add.
func TestAddIgnoresLocalNodeAddress(t *testing.T) {
	t.Setenv("BALSA_RPC_ADDR", "127.0.0.1:21001")
	n := startFake(t, &fakeNode{status: wire.ClusterStatus{NodeID: 7}, result: wire.MemberResult{ID: 4}})
	if _, errs, code := n.run("add", "4"); code != exitOK {
		t.Fatalf("exit code %d, %q", code, errs)
	}
	if want := []string{"set 4 voter=unsaid existing=false  "}; !slices.Equal(n.asked, want) {
		t.Errorf("asked %q, want %q", n.asked, want)
	}
}

func TestRejectedChangePrintsAdvice(t *testing.T) {
	t.Parallel()
	for uri, want := range map[string]struct {
		code int
		line string
	}{
		wire.MemberNotFound:       {exitNotFound, "Member not found (404): because; run balsa members to list all members"},
		wire.ConfigurationChanged: {exitConflict, "Configuration changed (409): because; check balsa members, then try again"},
		wire.NotCaughtUp:          {exitConflict, "Not caught up (409): because; run balsa members to follow its progress"},
		wire.WouldLoseQuorum:      {exitConflict, "Would lose quorum (409): because; run balsa members to see which voters are unreachable; restart or remove those first"},
		wire.TransferFailed:       {exitConflict, "Leadership not transferred (409): because; run balsa members to see the current leader"},
		wire.InvalidChange:        {exitError, "Invalid change (422): because"},
		wire.ChangeInProgress:     {exitUnavailable, "Change in progress (409): because; run balsa members to see it"},
		wire.NotAMember:           {exitUnavailable, "Not a member (503): because"},
		wire.OutcomeUnknown:       {exitOutcomeUnknown, "Outcome unknown (504): because"},
	} {
		n := startFake(t, &fakeNode{status: wire.ClusterStatus{NodeID: 7}, problem: wire.NewProblem(uri, "because")})
		for _, command := range []string{"add 4", "promote 4", "demote 4", "remove 4", "transfer 4"} {
			args := strings.Fields(command)
			if want.code == exitUnavailable {
				args = append(args, "--timeout", "100ms") // the client retries for this long
			}
			out, errs, code := n.run(args...)
			for strings.Contains(errs, context.DeadlineExceeded.Error()) { // the last attempt got no response in time
				out, errs, code = n.run(args...)
			}
			if code != want.code || out != "" || errs != fmt.Sprintf("balsa: %s: %s\n", n.URL, strings.Replace(want.line, "balsa members", "balsa members --endpoints "+n.URL, 1)) {
				t.Errorf("%s: exit code %d, want %d; stdout %q; stderr %q, want %q", command, code, want.code, out, errs, want.line)
			}
		}
	}
}

// learner returns a status in which node 4 is a learner.
func learner(note string) wire.ClusterStatus {
	return wire.ClusterStatus{
		NodeID: 1, LeaderID: 1, Voters: []uint64{1}, Learners: []uint64{4},
		Members: []wire.Member{
			{ID: 1, Role: wire.RoleLeader, Status: wire.StatusAlive},
			{ID: 4, Role: wire.RoleNone, Status: wire.StatusDead, InstanceID: "an impostor"},
			{ID: 4, Role: wire.RoleLearner, Status: wire.StatusAlive, Note: note},
		},
	}
}

func TestWaitPrintsProgressUntilVoter(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"add 4 --voter", "promote 4"} {
		n := startFake(t, &fakeNode{status: learner("catching up: 43 %"), result: wire.MemberResult{ID: 4, Message: "begun"}})
		n.polled = func(look int, s *wire.ClusterStatus) {
			switch look {
			case 3: // the same progress must be printed only once
				s.Voters, s.Learners, s.Members[2].Role = []uint64{1, 4}, nil, wire.RoleFollower
				s.Change = &wire.PendingChange{Joint: true}
			case 4:
				s.Change = nil
			}
		}
		out, errs, code := n.run(append(strings.Fields(command), "--wait", testTimeout.String())...)
		if code != exitOK || out != "node 4 is a voter now\n" || errs != "node 4: catching up: 43 %\nnode 4: the promotion to voter is being committed\n" {
			t.Errorf("%s: exit code %d, %q, %q", command, code, out, errs)
		}
	}
}

func TestWaitTimeoutPrintsReason(t *testing.T) {
	t.Parallel()
	n := startFake(t, &fakeNode{status: learner("refused: it was removed"), result: wire.MemberResult{ID: 4, Message: "begun"}})
	out, errs, code := n.run("promote", "4", "--wait", "10ms")
	want := "node 4 is not a voter after 10ms (refused: it was removed); run balsa members --endpoints " + n.URL + " to follow its progress\n"
	if code != exitConflict || out != "" || !strings.HasSuffix(errs, want) {
		t.Errorf("exit code %d, %q, %q", code, out, errs)
	}
}

func TestWaitReturnsAtOnceIfDone(t *testing.T) {
	n := startFake(t, &fakeNode{status: learner(""), result: wire.MemberResult{ID: 4, Done: true, Message: "node 4 votes"}})
	if out, errs, code := n.run("promote", "4", "--wait", testTimeout.String()); code != exitOK || out != "node 4 votes\n" || errs != "" || n.polls != 0 {
		t.Errorf("exit code %d, %q, %q, %d looks", code, out, errs, n.polls)
	}
}
