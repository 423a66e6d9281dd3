package autopilot

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/platform"
)

// TestScripts runs the files in testdata/scripts. Each describes what a leader sees of
// its cluster, second by second, and the resulting actions and notes, and tests the
// rule that it is named after. To update the expected output, run "go test
// ./gossip/autopilot -run Scripts -rewrite" and check the diff.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		if platform.IsStray(path) {
			return
		}
		datadriven.RunTest(t, path, (&script{}).run)
	})
}

var (
	thisCluster  = gossip.UUID{0xc1}
	otherCluster = gossip.UUID{0xc2}
)

// script is a cluster from the perspective of its leader, n1. A member that answers
// receives missing entries within a second, unless the script says otherwise.
type script struct {
	cfg     Config
	world   clusterState
	start   time.Time
	memory  *memory
	log     strings.Builder
	silent  map[raft.NodeID]bool
	lagging map[raft.NodeID]bool // stay at the match index given in the script
	refuse  error                // the error of the next changes, if any
	// growth is how many entries are committed per second, lag how many of them are
	// always in flight.
	growth, lag raft.Index
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "cluster":
		s.cluster(t, d)
	case "gossip":
		s.gossip(t, d)
	case "conflict":
		var id uint64
		d.ScanArgs(t, "id", &id)
		s.world.conflicts = append(s.world.conflicts, gossip.Conflict{Kind: gossip.ConflictID, ID: id})
	case "raft":
		s.raft(t, d)
	case "by-hand":
		return s.byHand(t, d)
	case "remove":
		return s.remove(ids(t, d, "id")[0])
	case "run":
		return s.advance(t, d)
	case "notes":
		return s.notes()
	case "log":
		defer s.log.Reset()
		return s.log.String()
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
	return ""
}

// cluster starts a script: n1 leads, and all nodes are alive, in contact and up to
// date.
func (s *script) cluster(t *testing.T, d *datadriven.TestData) {
	s.start = time.Unix(1000, 0)
	s.cfg = Config{
		Raft: nothing{}, View: nothing{}, ClusterID: thisCluster, Enabled: !d.HasArg("off"),
		Logger: slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{ReplaceAttr: withoutTime})),
	}
	d.MaybeScanArgs(t, "max-voters", &s.cfg.MaxVoters)
	d.MaybeScanArgs(t, "min-voters", &s.cfg.MinVoters)
	s.cfg.RemoveDeadAfter = seconds(t, d, "remove-dead-after")
	var err error
	if s.cfg, err = s.cfg.withDefaults(); err != nil {
		t.Fatal(err)
	}
	s.silent, s.lagging = map[raft.NodeID]bool{}, map[raft.NodeID]bool{}
	s.world = clusterState{time: s.start, tick: 10 * time.Millisecond}
	entries := uint64(100_000)
	d.MaybeScanArgs(t, "entries", &entries)
	s.world.status = raft.Status{
		ID: 1, Role: raft.Leader, CurrentTerm: 2, LastIndex: raft.Index(entries), CommitIndex: raft.Index(entries), ConfigurationIndex: 1,
	}
	for _, id := range ids(t, d, "voters") {
		s.addMember(raft.Member{ID: id, Instance: instanceOf(id), Address: addressOf(id), Voter: true})
	}
	for _, id := range ids(t, d, "learners") {
		s.addMember(raft.Member{ID: id, Instance: instanceOf(id), Address: addressOf(id)})
	}
	for _, m := range s.world.status.Configuration.Members {
		s.see(s.asAlive(m))
	}
	s.memory = newMemory(2)
}

// nothing implements the fields of Config that decide does not use.
type nothing struct {
	Raft
	View
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey || a.Key == "instance" {
		return slog.Attr{}
	}
	return a
}

// The data directory and the address of a node follow from its ID.
func instanceOf(id raft.NodeID) raft.InstanceID { return raft.InstanceID{0xaa, byte(id)} }
func addressOf(id raft.NodeID) string           { return fmt.Sprintf("10.0.0.%d:21000", id) }

func (s *script) addMember(m raft.Member) {
	members := &s.world.status.Configuration.Members
	i, found := slices.BinarySearchFunc(*members, m.ID, func(m raft.Member, id raft.NodeID) int { return int(m.ID) - int(id) })
	if found {
		(*members)[i] = m
		return
	}
	*members = slices.Insert(*members, i, m)
	if m.ID != 1 {
		s.world.status.Peers = append(s.world.status.Peers, raft.PeerStatus{ID: m.ID, State: "probe"})
	}
}

