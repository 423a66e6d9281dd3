package overview

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/api/wire"
)

var update = flag.Bool("update", false, "write the golden files again")

// compare compares text with a golden file.
func compare(t *testing.T, file, got string) {
	t.Helper()
	path := filepath.Join("testdata", file)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s has changed; if that is right, run the test with -update. Now:\n%s", path, got)
	}
}

// situation is a cluster, seen from one of its nodes.
type situation struct {
	name    string
	cluster *fakeCluster
	self    uint64
}

func deadNode() *fakeCluster {
	f := threeVoters()
	f.terms[0].leader = 2
	f.learner().behind = 800_000
	f.fail(2, 11*minute, Refused)
	return f
}

// upgrade returns a cluster in which only nodes 2 and 3 know the newest state version.
func upgrade() *fakeCluster {
	f := threeVoters()
	for _, n := range f.nodes {
		n.change = func(r *Report) { r.StateVersion = 1 }
	}
	return f.reporting(1, func(r *Report) { r.StateVersion, r.KnownVersion = 1, 1 })
}

func noMajority() *fakeCluster {
	f := deadNode()
	f.node(4).behind = 0
	f.node(1).behind = 0
	f.terms[1].leader = 3
	f.fail(3, 6*minute, Unreachable)
	return f
}

func situations() []situation {
	withLearner := func(f *fakeCluster) *fakeCluster { f.learner(); return f }
	fullDisk := func(r *Report) { r.Full = "only 300 MiB are free on its disk" }
	overQuota := func(r *Report) { r.Full = "its store has 1025 MiB, and its storage quota is 1024 MiB" }
	otherCluster := func(r *Report) { r.OtherCluster = []string{"10.0.3.18:20001", "10.0.3.19:20001"} }
	stalled := func(r *Report) { r.DiskWriteMS = 12 * second }
	deleted := func(r *Report) { r.MissingFile = r.DataDir + "/log" }
	mountedLate := func(r *Report) {
		deleted(r)
		r.NothingToRescue = true
	}
	typo := func(r *Report) {
		r.ReloadErrors = []string{fmt.Sprintf("node %d cannot reload its tokens, and still uses the old ones: "+
			"/etc/balsa/tokens, line 2: the second word must be read, write or admin", r.NodeID)}
	}
	rejected := threeVoters()
	rejected.node(2).failure = Rejected
	rejected.node(2).unknown = true
	recovering := func(r *Report) { r.LastIndex -= 900; r.RecoveryTargetIndex = lastIndex }
	hasDiverged := func(r *Report) {
		r.State, r.LeaderID, r.Term, r.LastIndex = StateDiverged, 0, 0, 0
		r.SavedDir = r.DataDir + ".diverged"
	}
	slow := voters(2)
	slow.node(1).behind = 500_000
	removed := threeVoters()
	removed.removed = "node 1 was removed from this cluster and cannot rejoin with its current data directory: to add it again, set that directory aside, and let it join as a new node"
	changing := threeVoters()
	changing.change = &wire.PendingChange{Joint: true, OldVoters: []uint64{1, 2}, NewVoters: []uint64{1, 2, 3}}
	transferring := threeVoters()
	transferring.transferTo = 2
	stuck := voters(4)
	stuck.change = &wire.PendingChange{Joint: true, OldVoters: []uint64{1, 2, 3}, NewVoters: []uint64{1, 2, 3, 4}}
	stuck.fail(4, minute, Refused).fail(3, minute, Refused)
	manual := withLearner(threeVoters()).fail(1, hour, Refused).reporting(3, func(r *Report) { r.Autopilot = false })
	demoted := withLearner(voters(2)).reporting(2, func(r *Report) { r.Members[2].StayLearner = true })
	elected := threeVoters().reporting(3, func(r *Report) { r.Members[0].MatchIndex, r.Members[0].CaughtUp = new(uint64(0)), new(0) })
	behind := threeVoters()
	behind.node(2).behind = 500_000
	snapshot := withLearner(threeVoters()).reporting(4, func(r *Report) {
		r.LastIndex, r.State = 0, "receiving-snapshot"
		r.Receiving = &wire.SnapshotProgress{From: 3, Index: lastIndex, Bytes: 9 << 30, Size: 21 << 30}
	})
	snapshot.node(4).behind = lastIndex
	wiped := threeVoters().fail(2, hour, Rejected)
	wiped.nodes = append(wiped.nodes, &fakeNode{id: 2, instance: 99, note: "rejected: ID 2 is a member with another data directory, " + instance(2) + "; if that directory is lost, remove the member, and this node will be added; otherwise start it with an ID that no node has used"})
	newNode := threeVoters()
	newNode.nodes = append(newNode.nodes, &fakeNode{id: 4, note: "is being added as a learner"})
	removing := threeVoters()
	removing.nodes = append(removing.nodes, &fakeNode{id: 4, note: "was removed, and is about to stop"})
	growing := voters(1)
	growing.nodes = append(growing.nodes, &fakeNode{id: 2, note: "is being added as a learner"}, &fakeNode{id: 3, note: "waiting to be added"})
	refusing := voters(1)
	refusing.nodes = append(refusing.nodes, &fakeNode{id: 2}, &fakeNode{id: 3, note: "rejected: it belongs to another cluster"})
	waiting := func(change func(*Report)) *fakeCluster {
		f := voters(2)
		f.nodes = append(f.nodes, &fakeNode{id: 3, change: func(r *Report) {
			*r = Report{NodeID: 3, State: "waiting", Role: "follower", Members: r.Members, InstanceID: r.InstanceID, Time: now}
			for i := range r.Members {
				r.Members[i].Role = wire.RoleNone
			}
			change(r)
		}})
		return f
	}
	// restored marks the last node in the reports of the others.
	restored := func(f *fakeCluster) *fakeCluster {
		for _, n := range f.nodes {
			n.change = func(r *Report) { r.Members[len(r.Members)-1].Restored = true }
		}
		return f
	}
	awaitsInit := func(r *Report) {
		for i := range r.Members {
			r.Members[i].Waiting = true
		}
		r.Members[1].Restored = true
	}
	clients := func(digest string) func(*Report) { return func(r *Report) { r.Clients = digest } }
	blocked := threeVoters().fail(3, minute, Refused).reporting(1, recovering)
	blocked.terms = blocked.terms[:1]
	return []situation{
		{"healthy", threeVoters(), 1},
		{"five voters", voters(5), 1},
		{"two voters", voters(2), 1},
		{"one voter and two new nodes", growing, 1},
		{"one voter, a new node and a rejected one", refusing, 1},
		{"two voters and a learner", withLearner(voters(2)), 1},
		{"two voters and a demoted learner", demoted, 1},
		{"a new leader has no response from a voter yet", elected, 2},
		{"a single node", voters(1), 1},

		{"a dead voter, and a learner that is catching up", deadNode(), 1},
		{"a dead voter, and a learner", withLearner(threeVoters()).fail(1, hour, Unreachable), 4},
		{"a dead voter, and a learner without autopilot", manual, 3},
		{"a dead voter", threeVoters().fail(1, 30*second, Refused), 2},
		{"a dead voter of four", voters(4).fail(1, 30*second, Refused), 2},
		{"a dead voter of five", voters(5).fail(1, 30*second, Refused), 2},
		{"a dead learner", withLearner(threeVoters()).fail(4, day, Refused), 1},
		{"a full voter", threeVoters().reporting(2, fullDisk), 1},
		{"a voter has reached its quota", threeVoters().reporting(2, overQuota), 1},
		{"two full voters", threeVoters().reporting(2, fullDisk).reporting(3, fullDisk), 1},
		{"two full voters, and a dead one", threeVoters().reporting(2, fullDisk).reporting(3, fullDisk).fail(1, minute, Refused), 2},
		{"two full voters, and a dead learner", withLearner(threeVoters()).reporting(2, fullDisk).reporting(3, fullDisk).fail(4, minute, Refused), 1},
		{"one of seven voters is dead, and --max-voters is 5",
			voters(7).fail(1, minute, Refused).reporting(7, func(r *Report) { r.MaxVoters = 5 }), 2},
		{"one of seven voters is dead, and --max-voters is 7",
			voters(7).fail(1, minute, Refused).reporting(7, func(r *Report) { r.MaxVoters = 7 }), 2},
		{"a voter hangs", threeVoters().fail(1, minute, Silent), 2},
		{"a voter has lost its disk", wiped, 1},
		{"a voter has a certificate of another CA", threeVoters().fail(1, minute, Rejected), 2},
		{"a voter is catching up", behind, 1},
		{"a voter recovers lost entries", threeVoters().reporting(2, recovering), 2},
		{"a voter has diverged", threeVoters().reporting(1, hasDiverged), 1},
		{"two voters have diverged", leaderless(threeVoters(), minute).reporting(1, hasDiverged).reporting(2, hasDiverged), 3},
		{"a voter has diverged, and another is dead", threeVoters().fail(2, minute, Refused).reporting(1, hasDiverged), 3},
		{"a voter does not reach the leader", threeVoters().silent(1, 40*second), 1},
		{"a firewall between the followers", threeVoters().reporting(1, unconnected(2)).reporting(2, unconnected(1)), 3},
		{"a one-way firewall between two of five voters", voters(5).reporting(1, unconnected(2)), 3},
		{"a follower rejects the certificate of the other", threeVoters().reporting(1, refusedBy(2, otherCA)), 3},
		{"the leader rejects the certificate of a follower",
			threeVoters().silent(2, 40*second).reporting(3, refusedBy(2, otherCA)), 1},
		{"no leader, and a rejected certificate",
			leaderless(threeVoters(), minute).reporting(1, refusedBy(2, otherCA)), 3},
		{"a voter is refused by one, and blocked from another", voters(5).reporting(1, func(r *Report) {
			refusedBy(2, Refusal{Message: "this is node 4, not node 2; check the addresses of both"})(r)
			unconnected(2, 4)(r)
		}), 3},
		{"the disk of a follower is stalled", threeVoters().reporting(2, stalled), 1},
		{"files of a voter are missing", threeVoters().reporting(2, deleted), 1},
		{"files of two voters are missing", threeVoters().reporting(2, deleted).reporting(3, deleted), 1},
		{"two founders were mounted late", threeVoters().reporting(2, mountedLate).reporting(3, mountedLate), 1},
		{"only one of two has had no data", threeVoters().reporting(2, mountedLate).reporting(3, deleted), 1},
		{"a voter's new connections are rejected", rejected, 3},
		{"a learner's token file has a typo", withLearner(threeVoters()).reporting(4, typo), 1},
		{"a token file has a typo during an outage", noMajority().reporting(1, typo), 1},
		{"a learner receives a snapshot", snapshot, 4},

		{"a new node", newNode, 1},
		{"a removed node is stopping", removing, 1},
		{"the voters change", changing, 1},
		{"leadership is transferred", transferring, 1},
		{"a rolling upgrade", upgrade(), 1},
		{"a rolling upgrade, and the last node is dead", upgrade().fail(1, minute, Refused), 2},
		{"two nodes have the same ID", threeVoters().reporting(2, func(r *Report) {
			r.Conflicts = []string{"two nodes claim ID 3: one at 10.0.3.13:20001 with data directory A, one at 10.0.3.14:20001 with data directory B; stop the wrong one, and start it with an ID that no node has used"}
		}), 1},
		{"the timeouts are too short", threeVoters().reporting(1, farFrom(3, 160)).reporting(2, farFrom(3, 240)), 1},
		{"many keys have a ttl", threeVoters().reporting(2, withTTL(150_000)).reporting(3, withTTL(150_002)), 1},
		{"too many keys have a ttl", threeVoters().reporting(3, withTTL(180_040)), 1},
		{"a single node sees another cluster", voters(1).reporting(1, otherCluster), 1},
		{"three voters see another cluster", threeVoters().reporting(2, otherCluster).reporting(3, otherCluster), 1},

		{"no majority", noMajority(), 1},
		{"no majority, seen by a learner", noMajority(), 4},
		{"no majority of five", voters(5).fail(1, minute, Refused).fail(2, minute, Refused).fail(3, minute, Refused), 4},
		{"no majority, and a voter has lost entries", noMajority().reporting(1, recovering), 1},
		{"the only voter is dead, seen by a learner", withLearner(voters(1)).fail(1, minute, Refused), 2},
		{"one of two voters does not reach the leader", voters(2).silent(1, 40*second), 1},
		{"one of two voters is catching up", slow, 1},
		{"the disk of one of two voters is stalled", voters(2).reporting(1, stalled), 1},
		{"no majority, because of a certificate", threeVoters().fail(1, minute, Refused).fail(2, minute, Rejected), 3},
		{"no majority, because two voters have lost their disks", threeVoters().wipe(2, 3), 1},
		{"no majority: one voter has lost its disk, and one is dead", threeVoters().fail(2, minute, Refused).wipe(3), 1},
		{"no majority: one voter has lost its disk, and one hangs", threeVoters().fail(2, minute, Silent).wipe(3), 1},
		{"no majority of two", voters(2).fail(2, minute, Refused), 1},
		{"no majority, because a disk is stalled", threeVoters().fail(3, minute, Refused).reporting(2, stalled), 1},
		{"no majority for a change of the voters", stuck, 1},
		{"the disk of a leader is stalled", voters(1).reporting(1, stalled), 1},

		{"an election", leaderless(threeVoters(), second), 1},
		{"voters do not reach each other", leaderless(threeVoters(), minute).reporting(1, func(r *Report) { r.Unreachable = []uint64{2, 3} }), 2},
		{"init was interrupted", leaderless(threeVoters(), minute).reporting(1, func(r *Report) { r.LastIndex = 1 }).
			reporting(2, func(r *Report) { r.ClusterID = "" }).reporting(3, func(r *Report) { r.ClusterID = "" }), 1},
		{"an election without a reason", leaderless(threeVoters(), minute), 2},
		{"the timeouts are too short for an election", leaderless(threeVoters(), minute).reporting(2, farFrom(3, 600)), 2},
		{"an election needs lost entries", blocked, 2},
		{"a voter has lost its disk, and the others elect no leader", leaderless(threeVoters(), minute).wipe(1), 2},
		{"the only voter has lost entries", leaderless(voters(1), minute).reporting(1, recovering), 1},
		{"all voters have lost entries", leaderless(voters(3), minute).reporting(1, recovering).reporting(2, recovering).reporting(3, recovering), 1},
		{"a node is cut off", threeVoters().isolate(1, minute), 1},
		{"a node is cut off and recovers lost entries", threeVoters().isolate(1, minute).reporting(1, recovering), 1},

		{"a node waits to join", waiting(func(r *Report) {
			r.Message = "waiting to join a cluster, or for `balsa init` to create one: no seed belongs to a cluster yet"
			r.Members[1].Waiting = true
		}), 3},
		{"a node waits to join with an empty disk", waiting(func(r *Report) {
			r.Message = "waiting to be added to a cluster: node 3 is already a member with another data directory"
			r.ReplacesMember = true
		}), 3},
		{"a restored node waits for init", waiting(awaitsInit), 3},
		{"a restored node has an old one as a seed", waiting(func(r *Report) {
			awaitsInit(r)
			r.InitRefusal = "node 2 was restored or recovered, but node 3 has node 4 as a seed"
		}), 3},
		{"a voter was restored", restored(threeVoters().wipe(1)), 2},
		{"a voter was restored, and one has lost its disk", restored(threeVoters().wipe(2, 1)), 3},
		{"a voter was recovered, and one is dead",
			restored(leaderless(threeVoters(), minute).fail(2, minute, Refused)), 1},
		{"a node has missed a revocation, and one reports no clients",
			voters(4).reporting(1, clients("old")).reporting(2, clients("new")).reporting(3, clients("new")), 1},
		{"a node starts", waiting(func(r *Report) { r.State, r.ClusterID = "starting", "5b0c2c3e-8f0e-4c53-9f65-5c7c7a3c1a11" }), 3},
		{"a node was removed", removed, 1},
	}
}

