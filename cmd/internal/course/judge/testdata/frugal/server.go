// Package frugal is a correct server that uses as much of its freedom as it can. It ignores
// messages of earlier terms, sends only in HeartbeatTimeout and only one entry, keeps its
// progress outside State, saves a proposal late, and puts reads into the log.
package frugal

import (
	"maps"
	"slices"
	"sync"

	"balsa/raft"
	"balsa/raft/course"
)

// Eager makes it the opposite: it sends at once, assumes that messages arrive, and backs up by
// whole terms. It also steps down if it hears nothing.
var Eager bool

type probe struct {
	next, match raft.Index
	heard       bool
}

type node struct {
	mu    sync.Mutex
	s     *course.State
	host  course.Host
	votes []raft.NodeID
	peers map[raft.NodeID]*probe
	reads map[uint64]raft.Index
	beats int
}

func New(s *course.State, host course.Host) course.Server {
	return &node{s: s, host: host}
}

func (n *node) end() raft.Index { return raft.Index(len(n.s.Log)) }

func (n *node) ElectionTimeout() {
	defer n.host.Save()
	n.s.Role, n.s.CurrentTerm, n.s.VotedFor, n.votes = raft.Candidate, n.s.CurrentTerm+1, n.s.ID, nil
	for _, id := range n.s.Peers {
		n.host.Send(id, &raft.RequestVote{LastLog: n.s.Log[n.end()-1].ID()})
	}
}

func (n *node) HeartbeatTimeout() {
	n.beats++
	if Eager && n.beats%40 == 0 {
		heard := 0
		for _, p := range n.peers {
			if p.heard {
				heard++
			}
			p.heard = false
		}
		if heard < (len(n.peers)+1)/2 {
			n.s.Role = raft.Follower
			return
		}
	}
	for id := range maps.Keys(n.peers) {
		n.send(id)
	}
}

func (n *node) send(id raft.NodeID) {
	p := n.peers[id]
	entries := n.s.Log[p.next:min(p.next+1, n.end())]
	n.host.Send(id, &raft.AppendEntries{Prev: n.s.Log[p.next-1].ID(), Entries: entries, LeaderCommit: n.s.CommitIndex})
	if Eager {
		p.next += raft.Index(len(entries))
	}
}

func (n *node) Propose(command []byte) {
	n.s.Log = append(n.s.Log, raft.Entry{Index: n.end(), Term: n.s.CurrentTerm, Data: command})
	for id := range n.peers {
		if Eager {
			n.send(id)
		}
	}
}

func (n *node) Read(id uint64) {
	n.reads[id] = n.end()
	n.Propose([]byte("this entry is for a read"))
}

func (n *node) Receive(m raft.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer n.host.Save()
	s := n.s
	switch {
	case m.Term < s.CurrentTerm:
		return
	case m.Term > s.CurrentTerm:
		s.Role, s.CurrentTerm, s.VotedFor = raft.Follower, m.Term, raft.None
		n.host.ResetElectionTimer()
	}
	switch b := m.Body.(type) {
	case *raft.RequestVote:
		last := s.Log[n.end()-1]
		if s.VotedFor == raft.None && (b.LastLog.Term > last.Term || b.LastLog.Term == last.Term && b.LastLog.Index >= last.Index) {
			n.host.Send(m.From, &raft.RequestVoteReply{Granted: true})
			s.VotedFor = m.From
			n.host.ResetElectionTimer()
		}
	case *raft.RequestVoteReply:
		if s.Role != raft.Candidate || !b.Granted || slices.Contains(n.votes, m.From) {
			return
		}
		if n.votes = append(n.votes, m.From); len(n.votes) == (len(s.Peers)+1)>>1 {
			s.Role, n.peers, n.reads, n.beats = raft.Leader, map[raft.NodeID]*probe{}, map[uint64]raft.Index{}, 0
			for _, id := range s.Peers {
				n.peers[id] = &probe{next: n.end()}
			}
		}
	case *raft.AppendEntries:
		s.Role = raft.Follower
		n.host.ResetElectionTimer()
		n.host.Send(m.From, n.accept(b))
	case *raft.AppendEntriesReply:
		if s.Role == raft.Leader {
			n.advance(m.From, b)
		}
	}
}

func (n *node) accept(b *raft.AppendEntries) *raft.AppendEntriesReply {
	s := n.s
	if b.Prev.Index < s.CommitIndex {
		return &raft.AppendEntriesReply{Success: true, MatchIndex: s.CommitIndex}
	}
	if b.Prev.Index >= n.end() {
		return &raft.AppendEntriesReply{RejectedPrev: b.Prev.Index, Hint: raft.EntryID{Index: n.end()}}
	}
	if term := s.Log[b.Prev.Index].Term; term != b.Prev.Term {
		first := slices.IndexFunc(s.Log, func(e raft.Entry) bool { return e.Term == term })
		s.Log = s.Log[:b.Prev.Index]
		return &raft.AppendEntriesReply{RejectedPrev: b.Prev.Index, Hint: s.Log[first-1].ID()}
	}
entries:
	for i, e := range b.Entries {
		switch {
		case e.Index < n.end() && s.Log[e.Index].Term == e.Term:
			continue entries
		default:
			s.Log = append(s.Log[:e.Index], b.Entries[i:]...)
			break entries
		}
	}
	match := b.Prev.Index + raft.Index(len(b.Entries))
	s.CommitIndex = max(s.CommitIndex, min(b.LeaderCommit, match))
	return &raft.AppendEntriesReply{Success: true, MatchIndex: match}
}

func (n *node) advance(from raft.NodeID, b *raft.AppendEntriesReply) {
	p := n.peers[from]
	p.heard = true
	switch {
	case b.Success:
		p.match = max(p.match, b.MatchIndex)
		p.next = max(p.next, p.match+1)
	case Eager:
		p.next = min(p.next, max(p.match+1, b.Hint.Index))
	default:
		p.next = max(p.match+1, min(p.next, b.RejectedPrev))
	}
	var matches []raft.Index
	for _, p := range n.peers {
		matches = append(matches, p.match)
	}
	slices.Sort(matches)
	// An entry that all servers have is safe, whatever its term is (§5.4.2).
	n.s.CommitIndex = max(n.s.CommitIndex, matches[0])
	if i := matches[len(matches)/2]; n.s.Log[i].Term == n.s.CurrentTerm {
		n.s.CommitIndex = max(n.s.CommitIndex, i)
	}
	for ran, index := range n.reads {
		if index <= n.s.CommitIndex {
			n.host.AnswerRead(ran, index)
			delete(n.reads, ran)
		}
	}
	if Eager && p.next < n.end() {
		n.send(from)
	}
}
