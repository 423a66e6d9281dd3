package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
	"balsa/gossip"
	"balsa/gossip/cluster"
	"balsa/raft"
	"balsa/raft/platform"
	"balsa/raft/view"
	"balsa/rpc"
)

// View implements [api.Cluster].
func (s clusterView) View(ctx context.Context) (wire.Overview, error) {
	in, err := s.survey(ctx)
	if err != nil {
		return wire.Overview{}, err
	}
	o := overview.Build(in)
	if o.Severity == wire.SeverityOutage || o.LeaderID == 0 {
		return o, nil
	}
	if in.Unready = s.checkLeader(ctx, raft.NodeID(o.LeaderID)); in.Unready != (overview.Unready{}) {
		o = overview.Build(in)
	}
	return o, nil
}

// survey collects the reports of this node and the other members.
func (s *server) survey(ctx context.Context) (overview.Input, error) {
	others, err := s.reports.get(ctx)
	if err != nil {
		return overview.Input{}, err
	}
	own, err := s.report(ctx)
	if err != nil {
		return overview.Input{}, err
	}
	return overview.Input{
		Self: own, Others: others.answers, Removed: others.removed, Election: s.cfg.Node.Election,
		LoopbackProblem: s.cluster.LoopbackProblem(),
	}, nil
}

// Report returns the report of this node to another member.
func (s service) Report(ctx context.Context) []byte {
	report, err := s.report(ctx)
	if err != nil {
		return nil // the node is stopping
	}
	encoded, err := json.Marshal(report)
	if err != nil {
		s.log.Error("cannot encode the report of this node", "error", err)
	}
	return encoded
}

// report returns what this node reports about itself.
func (s *server) report(ctx context.Context) (overview.Report, error) {
	status, err := clusterView{s}.Status(ctx)
	if err != nil {
		return overview.Report{}, err
	}
	r := overview.Report{
		ClusterStatus: status, InstanceID: gossip.UUID(s.logStore.Identity().InstanceID).String(),
		DataDir: s.cfg.DataDir, ClusterName: s.cfg.Gossip.Cluster, Time: time.Now().UnixMilli(),
		Autopilot: !s.cfg.NoAutopilot,
		Version:   s.cfg.Version, KnownVersion: uint32(s.cfg.StateVersion), Timeouts: s.timeoutAdvice(),
		MaxVoters: s.cfg.Autopilot.MaxVoters,
	}
	if dir, err := filepath.Abs(r.DataDir); err == nil {
		r.DataDir = dir
	}
	if r.State == stateDiverged {
		r.SavedDir = savedDir(r.DataDir)
	}
	if missing := s.missingFile.Load(); missing != nil {
		r.MissingFile = missing.path
		r.NothingToRescue = s.hasHadNoData()
	}
	s.history.addTo(&r)
	for _, c := range s.gossip.Conflicts() {
		if c.Kind == gossip.ConflictCluster {
			r.OtherCluster = append(r.OtherCluster, c.Addr)
			continue
		}
		r.Conflicts = append(r.Conflicts, c.Message)
	}
	r.Conflicts = append(r.Conflicts, s.expiryWarnings(time.Now())...)
	r.ReloadErrors = s.reloadErrors()
	if s.access != nil {
		r.ReloadsClients = s.access.IsReloading() // first, so that an old digest never looks final
		r.Clients = s.access.Digest()
	}
	for id := range s.promotions.Range {
		r.Promotions = append(r.Promotions, uint64(id.(raft.NodeID)))
	}
	if damage := s.damage.Load(); damage != nil {
		r.Conflicts = append(r.Conflicts, *damage)
	}
	r.ReplacesMember = errors.Is(s.cluster.NotJoined(), cluster.ErrIDInUse)
	m := s.member.Load()
	if m == nil {
		return r, nil
	}
	raftStatus, err := m.node.Status(ctx)
	if err != nil {
		return overview.Report{}, err
	}
	peers := s.transport.Stats().Peers
	r.UnconnectedVoters = unconnectedVoters(s.cfg.ID, raftStatus.Configuration, peers)
	r.Refusals = s.refusals.current(membersToAsk(s.cfg.ID, raftStatus.Configuration), peers)
	for id, peer := range peers {
		if peer.Unreachable {
			r.Unreachable = append(r.Unreachable, uint64(id))
		}
	}
	for _, snapshot := range m.node.Snapshots() {
		if snapshot.Err != nil {
			r.Conflicts = append(r.Conflicts, fmt.Sprintf("node %d cannot catch up: %v", s.cfg.ID, errors.Unwrap(snapshot.Err)))
		}
	}
	if version, err := m.state.Version(); err == nil {
		r.StateVersion = uint32(version)
	}
	r.TTLUsage = ttlUsage(m.state)
	tick := m.node.TickInterval()
	r.DiskWriteMS = (time.Duration(raftStatus.TicksWriting) * tick).Milliseconds()
	r.LeaderContactMS = (time.Duration(raftStatus.TicksSinceLeader) * tick).Milliseconds()
	r.Terms = runs(raftStatus.Terms, raftStatus.LastIndex)
	return r, nil
}

// unconnectedVoters returns the voters to which a voter has no connection. That includes those that it is
// dialling for the first time: behind a firewall, the attempt takes seconds to fail.
func unconnectedVoters(self raft.NodeID, configuration raft.Configuration, peers map[raft.NodeID]rpc.PeerStats) []uint64 {
	if !configuration.IsVoter(self) {
		return nil // only voters keep dialling each other
	}
	var ids []uint64
	for _, id := range configuration.Voters() {
		if id != self && (peers[id].Unreachable || peers[id].Connections == 0) {
			ids = append(ids, uint64(id))
		}
	}
	return ids
}

