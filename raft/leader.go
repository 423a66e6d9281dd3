package raft

import "cmp"

// becomeLeader starts this server's leadership. It sets every nextIndex to just past
// the end of its log (Figure 2) and appends a no-op entry. When the no-op is committed,
// all entries of earlier terms are committed with it (§8). The first round of messages
// announces the new leader.
func (c *Core) becomeLeader() {
	c.failReads()
	c.role, c.leader = Leader, c.id
	c.votesReceived = nil
	c.electionElapsed, c.heartbeatElapsed = 0, 0
	c.peers = make(map[NodeID]*progress, len(c.members))
	for _, id := range c.members {
		c.peers[id] = newProgress(c.log.last, c.now)
	}
	c.round = 0
	c.diskCheck = diskCheck{}
	c.trace(Event{Kind: EventRole})
	c.appendToLog(NewEntry(EntryID{c.currentTerm, c.log.last + 1}, EntryNoop, nil)) // rule:commit.noop §8
	c.beginRound()                                                                  // rule:elect.announce §5.2
}

// tickLeader makes the leader step down if no quorum has replied to it for the longest
// election timeout (CheckQuorum). Otherwise it sends heartbeats at regular intervals.
func (c *Core) tickLeader() {
	if c.now-c.lastContact() >= uint64(2*c.cfg.ElectionTicks) { // rule:elect.check-quorum thesis 6.2
		// A leader without a quorum can commit nothing, and the other servers have
		// probably elected a new leader.
		c.trace(Event{Kind: EventQuorumLost})
		c.becomeFollower(c.currentTerm, None)
		return
	}
	c.tickTransfer()  // transfer.go
	c.checkDisk()     // own_disk.go
	c.leaveFullDisk() // room.go
	c.heartbeatElapsed++
	if c.heartbeatElapsed >= c.cfg.HeartbeatTicks {
		c.heartbeatElapsed = 0
		c.beginRound() // rule:append.heartbeat §5.2
	}
	c.repeatSlowReadRound() // read_rounds.go
}

// Propose appends one or more commands to the leader's log and returns the ID of the
// first new entry. It sends nothing: the next [Core.TakeOutput] returns the messages
// that carry the entries to the followers.
//
// The commands are not committed yet, and may still be lost. A command takes effect if
// and only if the entry that is committed at its index has the returned term. An entry
// of another term there is one of a later leader.
//
// Propose fails with [ErrNoLeader], [ErrBusy], [ErrTooLarge] or [ErrNoRoom]. Call
// [Core.CheckRoom] before you propose a command that adds data.
func (c *Core) Propose(commands ...[]byte) (EntryID, error) {
	if c.role != Leader {
		return EntryID{}, &NotLeaderError{c.leader}
	}
	if err := cmp.Or(
		c.checkNoTransfer(), // transfer.go
		c.checkReserve(),    // room.go
		c.checkBacklog(),    // flow_control.go
		checkCommands(commands),
	); err != nil {
		return EntryID{}, err
	}
	first := EntryID{Term: c.currentTerm, Index: c.log.last + 1}
	c.appendToLog(commandEntries(first, commands)...)
	c.startDiskCheck() // own_disk.go
	return first, nil
}

// replicate queues the AppendEntries messages for all followers: the entries from nextIndex on
// (Figure 2). Without new entries, a follower gets an empty message if a heartbeat is due or
// commitIndex has advanced.
func (c *Core) replicate() {
	for _, id := range c.members {
		p, last := c.peers[id], c.lastIndexFor(id)
		for p.next <= last {
			entries := c.nextBatch(id, p, last) // flow_control.go
			if entries == nil {
				break
			}
			c.sendAppendEntries(id, p, entries)
		}
		if p.heartbeatDue || c.commitIndexDue(p) {
			c.sendAppendEntries(id, p, nil)
		}
	}
}

// lastIndexFor returns the last entry that may be sent to a member. For a voter, this
// is the end of the log, because an entry is committed only when voters have it. A
// learner receives an entry only after it is committed.
//
// The thesis sends everything to both (4.2.1). But then a learner can have the most
// up-to-date log of all running servers, and that can block elections: a candidate may
// need the learner's vote, because its configuration already makes the learner a voter,
// and the learner refuses. Example with voters n1, n2, n3
// and learner n4:
//
//  1. The leader n1 appends a configuration that makes n4 a voter, and is disconnected
//     before it can send this entry.
//  2. n3 is elected. It sends its first entry to n4 only, and dies.
//  3. n1, n2 and n4 are running, but none can win. n2 lacks the entry of n1, and n1,
//     whose configuration counts n4 as a voter, lacks the entry of n4.
//
// The script testdata/scripts/learner-receives-only-committed-entries replays this.
func (c *Core) lastIndexFor(id NodeID) Index {
	switch p := c.peers[id]; {
	case c.isSpared(p): // room.go
		return p.match
	case c.log.configuration().IsVoter(id):
		return c.log.last
	}
	return c.commitIndex // rule:member.learner balsa
}

