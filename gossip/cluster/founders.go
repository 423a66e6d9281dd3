package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"balsa/gossip"
	"balsa/gossip/bootstrap"
	"balsa/raft"
	"balsa/raft/node"
)

// Replicas that found a cluster together may have different initial states, for example because each has
// drawn a random secret. So only one of them bootstraps the cluster. The others join it with empty logs: they
// vote, but cannot lead until they have received its snapshot.
//
// The founder with the largest state is chosen, because a program that restarts before the cluster exists may
// lack the data that it had imported. If the sizes are equal, the lowest ID wins.
//
// One comparison is not enough: while node 1 saves its state, node 2 could restart with a larger one, and win,
// too. So the winner reports chosenSize from then on, and asks everyone again. If two founders do that at the
// same time, at least one of them sees the other, and backs off.

// chosenSize is larger than any state.
const chosenSize = math.MaxInt64

// sizeQuestion takes the place of a plan's ID in [rpc.Handler].Bootstrap.
var sizeQuestion = [16]byte([]byte("size of state?  "))

// sizeAnswer is encoded with little-endian integers.
type sizeAnswer struct {
	// Question is always sizeQuestion. Release a4aba3ee ignores an answer without it.
	Question [16]byte
	Cluster  gossip.UUID
	// Size is the initial state's size, chosenSize if the node has been chosen, or -1 if it has no state to offer.
	Size int64
}

func (s *Server) answerSize() []byte {
	answer, _ := binary.Append(nil, binary.LittleEndian, sizeAnswer{sizeQuestion, s.clusterID(), s.initialSize.Load()})
	return answer
}

// askSize asks another founder, which may have moved since the plan was made.
func (s *Server) askSize(ctx context.Context, other bootstrap.Server) (a sizeAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	addrs := s.AddressesOf(raft.Member{ID: raft.NodeID(other.ID), Instance: raft.InstanceID(other.InstanceID), Address: other.RPCAddr})
	answer, err := s.askFounder(ctx, addrs[0], sizeQuestion)
	if _, invalid := binary.Decode(answer, binary.LittleEndian, &a); invalid != nil {
		a = sizeAnswer{Size: -1}
	}
	return a, err
}

// bootstrapWithOthers makes this server a member of the cluster on which all its founders have agreed.
func (s *Server) bootstrapWithOthers(ctx context.Context, plan bootstrap.Plan) error {
	size := s.initialSize.Load()
	if size < 0 || size == chosenSize { // this server has no initial state, or was chosen in an earlier attempt
		return s.bootstrap(plan)
	}
	exists, err := s.askFounders(ctx, plan, size)
	if !exists && err == nil {
		s.initialSize.Store(chosenSize)
		if exists, err = s.askFounders(ctx, plan, size); !exists && err == nil {
			return s.bootstrap(plan)
		}
		s.initialSize.Store(size)
	}
	if exists {
		return s.joinAsFounder(plan.ClusterID())
	}
	return err
}

// askFounders reports whether another founder has bootstrapped the cluster. If not, wait is the reason why
// this server, whose state has the given size, must wait: a founder has not answered, or takes precedence.
func (s *Server) askFounders(ctx context.Context, plan bootstrap.Plan, size int64) (exists bool, wait error) {
	cluster, self := plan.ClusterID(), uint64(s.cfg.ID)
	if slices.ContainsFunc(s.Gossip.Members(), func(m gossip.Member) bool { return m.ClusterID == cluster }) {
		return true, nil
	}
	for _, other := range plan.Servers {
		if other.ID == self {
			continue
		}
		switch a, err := s.askSize(ctx, other); {
		case a.Cluster == cluster:
			return true, nil
		case a.Size > size, a.Size == size && other.ID < self:
			wait = fmt.Errorf("the initial state of node %d takes precedence; if this lasts, see that node's log", other.ID)
		default:
			wait = errors.Join(wait, err)
		}
	}
	return false, wait
}

func (s *Server) joinAsFounder(cluster gossip.UUID) error {
	if err := s.logStore.Join(cluster); err != nil {
		return err
	}
	s.log.Info("joined the new cluster, whose initial state comes from another node", "cluster", cluster.String())
	s.dropInitialState()
	return s.join()
}

// explainMissingState rewords a "no leader" or "no quorum" error if this founder has not received the
// initial state. A running majority does not help then, because only the chosen founder can lead.
func (r *Replica) explainMissingState(err error) error {
	_, configuration := r.node.Configuration()
	lacksLeader := errors.Is(err, raft.ErrNoLeader) || errors.Is(err, node.ErrNoQuorum)
	if !lacksLeader || r.server.cfg.BootstrapExpect < 2 || len(configuration.Members) > 0 || r.node.Leader() != raft.None {
		return err
	}
	return describedError{err, "there is no leader, and this node waits for the cluster's initial state, which one founder must send: " +
		"check that all founders run. If one has lost its data, ask each of the others. If all of them wait for the initial state, " +
		"nothing was committed. Only then, stop all nodes, empty all data directories and start again"}
}

// dropInitialState is called before a server joins a cluster that it has not bootstrapped.
func (s *Server) dropInitialState() {
	s.initialSize.Store(-1)
	s.saveInitial = nil
}
