package node

import (
	"fmt"

	"balsa/raft"
	"balsa/raft/course"
)

// The [course.Host] of the server. A misuse is a panic, which ends the node.

// An AppendEntries carries only its first entries, as the course allows. Most servers send all
// that a follower lacks with each new command, which is far too much while a follower is down.
const maxEntries, maxEntryBytes = 64, 256 << 10

func (n *node) Send(to raft.NodeID, body raft.Body) {
	if _, ok := n.links[to]; !ok {
		panic(fmt.Sprintf("it sends a message to %s, which is not one of its Peers", to))
	}
	switch b := body.(type) {
	case *raft.RequestVote:
		body = new(*b)
	case *raft.RequestVoteReply:
		body = new(*b)
	case *raft.AppendEntries:
		body = &raft.AppendEntries{Prev: b.Prev, Entries: n.firstEntries(b), LeaderCommit: b.LeaderCommit, Round: b.Round}
	case *raft.AppendEntriesReply:
		body = new(*b)
	case *course.InstallSnapshot:
		s := n.withTerms(b.Snapshot)
		body = &course.InstallSnapshot{Snapshot: s.Snapshot, Terms: s.Terms}
	default:
		panic(fmt.Sprintf("it sends a %T, which is no message of the course", body))
	}
	n.outbox = append(n.outbox, raft.Message{From: n.cfg.ID, To: to, Term: n.state.CurrentTerm, Body: body})
}

// firstEntries returns a copy of the entries to send.
func (n *node) firstEntries(request *raft.AppendEntries) (entries []raft.Entry) {
	prev, size := request.Prev, 0
	for _, e := range request.Entries {
		if len(entries) == maxEntries || size >= maxEntryBytes {
			break
		}
		if e.Index != prev.Index+1 || e.Term < max(1, prev.Term) { // the receiver could not decode it
			panic(fmt.Sprintf("it sends an AppendEntries in which entry %s follows %s", e.ID(), prev))
		}
		if e.Kind == course.EntryCompacted {
			panic(fmt.Sprintf("it sends entry %d, but that entry is compacted: send Snapshot instead", e.Index))
		}
		if n.disk.has(e) {
			e = n.disk.log[e.Index]
		} else {
			e = encoded(e)
		}
		entries, prev, size = append(entries, e), e.ID(), size+len(e.Data)
	}
	return entries
}

// encoded returns an entry as [raft.NewEntry] creates it, however the student has done that.
func encoded(e raft.Entry) raft.Entry {
	kind := raft.EntryCommand
	switch {
	case e.Index == 1:
		kind = raft.EntryConfiguration
	case e.Kind == raft.EntryNoop || len(e.Data) == 0:
		kind = raft.EntryNoop
	}
	return raft.NewEntry(e.ID(), kind, e.Data)
}

func (n *node) Save() {
	n.compact()
	log := n.state.Log
	if len(log) < 2 {
		panic("it has removed Log[0] or Log[1], which are the same on all servers for ever")
	}
	keep := n.disk.commonPrefix(log)
	var added []raft.Entry
	for i, e := range log[keep:] {
		if e.Index != raft.Index(keep+i) {
			panic(fmt.Sprintf("Log[%d] holds an entry with index %d; each entry must be at the position of its index", keep+i, e.Index))
		}
		added = append(added, encoded(e))
	}
	n.disk.save(n.state.CurrentTerm, n.state.VotedFor, keep, added)
}

func (n *node) AnswerRead(id uint64, index raft.Index) {
	if id == 0 || id > n.lastRead {
		panic(fmt.Sprintf("it answers read %d, but Read was not called with this id", id))
	}
	if r, open := n.reads[id]; open {
		delete(n.reads, id)
		r.entry.Index = index
		n.confirmed = append(n.confirmed, r)
	}
}