func TestSentences(t *testing.T) {
	var text strings.Builder
	for _, s := range situations() {
		fmt.Fprintf(&text, "=== %s (node %d)\n%s\n", s.name, s.self, format(Build(s.cluster.input(s.self))))
	}
	compare(t, "sentences.txt", text.String())
}

// format prints all sentences of an overview.
func format(o wire.Overview) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n%s\n\n", strings.ToUpper(o.Severity), o.Heading, o.Text)
	at := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2 Jan 15:04:05") }
	for _, f := range o.Facts {
		since := ""
		if f.Since != 0 {
			since = " since " + at(f.Since)
		}
		fmt.Fprintf(&b, "%-18s  %s%s (%s)\n", f.Name, f.Text, since, f.Severity)
	}
	for i, a := range o.Advice {
		fmt.Fprintf(&b, "%d. %s. %s\n", i+1, a.Title, a.Text)
		if a.Command != "" {
			fmt.Fprintf(&b, "   $ %s\n", a.Command)
		}
	}
	for _, s := range o.View.Servers {
		fmt.Fprintf(&b, "   %d  %s | %s\n", s.ID, s.Status, s.Detail)
	}
	for _, e := range o.Events {
		fmt.Fprintf(&b, "   %s  %s\n", at(e.Time), e.Text)
	}
	return b.String()
}

