package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"uuid"

	"balsa/api"
	"balsa/api/wire"
	"balsa/gossip"
	"balsa/gossip/cluster"
	"balsa/raft"
	"balsa/raft/node"
)

// Membership changes and leadership transfers requested through the API. Only the leader can
// carry them out. Any other node forwards the request to the leader, as it does with writes.

// memberRequest is a request forwarded to the leader. Exactly one field is set. It is encoded
// as JSON, because the API's types already have a JSON form.
type memberRequest struct {
	Set      *wire.MemberRequest `json:"set,omitempty"`
	Remove   *uint64             `json:"remove,omitempty"`
	Transfer *uint64             `json:"transfer,omitempty"`
	// Ready changes nothing: see leader_ready.go.
	Ready bool `json:"ready,omitempty"`
}

// memberReply is the leader's response to a memberRequest.
type memberReply struct {
	Result  wire.MemberResult `json:"result"`
	Leader  uint64            `json:"leader,omitempty"`
	Problem *wire.Problem     `json:"problem,omitempty"`
	// HandedOver accompanies the problem for [cluster.ErrHandedOver].
	HandedOver bool `json:"handed_over,omitempty"`
	// Readiness is the response to Ready.
	Readiness *readiness `json:"readiness,omitempty"`
}

// SetMember implements [api.Cluster].
func (s clusterView) SetMember(ctx context.Context, request wire.MemberRequest) (wire.MemberResult, error) {
	reply, err := s.executeOnLeader(ctx, memberRequest{Set: &request})
	return reply.Result, err
}

// RemoveMember implements [api.Cluster].
func (s clusterView) RemoveMember(ctx context.Context, id uint64) (wire.MemberResult, error) {
	if id == uint64(s.cfg.ID) {
		return s.removeMyself(ctx)
	}
	member, _ := s.configuration().Member(raft.NodeID(id))
	result, err := s.removeOnLeader(ctx, id)
	if err != nil && api.ProblemOf(err).Type == wire.OutcomeUnknown && s.cluster.ConfirmRemoval(ctx, member) {
		return removed(id), nil
	}
	return result, err
}

// removeMyself asks the leader to remove this server, and then ends Run without an error.
func (s *server) removeMyself(ctx context.Context) (wire.MemberResult, error) {
	id := uint64(s.cfg.ID)
	err := s.cluster.Leave(ctx, func() error {
		_, err := s.removeOnLeader(ctx, id)
		if problem, ok := errors.AsType[*wire.Problem](err); ok && problem.Type == wire.OutcomeUnknown {
			return node.ErrOutcomeUnknown
		}
		return err
	})
	if err != nil {
		return wire.MemberResult{}, err
	}
	s.leaveOnce.Do(func() { close(s.removed) })
	return removed(id), nil
}

// TransferLeadership implements [api.Cluster].
func (s clusterView) TransferLeadership(ctx context.Context, to uint64) (uint64, error) {
	reply, err := s.executeOnLeader(ctx, memberRequest{Transfer: &to})
	return reply.Leader, err
}

// executeOnLeader carries out a request on the leader: directly if this node leads, or else
// by forwarding it.
func (s *server) executeOnLeader(ctx context.Context, request memberRequest) (memberReply, error) {
	m, err := s.asMember()
	if err != nil {
		return memberReply{}, err
	}
	leader := m.node.Leader()
	switch leader {
	case raft.None:
		return memberReply{}, raft.ErrNoLeader
	case s.cfg.ID:
		return s.change(ctx, m, request)
	}
	encoded, err := json.Marshal(request)
	if err != nil {
		return memberReply{}, err
	}
	answer, sent, err := s.transport.ForwardChange(ctx, leader, encoded)
	switch {
	case err != nil && !sent:
		return memberReply{}, fmt.Errorf("%w: cannot reach the leader, node %d", raft.ErrNoLeader, leader)
	case err != nil:
		return memberReply{}, node.ErrOutcomeUnknown
	}
	var reply memberReply
	if err := json.Unmarshal(answer, &reply); err != nil {
		return memberReply{}, node.ErrOutcomeUnknown
	}
	if reply.Problem != nil {
		return reply, reply.Problem
	}
	return reply, nil
}

