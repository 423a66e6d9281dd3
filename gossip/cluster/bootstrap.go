package cluster

import (
	"context"
	"fmt"
	"slices"

	"balsa/gossip"
	"balsa/gossip/bootstrap"
	"balsa/raft"
)

// rejoin joins the cluster that the log belongs to, if there is one.
func (s *Server) rejoin() error {
	if s.logStore.Empty() {
		return nil
	}
	s.log.Info("restarting as a member of a cluster", "cluster", gossip.UUID(s.logStore.Identity().ClusterID).String())
	return s.join()
}

// join marks this server as part of the cluster that its log belongs to, and loads the last
// configuration from the log.
func (s *Server) join() error {
	_, log, err := s.logStore.State()
	if err != nil {
		return err
	}
	if n := len(log.Configurations); n > 0 {
		s.lastStatus.Store(&raft.Status{Configuration: log.Configurations[n-1].Configuration})
	}
	s.joined.Store(true)
	return nil
}

// planAlone returns the plan of a single-node cluster, and whether this server must bootstrap it.
func (s *Server) planAlone() (plan bootstrap.Plan, alone bool) {
	plan.Servers = []bootstrap.Server{{
		ID:         uint64(s.cfg.ID),
		InstanceID: gossip.UUID(s.logStore.Identity().InstanceID),
		RPCAddr:    s.cfg.Gossip.RPCAddr,
	}}
	expect := s.cfg.BootstrapExpect
	return plan, !s.joined.Load() && (expect == 1 || expect == 0 && len(s.cfg.Seeds) == 0)
}

// bootstrapAlone bootstraps a new single-node cluster, if the log is empty and the settings ask for one.
// If the seeds lead to a cluster, the server waits to join that one instead. If they lead to another single
// founder, the coordinator waits until only one is left.
func (s *Server) bootstrapAlone(ctx context.Context) error {
	plan, alone := s.planAlone()
	if !alone {
		return nil
	}
	if len(s.cfg.Seeds) > 0 {
		if err := s.askSeeds(ctx); err != nil {
			return fmt.Errorf("no cluster was created, because this node was still asking its seeds whether one exists: %w", err)
		}
		if s.Gossip.SeenCluster() != (gossip.UUID{}) || s.seesOtherSingleFounder() {
			return nil
		}
	}
	if err := s.bootstrap(plan); err != nil {
		return err
	}
	s.Gossip.SetClusterID(plan.ClusterID())
	s.log.Info("bootstrapped a new single-node cluster", "cluster", plan.ClusterID().String())
	return nil
}

func (s *Server) seesOtherSingleFounder() bool {
	self := s.Gossip.Self()
	return slices.ContainsFunc(s.Gossip.Members(), func(m gossip.Member) bool {
		return m.Status == gossip.StatusAlive && m.Expect == 1 && m.InstanceID != self.InstanceID
	})
}

// askSeeds returns when each seed has answered or failed once. Its only error is that of ctx.
func (s *Server) askSeeds(ctx context.Context) error {
	isOpen := func() bool { return s.Gossip.Self().GossipAddr != "" }
	if !isOpen() {
		s.log.Warn("waiting until the host name of this node resolves, to ask the seeds whether a cluster exists; " +
			"this node answers no requests before that. Without seeds, it would create its cluster at once")
	}
	for !isOpen() {
		if !sleepAbout(ctx, seedPause) {
			return ctx.Err()
		}
	}
	s.Gossip.CallSeeds(ctx) // gossip logs the seeds that it cannot reach
	return ctx.Err()
}

