package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"balsa/api/wire"
	"balsa/gossip/cluster"
	"balsa/raft/node"
)

// Init implements [api.Cluster].
func (s clusterView) Init(ctx context.Context, ids []uint64) (wire.InitResult, error) {
	if err := cluster.CheckFirstVoters(ids); err != nil {
		return wire.InitResult{}, wire.NewProblem(wire.InvalidRequest, err.Error())
	}
	attempt, cancel := context.WithTimeout(ctx, maxRequestTimeout) // the nodes wait for seeds that do not answer
	defer cancel()
	result, err := s.cluster.Init(attempt, ids)
	if errors.Is(err, cluster.ErrUnreachable) {
		return wire.InitResult{}, wire.NewProblem(wire.NotReady, err.Error())
	}
	if err != nil {
		return wire.InitResult{}, wire.NewProblem(wire.InvalidChange, err.Error())
	}
	out := wire.InitResult{ClusterID: result.Cluster.String(), Created: result.Created}
	if !result.Created {
		out.Message = fmt.Sprintf("cluster %s exists already; nothing was changed", result.Cluster)
		return out, nil
	}
	out.Message = fmt.Sprintf("created cluster %s with %s", result.Cluster, result.Voters)
	if result.Restored != 0 {
		out.Message = fmt.Sprintf("created cluster %s with the data of node %d; other nodes join it through their seeds",
			result.Cluster, result.Restored)
	}
	if problem := s.cfg.MaxVotersProblem(len(ids)); problem != "" {
		out.Message += "; warning: " + problem
	}
	if slices.Contains(ids, uint64(s.cfg.ID)) {
		s.awaitNewCluster(ctx)
	}
	return out, nil
}

// awaitNewCluster waits for the first election, and for the leader to raise the state version, so that the caller's
// next request is not too early. A write also waits for the version, but too briefly if the leader has not yet
// measured the distance to a far voter.
func (s *server) awaitNewCluster(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.RequestTimeout)
	defer cancel()
	node.Retry(ctx, func() bool {
		m := s.member.Load()
		if m == nil || s.leader() == 0 {
			return true
		}
		version, err := m.state.Version()
		return err == nil && version < s.cfg.StateVersion
	})
}
