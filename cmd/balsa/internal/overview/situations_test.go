package overview

import (
	"cmp"
	"fmt"
	"time"

	"balsa/api/wire"
	"balsa/raft/view"
)

// now is the time of all situations.
var now = time.Date(2025, 12, 18, 3, 20, 0, 0, time.UTC).UnixMilli()

const (
	second = int64(1000)
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
)

// fakeCluster describes a cluster from outside. Its nodes report what real ones would.
type fakeCluster struct {
	nodes []*fakeNode
	// terms are the leaders of the past, oldest first.
	terms []fakeTerm
	// change and transferTo are the operations in progress.
	change     *wire.PendingChange
	transferTo uint64
	removed    string
}

type fakeTerm struct {
	term, leader uint64
	since        int64
	// until is when the leader was lost; 0 if it still leads.
	until int64
}

type fakeNode struct {
	id     uint64
	role   string // "voter", "learner" or "" for a node that is not a member
	failed int64  // when it stopped, or 0
	// failure is the result of a request, if it failed.
	failure Failure
	// behind is the number of entries that its log lacks.
	behind uint64
	// unknown means that no report of this node has ever arrived.
	unknown bool
	// silent is the time since the leader heard from it, if it responds nevertheless.
	silent   int64
	instance uint64 // its data directory; 0 means that of the first node with this ID
	wiped    bool   // another process has taken its addresses
	note     string
	change   func(*Report)
}

// threeVoters returns a healthy cluster. Node 3 has led term 7 for four days.
func threeVoters() *fakeCluster { return voters(3) }

// voters returns a healthy cluster of n voters, of which the last one leads.
func voters(n int) *fakeCluster {
	f := &fakeCluster{terms: []fakeTerm{{term: 7, leader: uint64(n), since: now - 4*day}}}
	for id := range n {
		f.nodes = append(f.nodes, &fakeNode{id: uint64(id + 1), role: view.Voter})
	}
	return f
}

func (f *fakeCluster) node(id uint64) *fakeNode { return f.nodes[id-1] }

func (f *fakeCluster) learner() *fakeNode {
	n := &fakeNode{id: uint64(len(f.nodes) + 1), role: view.Learner}
	f.nodes = append(f.nodes, n)
	return n
}

// fail stops a node some time ago. If it was the leader, another one takes over.
func (f *fakeCluster) fail(id uint64, ago int64, failure Failure) *fakeCluster {
	n := f.node(id)
	n.failed, n.failure, n.behind = now-ago, failure, min(200*uint64(ago/second), lastIndex)
	last := &f.terms[len(f.terms)-1]
	if last.leader != id {
		return f
	}
	last.until = n.failed + 400
	for _, next := range f.nodes {
		if next.failed == 0 && next.role == view.Voter && f.majority() {
			f.terms = append(f.terms, fakeTerm{term: last.term + 1, leader: next.id, since: last.until + 400})
			return f
		}
	}
	return f
}

// stop ends the leadership when there is no majority.
func (f *fakeCluster) stop() {
	if last := &f.terms[len(f.terms)-1]; last.until == 0 && !f.majority() {
		for _, n := range f.nodes {
			last.until = max(last.until, n.failed+400)
		}
	}
}

func (f *fakeCluster) majority() bool {
	voters, alive := 0, 0
	for _, n := range f.nodes {
		if n.role == view.Voter {
			voters++
			if n.failed == 0 {
				alive++
			}
		}
	}
	return alive > voters/2
}

const lastIndex = 1_402_816

// report returns the report of a node at the time when it last sent one.
func (f *fakeCluster) report(n *fakeNode) *Report {
	at := now
	if n.failed != 0 {
		at = n.failed
	}
	r := &Report{
		InstanceID: n.instanceID(), DataDir: fmt.Sprintf("/var/lib/balsa/n%d", n.id), ClusterName: "orders",
		Time: at, Started: now - 9*day, Autopilot: true, StateVersion: 2, KnownVersion: 2,
	}
	r.NodeID, r.ClusterID, r.State, r.Role = n.id, "5b0c2c3e-8f0e-4c53-9f65-5c7c7a3c1a11", "ready", "follower"
	r.FirstIndex, r.LastIndex = 1_300_001, lastIndex-n.behind
	r.CommitIndex, r.AppliedIndex, r.ConfigurationIndex = r.LastIndex, r.LastIndex, 1_290_000
	r.Change, r.TransferTo = f.change, f.transferTo
	for i, t := range f.terms {
		if t.since > at {
			break
		}
		r.Term = t.term
		p := Period{Since: t.since, Up: true, Role: "follower", Term: t.term, Member: n.role, Leader: t.leader}
		if t.leader == n.id {
			p.Role = "leader"
		}
		r.Past = append(r.Past, p)
		first := uint64(1_300_001)
		if i > 0 {
			first = uint64(lastIndex - 100*(at-t.since)/second)
			r.Terms[i-1].Last = first - 1
		}
		r.Terms = append(r.Terms, view.Run{Term: t.term, First: first, Last: r.LastIndex})
		r.LeaderID, r.Role = t.leader, p.Role
		if t.until != 0 && t.until <= at {
			p.Since, p.Leader, p.Role = t.until, 0, "pre-candidate"
			if n.role != view.Voter {
				p.Role = "follower"
			}
			r.Past = append(r.Past, p)
			r.LeaderID, r.Role = 0, p.Role
		}
	}
	for i := range int(PastTime / WriteInterval) {
		rate := 200 + float64(i*7%11)
		for _, t := range f.terms {
			if end := at - int64(180-i-1)*5*second; t.until != 0 && end > t.until && (len(f.terms) == 1 || end < t.until+5*second) {
				rate = 0
			}
		}
		r.Writes = append(r.Writes, rate)
	}
	f.addMembers(r)
	if n.change != nil {
		n.change(r)
	}
	return r
}

