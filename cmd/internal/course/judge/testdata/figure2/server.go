// Package yourraft follows Figure 2, but lets indexes decrease. The tests select a stage or a mistake.
package yourraft

import (
	"balsa/raft"
	"balsa/raft/course"
)

var (
	// Stage is the last stage whose code the server has.
	Stage   = 5
	Mistake string
)

type read struct{ id, round uint64 }

type server struct {
	*course.State
	course.Host
	votes   map[raft.NodeID]bool
	replies int
	round   uint64
	rounds  map[raft.NodeID]uint64
	reads   []read
}

func New(state *course.State, host course.Host) course.Server {
	return &server{State: state, Host: host}
}

func (s *server) last() raft.EntryID  { return s.Log[len(s.Log)-1].ID() }
func (s *server) majority(n int) bool { return 2*n > len(s.Peers)+1 }

func (s *server) saveUnless(mistake string) {
	if Stage >= 3 && Mistake != mistake {
		s.Save()
	}
}

func (s *server) ElectionTimeout() {
	if Mistake == "no-retry" && s.Role == raft.Candidate {
		return
	}
	s.CurrentTerm++
	s.Role = raft.Candidate
	s.VotedFor = s.ID
	if s.votes == nil || Mistake != "votes-kept" {
		s.votes = map[raft.NodeID]bool{s.ID: true}
	}
	s.replies = 1
	s.saveUnless("candidacy-unsaved")
	s.ResetElectionTimer()
	request := &raft.RequestVote{}
	if Stage >= 4 {
		request.LastLog = s.last()
	}
	for _, p := range s.Peers {
		s.Send(p, request)
	}
}

func (s *server) HeartbeatTimeout() {
	for _, p := range s.Peers {
		s.sendEntries(p)
	}
}

func (s *server) sendEntries(p raft.NodeID) {
	if Stage < 2 {
		s.Send(p, &raft.AppendEntries{})
		return
	}
	next := s.NextIndex[p]
	s.Send(p, &raft.AppendEntries{Prev: s.Log[next-1].ID(), Entries: s.Log[next:], LeaderCommit: s.CommitIndex, Round: s.round})
}

func (s *server) Propose(command []byte) {
	if Stage >= 2 {
		s.add(raft.EntryCommand, command)
	}
}

func (s *server) add(kind raft.EntryKind, data []byte) {
	s.Log = append(s.Log, raft.NewEntry(raft.EntryID{Term: s.CurrentTerm, Index: s.last().Index + 1}, kind, data))
	s.saveUnless("proposal-unsaved")
	s.HeartbeatTimeout()
}

func (s *server) Receive(m raft.Message) {
	_, isReply := m.Body.(*raft.AppendEntriesReply)
	if m.Term > s.CurrentTerm && !(isReply && Mistake == "term-of-reply-ignored") {
		s.CurrentTerm = m.Term
		s.Role = raft.Follower
		s.VotedFor = raft.None
		s.saveUnless("term-unsaved")
	}
	switch b := m.Body.(type) {
	case *raft.RequestVote:
		s.requestVote(m, b)
	case *raft.RequestVoteReply:
		s.voteReply(m, b)
	case *raft.AppendEntries:
		s.appendEntries(m, b)
	case *raft.AppendEntriesReply:
		s.appendReply(m, b)
	}
}

func (s *server) requestVote(m raft.Message, b *raft.RequestVote) {
	mine := s.last()
	upToDate := Stage < 4 || b.LastLog.Term > mine.Term || b.LastLog.Term == mine.Term && b.LastLog.Index >= mine.Index
	if Mistake == "longest-log" {
		upToDate = b.LastLog.Index >= mine.Index
	}
	if Mistake == "timer-any-vote" {
		s.ResetElectionTimer()
	}
	grant := m.Term == s.CurrentTerm && (s.VotedFor == raft.None || s.VotedFor == m.From) && upToDate
	if grant {
		s.VotedFor = m.From
		s.saveUnless("vote-unsaved")
		s.ResetElectionTimer()
	}
	s.Send(m.From, &raft.RequestVoteReply{Granted: grant})
}

func (s *server) voteReply(m raft.Message, b *raft.RequestVoteReply) {
	if s.Role != raft.Candidate || m.Term != s.CurrentTerm && Mistake != "stale-vote" || !b.Granted {
		return
	}
	s.votes[m.From] = true
	s.replies++
	votes := len(s.votes)
	switch Mistake {
	case "count-replies":
		votes = s.replies
	case "own-vote-not-counted":
		votes--
	}
	if !s.majority(votes) {
		return
	}
	s.Role = raft.Leader
	s.round, s.rounds, s.reads = 0, map[raft.NodeID]uint64{}, nil
	for _, p := range s.Peers {
		s.NextIndex[p] = s.last().Index + 1
		if Mistake != "match-kept" {
			s.MatchIndex[p] = 0
		}
	}
	if Stage >= 5 && Mistake != "no-noop" && Mistake != "late-noop" {
		s.add(raft.EntryNoop, nil)
		return
	}
	s.HeartbeatTimeout()
}