// asAlive returns the gossip entry of a live node of this cluster.
func (s *script) asAlive(m raft.Member) gossip.Member {
	return gossip.Member{
		ID: uint64(m.ID), Name: "n", InstanceID: gossip.UUID(m.Instance), ClusterID: thisCluster, RPCAddr: m.Address, Status: gossip.StatusAlive,
	}
}

// see sets the gossip entry of the node with this name and ID.
func (s *script) see(m gossip.Member) {
	s.world.gossip = slices.DeleteFunc(s.world.gossip, func(o gossip.Member) bool { return o.ID == m.ID && o.Name == m.Name })
	if m.Status != "unknown" {
		s.world.gossip = append(s.world.gossip, m)
	}
}

// gossip sets the gossip entries of nodes:
//
//	gossip id=4 [status=alive|dead|left|unknown] [name=n] [instance=..] [cluster=none|other] [addr=host:port]
func (s *script) gossip(t *testing.T, d *datadriven.TestData) {
	for _, id := range ids(t, d, "id") {
		m := s.asAlive(raft.Member{ID: id, Instance: instanceOf(id), Address: addressOf(id)})
		var instance int
		if d.MaybeScanArgs(t, "instance", &instance); instance > 0 {
			m.InstanceID[1] = byte(instance)
		}
		d.MaybeScanArgs(t, "name", &m.Name)
		d.MaybeScanArgs(t, "addr", &m.RPCAddr)
		d.MaybeScanArgs(t, "status", (*string)(&m.Status))
		var cluster string
		switch d.MaybeScanArgs(t, "cluster", &cluster); cluster {
		case "none":
			m.ClusterID = gossip.UUID{}
		case "other":
			m.ClusterID = otherCluster
		}
		s.see(m)
	}
}

// raft sets the contact to members, or the state of the leader:
//
//	raft id=4 [silent|heard] [match=430] [state=snapshot]
//	raft [growth=5000] [lag=2000] [transfer=2] [joint|settled] [uncommitted] [refuse=text|accept] [term=3]
func (s *script) raft(t *testing.T, d *datadriven.TestData) {
	status := &s.world.status
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "id", "match", "state":
		case "silent", "heard":
			for _, id := range ids(t, d, "id") {
				s.silent[id] = arg.Key == "silent"
			}
		case "growth":
			s.growth = raft.Index(number(t, arg.Vals[0]))
		case "lag":
			s.lag = raft.Index(number(t, arg.Vals[0]))
		case "uncommitted":
			status.ConfigurationIndex = status.CommitIndex + 1
		case "transfer":
			status.TransferTo = raft.NodeID(number(t, arg.Vals[0]))
		case "joint", "settled":
			for i := range status.Configuration.Members {
				m := &status.Configuration.Members[i]
				m.OldVoter = m.Voter && arg.Key == "joint"
			}
			status.ConfigurationIndex = min(status.ConfigurationIndex, status.CommitIndex)
		case "refuse":
			s.refuse = errors.New("raft: " + strings.ReplaceAll(arg.Vals[0], "-", " "))
		case "accept":
			s.refuse = nil
		case "term":
			status.CurrentTerm = raft.Term(number(t, arg.Vals[0]))
			for i := range status.Peers {
				status.Peers[i].TicksSinceReply = 0
			}
			s.memory = newMemory(status.CurrentTerm)
		default:
			t.Fatalf("%s: unknown argument %s", d.Pos, arg.Key)
		}
	}
	for _, id := range ids(t, d, "id") {
		i := slices.IndexFunc(status.Peers, func(p raft.PeerStatus) bool { return p.ID == id })
		if i < 0 {
			t.Fatalf("%s: n%d is not a member", d.Pos, id)
		}
		s.lagging[id] = d.MaybeScanArgs(t, "match", (*uint64)(&status.Peers[i].MatchIndex)) || d.HasArg("state")
		status.Peers[i].State = "replicate"
		d.MaybeScanArgs(t, "state", &status.Peers[i].State)
	}
}

// byHand changes the configuration, as an operator does.
func (s *script) byHand(t *testing.T, d *datadriven.TestData) string {
	var change raft.Change
	for _, arg := range d.CmdArgs {
		id := raft.NodeID(number(t, arg.Vals[0]))
		m, _ := s.world.status.Configuration.Member(id)
		switch arg.Key {
		case "demote", "promote":
			m.Voter, m.StayLearner = arg.Key == "promote", arg.Key == "demote"
			change.Set = append(change.Set, m)
		case "remove":
			change.Remove = append(change.Remove, id)
		}
	}
	s.apply(change)
	return s.world.status.Configuration.String()
}

