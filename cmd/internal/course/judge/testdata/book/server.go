// Package yourraft is a correct server, written from chapters 1 to 6 and the skeleton alone.
package yourraft

import (
	"balsa/raft"
	"balsa/raft/course"
)

type pendingRead struct {
	id    uint64
	round uint64
}

type server struct {
	*course.State
	course.Host
	ballots map[raft.NodeID]bool
	round   uint64
	acked   map[raft.NodeID]uint64
	reads   []pendingRead
}

func New(state *course.State, host course.Host) course.Server {
	return &server{State: state, Host: host}
}

func (s *server) majority() int    { return (len(s.Peers)+1)/2 + 1 }
func (s *server) last() raft.Entry { return s.Log[len(s.Log)-1] }

func (s *server) ElectionTimeout() {
	s.Role = raft.Candidate
	s.CurrentTerm++
	s.VotedFor = s.ID
	s.Save() // term and own vote
	s.ballots = map[raft.NodeID]bool{s.ID: true}
	for _, p := range s.Peers {
		s.Send(p, &raft.RequestVote{LastLog: s.last().ID()})
	}
}

func (s *server) HeartbeatTimeout() {
	s.broadcast()
}

func (s *server) Receive(m raft.Message) {
	if m.Term > s.CurrentTerm {
		s.stepDown(m.Term)
	}
	switch body := m.Body.(type) {
	case *raft.RequestVote:
		s.onRequestVote(m, body)
	case *raft.RequestVoteReply:
		s.onVote(m, body)
	case *raft.AppendEntries:
		s.onAppend(m, body)
	case *raft.AppendEntriesReply:
		s.onAppendReply(m, body)
	}
}

func (s *server) stepDown(term raft.Term) {
	s.Role = raft.Follower
	s.CurrentTerm = term
	s.VotedFor = raft.None
	s.Save() // new term
}

func (s *server) onRequestVote(m raft.Message, req *raft.RequestVote) {
	if m.Term < s.CurrentTerm {
		s.Send(m.From, &raft.RequestVoteReply{})
		return
	}
	mine := s.last().ID()
	free := s.VotedFor == raft.None || s.VotedFor == m.From
	fresh := req.LastLog.Term > mine.Term || req.LastLog.Term == mine.Term && req.LastLog.Index >= mine.Index
	if free && fresh {
		s.VotedFor = m.From
		s.Save() // vote
		s.ResetElectionTimer()
	}
	s.Send(m.From, &raft.RequestVoteReply{Granted: free && fresh})
}

func (s *server) onVote(m raft.Message, reply *raft.RequestVoteReply) {
	if m.Term < s.CurrentTerm || s.Role != raft.Candidate || !reply.Granted {
		return
	}
	s.ballots[m.From] = true
	if len(s.ballots) >= s.majority() {
		s.lead()
	}
}

func (s *server) lead() {
	s.Role = raft.Leader
	s.round, s.acked, s.reads = 0, map[raft.NodeID]uint64{}, nil
	for _, p := range s.Peers {
		s.NextIndex[p] = s.last().Index + 1
		s.MatchIndex[p] = 0
	}
	s.add(raft.EntryNoop, nil)
	s.broadcast()
}

func (s *server) add(kind raft.EntryKind, data []byte) {
	id := raft.EntryID{Index: s.last().Index + 1, Term: s.CurrentTerm}
	s.Log = append(s.Log, raft.NewEntry(id, kind, data))
	s.Save() // own entry
}

func (s *server) Propose(command []byte) {
	s.add(raft.EntryCommand, command)
	s.broadcast()
}

func (s *server) broadcast() {
	for _, p := range s.Peers {
		s.replicate(p)
	}
}

func (s *server) replicate(p raft.NodeID) {
	next := s.NextIndex[p]
	s.Send(p, &raft.AppendEntries{
		Prev:         s.Log[next-1].ID(),
		Entries:      s.Log[next:],
		LeaderCommit: s.CommitIndex,
		Round:        s.round,
	})
}

func (s *server) onAppend(m raft.Message, req *raft.AppendEntries) {
	if m.Term < s.CurrentTerm {
		s.Send(m.From, &raft.AppendEntriesReply{RejectedPrev: req.Prev.Index})
		return
	}
	s.Role = raft.Follower
	s.ResetElectionTimer()
	if req.Prev.Index > s.last().Index || s.Log[req.Prev.Index].Term != req.Prev.Term {
		s.Send(m.From, &raft.AppendEntriesReply{RejectedPrev: req.Prev.Index, Round: req.Round})
		return
	}
	for i, e := range req.Entries {
		if e.Index > s.last().Index || s.Log[e.Index].Term != e.Term {
			s.Log = append(s.Log[:e.Index], req.Entries[i:]...)
			s.Save() // entries
			break
		}
	}
	end := req.Prev.Index + raft.Index(len(req.Entries))
	s.CommitIndex = max(s.CommitIndex, min(req.LeaderCommit, end))
	s.Send(m.From, &raft.AppendEntriesReply{Success: true, MatchIndex: end, Round: req.Round})
}

func (s *server) onAppendReply(m raft.Message, reply *raft.AppendEntriesReply) {
	if m.Term < s.CurrentTerm || s.Role != raft.Leader {
		return
	}
	p := m.From
	s.acked[p] = max(s.acked[p], reply.Round)
	if reply.Success {
		s.MatchIndex[p] = max(s.MatchIndex[p], reply.MatchIndex)
		s.NextIndex[p] = max(s.NextIndex[p], s.MatchIndex[p]+1)
		s.advanceCommit()
	} else if reply.RejectedPrev == s.NextIndex[p]-1 && reply.RejectedPrev > s.MatchIndex[p] {
		s.NextIndex[p] = reply.RejectedPrev
		s.replicate(p)
	}
	s.serveReads()
}

func (s *server) advanceCommit() {
	for n := s.last().Index; n > s.CommitIndex; n-- {
		copies := 1
		for _, p := range s.Peers {
			if s.MatchIndex[p] >= n {
				copies++
			}
		}
		if copies >= s.majority() && s.Log[n].Term == s.CurrentTerm {
			s.CommitIndex = n
			return
		}
	}
}

func (s *server) Read(id uint64) {
	s.round++
	s.reads = append(s.reads, pendingRead{id, s.round})
	s.broadcast()
}

func (s *server) serveReads() {
	if s.Log[s.CommitIndex].Term != s.CurrentTerm {
		return
	}
	for len(s.reads) > 0 {
		r, heard := s.reads[0], 1
		for _, p := range s.Peers {
			if s.acked[p] >= r.round {
				heard++
			}
		}
		if heard < s.majority() {
			return
		}
		s.AnswerRead(r.id, s.CommitIndex)
		s.reads = s.reads[1:]
	}
}
