package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// inbound handles the messages and requests of other nodes. The transport starts before the
// Raft node, so there may be no Raft node yet.
type inbound struct{ *server }

// Deliver passes messages to the Raft node. If there is none yet, it drops them: Raft
// tolerates lost messages.
func (s inbound) Deliver(messages []raft.Message) {
	if m := s.member.Load(); m != nil {
		m.node.Deliver(messages)
	}
}

// Execute runs a command that another node has forwarded to the leader. Without a Raft node
// it returns nil, which the caller treats as an unknown outcome. In practice this does not
// happen: nodes forward commands only to a leader, and a leader has a Raft node.
func (s inbound) Execute(ctx context.Context, command []byte) []byte {
	m := s.member.Load()
	if m == nil {
		return nil
	}
	return m.store.Execute(ctx, command)
}

// OfferSnapshot passes the offer of a snapshot to the Raft node.
func (s inbound) OfferSnapshot(ctx context.Context, offer node.SnapshotOffer) (node.Position, error) {
	if m := s.member.Load(); m != nil {
		if err := s.compareSnapshot(ctx, m, offer); err != nil {
			return node.Position{}, err
		}
		return m.node.OfferSnapshot(ctx, offer)
	}
	return node.Position{}, node.ErrSnapshotRefused
}

// SnapshotChunk passes a chunk of a snapshot to the Raft node.
func (s inbound) SnapshotChunk(ctx context.Context, id node.SnapshotID, chunk node.Chunk) error {
	if m := s.member.Load(); m != nil {
		return m.node.SnapshotChunk(ctx, id, chunk)
	}
	return node.ErrSnapshotRefused
}

// FinishSnapshot tells the Raft node that the snapshot is complete.
func (s inbound) FinishSnapshot(ctx context.Context, id node.SnapshotID) error {
	if m := s.member.Load(); m != nil {
		return m.node.FinishSnapshot(ctx, id)
	}
	return node.ErrSnapshotRefused
}

// Bootstrap answers a server that is bootstrapping a cluster. While this server is still
// starting, the answer is nil, which means no.
func (s inbound) Bootstrap(plan [16]byte) []byte {
	if coordinator := s.coordinator.Load(); coordinator != nil {
		return coordinator.Answer(plan)
	}
	return nil
}

// clusterID returns the cluster ID for handshakes. It is zero until this server has joined a
// cluster.
func (s *server) clusterID() [16]byte {
	if !s.joined.Load() {
		return [16]byte{}
	}
	return s.logStore.Identity().ClusterID
}

// resolve returns the addresses at which a node may be reached, the most likely one first. The
// data directory that Raft's configuration lists decides which node in gossip is meant.
func (s *server) resolve(id raft.NodeID) []string {
	configuration, _ := s.configuration()
	member, _ := configuration.Member(id)
	member.ID = id // it may be unknown
	return s.addressesOf(member)
}

