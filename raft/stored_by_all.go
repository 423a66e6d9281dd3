package raft

// Entries that all members have stored.
//
// A log keeps its last entries for followers that are behind. But an entry that all
// members have on disk is of no use to any of them, so compaction can delete it early. The
// leader knows these entries from matchIndex. The followers must know them too, because
// each server compacts its own log, and any voter may become the next leader.
// The leader announces them in an AppendEntries: see piggyback.go.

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
	stored := EntryID{Index: last - 1} // the highest that setStoredByAll accepts for every member
	var ok bool
	if stored.Term, ok = c.log.term(stored.Index); !ok {
		return // already deleted, so the followers have been told
	}
	for _, id := range c.members {
		request := &AppendEntries{LeaderCommit: c.commitIndex, Round: c.round, Match: c.acknowledgedBy(c.peers[id])}
		request.setStoredByAll(stored)
		c.send(id, request)
	}
}

// noteStored records what AnnounceStored has sent.
func (c *Core) noteStored(request *AppendEntries) {
	c.storedByAll = max(c.storedByAll, request.storedByAll())
}