// removeOnLeader asks the leader to remove a member and, if that only hands over, the next one. The old
// leader could pass on the request itself, but this node does not wait long for a former leader.
func (s *server) removeOnLeader(ctx context.Context, id uint64) (wire.MemberResult, error) {
	for {
		reply, err := s.executeOnLeader(ctx, memberRequest{Remove: &id})
		if !reply.HandedOver {
			return reply.Result, err
		}
		node.Retry(ctx, func() bool { return s.leader() == id || s.leader() == uint64(raft.None) })
		if ctx.Err() != nil {
			return reply.Result, err
		}
	}
}

// ChangeMembers carries out a memberRequest forwarded by another node. As with Execute, the
// case without a Raft node does not occur in practice.
func (s service) ChangeMembers(ctx context.Context, encoded []byte) []byte {
	m := s.member.Load()
	if m == nil {
		return nil
	}
	var request memberRequest
	var reply memberReply
	err := json.Unmarshal(encoded, &request)
	if err == nil {
		reply, err = s.change(ctx, m, request)
	}
	if err != nil {
		reply.Problem = api.ProblemOf(err)
	}
	answer, err := json.Marshal(reply)
	if err != nil {
		return nil
	}
	return answer
}

// change carries out a request on this node, which is the leader, or was until a moment ago.
func (s *server) change(ctx context.Context, m *member, request memberRequest) (memberReply, error) {
	status, err := m.node.Status(ctx)
	if err != nil {
		return memberReply{}, err
	}
	var reply memberReply
	switch {
	case request.Set != nil:
		reply.Result, err = s.setMember(ctx, m, status, *request.Set)
	case request.Remove != nil:
		reply, err = s.removeMember(ctx, status, raft.NodeID(*request.Remove))
	case request.Transfer != nil:
		reply.Leader, err = s.transfer(ctx, m, status, raft.NodeID(*request.Transfer))
	case request.Ready:
		reply.Readiness = s.readiness(ctx)
	}
	return reply, err
}

// setMember adds a server, promotes a learner or demotes a voter.
func (s *server) setMember(ctx context.Context, m *member, status raft.Status, request wire.MemberRequest) (wire.MemberResult, error) {
	result := wire.MemberResult{ID: request.ID}
	wanted, known := status.Configuration.Member(raft.NodeID(request.ID))
	if !known {
		if request.Existing {
			return result, memberNotFound(request.ID)
		}
		var err error
		if wanted, err = s.newLearner(request); err != nil {
			return result, err
		}
		if err := s.checkVersion(ctx, wanted); err != nil {
			return result, wire.NewProblem(wire.InvalidChange, fmt.Sprintf("node %d cannot join: %v", wanted.ID, err))
		}
		if err := m.node.ChangeMembers(ctx, raft.Change{Set: []raft.Member{wanted}}); err != nil {
			return result, err
		}
		result.Done, result.Message = true, fmt.Sprintf("node %d is a learner now", request.ID)
		if request.Voter != nil && *request.Voter {
			result.Done = false
			result.Message += s.promoteWhenCaughtUp(m, wanted)
		}
		return result, nil
	}
	if request.RPCAddr != "" {
		wanted.Address = request.RPCAddr
	}
	if request.Voter != nil {
		wanted.Voter, wanted.StayLearner = *request.Voter, !*request.Voter
	}
	err := m.node.ChangeMembers(ctx, raft.Change{BaseIndex: status.ConfigurationIndex, Set: []raft.Member{wanted}})
	switch {
	case errors.Is(err, raft.ErrNotCaughtUp):
		result.Message = fmt.Sprintf("node %d is a learner", request.ID) + s.promoteWhenCaughtUp(m, wanted)
		return result, nil
	case err != nil:
		return result, err
	}
	result.Done = true
	result.Message = fmt.Sprintf("node %d is a voter now", request.ID)
	if !wanted.Voter {
		result.Message = fmt.Sprintf("node %d is a learner now and stays one until you promote it", request.ID)
	}
	return result, nil
}

