package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/rpc"
)

// Joining an existing cluster. A server with seeds and an empty data directory waits until a
// cluster has added it. The leader's autopilot discovers the server through gossip and adds
// it to Raft's configuration. The server itself has no configuration yet, so it asks the
// members that it sees in gossip whether it has been added. It joins when a member finds it
// in a committed configuration.
//
// Gossip also contains the cluster ID, but it is not reliable enough: a stored cluster ID can
// never be changed, and an error in gossip must not bind an empty data directory to a cluster
// that has not added it.

// admitCandidate lets the autopilot add a server only if one of that server's seeds belongs to this cluster. Members
// keep calling the addresses that they know, so gossip may have found the first node of an unrelated cluster.
func (s *Server) admitCandidate(ctx context.Context, candidate raft.Member) error {
	if admit := s.cfg.Autopilot.Admit; admit != nil {
		if err := admit(ctx, candidate); err != nil {
			return err
		}
	}
	// The candidate may be farther away than any node whose round trip is known.
	ctx, cancel := context.WithTimeout(ctx, 2*reportTimeout+4*s.Transport.RoundTrip())
	defer cancel()
	r, err := decodeReport(s.Transport.AskReport(ctx, candidate.ID, s.AddressesOf(candidate)...))
	if err != nil {
		return fmt.Errorf("the leader gets no answer: check that it can reach %s (%w)", candidate.Address, err)
	}
	if r.SeedClusters != nil && !slices.Contains(r.SeedClusters, gossip.UUID(s.clusterID()).String()) {
		return errors.New("none of its seeds belongs to this cluster; if it should join, give it a member as a seed")
	}
	return nil
}

// Admission answers a server that asks whether this cluster has added it.
func (s inbound) Admission(peer rpc.Identity) rpc.Admission {
	m := s.member.Load()
	if m == nil {
		return rpc.Admission{Status: rpc.AdmissionUnknown}
	}
	configuration, committed := s.configuration()
	member, known := configuration.Member(peer.Node)
	switch {
	case !committed && m.node.Leader() == raft.None:
		return rpc.Admission{Status: rpc.AdmissionPending, Message: noLeaderYet}
	case !committed:
		return rpc.Admission{Status: rpc.AdmissionPending, Message: changeInProgress}
	case configuration.Excludes(peer.Node, peer.Instance):
		return rpc.Admission{Status: rpc.AdmissionRemoved, Message: removedMessage(peer.Node)}
	case known && member.Instance != peer.Instance:
		return rpc.Admission{Status: rpc.AdmissionPending, Message: wrongInstance(peer.Node)}
	case known && configuration.IsVoter(peer.Node):
		return rpc.Admission{Status: rpc.AdmissionVoter}
	case known:
		return rpc.Admission{Status: rpc.AdmissionLearner}
	}
	return rpc.Admission{Status: rpc.AdmissionPending, Message: m.autopilotNote(peer)}
}

// autopilotNote returns the autopilot's note about a server that is not a member yet.
func (m *member) autopilotNote(peer rpc.Identity) string {
	for _, note := range m.autopilot.Report() {
		if note.ID == uint64(peer.Node) && note.InstanceID == gossip.UUID(peer.Instance) {
			return note.Text
		}
	}
	return notAddedYet
}

// The answers of a member that knows no lasting reason. Usually only the leader knows one.
const (
	notAddedYet      = "the leader has not added this node yet"
	changeInProgress = "another membership change is in progress"
	noLeaderYet      = "the cluster has no leader: start its voters, or repeat init if that was interrupted"
)

// askedMembers is how many random members are asked in one round. Any of them can confirm a change.
const askedMembers = 2

// The pause between two rounds of requests grows from firstJoinPause to maxJoinRetryPause.
// It is short at first, because the leader usually adds a new server as soon as it has asked.
const (
	firstJoinPause    = 25 * time.Millisecond
	maxJoinRetryPause = time.Second
)

