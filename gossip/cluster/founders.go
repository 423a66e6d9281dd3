package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"balsa/gossip"
	"balsa/gossip/bootstrap"
	"balsa/raft"
)

// Replicas that found a cluster together must have the same initial state. But a program that has ended
// before the cluster existed may well start again without the data that it had imported.
//
// So the founders compare the sizes of their states. The contents would not do, because MarshalBinary may
// write a map in any order. Those with the largest state bootstrap the cluster. Any other one joins it with
// an empty log, and gets a snapshot from the leader.

// sizeQuestion takes the place of a plan's ID in [rpc.Handler].Bootstrap. Older nodes answer as for an
// unknown plan.
var sizeQuestion = [16]byte([]byte("size of state?  "))

// sizeAnswer is encoded with little-endian integers.
type sizeAnswer struct {
	// Question tells it from the answer of an older node.
	Question [16]byte
	Cluster  gossip.UUID
	// Size is that of the initial state, or -1. If Cluster is set, the node has founded it with that state.
	Size int64
}

func (s *Server) answerSize() []byte {
	cluster := s.clusterID() // first, because Size is final by the time that it is set
	answer, _ := binary.Append(nil, binary.LittleEndian, sizeAnswer{sizeQuestion, cluster, s.initialSize.Load()})
	return answer
}

// askSize asks another founder, which may have moved since the plan was made.
func (s *Server) askSize(ctx context.Context, other bootstrap.Server) (a sizeAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	addrs := s.AddressesOf(raft.Member{ID: raft.NodeID(other.ID), Instance: raft.InstanceID(other.InstanceID), Address: other.RPCAddr})
	answer, err := s.Transport.AskBootstrap(ctx, addrs[0], sizeQuestion)
	if _, invalid := binary.Decode(answer, binary.LittleEndian, &a); invalid != nil || a.Question != sizeQuestion {
		a = sizeAnswer{Size: -1}
	}
	return a, err
}

// bootstrapWithOthers makes this server a member of the cluster on which all its founders have agreed.
func (s *Server) bootstrapWithOthers(ctx context.Context, plan bootstrap.Plan) error {
	size, cluster := s.initialSize.Load(), plan.ClusterID()
	if size < 0 {
		return s.bootstrap(plan)
	}
	exists := slices.ContainsFunc(s.Gossip.Members(), func(m gossip.Member) bool { return m.ClusterID == cluster })
	var wait error
	for _, other := range plan.Servers {
		if other.ID == uint64(s.cfg.ID) {
			continue
		}
		switch a, err := s.askSize(ctx, other); {
		case a.Cluster == cluster && a.Size == size:
			return s.bootstrap(plan)
		case a.Cluster == cluster:
			exists = true
		case a.Size > size:
			wait = fmt.Errorf("node %d has a larger initial state, so it goes first", other.ID)
		default:
			wait = errors.Join(wait, err)
		}
	}
	switch {
	case exists:
		return s.joinAsFounder(cluster)
	case wait != nil:
		return wait
	}
	return s.bootstrap(plan)
}

func (s *Server) joinAsFounder(cluster gossip.UUID) error {
	if err := s.logStore.Join(cluster); err != nil {
		return err
	}
	s.log.Warn("the cluster was bootstrapped with an initial state that may differ from that of this node, and replaces it")
	s.dropInitialState()
	return s.join()
}

// dropInitialState is called before a server joins a cluster that it has not founded.
func (s *Server) dropInitialState() {
	s.initialSize.Store(-1)
	s.saveInitial = nil
}
