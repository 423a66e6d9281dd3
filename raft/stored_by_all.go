package raft

// Entries that all members have stored.
//
// A log keeps its last entries for followers that are behind. But an entry that all
// members have on disk is of no use to any of them, so compaction can delete it early. The
// leader knows these entries from matchIndex. The followers must know them too, because
// each server compacts its own log, and any voter may become the next leader.
//
// The leader announces such an entry as the Prev of an empty AppendEntries. In a heartbeat,
// Prev is the last entry that was sent, so it is never before Match, the last entry that was
// acknowledged. A Prev before Match therefore marks an announcement. For example, if two
// followers have acknowledged entries 90 and 95, both get Prev 89, one with Match 90 and the
// other with Match 95. To the rest of the core, this is a heartbeat that the network has delayed.

// StoredByAll returns an index up to which all members have the log on disk, as far as
// this server knows. These entries are committed.
func (c *Core) StoredByAll() Index {
	if c.role != Leader {
		return c.storedByAll
	}
	last := min(c.commitIndex, c.log.durable)
	for _, p := range c.peers {
		last = min(last, p.match)
	}
	return last
}

// AnnounceStored tells the followers which entries all members have stored, if this server
// leads. The host calls it now and then, because the followers need to know it only when
// they compact their logs.
func (c *Core) AnnounceStored() {
	last := c.StoredByAll()
	if c.role != Leader || last == 0 {
		return
	}
	stored := EntryID{Index: last - 1} // the highest that is before every member's Match
	var ok bool
	if stored.Term, ok = c.log.term(stored.Index); !ok {
		return // already deleted, so the followers have been told
	}
	for _, id := range c.members {
		match := c.acknowledgedBy(c.peers[id])
		c.send(id, &AppendEntries{Prev: stored, LeaderCommit: c.commitIndex, Round: c.round, Match: match})
	}
}

// noteStored records what AnnounceStored has sent.
func (c *Core) noteStored(request *AppendEntries) {
	if request.Prev.Index < request.Match.Index { // rule:snap.stored balsa
		c.storedByAll = max(c.storedByAll, request.Prev.Index)
	}
}
