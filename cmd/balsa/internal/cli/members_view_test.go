package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
)

// growing is the status of a leader during a membership change and a leadership transfer.
func growing() wire.ClusterStatus {
	return wire.ClusterStatus{
		ClusterID: "c", NodeID: 1, LeaderID: 1, Role: "leader", Term: 3, FirstIndex: 101, LastIndex: 900, CommitIndex: 900, AppliedIndex: 900,
		Voters: []uint64{1, 2, 3}, Learners: []uint64{4, 5}, ConfigurationIndex: 890, TransferTo: 2,
		Change: &wire.PendingChange{Joint: true, OldVoters: []uint64{1, 2}, NewVoters: []uint64{1, 2, 3}},
		Members: []wire.Member{
			{ID: 1, Role: wire.RoleLeader, Status: wire.StatusAlive, RPCAddr: "r1", APIAddr: "a1", MatchIndex: new(uint64(900)), LastContactMS: new(int64(0))},
			{ID: 2, Role: wire.RoleFollower, Status: wire.StatusAlive, RPCAddr: "r2", MatchIndex: new(uint64(899)), LastContactMS: new(int64(12))},
			{ID: 4, Role: wire.RoleLearner, Status: wire.StatusAlive, RPCAddr: "r4", MatchIndex: new(uint64(400)), LastContactMS: new(int64(15)), CaughtUp: new(43), Note: "catching up"},
			{ID: 5, Role: wire.RoleLearner, Status: wire.StatusDead, RPCAddr: "r5", LastContactMS: new(int64(120_000)), CaughtUp: new(20),
				Snapshot: &wire.SnapshotProgress{From: 1, Index: 100, Bytes: 440 << 20, Size: 1 << 30}},
			{ID: 6, Role: wire.RoleNone, Status: wire.StatusAlive, RPCAddr: "r6", Note: "rejected: it was removed with this data directory"},
		},
		State: "ready", Message: "leading 3 voters",
	}
}