// sendAppendEntries sends entries that begin at p.next, or a heartbeat if there are
// none. In both cases, Prev is the entry before p.next. While replicating, this is the
// last entry that was sent. If it was lost, the follower rejects the heartbeat, and the
// leader sends the entry again.
func (c *Core) sendAppendEntries(to NodeID, p *progress, entries []Entry) {
	prevTerm, inLog := c.log.term(p.next - 1)
	prev := EntryID{Term: prevTerm, Index: p.next - 1}
	if !inLog {
		p.becomeNeedsSnapshot()
	}
	if p.state == needsSnapshot {
		// Only a heartbeat. The follower accepts it once the snapshot is installed,
		// because it then has the entry before the beginning of this log.
		prev, entries = c.log.start, nil
	}
	request := &AppendEntries{Prev: prev, Entries: entries, LeaderCommit: c.commitIndex}
	c.completeRequest(p, request) // extra_fields.go
	c.send(to, request)
	p.heartbeatDue = false
	if len(entries) > 0 {
		p.sent(entries, c.round, c.now)
	}
}

// handleAppendEntriesReply updates the leader's view of a follower. After a success it
// may advance commitIndex; after a rejection it moves the follower's nextIndex back.
func (c *Core) handleAppendEntriesReply(m Message, reply *AppendEntriesReply) {
	p := c.peers[m.From]
	if c.role != Leader || p == nil {
		c.ignore(m, "not leading, or sender is not a member")
		return
	}
	if reply.Success && reply.MatchIndex > c.log.last || reply.Round > c.round {
		c.ignore(m, "acknowledges entries that were never sent")
		return
	}
	c.noteReply(m.From, p, reply) // extra_fields.go
	if !reply.Success {
		steppedBack := p.rejected(reply.RejectedPrev, c.nextAfterRejection(reply))
		if steppedBack {
			c.trace(Event{Kind: EventNextIndexDecreased, Peer: m.From, Last: p.next})
		}
		return
	}
	p.acknowledged(reply.MatchIndex, c.log.start.Index)
	c.maybeCommit()
	c.continueTransferTo(m.From) // transfer.go
}

// nextAfterRejection returns the next value of nextIndex for a follower that has
// rejected AppendEntries. The paper decrements nextIndex by one; here, the leader and
// the follower each skip a whole term (the optimization at the end of §5.3). This is
// correct because two entries with different terms are different entries.
//
// The follower's hint is its last entry, at or before the rejected index, whose term is
// not higher than the rejected one. The leader looks in its own log for the last entry,
// at or before the hint, whose term is not higher than the hint's. Example, with the
// term of each entry:
//
//	index     1 2 3 4 5 6 7 8 9
//	leader    1 1 1 3 3 3 5 5 6
//	follower  1 1 1 2 2 4 4
//
// Write 9/t6 for entry 9 of term 6.
//
//  1. The leader sends a message with Prev 9/t6. The follower has no entry 9. Its hint
//     is 7/t4. The leader's own entry 7 is of term 5, which is too high; it finds 6/t3.
//  2. The next Prev is 6/t3. The follower's entry 6 is of term 4, which is too high, so
//     its hint is 5/t2. The leader's entries 5 and 4 are of term 3; it finds 3/t1.
//  3. The next Prev is 3/t1. The follower has this entry, so the logs are equal up to it.
//
// That makes two rejections instead of six.
func (c *Core) nextAfterRejection(reply *AppendEntriesReply) Index {
	candidate := c.log.lastWithTermAtMost(reply.Hint.Index, reply.Hint.Term)
	return min(candidate.Index+1, reply.RejectedPrev)
}

// matchIndex returns the last entry up to which a server's log is known to be durable
// and equal to the leader's log. This includes the leader itself: its own copy counts
// only when its disk has it. An entry of its term can be committed before that, if a
// majority of the voters is faster (thesis 10.2.1). The client still has to wait for the
// leader's disk: see nextApply.
func (c *Core) matchIndex(id NodeID) uint64 {
	if id == c.id {
		return uint64(c.log.durable)
	}
	if p := c.peers[id]; p != nil {
		return uint64(p.match)
	}
	return 0
}

// maybeCommit advances commitIndex to the highest entry that a quorum of servers has
// stored, but only if this entry is of the leader's own term.
//
// An entry of an earlier term is not safe even if a majority stores it: a server
// without this entry can still win an election and replace it. Figure 8 shows how, and
// testdata/scripts/figure-8 replays it. Such an entry is committed together with the
// first entry of the leader's own term after it.
//
// It is enough to check the term of one entry. Terms never decrease along the log, so
// if the highest entry that a quorum has stored is of an earlier term, all entries
// before it are, too.
func (c *Core) maybeCommit() {
	n := Index(c.quorum.quorumValue(c.matchIndex)) // rule:commit.majority §5.3
	if n <= c.commitIndex {
		return
	}
	if term, _ := c.log.term(n); term != c.currentTerm { // rule:commit.ownterm §5.4.2
		return
	}
	c.commitTo(n)
	c.configurationCommitted()
}
