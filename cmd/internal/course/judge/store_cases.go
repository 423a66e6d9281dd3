package judge

import (
	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

func appendTo(key, suffix string, session, serial uint32) course.Command {
	return course.Command{Session: session, Serial: serial, Key: key, Suffix: suffix}
}

func deletion(key string, session, serial uint32) course.Command {
	return course.Command{Session: session, Serial: serial, Key: key, Delete: true}
}

// The sessions of the writes in the cases of Raft, and of those at the end of a run.
const raftClient, newClient = 98, 99

// The first commands of four clients.
var ann, bob, cay, dan = appendTo("x", "a", 1, 1), appendTo("x", "b", 2, 1), appendTo("x", "c", 3, 1), appendTo("x", "d", 4, 1)

var clientCases = []testCase{
	{"the first commands", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, n1n2, ann, appendTo("x", "b", 1, 2), deletion("x", 1, 3))
	}},
	{"several clients, of which one skips a number", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, n1n2, ann, appendTo("x", "c", 1, 3), bob)
	}},
	{"a retry after a lost reply", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann, cay)
		c.serve(n1, n1n2, bob, cay)
	}},
	{"a retry before the first copy is applied", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann, bob)
		c.serve(n1, c.nodes, bob)
	}},
	{"a retry at the next leader", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann, deletion("x", 2, 1), cay)
		c.elect(n2, n3)
		c.serve(n2, c.nodes, deletion("x", 2, 1))
	}},
	{"a retry after a long time", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann, bob)
		for session := range uint32(20) {
			c.heartbeat(n1)
			c.serve(n1, c.nodes, deletion("y", 10+session, 1))
		}
		c.serve(n1, c.nodes, bob)
	}},
	{"a late copy of an earlier command", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann, appendTo("x", "b", 1, 2), ann)
		c.serve(n1, c.nodes, cay)
	}},
	{"requests whose entries are replaced", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.commit(n1, n2, n3)
		c.request(n1, ann, bob)
		c.elect(n2, n3)
		c.serve(n2, c.nodes, cay, dan)
		c.adviseOnFailing(1)
		c.recover()
	}},
	{"a request that the next leader commits", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann)
		c.commit(n1, n2)
		c.elect(n2, n3)
		c.serve(n2, c.nodes, bob)
	}},
	{"entries that are overwritten, and committed all the same", 5, func(c *cluster) {
		c.elect(n1, n2, n3)
		c.commit(n1, n2, n3, n4, n5)
		c.request(n1, ann, bob, cay, dan)
		c.share(n1, n2)
		c.elect(n5, n3, n4)
		c.request(n5, appendTo("y", "e", 5, 1))
		c.share(n5, n1)
		c.apply(n1)
		c.elect(n1, n3, n4)
		c.request(n1, appendTo("y", "f", 6, 1)) // at an index for which another request waits
		c.elect(n2, n3, n4)
		c.serve(n2, c.nodes, appendTo("y", "g", 7, 1))
	}},
	{"a retry after a power failure", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann, bob)
		c.restart(c.nodes...)
		c.recover()
	}},
	{"several requests at once", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann, bob, cay)
		c.finishRequests(n1, n1, n2)
	}},
	{"requests and a read whose messages are lost", 3, requestsWith(loseRequests)},
	{"requests and a read whose replies are lost", 3, requestsWith(loseReplies)},
	{"a client that goes on before it has a result", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann, appendTo("x", "e", 1, 2), bob, ann)
		c.finishRequests(n1, n1, n2)
	}},
	{"requests that one of four followers acknowledges many times", 5, func(c *cluster) {
		c.elect(n1, n2, n3)
		c.request(n1, ann)
		c.commit(n1, n2, n3)
		c.request(n1, bob, cay)
		c.repeatReplies(n1, n2)
		c.apply(n1, n2)
		c.finishRequests(n1, n1, n2, n3)
	}},
	{"a request to a leader that is then cut off for a long time", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.commit(n1, n2, n3)
		c.request(n1, ann)
		c.ask(n1, n2)
		c.cutOff(n1)
		c.apply(n1)
		c.elect(n2, n3)
		c.serve(n2, c.nodes, bob)
	}},
}

// requestsWith loses the messages of several requests and a read. No later request makes up for them.
func requestsWith(lose fault) func(*cluster) {
	return func(c *cluster) {
		c.elect(n1, n2)
		c.commit(n1, n2)
		c.request(n1, ann, bob)
		c.act(sim.Read, n1)
		lose(c, n1, n2)
		c.finishRequests(n1, n1, n2)
		c.finishReads(n1, n1, n2)
	}
}