// addressesOf does the same for a node that need not be a member. Its entry in the configuration
// may be outdated, and so may be gossip, so there are further addresses to try.
func (s *server) addressesOf(member raft.Member) []string {
	var addrs []string
	for _, addr := range slices.Concat(
		s.gossip.Addresses(uint64(member.ID), gossip.UUID(member.Instance)),
		[]string{member.Address},
		s.gossip.Addresses(uint64(member.ID), gossip.UUID{}),
	) {
		if addr != "" && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// missingInterval is the time between two rounds of findMissingMembers.
const missingInterval = 2 * time.Second

// findMissingMembers tells gossip where members are that it does not show as alive.
//
// Gossip finds other nodes through the seeds, and those that it knew before. A node that has no
// seeds, or whose seeds have all moved while it was down, finds none. But it knows the RPC
// addresses of the members from Raft's configuration. One member that still has its address is
// enough: it answers with its gossip address.
func (s *server) findMissingMembers(ctx context.Context) {
	for {
		for _, id := range s.reports.otherMembers() {
			if !s.isAliveInGossip(id) {
				s.findInGossip(ctx, id)
			}
		}
		select {
		case <-afterAbout(missingInterval):
		case <-ctx.Done():
			return
		}
	}
}

func (s *server) isAliveInGossip(id raft.NodeID) bool {
	return slices.ContainsFunc(s.gossip.Members(), func(m gossip.Member) bool {
		return m.ID == uint64(id) && m.Status == gossip.StatusAlive
	})
}

// findInGossip asks a member for its gossip address, and joins it there.
func (s *server) findInGossip(ctx context.Context, id raft.NodeID) {
	asking, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	answer, err := s.reports.askOne(asking, id)
	if err != nil {
		return // it is probably down
	}
	for _, m := range answer.Report.Members {
		if m.InstanceID == answer.Report.InstanceID && m.GossipAddr != "" {
			s.gossip.Join(ctx, m.GossipAddr)
		}
	}
}

// configuration returns Raft's configuration, and whether it is committed. Before the Raft
// node runs, it returns the last configuration in the log.
func (s *server) configuration() (configuration raft.Configuration, committed bool) {
	status := s.lastStatus.Load()
	if m := s.member.Load(); m != nil {
		index, c := m.node.Configuration()
		return c, status != nil && index <= status.CommitIndex
	}
	if status != nil {
		return status.Configuration, false
	}
	return raft.Configuration{}, false
}

// admit rejects connections from servers that were removed from the cluster.
//
// It accepts all other servers, even if they are not members or have a member's ID with
// another data directory, because this node may not know the latest configuration yet (§6).
// This is safe: Raft counts only the votes of the data directories that the configuration
// lists. A server that has lost its disk learns the reason when it asks to join (see
// Admission).
func (s *server) admit(peer rpc.Identity) error {
	configuration, committed := s.configuration()
	if committed && configuration.Excludes(peer.Node, peer.Instance) {
		return &rpc.Refusal{Code: rpc.Removed, Message: removedMessage(peer.Node)}
	}
	return nil
}

// isMember reports whether Raft's configuration lists a peer with its data directory. A node that
// has just joined knows no configuration until the leader connects to it.
func (s *server) isMember(peer rpc.Identity) (member, known bool) {
	configuration, _ := s.configuration()
	m, ok := configuration.Member(peer.Node)
	return ok && m.Instance == peer.Instance, len(configuration.Members) > 0
}

func wrongInstance(id raft.NodeID) string {
	return fmt.Sprintf("node %d is already a member with another data directory: start it with that directory, "+
		"or give a new node a different --id; if the directory is lost, run balsa remove %d, and this node joins", id, id)
}

func removedMessage(id raft.NodeID) string {
	return fmt.Sprintf("node %d was removed from this cluster and cannot rejoin with its current data directory: "+
		"to add it again, start it with an empty --data-dir and the gossip address of a member as --seed-gossip-addrs", id)
}

// refused is called when a peer rejects a connection. If the reason is that this server was
// removed, it asks the members to confirm that before the server stops: a single rejection is
// not enough evidence.
func (s *server) refused(_ raft.NodeID, refusal *rpc.Refusal) {
	if refusal.Code != rpc.Removed || !s.checkingRemoval.CompareAndSwap(false, true) {
		return
	}
	s.background.run(func(ctx context.Context) {
		defer s.checkingRemoval.Store(false)
		reason := s.waitForRemoval(ctx)
		// A server that leaves at its own request ends without an error.
		if reason != "" && s.leaving.Load() == 0 {
			s.fail(&RemovedError{reason})
		}
	})
}

// receiving tells the Raft node that a peer is alive: a part of a long message has arrived.
func (s *server) receiving(peer raft.NodeID) {
	if m := s.member.Load(); m != nil {
		m.node.Receiving(peer)
	}
}

// connectionLost tells the Raft node that the connection to a peer broke: its process may
// have ended.
func (s *server) connectionLost(peer raft.NodeID) {
	if m := s.member.Load(); m != nil {
		m.node.ConnectionLost(peer)
	}
}