// runs returns the terms of log entries that end with entry end.
func runs(spans []raft.TermSpan, end raft.Index) []view.Run {
	var all []view.Run
	for i, span := range spans {
		last := end
		if i+1 < len(spans) {
			last = spans[i+1].First - 1
		}
		all = append(all, view.Run{Term: uint64(span.Term), First: uint64(span.First), Last: uint64(last)})
	}
	return all
}

// reports collects the reports of the other members while clients ask for an overview.
type reports struct {
	*server

	mu     sync.Mutex
	latest *round
}

// round is one attempt to get the reports of all other members. Its result does not change once
// done is closed.
type round struct {
	began         time.Time
	configuration raft.Configuration
	leader        uint64
	done          chan struct{}
	answers       []overview.Answer
	// removed is the reason why this node was removed, if another member has reported that.
	removed string
}

const (
	// reportInterval is the minimum time between the beginnings of two rounds with the same members and leader.
	reportInterval = time.Second
	// reportTimeout is how long a node may take to answer, in addition to the round trips.
	reportTimeout = time.Second
	// maxAsked limits the number of nodes that are asked, unless there are more voters.
	maxAsked = 50
)

// get returns the result of a round that began at most about a second ago. All clients share it,
// so that the number of open dashboards does not matter to the other members.
func (r *reports) get(ctx context.Context) (*round, error) {
	current := r.currentRound()
	select {
	case <-current.done:
		return current, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// currentRound returns the latest round, and starts a new one if that is over and outdated.
func (r *reports) currentRound() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, configuration, leader := r.latest, r.configuration(), r.leader()
	if previous != nil {
		select {
		case <-previous.done:
		default:
			return previous
		}
		if time.Since(previous.began) < reportInterval && previous.leader == leader &&
			slices.Equal(previous.configuration.Members, configuration.Members) {
			return previous
		}
	}
	next := &round{began: time.Now(), configuration: configuration, leader: leader, done: make(chan struct{})}
	r.latest = next
	// The round belongs to all waiting clients, so it does not end with the first one.
	r.background.run(func(ctx context.Context) {
		defer close(next.done)
		r.ask(ctx, next)
		if previous != nil {
			next.keepReports(previous)
		}
	})
	return next
}

// ask asks the other members at the same time.
func (r *reports) ask(ctx context.Context, into *round) {
	ids := membersToAsk(r.cfg.ID, into.configuration)
	into.answers = make([]overview.Answer, len(ids))
	errs := make([]error, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() { into.answers[i], errs[i] = r.askOne(ctx, reportTimeout, id) })
	}
	all.Wait()
	for _, err := range errs {
		if refusal, ok := errors.AsType[*rpc.Refusal](err); ok && refusal.Code == rpc.Removed {
			into.removed = refusal.Message
		}
	}
}

// keepReports copies the last known reports of the nodes that have not answered. There are rounds
// only while a client asks, so a node may have failed long after its last report.
func (r *round) keepReports(previous *round) {
	for i, a := range r.answers {
		member, _ := r.configuration.Member(raft.NodeID(a.ID))
		instance := gossip.UUID(member.Instance).String() // a replaced node had the same ID
		for _, old := range previous.answers {
			if a.Report == nil && old.Report != nil && old.ID == a.ID && old.Report.InstanceID == instance {
				r.answers[i].Report = old.Report
				r.answers[i].Outdated = old.Outdated || old.Failure == "" && r.began.Sub(previous.began) > 3*reportInterval
			}
		}
	}
}

// membersToAsk returns all other voters, because balsa status --wait needs their answers, and as many learners
// as maxAsked allows.
func membersToAsk(self raft.NodeID, configuration raft.Configuration) []raft.NodeID {
	var voters, learners []raft.NodeID
	for _, m := range configuration.Members {
		switch {
		case m.ID == self:
		case configuration.IsVoter(m.ID):
			voters = append(voters, m.ID)
		default:
			learners = append(learners, m.ID)
		}
	}
	all := slices.Concat(voters, learners)
	return all[:max(len(voters), min(len(all), maxAsked))]
}

// askOne requests a node's report. It waits for timeout, plus four round trips to connect and send the request.
func (r *reports) askOne(ctx context.Context, timeout time.Duration, id raft.NodeID, addrs ...string) (overview.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+4*r.transport.RoundTrip())
	defer cancel()
	answer := overview.Answer{ID: uint64(id)}
	encoded, err := r.transport.AskReport(ctx, id, addrs...)
	report := new(overview.Report)
	if err == nil {
		err = json.Unmarshal(encoded, report)
	}
	if err != nil {
		answer.Failure = failureOf(err)
		if refusal, rejected := errors.AsType[*rpc.Refusal](err); rejected {
			answer.Refusal = refusal.Message
		}
		return answer, err
	}
	report.AdjustClock(time.Now())
	answer.Report = report
	return answer, nil
}

// failureOf returns why a node did not answer.
func failureOf(err error) overview.Failure {
	if platform.IsErrno(err, syscall.ECONNREFUSED) {
		return overview.Refused
	}
	if _, rejected := errors.AsType[*rpc.Refusal](err); rejected {
		return overview.Rejected
	}
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return overview.Unreachable
	}
	return overview.Silent
}
