package bootstrap

import (
	"fmt"

	"balsa/gossip"
	"balsa/gossip/internal/startover"
)

// state describes the progress of the bootstrap for operators.
type state struct {
	// text is logged when it changes.
	text string
	// detail contains what may differ between two attempts, such as the error of a
	// call. A change of it alone is not logged.
	detail string
}

func (s state) String() string {
	if s.detail == "" {
		return s.text
	}
	return s.text + ": " + s.detail
}

func statef(format string, args ...any) state { return state{text: fmt.Sprintf(format, args...)} }

// assessment is the conclusion from gossip alone. If plan is nil and bootstrapped is
// empty, state describes the problem.
type assessment struct {
	// plan is the plan to bootstrap from, if all of its nodes agree.
	plan *Plan
	// bootstrapped lists nodes that already belong to a cluster. Then no new cluster is
	// created, but the existing one may be waiting for this node.
	bootstrapped []Server
	// cluster is one that this node has seen. Then no new cluster is created either, even if all
	// of its members are gone.
	cluster gossip.UUID
	state   state
}

// assessGossip draws the conclusion for a node that wants to bootstrap a cluster of
// expect nodes. cluster is one that the node has seen, or zero.
//
// Nodes that expect no others are ignored: they were started to join an existing
// cluster. So are nodes that are not alive, because a plan needs an answer from each of
// its nodes.
func assessGossip(self Server, expect int, members []gossip.Member, conflicts []gossip.Conflict, cluster gossip.UUID) assessment {
	a := assessment{cluster: cluster}
	var plan, joining Plan
	seen := make(map[uint64]bool)
	for _, m := range members {
		if m.Status != gossip.StatusAlive {
			continue
		}
		s := Server{ID: m.ID, InstanceID: m.InstanceID, RPCAddr: m.RPCAddr}
		switch {
		case m.ClusterID != gossip.UUID{} && m.ID != self.ID:
			a.bootstrapped = append(a.bootstrapped, s)
		case m.Expect == 0:
			joining.Servers = append(joining.Servers, s)
		case m.Expect != expect:
			a.state = statef("cannot bootstrap: %s expects %d nodes, and this node %d; restart the nodes with the same number",
				serverName(m.ID), m.Expect, expect)
		case seen[m.ID]:
			a.state = statef("cannot bootstrap: two nodes claim ID %d; give each node its own", m.ID)
		default:
			plan.Servers = append(plan.Servers, s)
			seen[m.ID] = true
		}
	}
	if cluster != (gossip.UUID{}) {
		a.state = statef("this node has seen cluster %s, so it creates no other; "+
			"start, recover or restore that cluster. %s", cluster, startover.Advice(members))
	}
	for _, c := range conflicts {
		if c.Kind == gossip.ConflictID || c.Kind == gossip.ConflictInstance {
			a.state = statef("cannot bootstrap: %s", c.Message)
		}
	}
	have := len(plan.Servers)
	me, found := plan.Server(self.ID)
	switch {
	case len(a.bootstrapped) > 0:
		a.state = statef("%s already belongs to a cluster", serverName(a.bootstrapped[0].ID))
	case a.state != state{}:
	case have < expect && have+len(joining.Servers) >= expect:
		a.state = statef("cannot bootstrap: %d nodes must take part: have %d (%s); the others (%s) were started to join a cluster, "+
			"so restart %d of them with the number of nodes to expect, unless other nodes are still to come", expect, have, plan, joining, expect-have)
	case have < expect:
		a.state = statef("waiting for %d nodes to appear in gossip: have %d (%s); if this lasts, check that the others run, and that the nodes can reach each other", expect, have, plan)
	case have > expect:
		expected := fmt.Sprintf("%d are expected", expect)
		if expect == 1 {
			expected = "1 is expected"
		}
		a.state = statef("cannot bootstrap: %d nodes (%s) take part, but %s; "+
			"stop the extra ones, or restart all with the correct number", have, plan, expected)
	case !found || me.InstanceID != self.InstanceID:
		a.state = statef("cannot bootstrap: gossip shows %s, but not this node (%s) with its data directory; check that no other node uses its ID", plan, serverName(self.ID))
	default:
		a.plan = &plan
	}
	return a
}
