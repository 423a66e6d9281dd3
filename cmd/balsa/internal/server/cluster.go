package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"balsa/api"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
	"balsa/cmd/internal/english"
	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
)

// clusterView implements the API's view of the cluster. It merges the members in Raft's
// configuration with the nodes that gossip has discovered.
type clusterView struct{ *server }

var _ api.Cluster = clusterView{}

// The values of wire.ClusterStatus.State.
const (
	stateWaiting    = "waiting"              // this server does not belong to a cluster yet
	stateStarting   = "starting"             // its Raft node is about to start
	stateElecting   = "electing"             // there is no known leader
	stateReceiving  = "receiving-snapshot"   // it is receiving a snapshot
	stateRecovering = "recovering"           // it is receiving log entries that its disk lost
	stateCatchingUp = "catching-up"          // its state is behind the commit index
	stateDiverged   = overview.StateDiverged // its log conflicts with the leader's
	stateReady      = "ready"
)

// readyTimeout bounds the readiness check, because load balancers expect a quick response.
const readyTimeout = time.Second

// Ready implements [api.Cluster]. A node is ready if it can serve a linearizable read, which
// requires a leader, a majority, and a local state that has caught up.
//
// A node that is recovering lost log entries is not ready, although it can serve such reads.
// During a rolling restart, operators stop the next node as soon as the last one is ready. A
// recovering node cannot replace the next one, because it votes only for candidates that have
// the entries it lost.
func (s clusterView) Ready(ctx context.Context) error {
	if s.diverged.Load() != nil {
		status, _ := s.Status(ctx) // it fails only on a member
		return errors.New(status.Message)
	}
	m := s.member.Load()
	if m == nil {
		return errors.New(s.describeWaiting())
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout+3*s.transport.RoundTrip()) // a follower's read takes up to three round trips
	defer cancel()
	_, readErr := m.node.ReadIndex(ctx)
	status, err := s.Status(context.WithoutCancel(ctx))
	switch {
	case err != nil:
		return err
	case status.RecoveryTargetIndex != 0, status.State == stateFilesMissing:
		return errors.New(status.Message)
	case readErr == nil:
		return nil
	}
	return fmt.Errorf("this node cannot serve linearizable reads: %s", status.Message)
}

// Status implements [api.Cluster].
func (s clusterView) Status(ctx context.Context) (wire.ClusterStatus, error) {
	out := wire.ClusterStatus{NodeID: uint64(s.cfg.ID), Role: raft.Follower.String()}
	out.Full, _ = s.full.Load().(string)
	if s.hasJoined() {
		out.ClusterID = gossip.UUID(s.logStore.Identity().ClusterID).String()
	}
	m := s.member.Load()
	if reason := s.diverged.Load(); reason != nil {
		s.addDiverged(&out, *reason)
		return out, nil
	}
	if m == nil {
		out.State, out.Message = stateWaiting, s.describeWaiting()
		if out.ClusterID != "" {
			out.State = stateStarting
		}
		if err := s.cluster.InitRefusal(); err != nil {
			out.InitRefusal = err.Error()
		}
		out.Members = mergeMembers(raft.Status{}, 0, s.gossip.Members())
		out.Message += s.conflicts()
		return out, nil
	}
	status, err := m.node.Status(ctx)
	if err != nil {
		return out, err
	}
	out.Role = status.Role.String()
	out.Term = uint64(status.CurrentTerm)
	out.LeaderID = uint64(status.Leader)
	out.CommitIndex = uint64(status.CommitIndex)
	out.AppliedIndex = uint64(status.LastApplied)
	out.FirstIndex = uint64(status.FirstIndex)
	out.LastIndex = uint64(status.LastIndex)
	out.RecoveryTargetIndex = uint64(status.RecoverTo.Index)
	out.ConfigurationIndex = uint64(status.ConfigurationIndex)
	out.Change = pendingChange(status)
	out.TransferTo = uint64(status.TransferTo)
	out.Voters = numbers(status.Configuration.Voters())
	out.Learners = numbers(status.Configuration.Learners())
	out.Members = mergeMembers(status, m.node.TickInterval(), s.gossip.Members())
	out.Receiving = addSnapshots(out.Members, m.node.Snapshots())
	addCatchUp(out.Members, status, s.cfg.Node.Election)
	s.addAutopilotNotes(out.Members)
	out.State, out.Message = describeState(status, out, s.unreachablePeers(), s.cfg.Node.Election)
	if problem := s.describeMissingFile(); problem != "" {
		out.State, out.Message = stateFilesMissing, problem
	}
	if out.Full != "" {
		out.Message += "; no room for more data: " + out.Full
	}
	if damage := s.damage.Load(); damage != nil {
		out.Message += "; warning: " + *damage
	}
	if advice := s.timeoutAdvice(); advice.Problem != "" {
		out.Message += "; warning: " + advice.Problem + ": start all nodes with " + advice.Flags
	}
	out.Message += s.conflicts()
	return out, nil
}

