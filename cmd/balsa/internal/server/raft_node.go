package server

import (
	"context"
	"errors"
	"time"

	"balsa/api"
	"balsa/api/wire"
	"balsa/gossip"
	"balsa/gossip/autopilot"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"
)

// member is what a server runs once it belongs to a cluster.
type member struct {
	clusterID string
	state     *kv.State
	node      *node.Node
	store     *kv.Store
	explained *explainingStore // store, with remedies in its errors
	autopilot *autopilot.Autopilot
	tasks     *background // the goroutines that use the parts above
}

// hasJoined reports whether the log belongs to a cluster that has begun.
func (s *server) hasJoined() bool {
	select {
	case <-s.cluster.Joined():
		return true
	default:
		return false
	}
}

// startNewMember calls startMember once this server has bootstrapped or joined a cluster.
func (s *server) startNewMember(ctx context.Context) {
	select {
	case <-s.cluster.Joined():
		if err := s.startMember(); err != nil {
			s.fail(err)
		}
	case <-ctx.Done():
	}
}

// startMember starts the parts that only a member has. The log must belong to a cluster.
func (s *server) startMember() error {
	log, err := describeLog(s.logStore)
	if err != nil {
		return err
	}
	s.lastStatus.Store(log)
	if conflict := s.cluster.Diverged(); conflict != nil {
		s.diverged.Store(new(conflict.Error()))
		return nil
	}
	identity := s.logStore.Identity()
	state, err := s.openState(s.logStore, identity.ClusterID)
	if err != nil {
		return err
	}
	s.state.Store(state)
	s.metrics.addProposalCounters()
	n, pilot, err := s.cluster.StartNode(state, raft.EntryID{})
	if err != nil {
		return errors.Join(s.explainLateDamage(err, s.logStore), state.Close())
	}
	store := kv.NewStore(state, n, s.transport, kv.StoreOptions{
		MaxValue:    s.cfg.MaxValue,
		MaxRequests: s.cfg.MaxInFlight,
		MaxBytes:    s.budget.pendingWrites,
	})
	m := &member{
		clusterID: gossip.UUID(identity.ClusterID).String(), state: state, node: n, store: store, explained: &explainingStore{store, s},
		autopilot: pilot, tasks: newBackground(s.background.ctx),
	}
	s.cluster.SetService(service{s, store})
	s.member.Store(m)
	m.tasks.run(func(ctx context.Context) { s.stopIfWrongCluster(ctx, m) })
	m.tasks.run(func(ctx context.Context) { s.freeSpace(ctx, state) })
	m.tasks.run(func(ctx context.Context) { s.watchKeys(ctx, store) })
	m.tasks.run(func(ctx context.Context) { s.raiseVersion(ctx, m) })
	m.tasks.run(func(ctx context.Context) {
		store.RunClock(ctx, func(ctx context.Context) raft.Term {
			if status, err := n.Status(ctx); err == nil && status.Role == raft.Leader {
				return status.CurrentTerm
			}
			return 0
		})
	})
	m.tasks.run(state.RunFlusher)
	s.background.run(func(ctx context.Context) { s.watch(ctx, n, state) })
	return nil
}

// statusInterval is the time after which server.lastStatus is updated. Changes of the role, the
// leader and the configuration update it at once.
const statusInterval = time.Second

// eventBuffer is the number of events that the Raft core can report before watch receives them.
const eventBuffer = 100

// watch updates lastStatus and the history, warns of too many keys with a ttl, and handles a failure of the Raft node.
func (s *server) watch(ctx context.Context, n *node.Node, state *kv.State) {
	var ttl ttlWarner
	for {
		changed := n.Changed() // before the status is read, so that no change is missed
		s.heardFromLeader()
		if status, err := n.Status(ctx); err == nil {
			s.lastStatus.Store(&status)
			now := time.Now()
			s.history.observe(now, status)
			s.history.observeContacts(now, status, s.transport.Stats().Peers, n.TickInterval(), s.cfg.Node.Election)
			s.history.measureWrites(now, status, state.Writes())
			s.metrics.observeLeader(status)
		}
		ttl.observe(s.log, time.Now(), ttlUsage(state))
		select {
		case <-afterAbout(statusInterval):
		case e := <-s.events:
			s.history.event(time.Now(), e)
		case <-changed:
		case <-n.Done():
			s.nodeStopped(n)
			return
		case <-ctx.Done():
			return
		}
	}
}

// configuration returns Raft's configuration. While no Raft node runs, it is the last known one.
func (s *server) configuration() (c raft.Configuration) {
	if m := s.member.Load(); m != nil {
		_, c = m.node.Configuration()
	} else if status := s.lastStatus.Load(); status != nil {
		c = status.Configuration
	}
	return c
}

// asMember returns the parts that only a member has. If this server is not a member yet, it
// returns a not-a-member problem with the reason.
func (s *server) asMember() (*member, error) {
	if m := s.member.Load(); m != nil {
		return m, nil
	}
	if reason := s.diverged.Load(); reason != nil {
		return nil, divergedProblem(*reason)
	}
	return nil, wire.NewProblem(wire.NotAMember, "nothing was done, because this node does not accept requests yet: "+s.describeWaiting())
}

// store returns the store that the API uses.
func (s *server) store() (api.Store, error) {
	m, err := s.asMember()
	if err != nil {
		return nil, err
	}
	if problem := s.describeMissingFile(); problem != "" {
		return newReadOnlyStore(*m.explained, problem), nil
	}
	return m.explained, nil
}

// memberOf returns the ID of the cluster, or "" if this server is not a member.
func (s *server) memberOf() string {
	if m := s.member.Load(); m != nil {
		return m.clusterID
	}
	return ""
}

// leader returns the leader that this node knows, or 0.
func (s *server) leader() uint64 {
	if m := s.member.Load(); m != nil {
		return uint64(m.node.Leader())
	}
	return 0
}

// heardFromLeader reports whether this server has known a leader since its start. The watch
// goroutine calls it, too, so that it does not miss one between two requests.
func (s *server) heardFromLeader() bool {
	if !s.heardLeader.Load() && s.leader() != 0 {
		s.heardLeader.Store(true)
	}
	return s.heardLeader.Load()
}
