package raft

// Two numbers that travel in fields with another purpose.
//
// Each deserves its own field, but older servers could not decode a longer message, and a cluster
// is upgraded one server at a time. So each uses values that its message never has otherwise, and
// that are harmless to a server that does not look for them. Raft's guarantees depend on neither.
//
// A follower reports the next entry that it will apply, so that a leader can choose a successor
// that is ready to answer clients (raft/node/followers.go). The number is in Hint.Index of a
// successful AppendEntriesReply. That field is free, because only a rejection needs a hint.
//
// A leader announces an entry that all members have stored, so that the followers can compact
// their logs (stored_by_all.go). The entry is in Prev of an empty AppendEntries. In a heartbeat,
// Prev is the last entry that was sent, so it is never before Match, the last entry that was
// acknowledged. A Prev before Match therefore marks an announcement. For example, if two followers
// have acknowledged entries 90 and 95, both get Prev 89, one with Match 90 and the other with
// Match 95. To an older server, this is a heartbeat that the network has delayed.

// SetNextToApply adds the next entry that the sender will apply to a successful reply. It leaves
// a rejection unchanged. A host need not call it.
func (b *AppendEntriesReply) SetNextToApply(next Index) {
	if b.Success {
		b.Hint.Index = next
	}
}

// NextToApply returns the next entry that the sender will apply, or zero if the reply does not
// report it.
func (b *AppendEntriesReply) NextToApply() Index {
	if b.Success {
		return b.Hint.Index
	}
	return 0
}

// setStoredByAll makes an empty message announce that all members have stored an entry, which
// must be before Match.
func (b *AppendEntries) setStoredByAll(stored EntryID) { b.Prev = stored }

// storedByAll returns the index that the message announces, or zero if it is not an announcement.
func (b *AppendEntries) storedByAll() Index {
	if b.Prev.Index < b.Match.Index { // rule:snap.stored balsa
		return b.Prev.Index
	}
	return 0
}
