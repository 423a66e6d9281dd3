package sim

import (
	"slices"

	"balsa/raft"
)

// A server that leads for the second time must not use what it knew as a leader before: its followers'
// logs may have changed since. Random faults seldom test that, because the server must lose entries and
// then win an election, all without a crash. So this fault arranges it.

// formerLeaderKind is the name of the kind of fault.
const formerLeaderKind = "former-leader"

// deposeLeader cuts the leader off with a minority. Only these servers store its next entries.
func (w *world) deposeLeader() {
	leader := w.leader()
	if leader == nil {
		return
	}
	others := slices.DeleteFunc(w.voters(), func(n *node) bool { return n == leader })
	w.faultRandom.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	followers := others[:max(0, len(others)/2-1)]
	inMinority := func(id raft.NodeID) bool { return id == leader.id || slices.Contains(followers, w.node(id)) }
	w.comment(leader, "is cut off with a minority, and will be asked to lead again")
	w.network.cut(func(from, to raft.NodeID) bool { return inMinority(from) == inMinority(to) })
	w.deposed = deposed{leader, followers}
	w.healAfter(ticks(10 * w.options.core.ElectionTicks))
}

// deposed is a leader that waits for its return, and the followers that were cut off with it.
type deposed struct {
	leader    *node
	followers []*node
}

// recallFormerLeader reconnects the deposed leader, and asks its successor to transfer leadership to it.
// In half of the cases, its followers stay cut off, and keep the entries that it has lost.
func (w *world) recallFormerLeader(successor *node) {
	former, absent := w.deposed.leader, w.deposed.followers
	if former == nil || former == successor {
		return
	}
	w.deposed = deposed{}
	if w.faultRandom.coin() {
		absent = nil
	}
	w.planFor(successor, w.faultRandom.between(0, ticks(w.options.core.ElectionTicks)), func() {
		w.network.cut(func(from, to raft.NodeID) bool {
			return !slices.Contains(absent, w.node(from)) && !slices.Contains(absent, w.node(to))
		})
		w.healAfter(w.faultRandom.around(3 * w.options.core.ElectionTicks))
		w.planFor(successor, w.faultRandom.between(0, ticks(w.options.core.ElectionTicks)), func() {
			w.act(Action{Verb: Transfer, node: successor.id, peer: former.id})
		})
	})
}
