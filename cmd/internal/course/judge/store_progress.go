package judge

import (
	"cmp"
	"maps"
	"slices"

	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// serve lets a leader answer commands, one after the other, and lets some servers apply them.
func (c *cluster) serve(leader raft.NodeID, group []raft.NodeID, commands ...course.Command) {
	for _, command := range commands {
		c.request(leader, command)
		c.finishRequests(leader, group...)
	}
}

// finishRequests lets a leader answer all its requests, and lets some servers apply them.
func (c *cluster) finishRequests(leader raft.NodeID, group ...raft.NodeID) {
	followers := slices.DeleteFunc(slices.Clone(group), func(id raft.NodeID) bool { return id == leader })
	c.await(leader, group, func() *failure {
		if c.apply(group...); c.failure != nil {
			return nil
		}
		return cmp.Or(c.lagging(leader, followers), c.unreplied(leader))
	})
}

// unreplied finds a request of a leader's term for which a client still waits. A client waits only
// for the last attempt of its latest command.
func (c *cluster) unreplied(leader raft.NodeID) *failure {
	for _, id := range slices.Sorted(maps.Keys(c.store.attempts)) {
		switch a := c.store.attempts[id]; {
		case a.term != c.states[leader].CurrentTerm || !c.store.awaited(a.write) || a != a.attempts[len(a.attempts)-1]:
		case slices.ContainsFunc(a.answers, func(given answer) bool { return given.id == id }):
		case a.executed.Index == 0:
			return proposes.broken("%s has got request %d, but its log lacks the command", leader, id)
		default:
			return answersClients.broken("%s has applied %s, but does not Reply to request %d", leader, describeCommand(a.Command), id)
		}
	}
	return nil
}

// lagging finds a follower that lacks an entry of its leader, or does not know that it is committed.
func (c *cluster) lagging(leader raft.NodeID, followers []raft.NodeID) *failure {
	l := c.states[leader]
	f := c.uncommitted(leader, followers)
	for _, id := range followers {
		s := c.states[id]
		equal := common(s.Log, l.Log)
		switch behind := equal < lastOf(l).Index; {
		case behind && equal < l.Snapshot.Last.Index:
			return sendsSnapshot.broken("%s lacks entries that its leader %s has compacted", id, leader)
		case behind && equal == l.Snapshot.Last.Index && s.Snapshot.Last.Index > 0:
			return sendsSnapshot.broken("%s has the snapshot of %s, but does not get the entries after it", id, leader)
		case f == nil && s.CommitIndex < l.CommitIndex:
			f = learnsCommit.broken("%s has committed entry %d, but the CommitIndex of %s is %d", leader, l.CommitIndex, id, s.CommitIndex)
		}
	}
	return f
}

// serveClients ends a run: each client retries its last command, and a new client writes and
// reads. Porcupine then judges all that the clients have seen.
func (c *cluster) serveClients(leader raft.NodeID) {
	c.serve(leader, c.nodes, appendTo("y", "z", newClient, 1))
	for _, w := range slices.Clone(c.store.writes) {
		if c.store.awaited(w) && w.Session != newClient {
			c.serve(leader, c.nodes, w.Command)
		}
	}
	for key := range storeKeys {
		c.do(move{verb: sim.Read, node: leader, number: key}, nil)
		c.finishReads(leader, c.nodes...)
	}
	if c.failure == nil && !c.isLinearizable() {
		c.fail(linearizable.broken("No order of the writes and reads explains all of their results"))
	}
}