// unreachablePeers returns the nodes to which the last connection attempt failed.
func (s *server) unreachablePeers() map[uint64]bool {
	failed := map[uint64]bool{}
	for id, peer := range s.transport.Stats().Peers {
		failed[uint64(id)] = peer.Unreachable
	}
	return failed
}

// conflicts returns the warnings of gossip, formatted as the end of a message.
func (s *server) conflicts() string {
	var text strings.Builder
	for _, conflict := range s.gossip.Conflicts() {
		text.WriteString("; warning: " + conflict.Message)
	}
	return text.String()
}

// pendingChange returns the membership change in progress, or nil.
func pendingChange(status raft.Status) *wire.PendingChange {
	c, committed := status.Configuration, status.ConfigurationIndex <= status.CommitIndex
	if status.Leader == raft.None {
		committed = true // the commit index may be out of date without a leader
	}
	if committed && !c.Joint() {
		return nil
	}
	return &wire.PendingChange{
		Joint: c.Joint(), Committed: committed,
		OldVoters: numbers(c.OldVoters()), NewVoters: numbers(c.Voters()),
	}
}

// addSnapshots adds the snapshots that this node is sending to their receivers. It returns the
// snapshot that this node is receiving, or nil.
func addSnapshots(members []wire.Member, snapshots []node.SnapshotProgress) *wire.SnapshotProgress {
	var receiving *wire.SnapshotProgress
	for _, p := range snapshots {
		progress := &wire.SnapshotProgress{
			From: uint64(p.From), Index: uint64(p.Snapshot.Last.Index), Bytes: p.Offset, Size: p.Size,
		}
		if p.To == raft.None {
			receiving = progress
		}
		for i := range members {
			if p.To != raft.None && members[i].ID == uint64(p.To) && members[i].Role != wire.RoleNone {
				members[i].Snapshot = progress
			}
		}
	}
	return receiving
}

// addCatchUp adds the progress of the members that are catching up.
func addCatchUp(members []wire.Member, status raft.Status, election time.Duration) {
	for i := range members {
		m := &members[i]
		switch {
		case m.Snapshot != nil:
			m.CaughtUp = new(m.Snapshot.Percent())
		case m.MatchIndex == nil, *m.MatchIndex == 0 && *m.LastContactMS >= overview.Silence(election).Milliseconds():
			// The member's progress is unknown. If it is silent, a matchIndex of 0 is only the leader's initial value.
		case *m.MatchIndex+overview.CatchUpThreshold < uint64(status.LastIndex):
			m.CaughtUp = new(int(100 * *m.MatchIndex / uint64(status.LastIndex)))
		}
	}
}

func numbers(ids []raft.NodeID) []uint64 {
	var out []uint64
	for _, id := range ids {
		out = append(out, uint64(id))
	}
	return out
}

