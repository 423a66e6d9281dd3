package raft

// handleAppendEntries implements the receiver's side of AppendEntries, in the steps of
// Figure 2. Step 1, the comparison of terms, has happened in [Core.Step].
func (c *Core) handleAppendEntries(m Message, request *AppendEntries) {
	c.followLeader(m.From)
	request = c.withoutEntriesIfFull(request) // room.go
	reply := c.beginReply(request)            // extra_fields.go

	// Step 2: refuse if the entry before the new ones is missing.
	if !c.log.matches(request.Prev) { // rule:append.consistency §5.3
		c.reject(m.From, reply, request.Prev)
		return
	}

	// Steps 3 and 4: replace conflicting entries, and append missing ones.
	appended := c.appendMissing(request.Entries)

	// Step 5: commit what the leader has committed, up to the last entry of the
	// message. Later entries of this log may still conflict with the leader's.
	lastNew := request.Prev.Index + Index(len(request.Entries))
	verified := c.noteVerified(lastNew)             // verified.go
	c.commitTo(min(request.LeaderCommit, verified)) // rule:append.commit §5.3

	c.accept(m.From, reply, lastNew, appended)
}

// reject replies that this log lacks the leader's entry prev. The hint lets the
// leader skip a whole term: see [Core.nextAfterRejection].
func (c *Core) reject(leader NodeID, reply *AppendEntriesReply, prev EntryID) {
	c.trace(Event{Kind: EventRejected, Entry: prev})
	reply.RejectedPrev, reply.Hint = prev.Index, c.log.lastWithTermAtMost(prev.Index, prev.Term)
	c.answer(leader, reply, false)
}

// accept acknowledges the log up to lastNew, the last entry of the message. It does not
// acknowledge later entries, because the message proves nothing about them.
func (c *Core) accept(leader NodeID, reply *AppendEntriesReply, lastNew Index, appended bool) {
	reply.Success, reply.MatchIndex = true, lastNew // rule:append.reply §5.3
	if !appended {
		// The reply to a heartbeat or a duplicate does not wait for the disk, so it
		// acknowledges only what is already durable.
		reply.MatchIndex = min(lastNew, c.log.durable)
	}
	c.answer(leader, reply, appended) // rule:log.persist thesis 3.8
}

// answer sends the reply to an AppendEntries. The reply waits for the disk if it
// acknowledges new entries, or if it reports lost entries, which the disk must record
// first (recovering.go).
func (c *Core) answer(leader NodeID, reply *AppendEntriesReply, afterWrite bool) {
	if afterWrite || reply.MatchLost {
		c.sendAfterWrite(leader, c.currentTerm, reply)
	} else {
		c.send(leader, reply)
	}
}

// followLeader accepts the sender of an AppendEntries or InstallSnapshot of this term
// as the leader. A candidate of the same term becomes a follower (§5.2).
func (c *Core) followLeader(leader NodeID) {
	switch {
	case c.role == Leader:
		invariantViolated("%s and %s both lead term %d", c.id, leader, c.currentTerm)
	case c.role != Follower: // rule:elect.yield §5.2
		c.becomeFollower(c.currentTerm, leader)
	case c.leader != None && c.leader != leader:
		invariantViolated("%s and %s both lead term %d", c.leader, leader, c.currentTerm)
	case c.leader == None:
		c.failReads()
		c.leader = leader
		c.trace(Event{Kind: EventRole})
	}
	c.resetElectionTimer() // rule:timer.reset §5.2
}

// appendMissing appends the entries that this log lacks, and reports whether there were
// any.
//
// Entries are removed only if they conflict with the leader's (steps 3 and 4 of Figure
// 2). Example: the leader sends [1] and then [1 2 3], and the messages arrive in
// reverse order. If the late message [1] cut off the log after entry 1, the server
// would lose entries 2 and 3, which it has acknowledged and which may be committed.
func (c *Core) appendMissing(entries []Entry) bool {
	for i, e := range entries {
		if c.log.matches(e.ID()) {
			continue
		}
		if e.Index <= c.log.last { // rule:append.truncate §5.3
			c.truncateFrom(e.Index)
		}
		c.appendToLog(entries[i:]...) // rule:append.new §5.3
		return true
	}
	return false
}

// appendToLog appends entries, on the leader and on followers. A configuration is in
// force from this moment on, committed or not.
//
// Pitfall 20 cannot happen here: a server uses the latest configuration in its log,
// applied or not, so it never campaigns with an outdated one.
func (c *Core) appendToLog(entries ...Entry) {
	c.log.append(entries...)
	c.trace(Event{Kind: EventAppended, Entry: entries[0].ID(), Last: c.log.last})
	for _, e := range entries {
		if e.Kind != EntryConfiguration {
			continue
		}
		configuration, err := DecodeConfiguration(e.Data)
		if err != nil {
			invariantViolated("entry %s is not a valid configuration: %v", e.ID(), err)
		}
		c.log.configurations = append(c.log.configurations, IndexedConfiguration{e.Index, configuration})
		c.configurationChanged() // rule:member.on-append thesis 4.1
	}
	c.maybeRecovered()
}

// truncateFrom removes the entries from index i on, because they conflict with the
// leader's log. If one of them was a configuration, the one before it is in force
// again.
func (c *Core) truncateFrom(i Index) {
	if i <= c.commitIndex {
		invariantViolated("entry %d is committed (commitIndex %d) but conflicts with the log of the leader of term %d", i, c.commitIndex, c.currentTerm)
	}
	if c.role == Leader {
		invariantViolated("a leader removes entry %d of its own log", i) // rule:append.only §5.3
	}
	c.trace(Event{Kind: EventTruncated, Entry: EntryID{Index: i}, Last: c.log.last})
	c.log.truncateFrom(i)
	c.configurationChanged()
}

// commitTo advances commitIndex to i. It does nothing if i is not higher.
func (c *Core) commitTo(i Index) {
	if i <= c.commitIndex { // rule:commit.monotonic §5.3
		return
	}
	if i > c.log.last {
		invariantViolated("commitIndex %d is beyond the last entry %d", i, c.log.last)
	}
	c.commitIndex = i
	c.log.configurationsCommitted(i)
	c.trace(Event{Kind: EventCommitted, Last: i})
}