var n1n2, n1n3, n2n3 = []raft.NodeID{n1, n2}, []raft.NodeID{n1, n3}, []raft.NodeID{n2, n3}

var snapshotCases = []testCase{
	{"a restart from a snapshot", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann)
		c.compact(n2)
		c.serve(n1, c.nodes, bob)
		c.restart(n2)
		c.serve(n1, c.nodes, cay)
	}},
	{"Compact before Apply", 3, func(c *cluster) {
		c.compact(n1)
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann)
		c.request(n1, bob)
		c.commit(n1, n2, n3)
		c.compact(n1)
		c.restart(n1)
		c.compact(n1)
		c.recover()
	}},
	{"a snapshot of entries of an earlier term", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann)
		c.elect(n2, n3)
		c.compact(n2)
	}},
	{"a follower that needs a snapshot", 3, func(c *cluster) {
		c.leaveBehind()
		c.serve(n1, c.nodes, dan)
		c.restart(n3)
		c.recover()
	}},
	{"a key that is deleted before the snapshot", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann)
		c.serve(n1, n1n2, deletion("x", 2, 1))
		c.compact(n1)
		c.delay()
		c.serve(n1, c.nodes, appendTo("y", "c", 3, 1))
	}},
	{"a retry of a command in the snapshot", 3, func(c *cluster) {
		c.leaveBehind()
		c.serve(n1, c.nodes, dan)
		c.elect(n3, n2)
		c.serve(n3, c.nodes, bob)
	}},
	{"a lost reply to a snapshot", 3, func(c *cluster) {
		c.leaveBehind()
		c.handle(sim.Deliver, c.nextSnapshot(n1, n3))
		c.compact(n3)
		c.apply(n3)
		c.delay()
		c.serve(n1, n1n3, dan)
	}},
	{"a candidate that needs a snapshot", 3, func(c *cluster) {
		c.act(sim.Timeout, n3) // in the term that n1 wins
		c.elect(n1, n2)
		c.serve(n1, n1n2, ann)
		c.compact(n1)
		c.delay()
		c.handle(sim.Deliver, c.nextSnapshot(n1, n3))
		c.serve(n1, c.nodes, bob)
	}},
	{"a late snapshot", 3, func(c *cluster) {
		c.leaveBehind()
		late := c.nextSnapshot(n1, n3)
		c.delay()
		c.serve(n1, c.nodes, dan)
		c.handle(sim.Copy, late)
		c.serve(n1, c.nodes, appendTo("y", "e", 5, 1))
		c.compact(n3)
		c.handle(sim.Copy, late)
		c.restart(n3)
		c.handle(sim.Deliver, late)
		c.recover()
	}},
	{"a snapshot from a leader that has been replaced", 3, func(c *cluster) {
		c.leaveBehind()
		late := c.nextSnapshot(n1, n3)
		c.elect(n2, n1)
		c.act(sim.Timeout, n3)
		c.handle(sim.Deliver, late)
		c.recover()
	}},
	{"a snapshot of entries that the follower has", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.commit(n1, n2, n3)
		c.serve(n1, n1n2, ann)
		c.request(n1, bob)
		c.heartbeat(n1)
		for c.failure == nil && c.find(n1, n3, appendEntries) != nil {
			c.deliver(n1, n3, appendEntries)
		}
		c.delay() // n1 does not learn what n3 has
		c.restart(n3)
		c.compact(n1)
		c.handle(sim.Deliver, c.nextSnapshot(n1, n3))
	}},
	{"a snapshot that contradicts a longer log", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.commit(n1, n2, n3)
		c.request(n1, ann, bob, cay, dan)
		c.elect(n2, n3)
		c.serve(n2, n2n3, appendTo("y", "e", 5, 1))
		c.compact(n2)
		c.delay()
		c.serve(n2, c.nodes, appendTo("y", "f", 6, 1))
		c.recover()
	}},
	{"a snapshot before entries of another leader", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, c.nodes, ann)
		c.compact(n3)
		c.request(n1, bob, cay)
		c.elect(n2, n3)
		c.serve(n2, n2n3, dan)
		c.elect(n3, n2)
		if f := c.find(n3, n1, appendEntries); f != nil {
			c.handle(sim.Deliver, f)
			for range 4 { // a leader may back up too far
				c.handle(sim.Copy, c.find(n1, n3, appendReply))
			}
		}
		c.handle(sim.Deliver, c.find(n3, n1, installSnapshot))
		c.recover()
	}},
	{"a request that a snapshot covers", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.request(n1, ann, bob)
		c.commit(n1, n2)
		c.elect(n2, n3)
		c.serve(n2, n2n3, cay)
		c.compact(n2)
		c.delay()
		c.handle(sim.Deliver, c.nextSnapshot(n2, n1))
		c.serve(n2, c.nodes, dan)
	}},
	{"Compact while requests are open", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.serve(n1, n1n2, ann)
		c.request(n1, bob)
		c.commit(n1, n2)
		c.request(n1, cay)
		c.act(sim.Read, n1)
		c.compact(n1)
		c.finishRequests(n1, n1, n2)
		c.finishReads(n1, n1, n2)
	}},
	{"snapshots for two followers that are lost", 5, snapshotsWith(loseRequests)},
	{"snapshots for two followers whose replies are lost", 5, snapshotsWith(loseReplies)},
	{"snapshots for two followers whose replies are repeated", 5, snapshotsWith((*cluster).repeatReplies)},
	{"a reply to a snapshot that is older than the read", 3, func(c *cluster) {
		c.leaveBehind()
		c.handle(sim.Deliver, c.nextSnapshot(n1, n3))
		old := c.between(n3, n1)
		c.elect(n2, n3)
		c.serve(n2, n2n3, dan)
		c.act(sim.Read, n1)
		c.deliverTwice(old...)
		c.read(n2, n2, n3)
	}},
}