// The examples show the complete response of GET /api/view. The tests of the dashboard use them,
// too.
func TestExamples(t *testing.T) {
	for file, s := range map[string]situation{
		"healthy.json": {"", threeVoters(), 1}, "dead-node.json": {"", deadNode(), 1}, "no-majority.json": {"", noMajority(), 1},
	} {
		text, err := json.MarshalIndent(Build(s.cluster.input(s.self)), "", " ")
		if err != nil {
			t.Fatal(err)
		}
		compare(t, file, string(text)+"\n")
	}
}

// An old leader that the others cannot reach still believes to lead. The report of the leader with
// the higher term counts.
func TestHighestTermWins(t *testing.T) {
	member := func(id uint64, match *uint64) wire.Member {
		return wire.Member{ID: id, Role: wire.RoleFollower, MatchIndex: match}
	}
	old := Report{
		NodeID: 1, Role: wire.RoleLeader, LeaderID: 1, Term: 2, LastIndex: 9, Voters: []uint64{1, 2, 3, 4},
		Members: []wire.Member{member(1, new(uint64(9)))}}
	current := Report{
		NodeID: 2, Role: wire.RoleLeader, LeaderID: 2, Term: 3, LastIndex: 20, Voters: []uint64{1, 2, 3},
		Members: []wire.Member{member(1, nil), member(2, new(uint64(20))), member(3, new(uint64(15))), member(4, new(uint64(0)))}}
	o := Build(Input{Self: old, Others: []Answer{{ID: 2, Report: &current}}})
	if o.LeaderID != 2 || o.Term != 3 || len(o.Members) != 4 {
		t.Fatalf("leader %d of term %d, %d members", o.LeaderID, o.Term, len(o.Members))
	}
	for i, want := range []struct {
		responds, voter bool
		lag             *uint64
	}{
		{responds: true, voter: true, lag: new(uint64(11))}, // from its own last index
		{responds: true, voter: true, lag: new(uint64(0))},
		{responds: false, voter: true, lag: new(uint64(5))}, // from the leader's match index
		{responds: false, voter: false, lag: nil},           // no response since the leader was elected
	} {
		m := o.Members[i]
		sameLag := (m.Lag == nil) == (want.lag == nil) && (m.Lag == nil || *m.Lag == *want.lag)
		if m.Responds != want.responds || m.Voter != want.voter || !sameLag {
			t.Errorf("node %d: responds %v, voter %v, lag %v; want %+v", m.ID, m.Responds, m.Voter, m.Lag, want)
		}
	}
}