// fields reduces the space between columns to one character, so that tables are comparable.
func fields(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

func TestMembersTableShowsPendingChanges(t *testing.T) {
	n := startFake(t, &fakeNode{status: growing()})
	out, errs, code := n.run("members")
	const want = `leader: node 1 voters: 1, 2, 3 learners: 4, 5
The voters change from 1 and 2 to 1, 2 and 3: this waits for a majority of both.
Leadership is being transferred to node 2.

ID ROLE STATUS CONTACT MATCH CAUGHT UP RPC API NOTE
1 leader leader - 900 - r1 a1 -
2 follower up to date 12ms ago 899 - r2 - -
4 learner catching up: 43 % 15ms ago 400 43 % r4 - catching up
5 learner unreachable 2m0s ago - 42 % of a 1.0 GiB snapshot r5 - -
6 none not a member - - - r6 - rejected: it was removed with this data directory`
	if code != exitOK || fields(out) != want {
		t.Errorf("exit code %d, %q:\n%s\nwant\n%s", code, errs, fields(out), want)
	}
	out, _, _ = n.run("members", "--output", "json")
	var view wire.Overview
	if err := json.Unmarshal([]byte(out), &view); err != nil || view.ConfigurationIndex != 890 || len(view.Members) != 5 {
		t.Errorf("%v, %q", err, out)
	}
}

// The sentences are those of the dashboard: see package overview.
func TestStatusPrintsOverview(t *testing.T) {
	n := startFake(t, &fakeNode{status: growing()})
	out, errs, code := n.run("status")
	const want = `Writes work. If one of the two voters fails, they stop.
Node 1 is the leader. Both voters are up to date. The voters change from 1 and 2 to 1, 2 and 3: this waits for a majority of both. ` +
		`Leadership is being transferred to node 2. Node 4 is catching up and does not vote yet: 43 %. Node 5 is unreachable. ` +
		`Node 6 cannot join: it was removed with this data directory.

1. Start node 5 again. There is no connection to r5. Check the machine, the network and the firewall.

2. Remove node 5, if it is permanently lost. It does not vote, so this changes nothing else.
balsa remove 5 --endpoints a1

cluster: c leader: node 1 term: 3

ID ROLE VOTER STATUS TERM FIRST LAST COMMIT APPLIED LAG CONTACT API VERSION
1 leader yes leader 3 101 900 900 900 - - a1 v1.2.0
2 follower yes up to date - - - - - trails leader by 1 12ms ago - -
4 learner no catching up: 43 % - - - - - trails leader by 500 15ms ago - -
5 learner no unreachable - - - - - - 2m0s ago - -
6 none no not a member - - - - - - - - -`
	if code != exitOK || fields(out) != want {
		t.Errorf("exit code %d, %q:\n%s\nwant\n%s", code, errs, fields(out), want)
	}
}

// Otherwise, a rolling restart would continue while a voter is down, and stop the majority.
func TestStatusWaitsUntilVotersAreUpToDate(t *testing.T) {
	t.Parallel()
	restarting := growing()
	restarting.Change, restarting.TransferTo, restarting.Voters = nil, 0, []uint64{1, 2, 3}
	restarting.Members = append(restarting.Members[:2:2], wire.Member{
		ID: 3, Role: wire.RoleFollower, Status: wire.StatusDead, MatchIndex: new(uint64(400)), LastContactMS: new(int64(120_000)),
	})
	n := startFake(t, &fakeNode{status: restarting, others: []overview.Answer{answerOf(2)}})
	if _, errs, code := n.run("status"); code != exitOK {
		t.Errorf("without --wait: exit code %d, %q", code, errs)
	}
	out, errs, code := n.run("status", "--wait", "10ms")
	if code != exitUnavailable || !strings.HasPrefix(errs, "balsa: node 3 is not up to date: unreachable") || !strings.Contains(out, "Start node 3 again") {
		t.Errorf("while node 3 is down: exit code %d, %q, %q", code, out, errs)
	}

	n.polls, n.polled = 0, func(poll int, s *wire.ClusterStatus) {
		if poll == 3 {
			s.Members[2].MatchIndex, s.Members[2].LastContactMS = new(uint64(900)), new(int64(12))
		}
		if poll == 4 { // until now, only the leader has heard from it
			n.others = append(n.others, answerOf(3))
		}
	}
	if out, errs, code := n.run("status", "--wait", testTimeout.String()); code != exitOK || n.polls != 4 {
		t.Errorf("after node 3 has returned: exit code %d, %d requests, %q, %q", code, n.polls, out, errs)
	}
}

// answerOf returns the answer of a node that follows the leader of growing.
func answerOf(id uint64) overview.Answer {
	return overview.Answer{ID: id, Report: &overview.Report{NodeID: id, LeaderID: 1, Term: 3, LastIndex: 900}}
}

// A follower that is not a voter belongs to the old voters of a joint configuration.
func TestStatusWaitsOnlyForNodesThatVote(t *testing.T) {
	for role, waits := range map[string]bool{wire.RoleFollower: true, wire.RoleLearner: false, wire.RoleNone: false} {
		o := wire.Overview{LeaderID: 1, Members: []wire.MemberReport{
			{ID: 1, Role: wire.RoleLeader, Voter: true, Condition: wire.ConditionLeader, Responds: true},
			{ID: 2, Role: role, Condition: "unreachable"},
		}}
		if err := checkVoters(o, true); (err != nil) != waits {
			t.Errorf("role %s: %v", role, err)
		}
	}
}

func TestMemberIDCompletion(t *testing.T) {
	n := startFake(t, &fakeNode{status: growing()})
	for command, want := range map[string]string{
		"add":      "6\trejected: it was removed with this data directory\n:4\n",
		"promote":  "4\tcatching up\n5\tlearner\n:4\n",
		"demote":   "1\tleader\n2\tfollower\n4\tcatching up\n5\tlearner\n:4\n",
		"remove":   "1\tleader\n2\tfollower\n4\tcatching up\n5\tlearner\n:4\n",
		"transfer": "2\tfollower\n:4\n",
	} {
		t.Setenv("BALSA_ENDPOINTS", n.URL)
		for deadline := time.Now().Add(testTimeout); ; time.Sleep(20 * time.Millisecond) { // its own timeout is short
			out, errs, code := runAt(nil, "__complete", command, "")
			if out == want && code == exitOK {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s: exit code %d, %q, %q; want %q", command, code, out, errs, want)
			}
		}
		if out, _, _ := runAt(nil, "__complete", command, "4", ""); out != ":4\n" {
			t.Errorf("%s: a second id is proposed: %q", command, out)
		}
	}
}

func TestRoundedSizes(t *testing.T) {
	for n, want := range map[uint64]string{0: "0 B", 1023: "1023 B", 1024: "1.0 KiB", 1536: "1.5 KiB", 5 << 20: "5.0 MiB", 3 << 40: "3072.0 GiB"} {
		if got := roundedSize(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}
