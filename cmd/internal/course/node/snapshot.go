package node

import (
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/course"
)

// snapshot is a student's snapshot on disk, or between two nodes. The course keeps the index and the
// term of each entry that a snapshot covers: see [course.EntryCompacted].
type snapshot struct {
	course.Snapshot
	// Terms[i] is the term of entry i, up to Last. They are never changed.
	Terms []raft.Term
}

// compactedLog returns the entries that the snapshot covers. first is entry 1, which stays.
func (s snapshot) compactedLog(first raft.Entry) []raft.Entry {
	log := append(make([]raft.Entry, 0, len(s.Terms)), raft.Entry{}, first)
	for i := 2; i < len(s.Terms); i++ {
		log = append(log, raft.Entry{Index: raft.Index(i), Term: s.Terms[i], Kind: course.EntryCompacted})
	}
	return log
}

// withTerms returns a copy of a snapshot, with the terms from earlier snapshots and from the log.
func (n *node) withTerms(s course.Snapshot) snapshot {
	for i := len(n.terms); i <= int(s.Last.Index) && i < len(n.state.Log); i++ {
		n.terms = append(n.terms, n.state.Log[i].Term)
	}
	if s.Last.Index == 0 || s.Last.Index >= raft.Index(len(n.terms)) || n.terms[s.Last.Index] != s.Last.Term {
		panic(fmt.Sprintf("it saves or sends a snapshot whose Last is %s, but it has never had such an entry", s.Last))
	}
	s.Data = slices.Clone(s.Data)
	return snapshot{s, slices.Clip(n.terms[:s.Last.Index+1])}
}

// compact is the part of Save that replaces the beginning of the log by the server's snapshot.
func (n *node) compact() {
	last, log := n.state.Snapshot.Last, n.state.Log
	has, isSaved := last.Index < raft.Index(len(log)), last == n.disk.snapshot.Last
	switch {
	case last.Index < n.disk.snapshot.Last.Index:
		panic(fmt.Sprintf("it replaces its snapshot up to entry %d by one up to entry %d", n.disk.snapshot.Last.Index, last.Index))
	case last.Index == 0, has && isSaved && log[last.Index].Kind == course.EntryCompacted:
		return
	case has && log[last.Index].Term != last.Term:
		return // the log contradicts the snapshot: the server may still discard it in this call
	case !isSaved:
		n.disk.saveSnapshot(n.withTerms(n.state.Snapshot))
	}
	n.state.Log = slices.Concat(n.disk.log[:last.Index+1], log[min(len(log), int(last.Index)+1):])
}

// receiveSnapshot calls Receive with a snapshot, and tells the student if the server installs it.
func (n *node) receiveSnapshot(m raft.Message, s *course.InstallSnapshot) {
	if len(s.Terms) > len(n.terms) {
		n.terms = slices.Clone(s.Terms)
	}
	before := n.state.Snapshot.Last
	if n.call("Receive", func() { n.server.Receive(m) }); n.state.Snapshot.Last != before && n.state.Snapshot.Last == s.Snapshot.Last {
		fmt.Fprintf(n.cfg.Notices, "Your store installs the snapshot of %s: %d bytes in place of the entries up to %d.\n", m.From, len(s.Snapshot.Data), s.Snapshot.Last.Index)
	}
}