// bootstrap writes the first log entry of the cluster that the plan describes, and marks
// this server as part of it. It does nothing if the log already belongs to that cluster.
func (s *Server) bootstrap(plan bootstrap.Plan) error {
	cluster := plan.ClusterID()
	if s.logStore.Identity().ClusterID == cluster {
		return nil
	}
	var c raft.Configuration
	for _, server := range plan.Servers {
		c.Members = append(c.Members, raft.Member{
			ID: raft.NodeID(server.ID), Instance: raft.InstanceID(server.InstanceID), Address: server.RPCAddr, Voter: true,
		})
	}
	entry, err := raft.BootstrapEntry(c)
	if err != nil {
		return err
	}
	if s.saveInitial != nil {
		if err := s.saveInitial(cluster, entry); err != nil {
			return fmt.Errorf("saving the initial state: %w", err)
		}
	}
	if err := s.logStore.Bootstrap(cluster, raft.BootstrapHardState(), []raft.Entry{entry}); err != nil {
		return fmt.Errorf("bootstrapping the cluster: %w", err)
	}
	s.saveInitial = nil
	s.bootstrappedAlone.Store(len(plan.Servers) == 1)
	return s.join()
}

// askFounder asks the node that has announced addr. If that host name does not resolve in time, for example because
// the first name server is down, it uses the IP address from gossip, as all other connections do.
func (s *Server) askFounder(ctx context.Context, addr string, question [16]byte) ([]byte, error) {
	answer, err := s.Transport.AskBootstrap(ctx, addr, question)
	if !isUnresolved(err) {
		return answer, err
	}
	for _, m := range s.Gossip.Members() {
		if addrs := s.Gossip.Addresses(m.ID, m.InstanceID); len(addrs) > 1 && addrs[0] == addr {
			// Behind NAT, another node may listen there, and a sizeAnswer does not name its sender.
			if _, peer, _ := s.Transport.AskAdmission(ctx, addrs[1]); peer.Instance == raft.InstanceID(m.InstanceID) {
				return s.Transport.AskBootstrap(ctx, addrs[1], question)
			}
		}
	}
	return nil, err
}

// startCoordinator starts the coordinator, which bootstraps a cluster together with other
// servers. If this server already belongs to a cluster, the coordinator only answers the
// requests of servers that are bootstrapping.
func (s *Server) startCoordinator() error {
	identity := s.logStore.Identity()
	cfg := bootstrap.Config{
		ID:         uint64(s.cfg.ID),
		InstanceID: gossip.UUID(identity.InstanceID),
		Expect:     s.cfg.BootstrapExpect,
		ClusterID:  gossip.UUID(identity.ClusterID),
		View:       s.Gossip,
		Ask: func(ctx context.Context, addr string, plan gossip.UUID) ([]byte, error) {
			return s.askFounder(ctx, addr, plan)
		},
		Bootstrap: func(ctx context.Context, plan bootstrap.Plan) error {
			if err := s.bootstrapWithOthers(ctx, plan); err != nil {
				return err
			}
			s.Gossip.SetClusterID(plan.ClusterID())
			s.announceJoined()
			return nil
		},
		Logger: s.log,
	}
	if s.joined.Load() {
		plan, err := s.bootstrapPlan()
		if err != nil {
			return err
		}
		cfg.Plan = plan
	}
	coordinator, err := bootstrap.Start(cfg)
	if err != nil {
		return err
	}
	s.coordinator.Store(coordinator)
	return nil
}

// bootstrapPlan returns the plan from which this server's cluster was bootstrapped. It
// returns nil if the log no longer contains the first entry, or if it is empty because this
// server has only just joined.
func (s *Server) bootstrapPlan() (*bootstrap.Plan, error) {
	_, log, err := s.logStore.State()
	if err != nil || len(log.Configurations) == 0 || log.Configurations[0].Index != 1 {
		return nil, err
	}
	plan := new(bootstrap.Plan)
	for _, m := range log.Configurations[0].Configuration.Members {
		plan.Servers = append(plan.Servers, bootstrap.Server{
			ID: uint64(m.ID), InstanceID: gossip.UUID(m.Instance), RPCAddr: m.Address,
		})
	}
	if plan.ClusterID() != s.logStore.Identity().ClusterID {
		return nil, nil // balsa recover has given the cluster a new ID
	}
	return plan, nil
}