func (n *fakeNode) instanceID() string { return instance(cmp.Or(n.instance, n.id)) }

func instance(id uint64) string { return fmt.Sprintf("9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c%02d", id) }

func (f *fakeCluster) addMembers(r *Report) {
	for _, n := range f.nodes {
		m := wire.Member{
			ID: n.id, InstanceID: n.instanceID(), Status: wire.StatusAlive, Role: wire.RoleFollower, StatusSince: now - 9*day,
			RPCAddr: fmt.Sprintf("10.0.3.%d:21001", 10+n.id), APIAddr: fmt.Sprintf("10.0.3.%d:3001", 10+n.id), GossipAddr: fmt.Sprintf("10.0.3.%d:20001", 10+n.id),
		}
		if n.wiped {
			m.APIAddr, m.GossipAddr = "", ""
		}
		switch n.role {
		case view.Voter:
			r.Voters = append(r.Voters, n.id)
		case view.Learner:
			r.Learners = append(r.Learners, n.id)
			m.Role = wire.RoleLearner
		default:
			m.Role = wire.RoleNone
		}
		if n.id == r.LeaderID {
			m.Role = wire.RoleLeader
		}
		if n.failed != 0 && n.failed+5*second < r.Time {
			m.Status, m.StatusSince = wire.StatusDead, n.failed+5*second
		}
		if r.Role == wire.RoleLeader {
			m.Note = n.note
		}
		if r.Role == wire.RoleLeader && n.role != "" {
			m.MatchIndex, m.LastContactMS = new(lastIndex-n.behind), new(int64(20))
			if n.id == r.NodeID {
				m.LastContactMS = new(int64(0))
			}
			if n.failed != 0 {
				m.LastContactMS = new(min(r.Time-n.failed, r.Time-r.Past[len(r.Past)-1].Since))
				if r.Past[len(r.Past)-1].Since > n.failed {
					m.MatchIndex = new(uint64(0)) // no response since the election
				}
			}
			if n.silent != 0 {
				m.LastContactMS = new(n.silent)
			}
			if n.behind > 1000 {
				m.CaughtUp = new(int(100 * (lastIndex - n.behind) / lastIndex))
			}
		}
		r.Members = append(r.Members, m)
	}
}

// isolate cuts a node off from all others for some time.
func (f *fakeCluster) isolate(id uint64, time int64) *fakeCluster {
	f.terms[len(f.terms)-1].until = now - time
	for _, n := range f.nodes {
		if n.id != id {
			n.failed, n.failure = now-time, Unreachable
		}
	}
	return f
}

// wipe restarts nodes at their addresses with empty data directories. The new process answers the
// request for a report, and gossip forgets the addresses of the old one.
func (f *fakeCluster) wipe(ids ...uint64) *fakeCluster {
	for _, id := range ids {
		f.fail(id, minute, "").node(id).wiped = true
		f.nodes = append(f.nodes, &fakeNode{id: id, instance: 90 + id})
	}
	return f
}

// silent keeps the leader from hearing a node that responds to the others.
func (f *fakeCluster) silent(id uint64, time int64) *fakeCluster {
	f.node(id).silent = time
	return f
}

// reporting changes the report of a node.
func (f *fakeCluster) reporting(id uint64, change func(*Report)) *fakeCluster {
	f.node(id).change = change
	return f
}

// input returns what a node knows about the cluster.
func (f *fakeCluster) input(self uint64) Input {
	f.stop()
	in := Input{Self: *f.report(f.node(self)), Removed: f.removed}
	for _, n := range f.nodes {
		if n.id == self || n.role == "" || len(in.Self.Voters) == 0 {
			continue
		}
		a := Answer{ID: n.id, Failure: n.failure}
		if n.failure == Rejected {
			a.Refusal = fmt.Sprintf("the certificate of node %d comes from another CA: create it with the CA of this cluster, or add its CA to ca.crt", n.id)
		}
		if !n.unknown {
			a.Report = f.report(n)
		}
		if n.wiped {
			a.Report = &Report{NodeID: n.id, State: "waiting", InstanceID: instance(90 + n.id), Time: now, Started: n.failed}
		}
		in.Others = append(in.Others, a)
	}
	return in
}

func farFrom(id, ms int64) func(*Report) {
	return func(r *Report) {
		r.Timeouts = TimeoutAdvice{
			Problem:    fmt.Sprintf("a round trip from node %d to node %d takes %dms, which is too long for the election timeout of 300ms", r.NodeID, id, ms),
			Flags:      fmt.Sprintf("--heartbeat-interval %dms --election-timeout %vs", ms+10, float64(ms+10)/100),
			ElectionMS: 10 * (ms + 10),
		}
	}
}

func leaderless(f *fakeCluster, since int64) *fakeCluster {
	f.terms[0].until = now - since
	return f
}
