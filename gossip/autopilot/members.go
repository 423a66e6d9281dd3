package autopilot

import (
	"slices"

	"balsa/gossip"
	"balsa/raft"
)

// The rules about members.

// maxNewLearners is how many learners may be new when another node is added. It keeps
// the leader from sending the whole state to many nodes at once. It also slows down an
// attacker who invents nodes in gossip: they never answer.
const maxNewLearners = 5

// isNew reports whether a learner is still waiting for its first entries. A match index of 0
// alone does not show that, because each leader starts with 0 for all members, and keeps it
// for those that are down.
func (d *planner) isNew(s *server) bool {
	return s.match == 0 && s.alive() && (s.addedInTerm || s.silent <= d.cfg.Silence)
}

// admit proposes to add nodes that gossip shows, as learners. They get a vote only
// after they have proved to Raft that they have the log.
func (d *planner) admit() {
	newLearners := len(slices.DeleteFunc(d.learners(), func(s *server) bool { return !d.isNew(s) }))
	for _, s := range d.servers {
		switch {
		case s.member != nil || d.mustNotAdd(s):
		case newLearners >= maxNewLearners:
			s.info("queue", "waiting to be added: %d learners have not acknowledged anything yet; check their logs, or remove them", newLearners)
		default:
			add := action{
				change: raft.Change{Set: []raft.Member{{ID: s.id, Instance: s.instance, Address: s.seen.RPCAddr}}},
				parts:  []part{{s, "added as a learner"}},
			}
			if reason := d.memory.rejection(&add); reason != nil {
				s.warn("refused", "rejected: %v", reason)
				s.planned = true // keeps the note while the action is tried again
			}
			d.propose(add)
		}
	}
}

// mustNotAdd reports whether a node must not be added, and adds a note with the reason.
func (d *planner) mustNotAdd(s *server) bool {
	other, isMember := d.status.Configuration.Member(s.id)
	switch {
	case isOtherCluster(s.seen, d.cfg.ClusterID):
		s.warn("refused", "rejected: it belongs to another cluster, %s; set its data directory aside to let it join this one", s.seen.ClusterID)
	case s.seen.Restored:
		s.warn("refused", "rejected: it was restored or recovered; set its data directory aside to let it join")
	case isMember && s.id == d.status.ID:
		s.warn("refused", "rejected: the leader has the same ID and another data directory; start this node with an ID that no node has used")
	case isMember:
		s.warn("refused", "rejected: ID %d is a member with another data directory, %s; if that directory is lost, remove the member, "+
			"and this node will be added; otherwise start it with an ID that no node has used", s.id, gossip.UUID(other.Instance))
	case d.status.Configuration.WasRemoved(s.id, s.instance) && s.outsideFor < warnAfter:
		s.warn("refused", "was removed, and is about to stop")
	case d.status.Configuration.WasRemoved(s.id, s.instance):
		s.warn("refused", "rejected: it was removed with this data directory and stays out; set the directory aside to let it rejoin")
	case s.duplicateID:
		s.warn("refused", "rejected: another node claims ID %d as well; stop one of them, and start it with an ID that no node has used", s.id)
	default:
		return false
	}
	return true
}

// removeGone proposes to remove learners that are gone. They do not count for any
// majority.
func (d *planner) removeGone() {
	for _, s := range d.learners() {
		if d.isGone(s) {
			d.propose(action{
				change: raft.Change{Remove: []raft.NodeID{s.id}},
				parts:  []part{{s, "removed"}},
			})
		}
	}
}

// followAddresses proposes to record a member's new address in the configuration.
// Gossip distributes it sooner, but a node that starts and receives no gossip needs the
// configuration, which should not contain a year-old address. The configuration is
// permanent and gossip may be wrong, so the address must have been stable for a while,
// and the member in contact.
func (d *planner) followAddresses() {
	for _, s := range d.servers {
		if s.member == nil || s.duplicateID || !s.alive() || s.seen.RPCAddr == s.member.Address ||
			!s.healthy || s.sameAddressFor < d.cfg.StabilizationTime {
			continue
		}
		m := raft.Member{ID: s.id, Instance: s.instance, Address: s.seen.RPCAddr, Voter: s.member.Voter, StayLearner: s.member.StayLearner}
		d.propose(action{
			change: raft.Change{Set: []raft.Member{m}},
			parts:  []part{{s, "updated to its new address, " + m.Address}},
		})
	}
}
