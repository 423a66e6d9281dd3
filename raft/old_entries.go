package raft

// Entries that are no longer in memory. The core never reads a disk, so a leader asks its host for
// the entries of a follower that is far behind, and sends them when they arrive.

// requestOldEntries asks the host to read entries from disk that are no longer in
// memory, up to the given end at most. If the log no longer has them at all, the
// follower needs a snapshot.
func (c *Core) requestOldEntries(id NodeID, p *progress, end Index) {
	if p.next <= c.log.start.Index {
		p.becomeNeedsSnapshot()
		return
	}
	p.loading = true
	c.out.Load = append(c.out.Load, Load{
		To: id, First: p.next, Last: min(end, c.log.tailFirst()-1), MaxBytes: c.cfg.MaxMessageBytes,
	})
}

// Loaded delivers the entries that a [Load] requested. The state may have changed since
// the request, so they are sent only if the follower still needs them and they still
// are in this server's log.
func (c *Core) Loaded(to NodeID, entries []Entry) {
	p := c.peers[to]
	if p == nil || !p.loading {
		return
	}
	p.loading = false
	if len(entries) == 0 || entries[0].Index != p.next {
		return
	}
	for _, e := range entries {
		if !c.log.matches(e.ID()) {
			return
		}
	}
	c.sendAppendEntries(to, p, entries)
}