// remove asks for a removal, as [Autopilot.Remove] does.
func (s *script) remove(id raft.NodeID) string {
	servers := survey(s.world, s.cfg.ClusterID)
	s.memory.observe(s.cfg, s.world, servers)
	d := &planner{cfg: s.cfg, now: s.world.time, status: s.world.status, memory: s.memory, servers: servers}
	a, err := d.remove(id)
	if err != nil {
		return err.Error()
	}
	s.apply(a.change)
	return s.world.status.Configuration.String()
}

// advance advances the time, second by second, and prints the actions.
//
//	run for=10s [flapping=(2,3)]
//
// The gossip status of flapping nodes changes every second.
func (s *script) advance(t *testing.T, d *datadriven.TestData) string {
	var out strings.Builder
	for range int(seconds(t, d, "for") / time.Second) {
		s.world.time = s.world.time.Add(time.Second)
		s.second()
		s.flap(ids(t, d, "flapping"))
		servers, a := s.runOnce()
		logNewNotes(s.cfg.Logger, s.memory, s.world.time, servers)
		if a == nil {
			continue
		}
		fmt.Fprintf(&out, "%4gs  %s", s.world.time.Sub(s.start).Seconds(), a)
		switch {
		case s.refuse != nil:
			fmt.Fprintf(&out, ": %v", s.refuse)
			s.memory.refused(s.cfg, a, s.refuse, s.world.time)
		case a.transfer == raft.None:
			if a.change.BaseIndex != s.world.status.ConfigurationIndex {
				t.Fatalf("%s: the change is based on %d", d.Pos, a.change.BaseIndex)
			}
			s.apply(a.change)
			fmt.Fprintf(&out, ": %s", s.world.status.Configuration)
		}
		out.WriteByte('\n')
	}
	return out.String()
}

// second simulates one second of replication.
func (s *script) second() {
	status := &s.world.status
	status.CommitIndex += s.growth
	status.LastIndex = status.CommitIndex
	for i := range status.Peers {
		p := &status.Peers[i]
		switch {
		case s.silent[p.ID]:
			p.TicksSinceReply += int(time.Second / s.world.tick)
			continue
		case !s.lagging[p.ID]:
			p.MatchIndex, p.State = status.CommitIndex-s.lag, "replicate"
		}
		p.TicksSinceReply = 0
	}
}

func (s *script) flap(flapping []raft.NodeID) {
	for i := range s.world.gossip {
		m := &s.world.gossip[i]
		switch {
		case !slices.Contains(flapping, raft.NodeID(m.ID)):
		case m.Status == gossip.StatusAlive:
			m.Status = gossip.StatusDead
		default:
			m.Status = gossip.StatusAlive
		}
	}
}

func (s *script) runOnce() ([]*server, *action) {
	servers := survey(s.world, s.cfg.ClusterID)
	s.memory.observe(s.cfg, s.world, servers)
	return servers, decide(s.cfg, s.world, s.memory, servers)
}

// apply applies a change as Raft would, with both steps of joint consensus at once.
func (s *script) apply(change raft.Change) {
	status := &s.world.status
	for _, m := range change.Set {
		s.addMember(m)
	}
	for _, id := range change.Remove {
		m, _ := status.Configuration.Member(id)
		status.Configuration.Removed = append(status.Configuration.Removed, raft.RemovedMember{ID: id, Instance: m.Instance})
		status.Configuration.Members = slices.DeleteFunc(status.Configuration.Members, func(m raft.Member) bool { return m.ID == id })
		status.Peers = slices.DeleteFunc(status.Peers, func(p raft.PeerStatus) bool { return p.ID == id })
	}
	status.CommitIndex++
	status.LastIndex = status.CommitIndex
	status.ConfigurationIndex = status.CommitIndex
}

// notes prints the notes for operators.
func (s *script) notes() string {
	servers, _ := s.runOnce()
	var out strings.Builder
	for _, n := range notes(servers) {
		fmt.Fprintf(&out, "%s: %s\n", raft.NodeID(n.ID), n.Text)
	}
	return out.String()
}

func ids(t *testing.T, d *datadriven.TestData, key string) []raft.NodeID {
	var list []raft.NodeID
	if arg, ok := d.Arg(key); ok {
		for _, v := range arg.Vals {
			list = append(list, raft.NodeID(number(t, v)))
		}
	}
	return list
}

func number(t *testing.T, s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func seconds(t *testing.T, d *datadriven.TestData, key string) time.Duration {
	arg, ok := d.Arg(key)
	if !ok {
		return 0
	}
	v, err := time.ParseDuration(arg.Vals[0])
	if err != nil {
		t.Fatal(err)
	}
	return v
}