// describeState returns the state of a member as a constant and as a sentence. unreachable
// contains the nodes to which it cannot connect.
func describeState(status raft.Status, cluster wire.ClusterStatus, unreachable map[uint64]bool, election time.Duration) (state, message string) {
	voters, members := status.Configuration.Voters(), cluster.Members
	switch r := cluster.Receiving; {
	case status.RecoverTo != raft.EntryID{}:
		return stateRecovering, recovering(status)
	case r != nil:
		return stateReceiving, fmt.Sprintf("receiving a snapshot up to entry %d from node %d: %d %%", r.Index, r.From, r.Percent())
	case len(voters) == 0:
		return stateCatchingUp, "added to the cluster; waiting for the leader to send the log"
	case status.CommitIndex > status.LastApplied+overview.CatchUpThreshold:
		return stateCatchingUp, fmt.Sprintf("applying the log: entry %d of %d", status.LastApplied, status.CommitIndex)
	case status.LeaderCommit > status.LastApplied+overview.CatchUpThreshold:
		return stateCatchingUp, fmt.Sprintf("following node %d and catching up: entry %d of %d",
			status.Leader, status.LastApplied, status.LeaderCommit)
	case status.Role == raft.Leader:
		return stateReady, fmt.Sprintf("leading %s%s%s", english.Count(len(voters), "voter"), describePending(cluster), silentMembers(members, election))
	case status.Leader != raft.None:
		return stateReady, fmt.Sprintf("following node %d%s", status.Leader, learnerSuffix(status))
	case !status.Configuration.IsVoter(status.ID):
		return stateElecting, "no leader; this node does not vote" + deadVoters(voters, members, unreachable)
	}
	message = fmt.Sprintf("no leader: an election needs %d of %s%s",
		len(voters)/2+1, english.Count(len(voters), "voter"), deadVoters(voters, members, unreachable))
	if status.LastIndex == 1 {
		message += "; if balsa init was interrupted, repeat it"
	}
	return stateElecting, message
}

// recovering describes which log entries the disk has lost, and which node resends them.
func recovering(status raft.Status) string {
	if voters := status.Configuration.Voters(); len(voters) == 1 && voters[0] == status.ID {
		return fmt.Sprintf("recovering: the disk of this node has lost the end of the log, which ends with entry %d now "+
			"and ended with entry %d of term %d before; this is the only voter, so no other node can resend the missing entries: "+
			"stop the node, and start it with a copy of the whole data directory that has them, or run balsa recover to continue without them",
			status.LastIndex, status.RecoverTo.Index, status.RecoverTo.Term)
	}
	from := "the next leader"
	if status.Leader != raft.None {
		from = fmt.Sprintf("node %d", status.Leader)
	}
	return fmt.Sprintf("recovering: the disk of this node has lost the end of the log, which ends with entry %d now "+
		"and ended with entry %d of term %d before; until %s has resent the missing entries, this node cannot lead, "+
		"and votes only for nodes that have them",
		status.LastIndex, status.RecoverTo.Index, status.RecoverTo.Term, from)
}

// learnerSuffix returns a remark for a server that does not vote.
func learnerSuffix(status raft.Status) string {
	switch _, member := status.Configuration.Member(status.ID); {
	case !member:
		return ", but the log received so far does not list this node as a member"
	case !status.Configuration.IsVoter(status.ID):
		return " as a learner"
	}
	return ""
}

// describePending describes the membership change and the leadership transfer in progress.
func describePending(cluster wire.ClusterStatus) string {
	var text string
	if cluster.Change != nil {
		text = "; membership change in progress"
	}
	if cluster.TransferTo != 0 {
		text += fmt.Sprintf("; transferring leadership to node %d", cluster.TransferTo)
	}
	return text
}