// newLearner returns the learner to add. Gossip supplies the instance ID and the address
// unless the request contains them.
func (s *server) newLearner(request wire.MemberRequest) (raft.Member, error) {
	m := raft.Member{ID: raft.NodeID(request.ID), Address: request.RPCAddr, StayLearner: request.Voter != nil && !*request.Voter}
	if request.InstanceID != "" {
		instance, err := uuid.Parse(request.InstanceID)
		if err != nil {
			return m, wire.NewProblem(wire.InvalidChange, fmt.Sprintf("instance_id: %v", err))
		}
		m.Instance = raft.InstanceID(instance)
	}
	for _, g := range s.gossip.Members() {
		if g.ID != request.ID || g.Status != gossip.StatusAlive {
			continue
		}
		if g.Restored {
			return m, wire.NewProblem(wire.InvalidChange, fmt.Sprintf(
				"node %d was restored or recovered: to let it join, start it with a new data directory", g.ID))
		}
		if m.Instance == (raft.InstanceID{}) {
			m.Instance = raft.InstanceID(g.InstanceID)
		}
		if m.Address == "" {
			m.Address = g.RPCAddr
		}
	}
	if m.Instance == (raft.InstanceID{}) || m.Address == "" {
		return m, wire.NewProblem(wire.MemberNotFound, fmt.Sprintf(
			"node %d is not a member, and gossip has not discovered it: start it with --seed-gossip-addrs, or set rpc_addr and instance_id", request.ID))
	}
	return m, nil
}

// promotionPause is the time between two attempts to promote a learner.
const promotionPause = 200 * time.Millisecond

// promoteWhenCaughtUp promotes a learner in the background once it has caught up, provided
// that this node is still the leader. It returns the end of the message to the user.
func (s *server) promoteWhenCaughtUp(m *member, wanted raft.Member) string {
	wanted.Voter, wanted.StayLearner = true, false
	if _, running := s.promotions.LoadOrStore(wanted.ID, true); !running {
		s.background.run(func(ctx context.Context) {
			defer s.promotions.Delete(wanted.ID)
			s.promote(ctx, m, wanted)
		})
	}
	return " and becomes a voter once it has caught up, unless the leader changes before that: see /api/members"
}

func (s *server) promote(ctx context.Context, m *member, wanted raft.Member) {
	for {
		select {
		case <-time.After(promotionPause):
		case <-ctx.Done():
			return
		}
		attempt, cancel := context.WithTimeout(ctx, s.cfg.RequestTimeout)
		err := m.node.ChangeMembers(attempt, raft.Change{Set: []raft.Member{wanted}})
		cancel()
		later := errors.Is(err, raft.ErrNotCaughtUp) || errors.Is(err, raft.ErrChangePending) ||
			errors.Is(err, raft.ErrLeaderNotReady) || errors.Is(err, raft.ErrNoLiveMajority)
		if !later {
			if err == nil {
				s.log.Info(fmt.Sprintf("node %d has caught up and was promoted to voter, as requested", wanted.ID))
			}
			return
		}
	}
}

// removeMember removes a member, or hands over if that is this node.
func (s *server) removeMember(ctx context.Context, status raft.Status, id raft.NodeID) (memberReply, error) {
	if _, known := status.Configuration.Member(id); !known {
		return memberReply{}, memberNotFound(uint64(id))
	}
	if err := s.cluster.Remove(ctx, id); err != nil {
		return memberReply{HandedOver: errors.Is(err, cluster.ErrHandedOver)}, err
	}
	return memberReply{Result: removed(uint64(id))}, nil
}

func removed(id uint64) wire.MemberResult {
	return wire.MemberResult{ID: id, Done: true,
		Message: fmt.Sprintf("node %d was removed; it cannot rejoin with its current data directory", id)}
}

// transfer transfers leadership to a voter, or to the most up-to-date one if to is None.
func (s *server) transfer(ctx context.Context, m *member, status raft.Status, to raft.NodeID) (uint64, error) {
	target, known := status.Configuration.Member(to)
	switch {
	case to == raft.None:
	case !known:
		return 0, memberNotFound(uint64(to))
	case to == s.cfg.ID:
		return 0, wire.NewProblem(wire.InvalidChange, fmt.Sprintf("node %d is already the leader", to))
	case !target.Voter:
		return 0, wire.NewProblem(wire.InvalidChange, fmt.Sprintf("node %d is a learner and cannot lead: promote it first", to))
	}
	if err := m.node.TransferLeadership(ctx, to); err != nil {
		return 0, err
	}
	return uint64(m.node.Leader()), nil
}

func memberNotFound(id uint64) *wire.Problem {
	return wire.NewProblem(wire.MemberNotFound, fmt.Sprintf("node %d is not a member of this cluster", id))
}
