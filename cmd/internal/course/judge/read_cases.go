package judge

import "balsa/raft/sim"

// replace lets n3 lead and commit a write, without n1 noticing.
func (c *cluster) replace() {
	c.elect(n3, n2)
	c.act(sim.Write, n3)
	c.commit(n3, n2)
}

// establish elects n1, and lets it commit an entry of its term with n2 and n3.
func (c *cluster) establish() {
	c.elect(n1, c.nodes[1:len(c.nodes)/2+1]...)
	if lastOf(c.states[n1]).Term != c.states[n1].CurrentTerm { // the no-op may wait for the first read
		c.act(sim.Write, n1)
	}
	c.commit(n1, n2, n3)
}

// readWithOldReply lets n1 lead, and be replaced. Then it gets a read, and a reply from before that.
func (c *cluster) readWithOldReply() {
	c.establish()
	c.handle(sim.Deliver, c.nextAppend(n1, n2))
	old := c.find(n2, n1, appendReply)
	c.replace()
	c.act(sim.Read, n1)
	c.handle(sim.Deliver, old)
	c.read(n3, n2, n3) // a server that answers no reads gets no credit
}

var readCases = []testCase{
	{"the first read", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.read(n1, n1, n2)
	}},
	{"a read from a leader that has been replaced", 3, func(c *cluster) {
		c.establish()
		c.replace()
		c.act(sim.Read, n1)
		c.handle(sim.Deliver, c.nextAppend(n1, n2))
		c.deliver(n2, n1, appendReply)
		c.read(n3, n2, n3)
	}},
	{"a reply that is older than the read", 3, (*cluster).readWithOldReply},
	{"a read from a server that has led twice", 3, func(c *cluster) {
		c.establish()
		for range 3 { // n2 replies to more rounds than n1 will begin in its second term
			c.read(n1, n1, n2)
		}
		c.elect(n2, n1)
		c.commit(n2, n1, n3)
		c.readWithOldReply()
	}},
	{"a refusal of a message from an earlier term", 3, func(c *cluster) {
		c.establish()
		for range 3 { // more rounds than n1 will begin after its restart
			c.read(n1, n1, n2)
		}
		c.delay()
		old := c.nextAppend(n1, n2)
		c.restart(n1)
		c.establish()
		c.handle(sim.Deliver, old)
		refusal := c.find(n2, n1, appendReply)
		c.replace()
		c.act(sim.Read, n1)
		c.handle(sim.Deliver, refusal)
		c.read(n3, n2, n3)
	}},
	{"a read from a new leader", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.act(sim.Write, n1)
		written := lastOf(c.states[n1]).Index
		c.limit(n1, n2, written, func() bool { return c.states[n1].CommitIndex >= written })
		c.act(sim.Crash, n1)
		c.elect(n2, n3)
		c.act(sim.Read, n2)
		c.limit(n2, n3, written, never)
		c.recover()
	}},
	{"several reads at once", 3, func(c *cluster) {
		c.establish()
		c.several(sim.Read, n1)
		c.finishReads(n1, n1, n2)
	}},
	{"several reads from a new leader", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.several(sim.Read, n1)
		c.finishReads(n1, n1, n2)
	}},
	{"reads whose messages are lost", 3, readsWith(loseRequests)},
	{"reads whose replies are lost", 3, readsWith(loseReplies)},
	{"a vote that arrives during a read", 3, func(c *cluster) {
		c.elect(n1, n2)
		c.commit(n1, n2)
		c.act(sim.Read, n1)
		c.deliver(n1, n3, requestVote)
		c.deliverTwice(c.find(n3, n1, voteReply))
		c.finishReads(n1, n1, n2)
	}},
	{"reads that are still open when the term ends", 3, func(c *cluster) {
		c.establish()
		c.several(sim.Read, n1)
		c.act(sim.Timeout, n2)
		c.deliver(n2, n1, requestVote)
		c.elect(n1, n2)
		c.read(n1, n1, n2)
	}},
	{"a reply to the no-op that is older than the read", 3, func(c *cluster) {
		c.elect(n1, n3)
		old := c.ask(n1, n3)
		c.replace()
		c.act(sim.Read, n1)
		c.deliverTwice(old...)
		c.read(n3, n2, n3)
	}},
	{"a read that arrives during a round", 3, func(c *cluster) {
		c.establish()
		c.act(sim.Read, n1)
		old := c.ask(n1, n3) // not n2: if the read is an entry, the next leader needs it
		c.replace()
		c.act(sim.Read, n1)
		c.deliverTwice(old...)
		c.read(n3, n2, n3)
	}},
	{"a commit between two open reads", 3, func(c *cluster) {
		c.establish()
		c.act(sim.Write, n1)
		replies := c.ask(n1, n2)
		c.act(sim.Read, n1)
		c.handle(sim.Deliver, replies...)
		c.read(n1, n1, n2)
	}},
	{"a read that two of four followers confirm", 5, func(c *cluster) {
		c.establish()
		c.read(n1, n1, n2, n3)
	}},
	{"a read that one of four followers confirms many times", 5, func(c *cluster) {
		c.establish()
		c.readFromMinority()
	}},
	{"two reads that different followers confirm", 5, func(c *cluster) {
		c.establish()
		c.act(sim.Read, n1)
		c.handle(sim.Deliver, c.ask(n1, n3)...)
		c.readFromMinority()
	}},
	{"a repeated reply to a read that has been answered", 5, func(c *cluster) {
		c.establish()
		c.act(sim.Read, n1)
		old := c.ask(n1, n3)
		c.handle(sim.Copy, old...)
		c.delay()
		c.finishReads(n1, n1, n2, n3)
		c.readFromMinority(old...)
	}},
	{"a read from a leader that is cut off for a long time", 3, func(c *cluster) {
		c.establish()
		c.replace()
		c.act(sim.Read, n1)
		c.cutOff(n1)
		c.read(n3, n2, n3)
	}},
}

// readsWith loses the messages of a single read, and then those of several. No later request makes up for them.
func readsWith(lose fault) func(*cluster) {
	return func(c *cluster) {
		c.establish()
		c.act(sim.Read, n1)
		lose(c, n1, n2)
		c.finishReads(n1, n1, n2)
		c.several(sim.Read, n1)
		lose(c, n1, n2)
		c.finishReads(n1, n1, n2)
	}
}

// readFromMinority lets n3, n4 and n5 commit a write in a new term. Then n1 gets a read, some old
// replies, and new ones from n2.
func (c *cluster) readFromMinority(old ...*flight) {
	c.elect(n3, n4, n5)
	c.act(sim.Write, n3)
	c.commit(n3, n4, n5)
	c.act(sim.Read, n1)
	c.deliverTwice(old...)
	c.repeatReplies(n1, n2)
	c.read(n3, n3, n4, n5)
}
