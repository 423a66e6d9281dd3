package check

import (
	"sort"

	"balsa/raft"
)

// History is the sequence of entries that any server has committed, beginning with
// index 1.
type History struct {
	Records []Record
	// Leaders has, for each record, the lowest term in which a leader has committed it.
	Leaders []raft.Term
}

// Last returns the highest index that any server has committed.
func (h *History) Last() raft.Index { return raft.Index(len(h.Records)) }

// ChainAt returns the hash of the committed log up to index i.
func (h *History) ChainAt(i raft.Index) uint64 {
	chain, _ := chainAt(h.Records, i)
	return chain
}

// Holds reports whether the log up to index i is committed and has this hash.
func (h *History) Holds(i raft.Index, chain uint64) bool {
	c, known := chainAt(h.Records, i)
	return known && c == chain
}

// HoldsID reports whether an entry is committed. The zero EntryID, which precedes all
// entries, always is.
func (h *History) HoldsID(id raft.EntryID) bool {
	return id == raft.EntryID{} || id.Index > 0 && id.Index <= h.Last() && h.Records[id.Index-1].Entry.Term == id.Term
}

// Common returns the index up to which a server's log is equal to the committed log.
func (h *History) Common(log *Log) raft.Index {
	differs := func(i int) bool { return !log.Holds(raft.Index(i)+1, h.ChainAt(raft.Index(i)+1)) }
	return raft.Index(sort.Search(int(h.Last()), differs))
}

// Commit checks that a server may set its commitIndex to i. All servers must commit the
// same entry at an index (State Machine Safety), and the first one must be a leader.
// Commit reports whether this server is the first one; the caller must then add the new
// records.
func (h *History) Commit(report Report, id raft.NodeID, role raft.Role, log *Log, i raft.Index) (first bool) {
	switch committed := h.Last(); {
	case i > log.Last():
		report("State Machine Safety", "%s commits index %d, its log ends at %d", id, i, log.Last())
	case !log.Holds(min(i, committed), h.ChainAt(min(i, committed))):
		other := log.ID(h.Common(log) + 1)
		report("State Machine Safety", "%s commits %s, but another entry was committed at index %d before",
			id, other, other.Index)
	case i <= committed:
	case role != raft.Leader:
		report("State Machine Safety", "%s, a %s, commits index %d before any leader", id, role, i)
	default:
		return true
	}
	return false
}

// Add appends the next record, which was committed by the leader of the given term.
func (h *History) Add(r Record, leader raft.Term) {
	h.Records, h.Leaders = append(h.Records, r), append(h.Leaders, leader)
}

// Earlier records that a leader has committed the entries up to i although a leader of
// a later term had already committed them. This happens when acknowledgements are
// delayed.
func (h *History) Earlier(i raft.Index, leader raft.Term) {
	for ; i > 0 && h.Leaders[i-1] > leader; i-- {
		h.Leaders[i-1] = leader
	}
}

// RequiredIn returns the last entry that the leader of a term must have, or zero. It may
// lack entries that a leader of a later term has committed: if votes are delayed, a leader
// may be elected after the leader of a later term.
func (h *History) RequiredIn(term raft.Term) raft.Index {
	i := h.Last()
	for i > 0 && h.Leaders[i-1] >= term {
		i--
	}
	return i
}

// LeaderCompleteness checks that a new leader has all entries that were first committed
// in earlier terms.
func (h *History) LeaderCompleteness(report Report, id raft.NodeID, log *Log, term raft.Term) {
	if i := h.RequiredIn(term); !log.Holds(i, h.ChainAt(i)) {
		missing := h.Records[h.Common(log)].Entry
		report("Leader Completeness", "%s leads term %d without the entry %s, which the leader of term %d has committed",
			id, term, missing.ID(), min(h.Leaders[missing.Index-1], h.Leaders[i-1]))
	}
}