func TestIndexFitsNextToNode(t *testing.T) {
	for n, want := range map[uint64]string{7: "7", 1_402_816: "1,402,816", 1_798_092_901_050_512: "…901,050,512"} {
		if got := index(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestNodeThatHasLeftIsNotUnreachable(t *testing.T) {
	f := threeVoters().reporting(3, func(r *Report) {
		r.Members = append(r.Members, wire.Member{ID: 9, Role: wire.RoleNone, Status: wire.StatusLeft, StatusSince: now - minute})
	})
	o := Build(f.input(3))
	if last := o.Members[len(o.Members)-1]; last.ID != 9 || last.Condition != "has left" {
		t.Errorf("%+v", last)
	}
}

// Raft's configuration has only RPC addresses. The others come from gossip, which may not know them.
func TestAdviceHasNoEmptyValue(t *testing.T) {
	empty := regexp.MustCompile(`''|--(endpoints|seed-gossip-addrs) ?([.,]|$)`)
	for _, s := range situations() {
		in := s.cluster.input(s.self)
		reports := []*Report{&in.Self}
		for _, a := range in.Others {
			if a.Report != nil {
				reports = append(reports, a.Report)
			}
		}
		for _, r := range reports {
			for i := range r.Members {
				r.Members[i].APIAddr, r.Members[i].GossipAddr = "", ""
			}
		}
		for _, a := range Build(in).Advice {
			if empty.MatchString(a.Text) || empty.MatchString(a.Command) {
				t.Errorf("%s: %+v", s.name, a)
			}
		}
	}
}

// The leader that has added a node may fail before gossip has told the next leader about that node.
func TestAdviceHasAddressesThatOthersDoNotKnowYet(t *testing.T) {
	for _, s := range situations() {
		want := Build(s.cluster.input(s.self)).Advice
		in := s.cluster.input(s.self)
		reports := []*Report{&in.Self}
		for _, a := range in.Others {
			if a.current(now) {
				reports = append(reports, a.Report)
			}
		}
		for _, r := range reports {
			for i, m := range r.Members {
				responds := func(other *Report) bool { return other.InstanceID == m.InstanceID }
				if m.InstanceID != r.InstanceID && m.Role != wire.RoleNone && slices.ContainsFunc(reports, responds) {
					r.Members[i].APIAddr, r.Members[i].GossipAddr = "", ""
				}
			}
		}
		if got := Build(in).Advice; !slices.Equal(got, want) {
			t.Errorf("%s:\n got %+v\nwant %+v", s.name, got, want)
		}
	}
}

// To get an "empty data directory", an operator may empty the one with the only copy of some writes.
func TestAdviceEmptiesNoDirectory(t *testing.T) {
	destroys := regexp.MustCompile(`(?i)empty|\brm\b|(delete|remove) (the|its) (data|dir)`)
	for _, s := range situations() {
		for _, a := range Build(s.cluster.input(s.self)).Advice {
			if destroys.MatchString(strings.ReplaceAll(a.Title+" "+a.Text+" "+a.Command, "Do not delete", "Keep")) {
				t.Errorf("%s: %+v", s.name, a)
			}
		}
	}
}

// A node that has waited during a recovery remembers the old cluster at the address of its new leader.
func TestMemberIsNoOtherCluster(t *testing.T) {
	f := threeVoters().reporting(1, func(r *Report) { r.OtherCluster = []string{r.Members[2].GossipAddr} })
	if o := Build(f.input(1)); o.Severity != wire.SeverityOK {
		t.Errorf("%s: %s", o.Severity, o.Text)
	}
}

// Nodes exchange reports only while a client asks, so the age of the last one may say little about an outage.
func TestOldReportDoesNotDateOutage(t *testing.T) {
	in := threeVoters().fail(1, second, Refused).fail(3, second, Refused).input(2)
	in.Others[0].Report.Time, in.Others[0].Outdated = now-20*second, true
	if o := Build(in); o.Members[0].Condition != "unreachable" {
		t.Errorf("node 1 has failed a second ago, and is %s", o.Members[0].Condition)
	}
}

// Node 3 has led until 45 s ago. It may have restarted since then, or been replaced.
func TestEarlierLeadershipDoesNotDateOutage(t *testing.T) {
	f := threeVoters().fail(3, 45*second, Refused).fail(3, 8*second, Refused).fail(1, 8*second, Refused)
	f.node(3).unknown = true
	if got := Build(f.input(2)).Members[2].Condition; got != "unreachable for 3 s" {
		t.Errorf("gossip has noticed the failure of node 3 three seconds ago, and it is %s", got)
	}
}

// The diagram finds a lane by its ID, so it would show the dead member as running.
func TestSuccessorOfMemberHasNoPast(t *testing.T) {
	for _, s := range Build(threeVoters().wipe(2).input(1)).View.Servers {
		if s.Member == "" && len(s.Past) > 0 {
			t.Errorf("the new node %d has the past %+v", s.ID, s.Past)
		}
	}
}

// Node 3 has led until it was killed. Its last report is from before its election, and the new leader
// has never heard from it.
func TestProgressOfKilledLeaderIsUnknown(t *testing.T) {
	in := threeVoters().fail(3, 10*second, Refused).input(1)
	old := &in.Others[1]
	old.Outdated, old.Report.Time, old.Report.LastIndex = true, now-11*minute, 4
	old.Report.Past[0].Role, old.Report.Past[0].Term, in.Self.Past[0].Since = wire.RoleFollower, 6, now-5*minute
	in.Self.Members[2].MatchIndex, in.Self.Members[2].CaughtUp = new(uint64(0)), new(0)

	o := Build(in)
	if m := o.Members[2]; m.Lag != nil || m.MatchIndex != nil || m.CaughtUp != nil || m.LastContactMS != nil {
		t.Errorf("the table has %+v", m)
	}
	lane := o.View.Servers[2]
	if lane.Detail != "last entry unknown" || lane.Last != 0 || lane.Terms != nil || lane.Percent != nil {
		t.Errorf("the diagram has %+v", lane)
	}
	if last := lane.Past[len(lane.Past)-2]; last.Role != wire.RoleLeader || last.Term != 7 {
		t.Errorf("before its failure, node 3 was %+v", last)
	}
}

func TestLagIsUnknownWithoutLeadersReport(t *testing.T) {
	in := threeVoters().input(1)
	in.Others[1].Failure, in.Others[1].Report.Time = Silent, now-minute
	in.Others[1].Report.Role, in.Others[1].Report.Term = wire.RoleFollower, 6
	o := Build(in)
	if lane := o.View.Servers[2]; lane.Role != wire.RoleLeader || lane.Term != 7 {
		t.Errorf("the leader of term 7 is shown as %s in term %d", lane.Role, lane.Term)
	}
	for _, m := range o.Members {
		if m.Lag != nil {
			t.Errorf("node %d lags by %d", m.ID, *m.Lag)
		}
	}
}

func TestOnlyLearnersThatWillVoteAwaitVotes(t *testing.T) {
	with := func(f *fakeCluster, learners int) *fakeCluster {
		for range learners {
			f.learner().behind = 500_000
		}
		return f
	}
	manual := func(r *Report) { r.Autopilot = false }
	for name, test := range map[string]struct {
		cluster *fakeCluster
		want    []uint64
	}{
		"replacement":   {with(voters(2), 1), []uint64{3}},
		"second voter":  {with(voters(1), 1), []uint64{2}},
		"pair":          {with(voters(3), 2), []uint64{4, 5}},
		"requested":     {with(voters(3), 1).reporting(3, func(r *Report) { r.Promotions = []uint64{4} }), []uint64{4}},
		"fourth node":   {cluster: with(voters(3), 1)},
		"enough voters": {cluster: with(voters(5), 2)},
		"dead":          {cluster: with(voters(2), 1).fail(3, minute, Refused)},
		"dead partner":  {cluster: with(voters(3), 2).fail(5, minute, Refused)},
		"no autopilot":  {cluster: with(voters(2), 1).reporting(2, manual)},
		"demoted":       {cluster: with(voters(2), 1).reporting(2, func(r *Report) { r.Members[2].StayLearner = true })},
	} {
		var got []uint64
		for _, m := range Build(test.cluster.input(1)).Members {
			if m.AwaitsVote {
				got = append(got, m.ID)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the nodes %v await a vote, want %v", name, got, test.want)
		}
	}
}

// While all nodes wait before they revoke the last client, they still agree.
func TestChangingClientsAreNotFinal(t *testing.T) {
	f := threeVoters().reporting(2, func(r *Report) { r.ReloadsClients = true })
	o := Build(f.input(1))
	if !o.Members[1].ClientsDiffer || o.Members[0].ClientsDiffer || o.Severity != wire.SeverityOK {
		t.Errorf("the severity is %s, and the members are %+v", o.Severity, o.Members)
	}
}
