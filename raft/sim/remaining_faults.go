package sim

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// remainingFaults describes the faults that remain while the cluster has to recover.
type remainingFaults struct {
	name string
	// down are the nodes that stay down.
	down []*node
	// full are the nodes that have only this much room.
	full []*node
	room raft.Room
	// connected reports which nodes can reach which; nil means all.
	connected func(from, to *node) bool
	// groups are sets of nodes. The members in at least one of them must recover
	// completely.
	groups [][]*node
}

func (w *world) noRemainingFaults() remainingFaults {
	return remainingFaults{name: "none", groups: [][]*node{w.nodes}}
}

// randomRemainingFaults leaves enough connected nodes for the cluster to make progress.
// In half of the cases the leader is not among them: it must not block the others.
func (w *world) randomRemainingFaults() remainingFaults {
	var order []*node
	for rest := slices.Clone(w.nodes); len(rest) > 0; {
		i := w.choose(len(rest))
		order, rest = append(order, rest[i]), slices.Delete(rest, i, i+1)
	}
	if leader := w.leader(); leader != nil && w.choose(2) == 1 {
		i := slices.Index(order, leader)
		order[i], order[0] = order[0], order[i]
	}
	enough, rest := order, []*node(nil)
	for _, n := range order {
		without := slices.DeleteFunc(slices.Clone(enough), func(other *node) bool { return other == n })
		if len(without) > 0 && w.oracle.canRecover(without) {
			enough, rest = without, append(rest, n)
		}
	}
	one := enough[0]
	switch kind := w.choose(6); {
	case kind == 5:
		return remainingFaults{name: "all disks are full", full: w.nodes, room: raft.OnlyReserve, groups: [][]*node{w.nodes}}
	case len(rest) == 0:
		return w.noRemainingFaults()
	case kind == 0:
		return remainingFaults{name: "some nodes are down", down: rest, groups: [][]*node{enough}}
	case kind == 1:
		return remainingFaults{
			name: "some nodes receive nothing", groups: [][]*node{enough},
			connected: func(_, to *node) bool { return !slices.Contains(rest, to) },
		}
	case kind == 2:
		return remainingFaults{
			name: "some nodes send nothing", groups: [][]*node{enough},
			connected: func(from, _ *node) bool { return !slices.Contains(rest, from) },
		}
	case kind == 3:
		return remainingFaults{name: "some disks are full", full: rest, room: raft.NoRoom, groups: [][]*node{enough}}
	default:
		return w.disconnectPair(rest[0], one)
	}
}

// disconnectPair returns a network in which two nodes cannot reach each other. The
// cluster can make progress without a. It may instead continue without b, if a follows
// the new leader or if a pending membership change ends that way.
func (w *world) disconnectPair(a, b *node) remainingFaults {
	remaining := remainingFaults{
		name:      "two nodes cannot reach each other",
		connected: func(from, to *node) bool { return !(from == a && to == b || from == b && to == a) },
	}
	for _, left := range []*node{a, b} {
		remaining.groups = append(remaining.groups, slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n == left }))
	}
	return remaining
}

// canRecover reports whether the cluster must recover if only the given nodes work, and
// reach each other. This is the liveness that Raft guarantees, as far as the core can
// ensure it: the core rejects a change that would leave no live majority, but it cannot
// know which server fails next, so it may have accepted a change that needs the vote of a
// lost server.
//
// The nodes, with their current disks, must be a quorum of the newest committed
// configuration, because then one of them has all committed entries. They must also be a
// quorum of each configuration that a leader has appended after it. Any of these may be
// the one that the next leader uses: even a message from a server that is down may still
// be in flight. Earlier configurations do not matter: a server that has one of them in
// force wins no election before it has the newest.
//
// Finally, lost log entries must not block every election: see canElect.
func (o *oracle) canRecover(nodes []*node) bool {
	newest := o.newestConfiguration()
	works := func(m raft.Member) bool {
		return slices.ContainsFunc(nodes, func(n *node) bool { return n.is(m) })
	}
	return check.Quorum(newest.Configuration, works) && canElect(nodes) &&
		!slices.ContainsFunc(o.successors[newest.chain], func(c raft.Configuration) bool { return !check.Quorum(c, works) })
}

// mustRecover reports whether it is a violation if the cluster does not recover with the
// given nodes. After an earlier violation, it always is: canRecover relies on the guarantees.
func (w *world) mustRecover(nodes []*node) bool {
	return len(w.violations) > 0 || w.oracle.canRecover(nodes)
}

// applyRemainingFaults starts and stops nodes and cuts links accordingly.
func (w *world) applyRemainingFaults(remaining remainingFaults) {
	for _, n := range w.nodes {
		n.setRoom(raft.RoomForAll)
		if slices.Contains(remaining.full, n) {
			n.setRoom(remaining.room)
		}
		switch down := slices.Contains(remaining.down, n); {
		case down && n.up:
			n.crash("permanently")
		case !down && !n.up:
			n.start()
		case n.up:
			n.setClock()
		}
	}
	if remaining.connected != nil {
		w.network.partition(func(from, to raft.NodeID) bool { return remaining.connected(w.node(from), w.node(to)) })
	}
}