// waitToJoin asks the members repeatedly until the cluster has added this server.
func (s *Server) waitToJoin(ctx context.Context) {
	var informant uint64
	for pause := firstJoinPause; !s.joined.Load(); pause = min(pause*3/2, maxJoinRetryPause) {
		if s.askMembers(ctx, &informant) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// askMembers asks a few members. It returns true once a member has confirmed that
// this server was added, and the log store has recorded the cluster ID.
//
// informant is the member that has given the most useful reason for the wait. It is asked in every round,
// so that the reason does not change with the random choice of the others.
func (s *Server) askMembers(ctx context.Context, informant *uint64) bool {
	previous := *informant
	members, best, waiting := s.membersToAsk()
	consider := func(from uint64, reason error, u usefulness) {
		if u > best || u == best && from == previous {
			waiting, best, *informant = reason, u, from
		}
	}
	others := pickRandom(slices.DeleteFunc(slices.Clone(members), func(m gossip.Member) bool { return m.ID == previous }), askedMembers)
	for _, m := range members {
		if m.ID != previous && !slices.Contains(others, m) {
			continue
		}
		answer, err := s.requestJoin(ctx, m)
		refusal, refused := errors.AsType[*rpc.Refusal](err)
		switch {
		case refused:
			consider(m.ID, fmt.Errorf("cannot connect to member node %d at %s: %s", m.ID, m.RPCAddr, refusal.Message), connectionFailure)
		case err != nil:
			consider(m.ID, fmt.Errorf("member node %d does not respond at %s", m.ID, m.RPCAddr), connectionFailure)
		case answer.Status == rpc.AdmissionVoter || answer.Status == rpc.AdmissionLearner:
			return s.joinOnce(func() error { return s.joinCluster(m.ClusterID) }) == nil
		case answer.Status == rpc.AdmissionRemoved:
			s.markRemoved()
			s.fail(&RemovedError{answer.Message})
			return false
		case slices.Contains([]string{notAddedYet, changeInProgress, noLeaderYet}, answer.Message):
			consider(m.ID, errors.New(answer.Message), generalAnswer)
		default:
			consider(m.ID, pendingError(answer.Message), specificAnswer)
		}
	}
	s.setWaitingFor(waiting)
	return false
}

// usefulness orders the reasons for a wait by how much they tell an operator.
type usefulness int

const (
	noReason usefulness = iota
	connectionFailure
	generalAnswer
	specificAnswer
	// ownReason is one that this server has found itself.
	ownReason
)

// liveMembers returns the other live nodes in gossip that belong to a cluster. Once this server
// has a cluster, gossip hides the nodes of any other.
func (s *Server) liveMembers() []gossip.Member {
	return slices.DeleteFunc(s.Gossip.Members(), func(m gossip.Member) bool {
		return m.Status != gossip.StatusAlive || m.ClusterID == (gossip.UUID{}) || m.ID == uint64(s.cfg.ID)
	})
}

// seedClusters returns the clusters that the seeds belong to.
func (s *Server) seedClusters() (clusters []gossip.UUID) {
	for _, seed := range s.Gossip.Seeds() {
		if seed.ClusterID != (gossip.UUID{}) && !slices.Contains(clusters, seed.ClusterID) {
			clusters = append(clusters, seed.ClusterID)
		}
	}
	return clusters
}

// membersToAsk returns the live members of the seeds' cluster, and the reason to wait unless they give a better
// one. If there are none, it returns those of any cluster, because an operator may have added this server.
func (s *Server) membersToAsk() ([]gossip.Member, usefulness, error) {
	all, clusters := s.liveMembers(), s.seedClusters()
	members := slices.DeleteFunc(slices.Clone(all), func(m gossip.Member) bool {
		return !slices.Contains(clusters, m.ClusterID)
	})
	switch {
	case len(members) == 0:
		return all, ownReason, noMemberFound(clusters, all)
	case slices.ContainsFunc(members, func(m gossip.Member) bool { return m.ClusterID != members[0].ClusterID }):
		return nil, ownReason, errTwoClusters
	}
	return members, noReason, errNoAnswer
}

var errTwoClusters = errors.New("the seeds belong to two clusters, and this node cannot choose: list only one's nodes")

// admissionTimeout is how long a member may take to answer.
const admissionTimeout = 5 * time.Second

// errNoAnswer means that no answer came from the node and cluster that gossip announced.
var errNoAnswer = errors.New("the member did not respond")

// requestJoin asks one member whether this server was added.
func (s *Server) requestJoin(ctx context.Context, m gossip.Member) (rpc.Admission, error) {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	failed := errNoAnswer
	for _, addr := range s.addressesInGossip(m) {
		answer, peer, err := s.Transport.AskAdmission(ctx, addr)
		if err == nil && peer.Node == raft.NodeID(m.ID) && peer.Cluster == m.ClusterID && answer.Status != rpc.AdmissionUnknown {
			return answer, nil
		}
		failed = cmp.Or(err, failed)
	}
	return rpc.Admission{}, failed
}

// addressesInGossip returns the RPC addresses of a node that gossip has found.
func (s *Server) addressesInGossip(m gossip.Member) []string {
	member := raft.Member{ID: raft.NodeID(m.ID), Instance: raft.InstanceID(m.InstanceID), Address: m.RPCAddr}
	return s.AddressesOf(member)
}

// joinCluster stores the ID of the cluster that has added this server.
func (s *Server) joinCluster(cluster gossip.UUID) error {
	if err := s.logStore.Join(cluster); err != nil {
		return fmt.Errorf("joining the cluster: %w", err)
	}
	s.log.Info("joined a cluster", "cluster", cluster.String())
	return s.join()
}
