package cluster

import (
	"fmt"
	"net/netip"

	"balsa/gossip"
	"balsa/gossip/cluster/internal/bootstrap"
	"balsa/raft"
)

// rejoin joins the cluster that the log belongs to, if there is one, and it has begun.
func (s *Server) rejoin() error {
	cluster := gossip.UUID(s.logStore.Identity().ClusterID).String()
	switch s.restored = s.isAsRestored(); {
	case s.logStore.Empty():
		return nil
	case !s.restored:
		s.log.Info("restarting as a member of a cluster", "cluster", cluster)
	case s.cfg.bootstrapsAlone() && !s.cfg.Node.Preloaded: // a replica does not heed CalledByOtherCluster
		s.log.Info("starting a restored or recovered cluster", "cluster", cluster)
		s.bootstrappedAlone = true
	default:
		return nil
	}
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

// joinOnce calls store, unless this server belongs to a cluster or is closing. store may write a cluster's ID to the
// log, and then calls join. After an error of store, the server stops: only a restart shows what is on its disk.
func (s *Server) joinOnce(store func() error) error {
	s.joining <- struct{}{}
	defer func() { <-s.joining }()
	if s.joined.Load() || s.running.Err() != nil {
		return s.running.Err()
	}
	if err := store(); err != nil {
		s.fail(err)
		s.endRunning()
		return err
	}
	if s.joined.Load() {
		s.Gossip.SetClusterID(s.clusterID())
		s.announceJoined()
	}
	return nil
}

// self describes this server for a plan.
func (s *Server) self() bootstrap.Server {
	return bootstrap.Server{
		ID:         uint64(s.cfg.ID),
		InstanceID: gossip.UUID(s.logStore.Identity().InstanceID),
		RPCAddr:    s.cfg.Gossip.RPCAddr,
	}
}

// bootstrapsAlone reports whether a node without data creates a cluster without Init. Only nodes on its own
// machine could join that cluster. A machine's name does not count, although Debian resolves it to loopback.
func (c Config) bootstrapsAlone() bool {
	host := hostOf(c.Gossip.RPCAddr)
	ip, notIP := netip.ParseAddr(host)
	return len(c.Seeds) == 0 && !isMachineName(host) && (notIP != nil || ip.IsLoopback())
}

// planAlone returns the plan of a single-node cluster, and whether this server must bootstrap it.
func (s *Server) planAlone() (plan bootstrap.Plan, alone bool) {
	return bootstrap.Plan{Servers: []bootstrap.Server{s.self()}}, s.logStore.Empty() && s.cfg.bootstrapsAlone()
}

// bootstrap writes the first log entry of the cluster that the plan describes, and marks this server as part of it.
func (s *Server) bootstrap(plan bootstrap.Plan, save saveInitialState) error {
	if s.restored { // the log has that entry already
		s.log.Info("starting a restored or recovered cluster", "cluster", plan.ClusterID().String())
		return s.join()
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
	cluster := plan.ClusterID()
	if save != nil {
		if err := save(cluster, entry); err != nil {
			return fmt.Errorf("saving the initial state: %w", err)
		}
	}
	if s.cfg.Node.Preloaded && c.Members[0].ID != s.cfg.ID { // see initial_state.go
		err = s.logStore.Join(cluster)
	} else {
		err = s.logStore.Bootstrap(cluster, raft.BootstrapHardState(), []raft.Entry{entry})
	}
	if err != nil {
		return fmt.Errorf("bootstrapping the cluster: %w", err)
	}
	s.log.Info("bootstrapped a new cluster with "+bootstrap.Describe(plan.IDs()), "cluster", cluster.String())
	if problem := s.cfg.MaxVotersProblem(len(plan.Servers)); problem != "" {
		s.log.Warn(problem)
	}
	return s.join()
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