func (s *server) appendEntries(m raft.Message, b *raft.AppendEntries) {
	if m.Term < s.CurrentTerm {
		s.Send(m.From, &raft.AppendEntriesReply{})
		return
	}
	s.Role = raft.Follower
	if Mistake == "vote-cleared" {
		s.VotedFor = raft.None
	}
	if Mistake != "timer-not-reset" {
		s.ResetElectionTimer()
	}
	if Stage < 2 {
		return
	}
	checks := Mistake != "heartbeat-unchecked" || len(b.Entries) > 0
	if b.Prev.Index > s.last().Index && Mistake != "index-panic" || checks && s.Log[b.Prev.Index].Term != b.Prev.Term {
		s.Send(m.From, &raft.AppendEntriesReply{RejectedPrev: b.Prev.Index, Round: b.Round})
		return
	}
	if Mistake == "always-truncate" {
		s.Log = s.Log[:b.Prev.Index+1]
	}
	for _, e := range b.Entries {
		if e.Index > s.last().Index || s.Log[e.Index].Term != e.Term {
			s.Log = append(s.Log[:e.Index], e)
		}
	}
	s.saveUnless("log-unsaved")
	lastNew := b.Prev.Index + raft.Index(len(b.Entries))
	if b.LeaderCommit > s.CommitIndex && Mistake == "commit-own-last" {
		s.CommitIndex = min(b.LeaderCommit, s.last().Index)
	} else if b.LeaderCommit > s.CommitIndex {
		s.CommitIndex = min(b.LeaderCommit, lastNew)
	}
	if Mistake == "commit-on-append" {
		s.CommitIndex = max(s.CommitIndex, lastNew)
	}
	s.Send(m.From, &raft.AppendEntriesReply{Success: true, MatchIndex: lastNew, Round: b.Round})
}

func (s *server) appendReply(m raft.Message, b *raft.AppendEntriesReply) {
	if Stage < 2 || s.Role != raft.Leader || m.Term != s.CurrentTerm && Mistake != "stale-reply" {
		return
	}
	p := m.From
	s.rounds[p] = max(s.rounds[p], b.Round)
	if Mistake == "any-reply-confirms" {
		s.rounds[p] = s.round
	}
	if !b.Success {
		if Mistake != "no-backup" && (s.NextIndex[p] > 1 || Mistake == "next-below-one") {
			s.NextIndex[p]--
			s.sendEntries(p)
		}
		return
	}
	s.MatchIndex[p] = b.MatchIndex
	if Mistake == "match-own-last" {
		s.MatchIndex[p] = s.last().Index
	}
	s.NextIndex[p] = s.MatchIndex[p] + 1
	s.commit()
	s.answerReads()
	if Mistake == "ping-pong" {
		s.sendEntries(p)
	}
}

func (s *server) commit() {
	for n := s.last().Index; n > s.CommitIndex; n-- {
		copies := 1
		for _, p := range s.Peers {
			if s.MatchIndex[p] >= n {
				copies++
			}
		}
		if s.majority(copies) && (s.Log[n].Term == s.CurrentTerm || Stage < 4 || Mistake == "figure-8") {
			s.CommitIndex = n
		}
	}
}

func (s *server) Read(id uint64) {
	if Stage < 5 {
		return
	}
	if Mistake == "late-noop" && s.last().Term != s.CurrentTerm { // unusual, but correct
		s.add(raft.EntryNoop, nil)
	}
	if Mistake == "local-read" && s.Log[s.CommitIndex].Term == s.CurrentTerm {
		s.AnswerRead(id, s.CommitIndex)
		return
	}
	s.round++
	s.reads = append(s.reads, read{id, s.round})
	s.HeartbeatTimeout()
}

func (s *server) answerReads() {
	for len(s.reads) > 0 && (s.Log[s.CommitIndex].Term == s.CurrentTerm || Mistake == "early-read") {
		n := 1
		for _, p := range s.Peers {
			if s.rounds[p] >= s.reads[0].round {
				n++
			}
		}
		if !s.majority(n) {
			return
		}
		s.AnswerRead(s.reads[0].id, s.CommitIndex)
		s.reads = s.reads[1:]
	}
}
