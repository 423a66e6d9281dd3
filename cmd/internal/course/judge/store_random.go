package judge

import (
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
)

// The limits keep the logs short, and the search of Porcupine, too.
const maxWrites, maxAttempts, sessions = 8, 16, 3

// storeMoves returns the moves that only a store has, each as often as it should be chosen.
func (c *chaos) storeMoves(one func(...int) int) []func() {
	if c.store == nil {
		return nil
	}
	often := func(weight int, do func()) []func() { return slices.Repeat([]func(){do}, weight) }
	moves := slices.Concat(often(one(3, 8), c.retry), often(one(5, 30), func() {
		if id := c.node(); c.canApply(id) {
			c.act(apply, id)
		}
	}), often(one(0, 3), func() { c.onLeader(c.advance) }))
	if c.stage < snapshotStage {
		return moves
	}
	return append(moves, often(one(4, 12), func() {
		if id := c.node(); c.states[id] != nil {
			c.compact(id)
		}
	})...)
}

// advance lets a leader commit with a bare majority. Random deliveries alone commit too little to
// leave a server behind a snapshot.
func (c *chaos) advance(leader raft.NodeID) {
	group := []raft.NodeID{leader}
	for _, i := range c.random.Perm(len(c.nodes)) {
		if id := c.nodes[i]; id != leader && c.states[id] != nil && 2*len(group) < len(c.nodes) {
			group = append(group, id)
		}
	}
	c.heartbeat(leader)
	c.settle(group...)
	c.apply(leader)
	if c.stage >= snapshotStage && c.random.IntN(2) == 0 {
		c.compact(leader)
	}
}

// newWrite lets a client go on to its next command, whether or not it has the last result.
func (c *chaos) newWrite() {
	if len(c.store.writes) == maxWrites {
		return
	}
	session, serial, key := 1+c.random.Uint32N(sessions), uint32(1), storeKeys[c.random.IntN(len(storeKeys))]
	if last := c.store.newest[session]; last != nil {
		serial += last.Serial
	}
	command := appendTo(key, string(rune('a'+len(c.store.writes))), session, serial)
	if c.random.IntN(4) == 0 {
		command = deletion(key, session, serial)
	}
	c.onLeader(func(id raft.NodeID) { c.request(id, command) })
}

// retry repeats any command. If its client has gone on, it is a copy that the network has delayed.
func (c *chaos) retry() {
	if writes := c.store.writes; len(writes) > 0 && len(c.store.attempts) < maxAttempts {
		c.onLeader(func(id raft.NodeID) { c.request(id, writes[c.random.IntN(len(writes))].Command) })
	}
}

// readKey reads a random key.
func (c *chaos) readKey() {
	m := move{verb: sim.Read}
	if c.store != nil {
		m.number = c.random.IntN(len(storeKeys))
	}
	c.onLeader(func(id raft.NodeID) {
		m.node = id
		c.do(m, nil)
	})
}
