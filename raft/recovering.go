package raft

// Recovery from lost log entries. This is balsa's own: in the thesis (3.8), such a server
// must rejoin under a new identity.
//
// Raft is safe only if servers never lose
// an entry that they have acknowledged. Real disks, file systems and databases
// sometimes lose them. A block of the newest write-ahead log becomes unreadable, or an
// operator restores a directory from an older copy. The database assumes that a crash
// interrupted its last write, and opens without an error. The end of the log is gone.
//
// If the server ignored that, the cluster could lose a committed entry. Example with
// servers A, B and C:
//
//  1. A leads. Entry 7 is on the disks of A and B, so it is committed.
//  2. B loses entry 7, and A dies.
//  3. C, which never had entry 7, asks B for its vote. B's log is no longer than C's,
//     so B votes for C, and entry 7 is lost.
//
// To detect the loss, each server has a tail marker: a file next to the log that
// records the last entry of the log. The host makes sure that a crash alone never leaves it
// ahead of the log: see [Write]. So if the log ends before the entry in the marker,
// the disk has lost entries. The server is then recovering, until its log is at least as
// up-to-date as the marker:
//
//   - It starts no elections, because it lacks entries that may be committed.
//   - It votes only for candidates whose log is at least as up-to-date as the marker.
//     The election restriction (§5.4.1) needs voters that refuse candidates without the
//     committed entries. It does not need voters that have these entries themselves. So
//     B refuses to vote for C, and votes for A when A is back.
//
// Its acknowledgements count as usual, because they report what is on its disk now.
//
// If an operator restores the whole data directory from a copy, the marker is old, too.
// Then the leader detects the loss: every AppendEntries contains the last entry that
// the receiver has acknowledged in this term. Within a term, acknowledged entries are
// never removed, so a server without this entry has lost it. It uses the leader's value
// in place of the marker, and the leader searches again for the end of its log.
//
// If all servers that had a committed entry have lost it, no server can win an
// election. An operator must then decide to continue without it.

// moreUpToDate returns a or b, whichever is the last entry of the more up-to-date log
// (§5.4.1).
func moreUpToDate(a, b EntryID) EntryID {
	if b.Term > a.Term || b.Term == a.Term && b.Index > a.Index {
		return b
	}
	return a
}

// lostTail returns the entry in the marker if the log, which ends with last, is less
// up-to-date. Otherwise it returns zero.
func lostTail(last, marker EntryID) EntryID {
	if moreUpToDate(last, marker) == last {
		return EntryID{}
	}
	return marker
}

// recovering reports whether this server has lost log entries that it has not received
// again.
func (c *Core) recovering() bool { return c.recoverTo != EntryID{} }

// detectLoss reports whether this log lacks the entry that this server has acknowledged
// according to the leader of this term. If so, the server starts recovering.
func (c *Core) detectLoss(acknowledged EntryID) bool {
	if c.log.matches(acknowledged) {
		return false
	}
	if moreUpToDate(c.recoverTo, acknowledged) != c.recoverTo {
		c.recoverTo = acknowledged // rule:recover.notice balsa
		c.hardStateDirty = true    // so that the next write updates the marker
		c.trace(Event{Kind: EventTailLost, Entry: acknowledged, Last: c.log.last})
		c.maybeRecovered()
	}
	return true
}

// maybeRecovered ends the recovery when the log is at least as up-to-date as it was
// before the loss.
//
// The last entry may be a different one than before. If it has a later term, it comes
// from a leader of that term, whose log had all committed entries. If it has the same
// term, the log has the same entries (Log Matching).
func (c *Core) maybeRecovered() {
	if c.recovering() && lostTail(c.log.lastID(), c.recoverTo) == (EntryID{}) { // rule:recover.complete balsa
		c.recoverTo = EntryID{}
		c.trace(Event{Kind: EventRecovered, Last: c.log.last})
	}
}

// acknowledgedBy returns the last entry that a follower has acknowledged, or zero if it is
// compacted: a follower that lost even this entry needs a snapshot.
func (c *Core) acknowledgedBy(p *progress) EntryID {
	term, ok := c.log.term(p.match)
	if !ok {
		return EntryID{}
	}
	return EntryID{Term: term, Index: p.match}
}

// noteLostMatch makes the leader search again for the end of a follower's log, if the follower
// reports that it has lost acknowledged entries.
func (c *Core) noteLostMatch(from NodeID, p *progress, reply *AppendEntriesReply) {
	if reply.MatchLost {
		p.forgetMatch(min(reply.RejectedPrev, c.log.last)) // rule:recover.match balsa
		c.trace(Event{Kind: EventTailLost, Peer: from})
	}
}
