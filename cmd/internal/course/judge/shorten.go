package judge

import (
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// shorteningSteps limits the search for a shorter run. It counts steps and not time, so that
// the result is the same on every machine.
const shorteningSteps = 60_000

// shorten returns a run with as few moves as it can find that breaks the same rule. It removes
// parts of the run, first halves and in the end single moves, and then servers.
func shorten(c *cluster) *cluster {
	recovers := c.failure.expected
	if c.store != nil && c.failure.rule == applies {
		return c // explainStore needs its first request
	}
	if recovers && c.faults < 0 || c.failure == unrepeatable {
		return c // what a case expects depends on all of its moves
	}
	essential := func(c *cluster) []move {
		if recovers {
			return c.moves[:c.faults]
		}
		return c.moves
	}
	left := shorteningSteps
	try := func(nodes int, moves []move, loose bool) *cluster {
		other := newCluster(c.stage, nodes)
		if other.repeat(moves, loose); recovers {
			other.recover()
		}
		left -= len(other.moves)
		if f := other.failure; f == nil || f.rule != c.failure.rule || f.expected != recovers {
			return nil
		}
		if g := c.failure.guarantee(); g != nil && g != other.failure.guarantee() {
			return nil // for example, a stale read needs the write that it misses
		}
		return other
	}
	if try(len(c.nodes), essential(c), false) == nil {
		c.failure = unrepeatable
		return c
	}
	improves := func(nodes int, moves []move) bool {
		if !c.hasOneLeader() && givenLogs(moves) < givenLogs(c.moves) {
			return false // with only some of them, the run could be impossible, and fail with any server
		}
		for _, loose := range []bool{false, true} {
			if left <= 0 {
				break
			}
			if other := try(nodes, moves, loose); other != nil {
				c = other
				return true
			}
		}
		return false
	}
	for before := -1; before != len(essential(c)); {
		before = len(essential(c))
		if len(c.nodes) > 3 {
			improves(3, essential(c))
		}
		for size := (before + 1) / 2; size > 0; size /= 2 {
			for from := 0; from < len(essential(c)); {
				moves := essential(c)
				if !improves(len(c.nodes), slices.Concat(moves[:from], moves[min(from+size, len(moves)):])) {
					from += size
				}
			}
		}
		for i := 0; i < len(essential(c)); i++ {
			if moves := slices.Clone(essential(c)); moves[i].verb == sim.Copy {
				moves[i].verb = sim.Deliver
				improves(len(c.nodes), moves)
			}
		}
	}
	return c
}

func givenLogs(moves []move) int {
	return len(slices.DeleteFunc(slices.Clone(moves), func(m move) bool { return m.verb != sim.Log }))
}

// repeat makes those moves of another run that still make sense. If the message of a move was
// never sent and loose is set, it takes the newest one of that kind on that link.
func (c *cluster) repeat(moves []move, loose bool) {
	for _, m := range moves {
		if m.kind == "" {
			if c.allows(m) {
				c.do(m, nil)
			}
			continue
		}
		var found *flight
		for _, f := range c.flights {
			if f.is(m.node, m.to, m.kind) && (loose || f.origin == m.origin) && (found == nil || found.origin != m.origin) {
				found = f
			}
		}
		if found != nil {
			c.do(m, found)
		}
	}
}

// allows reports whether a move on a server has an effect, and is fair in this stage.
func (c *cluster) allows(m move) bool {
	up := c.states[m.node] != nil
	switch {
	case int(m.node) > len(c.nodes):
		return false
	case m.verb == apply:
		return c.canApply(m.node)
	case m.verb == sim.Start:
		return !up
	case m.verb == sim.Write, m.verb == sim.Read, m.verb == sim.Ticks:
		return c.leads(m.node)
	case m.verb == sim.Log && m.node != n1 && c.hasOneLeader():
		return !isBehind(lastOf(c.states[n1]), raft.EntryID{Index: raft.Index(len(m.terms)), Term: slices.Max(m.terms)})
	}
	return up
}
