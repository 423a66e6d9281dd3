package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/gossip/cluster/internal/bootstrap"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// Init creates a cluster whose first voters have the given IDs, and waits for nodes that are still starting. Call
// it on the replica with the lowest of these IDs: its machine has the cluster's initial state, which is on its
// disk when Init returns nil. After [Restore], call it on the restored replica instead, whatever its ID. The other
// nodes then join that one.
//
// Call Init only on request, and never at every start: nodes that have lost their data would become a new, empty
// cluster. It is safe to repeat after an error, and returns nil if the cluster exists. It creates nothing if a node
// cannot be reached, or if a node or one of its seeds belongs to another cluster.
func (r *Replica) Init(ctx context.Context, ids ...raft.NodeID) error {
	numbers := make([]uint64, len(ids))
	for i, id := range ids {
		numbers[i] = uint64(id)
	}
	if err := cmp.Or(r.checkRunning(), checkContext(ctx), bootstrap.CheckIDs(numbers)); err != nil {
		return err
	}
	if lowest := slices.Min(ids); lowest != r.server.cfg.ID && r.log.Empty() {
		if restored := r.server.restoredNodes(); len(restored) > 0 {
			return fmt.Errorf("call Init on node %d, which was restored, and name it, too", restored[0])
		}
		return fmt.Errorf("call Init on node %d: the node with the lowest ID has the cluster's initial state", lowest)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.running, cancel)()
	save, err := r.marshalInitialState(ctx)
	if err != nil {
		return cmp.Or(r.checkRunning(), err)
	}
	// Attempts do not see the deadline. Just before it, they would give up on a healthy node, and blame that.
	attempts, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	var reason error
	node.Retry(ctx, func() bool {
		_, err = r.server.init(attempts, numbers, save)
		if ctx.Err() == nil || reason == nil { // the end of ctx hides the reason
			reason = err
		}
		return errors.Is(err, bootstrap.ErrUnreachable)
	})
	if errors.Is(err, bootstrap.ErrUnreachable) {
		return cmp.Or(r.checkRunning(), fmt.Errorf("%w (%w)", reason, ctx.Err()))
	}
	return err
}

// ErrUnreachable means that a later call of [Server.Init] may succeed, because a node may still be starting.
var ErrUnreachable = bootstrap.ErrUnreachable

// CheckFirstVoters returns an error unless [Server.Init] accepts these IDs.
func CheckFirstVoters(ids []uint64) error { return bootstrap.CheckIDs(ids) }

// InitResult describes the cluster of the nodes that [Server.Init] has named.
type InitResult = bootstrap.Result

// Init makes one attempt to create a cluster whose first voters have the given IDs: see package bootstrap. Call it
// after Start, and only on request. Repeat it after [ErrUnreachable].
func (s *Server) Init(ctx context.Context, ids []uint64) (InitResult, error) {
	return s.init(ctx, ids, nil)
}

func (s *Server) init(ctx context.Context, ids []uint64, save saveInitialState) (bootstrap.Result, error) {
	self := s.self()
	ask := func(ctx context.Context, m gossip.Member, plan *bootstrap.Plan) (bootstrap.Answer, error) {
		if m.InstanceID == self.InstanceID {
			return s.answerInit(ctx, plan, save)
		}
		return s.askInit(ctx, m, plan)
	}
	result, err := bootstrap.Init(ctx, ids, self.ID, s.Gossip.Members(), ask)
	if conflicts := s.Gossip.Conflicts(); len(conflicts) > 0 && errors.Is(err, bootstrap.ErrUnreachable) {
		err = fmt.Errorf("%w; warning: %s", err, conflicts[0].Message)
	}
	return result, err
}

// initTimeout is how long a node may take to answer. It calls its seeds first, whose names may resolve slowly.
const initTimeout = 20 * time.Second

// askInit implements [bootstrap.Ask] for other nodes.
func (s *Server) askInit(ctx context.Context, m gossip.Member, plan *bootstrap.Plan) (a bootstrap.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	question, _ := json.Marshal(plan) // it has only numbers and strings
	answer, peer, err := s.Transport.AskBootstrap(ctx, raft.NodeID(m.ID), s.addressesInGossip(m), question)
	isNamed := gossip.UUID(peer.Instance) == m.InstanceID
	switch {
	case isNamed && errors.Is(err, rpc.WrongCluster): // it accepts no question from another cluster's node
		return bootstrap.Answer{ID: m.ID, Cluster: peer.Cluster}, nil
	case err != nil:
		return a, err
	case !isNamed:
		return a, errors.New("it has another data directory than gossip reports")
	case len(answer) == 0:
		return a, errors.New("it is starting or stopping")
	}
	err = json.Unmarshal(answer, &a)
	return a, err
}

// Bootstrap answers askInit of another node. An empty answer makes that node try again.
func (s inbound) Bootstrap(ctx context.Context, question []byte) []byte {
	var plan *bootstrap.Plan
	if json.Unmarshal(question, &plan) != nil || s.service.Load() == nil {
		return nil
	}
	a, err := s.answerInit(ctx, plan, nil)
	if err != nil {
		return nil
	}
	answer, _ := json.Marshal(a) // it has only numbers and strings
	return answer
}

// answerInit implements [bootstrap.Ask] for this node.
func (s *Server) answerInit(
	ctx context.Context, plan *bootstrap.Plan, save saveInitialState,
) (a bootstrap.Answer, err error) {
	if plan != nil {
		if err := plan.Validate(); err != nil {
			return a, err
		}
		err := s.joinOnce(func() error {
			if s.describe().Check(*plan) != nil {
				return nil // the caller learns the reason from the answer
			}
			return s.bootstrap(*plan, save)
		})
		if a = s.describe(); err == nil && a.Restored && !a.Waits {
			err = s.awaitFirstTerm(ctx)
		}
		return a, err
	}
	if !s.joined.Load() {
		if len(s.cfg.Seeds) > 0 && s.Gossip.Self().GossipAddr == "" {
			return a, errors.New("its host name does not resolve yet, so it cannot ask its seeds for their cluster")
		}
		if s.restored {
			select {
			case <-time.After(time.Until(s.opened.Add(callWait))):
			case <-ctx.Done():
			}
		}
		s.Gossip.CallSeeds(ctx)
	}
	a = s.describe()
	a.Plan, err = s.bootstrapPlan()
	return a, cmp.Or(err, ctx.Err())
}

// describe returns the answer of this node, without its plan.
func (s *Server) describe() bootstrap.Answer {
	a := bootstrap.Answer{Server: s.self(), Restored: s.restored}
	if s.joined.Load() {
		a.Cluster = s.clusterID()
		return a
	}
	if s.restored {
		a.Cluster = s.logStore.Identity().ClusterID
		a.Waits = true
	}
	if caller := s.otherCluster.Load(); caller != nil {
		a.Caller = bootstrap.Seed{ID: uint64(caller.Node), Cluster: caller.Cluster}
	}
	for _, seed := range s.Gossip.Seeds() {
		if seed.ClusterID != (gossip.UUID{}) || seed.Restored {
			a.Seeds = append(a.Seeds, bootstrap.Seed{ID: seed.ID, Cluster: seed.ClusterID})
		}
	}
	return a
}