// snapshotsWith lets a request and a read depend on two followers that both need a snapshot.
func snapshotsWith(disturb fault) func(*cluster) {
	return func(c *cluster) {
		c.elect(n1, n2, n3)
		c.serve(n1, c.nodes[:3], ann)
		c.compact(n1)
		c.delay()
		c.request(n1, bob)
		c.act(sim.Read, n1)
		for _, follower := range []raft.NodeID{n4, n5} {
			c.nextSnapshot(n1, follower)
			disturb(c, n1, follower)
		}
		c.finishRequests(n1, n1, n4, n5)
		c.finishReads(n1, n1, n4, n5)
	}
}

// raftCasesForStore returns the cases of the first five stages, because the student may have changed
// the Raft under the store. They expect no results except for reads, because a store may send a
// snapshot in place of entries.
func raftCasesForStore() (all []testCase) {
	for _, stage := range Stages {
		for _, test := range stage.cases {
			all = append(all, testCase{test.name, test.nodes, func(c *cluster) {
				if test.run(c); c.failure != nil && c.failure.expected && c.failure.rule.chapter != answersReads.chapter {
					c.failure = nil
				}
			}})
		}
	}
	return all
}

func (c *cluster) request(leader raft.NodeID, commands ...course.Command) {
	for _, command := range commands {
		if c.leads(leader) {
			c.do(move{verb: sim.Write, node: leader, command: command}, nil)
		}
	}
}

// apply lets servers apply all that they have committed.
func (c *cluster) apply(group ...raft.NodeID) {
	for _, id := range group {
		for c.failure == nil && c.canApply(id) {
			c.act(apply, id)
		}
	}
}

func (c *cluster) canApply(id raft.NodeID) bool {
	return c.states[id] != nil && c.store.machines[id].LastApplied < c.states[id].CommitIndex
}

func (c *cluster) compact(id raft.NodeID) { c.act(sim.Compact, id) }

func (c *cluster) restart(group ...raft.NodeID) {
	for _, id := range group {
		c.act(sim.Crash, id)
		c.act(sim.Start, id)
	}
}

// share lets a leader copy its log to one follower, which is too few to commit it.
func (c *cluster) share(leader, follower raft.NodeID) {
	c.await(leader, []raft.NodeID{leader, follower}, func() *failure {
		f := c.uncommitted(leader, []raft.NodeID{follower})
		if f != nil && f.rule == replicates && !c.hasLostMajority(leader) {
			return f
		}
		return nil
	})
}

// leaveBehind lets n1 commit commands without n3, and compact them.
func (c *cluster) leaveBehind() {
	c.elect(n1, n2)
	c.serve(n1, c.nodes, ann)
	c.request(n1, bob)
	c.serve(n1, n1n2, cay)
	c.compact(n1)
	c.delay()
}

// nextSnapshot lets a leader work with a follower until a snapshot is in flight, and returns
// that. It returns nil if the leader sends none.
func (c *cluster) nextSnapshot(leader, to raft.NodeID) *flight {
	for i := 0; i < 40 && c.failure == nil && c.leads(leader) && c.find(leader, to, installSnapshot) == nil; i++ {
		if f := c.find(to, leader, appendReply); f != nil {
			c.handle(sim.Deliver, f)
		} else if f := c.find(leader, to, appendEntries); f != nil {
			c.handle(sim.Deliver, f)
		} else {
			c.heartbeat(leader)
		}
	}
	return c.find(leader, to, installSnapshot)
}