// silentMembers lists the members that have not responded to the leader for a while.
func silentMembers(members []wire.Member, election time.Duration) string {
	var names []string
	for _, m := range members {
		if m.LastContactMS == nil {
			continue
		}
		if since := time.Duration(*m.LastContactMS) * time.Millisecond; since >= overview.Silence(election) {
			names = append(names, fmt.Sprintf("no response from node %d for %v", m.ID, since.Round(100*time.Millisecond)))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; " + strings.Join(names, ", ")
}

// deadVoters lists the voters that are not alive according to gossip, or to which this node
// cannot connect. A single survivor notices the latter first.
func deadVoters(voters []raft.NodeID, members []wire.Member, unreachable map[uint64]bool) string {
	var names []string
	for _, m := range members {
		switch {
		case !slices.Contains(voters, raft.NodeID(m.ID)):
		case m.Status != wire.StatusAlive:
			names = append(names, fmt.Sprintf("node %d (%s)", m.ID, m.Status))
		case unreachable[m.ID]:
			names = append(names, fmt.Sprintf("node %d (no connection)", m.ID))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; unreachable voters: " + strings.Join(names, ", ")
}

// mergeMembers returns all nodes that Raft's configuration or gossip contains. If gossip shows
// a node with the ID of a member but another data directory, the result contains both.
func mergeMembers(status raft.Status, tick time.Duration, seen []gossip.Member) []wire.Member {
	var members []wire.Member
	position := make(map[raft.Member]int, len(seen))
	for i, g := range seen {
		position[raft.Member{ID: raft.NodeID(g.ID), Instance: raft.InstanceID(g.InstanceID)}] = i
	}
	configured := map[raft.InstanceID]bool{}
	for _, c := range status.Configuration.Members {
		m := wire.Member{
			ID: uint64(c.ID), InstanceID: gossip.UUID(c.Instance).String(), RPCAddr: c.Address,
			Status: wire.StatusDead, Role: roleOf(c, status), StayLearner: c.StayLearner,
		}
		addProgress(&m, status, tick)
		if i, ok := position[raft.Member{ID: c.ID, Instance: c.Instance}]; ok {
			addGossip(&m, seen[i])
		}
		configured[c.Instance] = true
		members = append(members, m)
	}
	for _, g := range seen {
		if !configured[raft.InstanceID(g.InstanceID)] {
			m := wire.Member{ID: g.ID, InstanceID: g.InstanceID.String(), Role: wire.RoleNone}
			addGossip(&m, g)
			m.Waiting = g.Status == gossip.StatusAlive && g.ClusterID == gossip.UUID{}
			members = append(members, m)
		}
	}
	slices.SortStableFunc(members, func(a, b wire.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

func roleOf(c raft.Member, status raft.Status) string {
	switch {
	case c.ID == status.Leader:
		return wire.RoleLeader
	case c.Voter || c.OldVoter:
		return wire.RoleFollower
	}
	return wire.RoleLearner
}

// addGossip adds the status and the addresses from gossip. These addresses are more recent
// than those in the configuration.
func addGossip(m *wire.Member, g gossip.Member) {
	m.RPCAddr, m.APIAddr, m.GossipAddr = g.RPCAddr, g.APIAddr, g.GossipAddr
	m.Status, m.StatusSince = string(g.Status), g.Since.UnixMilli()
	m.Restored = g.Restored && g.Status == gossip.StatusAlive
}

// addProgress adds the replication progress of a member, which only the leader knows.
func addProgress(m *wire.Member, status raft.Status, tick time.Duration) {
	if status.Role != raft.Leader {
		return
	}
	if m.ID == uint64(status.ID) {
		m.MatchIndex = new(uint64(status.DurableIndex))
		m.LastContactMS = new(int64(0))
		return
	}
	for _, p := range status.Peers {
		if uint64(p.ID) == m.ID {
			m.MatchIndex = new(uint64(p.MatchIndex))
			m.LastContactMS = new((time.Duration(p.TicksSinceReply) * tick).Milliseconds())
		}
	}
}
