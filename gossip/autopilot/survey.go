package autopilot

import (
	"cmp"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
)

// clusterState is what Raft and gossip report at one moment.
type clusterState struct {
	time      time.Time
	tick      time.Duration
	status    raft.Status // of this node, the leader
	gossip    []gossip.Member
	conflicts []gossip.Conflict
}

// identity identifies a node. The same ID with another data directory is another node.
type identity struct {
	id       raft.NodeID
	instance raft.InstanceID
}

// server combines what Raft and gossip report about one node: a member of the
// configuration, or a node that only gossip knows.
type server struct {
	identity
	self   bool
	member *raft.Member // nil: not a member

	// seen is the node's entry in gossip, or nil if there is none.
	seen *gossip.Member
	// duplicateID reports whether another node claims the same ID.
	duplicateID bool

	// For members, from Raft: the match index, whether entries are being replicated
	// normally, whether the node needs a snapshot first, and the time since its last
	// reply.
	match       raft.Index
	replicating bool
	snapshot    bool
	silent      time.Duration

	// Set by memory.observe:

	// addedInTerm reports whether the node has become a member under this leader.
	addedInTerm bool
	// healthy reports whether the member is in contact and has nearly all committed
	// entries. Gossip does not influence it, because it decides about majorities.
	healthy bool
	// healthyFor is how long the node has been healthy, and alive in gossip, without
	// interruption.
	healthyFor time.Duration
	// absentFor is how long gossip has not reported the node as alive, left how long it
	// has reported that the node left.
	absentFor, left time.Duration
	// sameAddressFor is how long gossip has reported the same address.
	sameAddressFor time.Duration
	// outsideFor is how long the node has been running without being a member.
	outsideFor time.Duration

	// note is the text about this node for operators.
	note note
	// planned reports whether the note describes a proposed action.
	planned bool
}

func (s *server) alive() bool   { return s.seen != nil && s.seen.Status == gossip.StatusAlive }
func (s *server) hasLeft() bool { return s.seen != nil && s.seen.Status == gossip.StatusLeft }

// votes reports whether the node counts for a majority, in either configuration of a
// joint one.
func (s *server) votes() bool {
	return s.member != nil && (s.member.Voter || s.member.OldVoter)
}

// survey combines what gossip and Raft report about each node: first the members, then
// other nodes that are alive, each group in ascending order of ID.
func survey(w clusterState, cluster gossip.UUID) []*server {
	var servers []*server
	known := make(map[identity]bool)
	for i := range w.status.Configuration.Members {
		s := surveyMember(w, cluster, &w.status.Configuration.Members[i])
		servers = append(servers, s)
		known[s.identity] = true
	}
	members := len(servers)
	for i := range w.gossip {
		g := &w.gossip[i]
		if who := identityOf(g); g.Status == gossip.StatusAlive && !known[who] {
			servers = append(servers, &server{identity: who, seen: g})
			known[who] = true
		}
	}
	slices.SortStableFunc(servers[members:], func(a, b *server) int { return cmp.Compare(a.id, b.id) })
	duplicates := duplicateIDs(w, cluster)
	for _, s := range servers {
		s.duplicateID = duplicates[s.id]
	}
	return servers
}

func surveyMember(w clusterState, cluster gossip.UUID, m *raft.Member) *server {
	s := &server{identity: identity{m.ID, m.Instance}, self: m.ID == w.status.ID, member: m}
	for i := range w.gossip {
		g := &w.gossip[i]
		// A copied data directory may appear twice, under two names. Prefer the entry
		// that is alive.
		if identityOf(g) == s.identity && !isOtherCluster(g, cluster) && !s.alive() {
			s.seen = g
		}
	}
	for _, p := range w.status.Peers {
		if p.ID == m.ID {
			s.match = p.MatchIndex
			s.replicating, s.snapshot = p.State == "replicate", p.State == "snapshot"
			s.silent = time.Duration(p.TicksSinceReply) * w.tick
		}
	}
	if s.self {
		s.match, s.replicating = w.status.LastIndex, true
	}
	return s
}

func identityOf(g *gossip.Member) identity {
	return identity{raft.NodeID(g.ID), raft.InstanceID(g.InstanceID)}
}

// isOtherCluster reports whether a node belongs to another cluster. It is false for a
// node without a cluster, which is waiting to join one.
func isOtherCluster(g *gossip.Member, cluster gossip.UUID) bool {
	return g.ClusterID != gossip.UUID{} && g.ClusterID != cluster
}

// duplicateIDs returns the IDs that more than one live node claims, and the IDs of
// nodes that run twice from copies of one data directory.
func duplicateIDs(w clusterState, cluster gossip.UUID) map[raft.NodeID]bool {
	duplicates := make(map[raft.NodeID]bool)
	for _, c := range w.conflicts {
		if c.Kind == gossip.ConflictID || c.Kind == gossip.ConflictInstance {
			duplicates[raft.NodeID(c.ID)] = true
		}
	}
	claimed := make(map[raft.NodeID]bool)
	for i := range w.gossip {
		g := &w.gossip[i]
		if g.Status != gossip.StatusAlive || isOtherCluster(g, cluster) {
			continue
		}
		id := raft.NodeID(g.ID)
		duplicates[id] = duplicates[id] || claimed[id]
		claimed[id] = true
	}
	return duplicates
}
