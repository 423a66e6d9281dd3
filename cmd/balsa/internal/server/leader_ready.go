package server

import (
	"context"
	"encoding/json"
	"errors"

	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/raft/node"
)

// A leader can have contact with all followers and still commit nothing, for example if the network passes
// heartbeats but no entries. So an overview also needs the leader's readiness. It is not part of the reports,
// because the check of a leader that is not ready takes as long as a report may take.

// leaderPatience is how long a failed check of the leader is repeated. It allows for a second attempt, because a
// busy leader may miss one.
const leaderPatience = readyTimeout * 3 / 2

// checkLeader returns the zero value if the leader is ready, as /readyz defines it.
func (s *server) checkLeader(ctx context.Context, leader raft.NodeID) (problem overview.Unready) {
	retrying, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	node.Retry(retrying, func() bool {
		var answered bool
		if problem, answered = s.askLeader(ctx, leader); !answered {
			problem.Unconfirmed = !s.isReadConfirmed(ctx)
		}
		return problem != overview.Unready{}
	})
	return problem
}

// readiness is a node's own result for /readyz.
type readiness struct {
	// Problem is empty if the node is ready.
	Problem string `json:"problem,omitempty"`
}

func (s *server) readiness(ctx context.Context) *readiness {
	if err := (clusterView{s}).Ready(ctx); err != nil {
		return &readiness{err.Error()}
	}
	return &readiness{}
}

// askLeader uses the port for peers, because the leader's API may be reachable only through a load balancer.
func (s *server) askLeader(ctx context.Context, leader raft.NodeID) (_ overview.Unready, answered bool) {
	if leader == s.cfg.ID {
		return overview.Unready{Reason: s.readiness(ctx).Problem}, true
	}
	ctx, cancel := context.WithTimeout(ctx, leaderPatience+8*s.transport.RoundTrip())
	defer cancel()
	question, _ := json.Marshal(memberRequest{Ready: true}) // it cannot fail
	answer, _, err := s.transport.ForwardChange(ctx, leader, question)
	var reply memberReply
	if err != nil || json.Unmarshal(answer, &reply) != nil || reply.Readiness == nil {
		return overview.Unready{}, false
	}
	return overview.Unready{Reason: reply.Readiness.Problem}, true
}

// isReadConfirmed reports whether the leader confirms a read index. That is the main part of its own check, and
// stands in for it if the leader does not answer the question. The question shares a connection with forwarded
// writes, so it can time out on a busy leader that is ready.
func (s *server) isReadConfirmed(ctx context.Context) bool {
	m := s.member.Load()
	if m == nil || s.diverged.Load() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout+3*s.transport.RoundTrip())
	defer cancel()
	_, err := m.node.ReadIndex(ctx)
	return err == nil || errors.Is(err, node.ErrNotApplied) || errors.Is(err, node.ErrLeftBehind) // this node's fault
}
