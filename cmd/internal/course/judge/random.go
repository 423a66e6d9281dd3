package judge

import (
	"math/rand/v2"
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// chaos chooses the moves of a random run.
type chaos struct {
	*cluster
	random *rand.Rand
	// side is the side of each server in a partition. Messages wait at its border.
	side map[raft.NodeID]bool
	// overtaking is the percentage of deliveries that do not take the oldest message.
	overtaking int
}

// Limits keep the logs short enough to read.
const randomMoves, maxPuts, maxWaiting = 150, 10, 30

// randomRun returns a run with the faults of a stage, from which the cluster must recover. Each
// seed has its own mix of them, because faults hide each other's effects.
func randomRun(stage int, seed uint64) *cluster {
	random := rand.New(rand.NewPCG(seed, uint64(stage)))
	one := func(choices ...int) int { return choices[random.IntN(len(choices))] }
	from := func(first int, weights ...int) int {
		if weight := one(weights...); stage >= first {
			return weight
		}
		return 0
	}
	c := &chaos{newCluster(stage, one(3, 3, 5)), random, map[raft.NodeID]bool{}, one(0, 20, 70)}
	if c.hasOneLeader() && one(0, 1, 1) == 1 {
		c.divergeRandomly()
	}
	moves := []struct {
		weight int
		do     func()
	}{
		{100, func() { c.handle(sim.Deliver, c.message()) }},
		{one(0, 3, 15), func() { c.handle(sim.Copy, c.message()) }},
		{one(0, 3, 15), func() { c.handle(sim.Lose, c.message()) }},
		{one(1, 4, 10), c.timeout},
		{one(5, 15), func() { c.onLeader(c.heartbeat) }},
		{from(replicationStage, 3, 10), c.put},
		{from(replicationStage, 0, 5, 20), c.shortenMessage},
		{from(replicationStage, 0, 2, 6), c.partition},
		{from(crashStage, 0, 2, 6), c.crashOrStart},
		{from(crashStage, 0, 0, 1), c.powerFailure},
		{from(readStage, 5, 15), c.readKey},
	}
	weighted := c.storeMoves(one)
	for _, m := range moves {
		weighted = append(weighted, slices.Repeat([]func(){m.do}, m.weight)...)
	}
	for i := 0; i < 10*randomMoves && len(c.moves) < randomMoves && c.failure == nil; i++ {
		weighted[random.IntN(len(weighted))]()
		if len(c.flights) > maxWaiting {
			c.handle(sim.Lose, c.flights[random.IntN(len(c.flights))])
		}
	}
	c.recover()
	return c.cluster
}

// hasOneLeader reports whether only n1 may start elections. Its log is then always the most
// up-to-date, so a server needs no rule of §5.4.
func (c *cluster) hasOneLeader() bool { return c.stage >= replicationStage && c.stage < safetyStage }

// divergeRandomly gives n2 and n3 entries of leaders that n1 has missed.
func (c *chaos) divergeRandomly() {
	const term = 5
	some := func(t raft.Term, least int) []raft.Term { return slices.Repeat([]raft.Term{t}, least+c.random.IntN(3)) }
	c.setLog(n1, term, slices.Concat([]raft.Term{1}, some(2, 0), some(term, 1))...)
	c.setLog(n2, term, slices.Concat([]raft.Term{1}, some(2, 0), some(3, 0))...)
	c.setLog(n3, term, slices.Concat([]raft.Term{1}, some(2, 0), some(4, 0))...)
}

func (c *chaos) node() raft.NodeID { return c.nodes[c.random.IntN(len(c.nodes))] }

// message returns a message that can arrive, or nil.
func (c *chaos) message() *flight {
	var possible []*flight
	for _, f := range c.flights {
		if c.side[f.From] == c.side[f.To] && c.states[f.To] != nil {
			possible = append(possible, f)
		}
	}
	switch {
	case len(possible) == 0:
		return nil
	case c.random.IntN(100) < c.overtaking:
		return possible[c.random.IntN(len(possible))]
	}
	return possible[0]
}

func (c *chaos) onLeader(do func(raft.NodeID)) {
	if leaders := slices.DeleteFunc(slices.Clone(c.nodes), func(id raft.NodeID) bool { return !c.leads(id) }); len(leaders) > 0 {
		do(leaders[c.random.IntN(len(leaders))])
	}
}

func (c *chaos) put() {
	if c.store != nil {
		c.newWrite()
	} else if c.puts < maxPuts {
		c.onLeader(func(id raft.NodeID) { c.act(sim.Write, id) })
	}
}

func (c *chaos) timeout() {
	id := c.node()
	if c.hasOneLeader() {
		id = n1
	}
	if c.states[id] != nil && !c.leads(id) {
		c.act(sim.Timeout, id)
	}
}

func (c *chaos) shortenMessage() {
	if f := c.message(); f != nil && f.kind == appendEntries {
		if n := len(f.Body.(*raft.AppendEntries).Entries); n > 0 {
			c.do(move{verb: shortenMessage, number: c.random.IntN(n)}, f)
		}
	}
}

// partition repairs the network, and then may cut off a leader and another server.
func (c *chaos) partition() {
	clear(c.side)
	if c.random.IntN(2) == 0 {
		c.onLeader(func(id raft.NodeID) { c.side[id] = true })
	}
	if c.random.IntN(2) == 0 {
		c.side[c.node()] = true
	}
}

// crashOrStart keeps most servers up.
func (c *chaos) crashOrStart() {
	for range 3 {
		if id := c.node(); c.states[id] == nil {
			c.act(sim.Start, id)
			return
		}
	}
	if id := c.node(); c.states[id] != nil {
		c.act(sim.Crash, id)
	}
}

func (c *chaos) powerFailure() {
	for _, id := range c.nodes {
		if c.states[id] != nil {
			c.act(sim.Crash, id)
		}
		c.act(sim.Start, id)
	}
}
