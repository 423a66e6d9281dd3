// Package yourraft is the Raft of the book's chapters 1 to 6, in one file. It has
// the name of the course's package, so that you can copy it into an exercise: see
// docs/book/one-file.md.
package yourraft

import (
	"balsa/raft"
	"balsa/raft/course"
)

// server is one member of a cluster. Its host calls one method at a time.
type server struct {
	// Fixed:     ID, and Peers, which are the other servers
	// On disk:   CurrentTerm, VotedFor, Log
	// In memory: Role, CommitIndex, and a leader's NextIndex and MatchIndex
	*course.State

	// Send, Save, ResetElectionTimer and AnswerRead
	course.Host

	// On a candidate:
	votes map[raft.NodeID]bool // the servers that have voted for it

	// On a leader, for reads. A round is a numbered broadcast of AppendEntries.
	round        uint64                 // the number of its latest round
	repliedRound map[raft.NodeID]uint64 // the highest that each follower has answered
	waiting      []uint64               // the IDs of reads that wait for the no-op
	confirming   []pendingRead          // reads that wait for a majority
}

// New runs at every start. After a crash, the server is a follower again, and
// remembers only what it has saved.
func New(state *course.State, host course.Host) course.Server {
	return &server{State: state, Host: host}
}

// Any two majorities have a server in common. Every guarantee rests on that.
func (s *server) majority() int {
	servers := len(s.Peers) + 1
	return servers/2 + 1
}

// Log[i] is the entry with index i. Log[0] is a placeholder of term 0.
func (s *server) last() raft.EntryID {
	return s.Log[len(s.Log)-1].ID()
}

// ---- Terms (chapters 2 and 4) ----

// Receive compares the terms, so the handlers see only messages of the current term.
func (s *server) Receive(m raft.Message) {
	// Our role and our vote belong to a term, and end with it (rule:term.adopt).
	if m.Term > s.CurrentTerm {
		s.Role = raft.Follower
		s.CurrentTerm = m.Term
		s.VotedFor = raft.None
		// A server that forgot its term could obey an old leader (rule:term.persist).
		s.Save()
	}
	if m.Term < s.CurrentTerm {
		s.replyToOldTerm(m)
		return
	}
	switch body := m.Body.(type) {
	case *raft.RequestVote:
		s.handleRequestVote(m.From, body)
	case *raft.RequestVoteReply:
		s.handleRequestVoteReply(m.From, body)
	case *raft.AppendEntries:
		s.handleAppendEntries(m.From, body)
	case *raft.AppendEntriesReply:
		s.handleAppendEntriesReply(m.From, body)
	}
}

// replyToOldTerm drops a reply, and refuses a request. The refusal carries our term,
// which tells the sender that its own term is over (rule:term.reject).
func (s *server) replyToOldTerm(m raft.Message) {
	switch m.Body.(type) {
	case *raft.RequestVote:
		s.Send(m.From, &raft.RequestVoteReply{Granted: false})
	case *raft.AppendEntries:
		// Do not repeat Round. Rounds restart in each term, so a sender that has
		// been elected again could take it as the confirmation of a new read.
		s.Send(m.From, &raft.AppendEntriesReply{Success: false})
	}
}

// ---- Elections (chapters 2, 4 and 5) ----

// ElectionTimeout means that the leader is silent, or that no candidate has won.
// A new term gives every server a new vote (rule:elect.start, rule:elect.retry).
func (s *server) ElectionTimeout() {
	s.Role = raft.Candidate
	s.CurrentTerm++
	s.VotedFor = s.ID
	s.Save() // or a crash would let us vote again in this term
	s.votes = map[raft.NodeID]bool{s.ID: true}
	for _, peer := range s.Peers {
		s.Send(peer, &raft.RequestVote{LastLog: s.last()})
	}
}

func (s *server) handleRequestVote(candidate raft.NodeID, request *raft.RequestVote) {
	// With one vote per term, two candidates cannot both win (rule:vote.once).
	// The candidate that we chose may ask again, because messages can be repeated.
	canVote := s.VotedFor == raft.None || s.VotedFor == candidate

	// Every majority includes a server with the latest committed entry, and that
	// server refuses a candidate that lacks the entry (rule:vote.uptodate).
	theirs, mine := request.LastLog, s.last()
	upToDate := theirs.Term > mine.Term ||
		theirs.Term == mine.Term && theirs.Index >= mine.Index

	if canVote && upToDate {
		s.VotedFor = candidate
		// A server that forgot its vote could vote again (rule:vote.persist).
		s.Save()
		// Reset the timer only when we grant a vote. Otherwise, a candidate with
		// an old log could keep postponing our own election (rule:timer.reset).
		s.ResetElectionTimer()
	}
	s.Send(candidate, &raft.RequestVoteReply{Granted: canVote && upToDate})
}

func (s *server) handleRequestVoteReply(voter raft.NodeID, reply *raft.RequestVoteReply) {
	if s.Role != raft.Candidate || !reply.Granted {
		return
	}
	// Count voters, because a reply can arrive twice (rule:elect.majority).
	s.votes[voter] = true
	if len(s.votes) >= s.majority() {
		s.becomeLeader()
	}
}

func (s *server) becomeLeader() {
	s.Role = raft.Leader
	for _, peer := range s.Peers {
		s.NextIndex[peer] = s.last().Index + 1 // a guess: its log equals ours
		s.MatchIndex[peer] = 0                 // what we know: nothing yet
	}
	// Rounds and reads mean something only within one term.
	s.round, s.repliedRound = 0, map[raft.NodeID]uint64{}
	s.waiting, s.confirming = nil, nil

	// We may not know how much of our log is committed. Committing a no-op settles
	// that, because it commits all earlier entries, too (rule:commit.noop).
	s.appendToLog(raft.EntryNoop, nil)
	// The other servers' timers are still running (rule:elect.announce).
	s.broadcast()
}

// ---- Replication (chapters 3 to 5) ----

// Propose is a client's write, on the leader.
func (s *server) Propose(command []byte) {
	s.appendToLog(raft.EntryCommand, command)
	s.broadcast()
}

// A term has one leader, and that leader only appends. So an index and a term
// together identify one entry (rule:append.only).
func (s *server) appendToLog(kind raft.EntryKind, command []byte) {
	id := raft.EntryID{Index: s.last().Index + 1, Term: s.CurrentTerm}
	s.Log = append(s.Log, raft.NewEntry(id, kind, command))
	s.Save() // durable before we send it, so maybeCommit may count this copy
}

// HeartbeatTimeout keeps the followers from starting elections, and makes up for
// lost messages (rule:append.heartbeat).
func (s *server) HeartbeatTimeout() {
	s.broadcast()
}

func (s *server) broadcast() {
	for _, peer := range s.Peers {
		s.sendAppendEntries(peer)
	}
}

func (s *server) sendAppendEntries(peer raft.NodeID) {
	next := s.NextIndex[peer]
	s.Send(peer, &raft.AppendEntries{
		Prev:         s.Log[next-1].ID(),
		Entries:      s.Log[next:],
		LeaderCommit: s.CommitIndex,
		Round:        s.round,
	})
}

func (s *server) handleAppendEntries(leader raft.NodeID, request *raft.AppendEntries) {
	// This term has a leader, so a candidate has lost. It keeps VotedFor, or it
	// could vote twice in this term (rule:elect.yield).
	s.Role = raft.Follower
	s.ResetElectionTimer()
	round := request.Round // the leader needs it back, for reads

	// Two logs that share an entry are equal up to it. If we lack Prev, our log may
	// have a gap, or wrong entries before the new ones (rule:append.consistency).
	if !s.matches(request.Prev) {
		s.Send(leader, &raft.AppendEntriesReply{
			Success: false, RejectedPrev: request.Prev.Index, Round: round,
		})
		return
	}

	// Cut the log only where it conflicts. This message may be late, and must not
	// remove newer entries that we have acknowledged (rule:append.truncate).
	for _, entry := range request.Entries {
		if !s.matches(entry.ID()) {
			s.Log = s.Log[:entry.Index] // removes any entries from this index on
			s.Log = append(s.Log, entry)
		}
	}
	// The leader will count our copies, so they must last (rule:log.persist).
	s.Save()

	// Beyond this message's end, our entries may still be wrong. So we neither
	// commit them (rule:append.commit) nor acknowledge them (rule:append.reply).
	verified := request.Prev.Index + raft.Index(len(request.Entries))
	// A late message or a new leader may know less than we do (rule:commit.monotonic).
	s.CommitIndex = max(s.CommitIndex, min(request.LeaderCommit, verified))
	s.Send(leader, &raft.AppendEntriesReply{Success: true, MatchIndex: verified, Round: round})
}

// matches reports whether the log has an entry with this index and term.
func (s *server) matches(id raft.EntryID) bool {
	return id.Index <= s.last().Index && s.Log[id.Index].Term == id.Term
}

func (s *server) handleAppendEntriesReply(peer raft.NodeID, reply *raft.AppendEntriesReply) {
	if s.Role != raft.Leader {
		return
	}
	if reply.Success {
		// A late reply must not undo a newer one (rule:match.monotonic).
		s.MatchIndex[peer] = max(s.MatchIndex[peer], reply.MatchIndex)
		s.NextIndex[peer] = s.MatchIndex[peer] + 1
		s.maybeCommit()
	} else {
		s.stepBack(peer, reply.RejectedPrev)
	}

	// Even a follower that lacks Prev has accepted us as its leader.
	s.repliedRound[peer] = max(s.repliedRound[peer], reply.Round)
	s.startReads() // the no-op may be committed now
	s.finishReads()
}

// stepBack searches for the last entry that both logs have (rule:append.backup).
func (s *server) stepBack(peer raft.NodeID, rejectedPrev raft.Index) {
	// Rejections can be late, too. This one counts only if it is about the Prev that
	// we are trying now, and the follower has not acknowledged that entry since.
	// The second condition also keeps NextIndex above 0. If logs began empty, as in the
	// paper, a refusal from replyToOldTerm would look like a rejection of Prev 0, and
	// sendAppendEntries would panic.
	if rejectedPrev == s.NextIndex[peer]-1 && rejectedPrev > s.MatchIndex[peer] {
		s.NextIndex[peer]--
		s.sendAppendEntries(peer)
	}
}

func (s *server) maybeCommit() {
	for n := s.CommitIndex + 1; n <= s.last().Index; n++ {
		copies := 1 // our own
		for _, peer := range s.Peers {
			if s.MatchIndex[peer] >= n {
				copies++
			}
		}
		// If a majority has the entry, every later leader needs a vote from a server
		// that has it (rule:commit.majority). But say that we lead term 4, and the
		// entry is of term 2. A rival whose log ends in term 3 can still get that
		// vote. Only an entry of our own term rules that out (rule:commit.ownterm).
		if copies >= s.majority() && s.Log[n].Term == s.CurrentTerm {
			s.CommitIndex = n // this commits all earlier entries, too
		}
	}
}

// ---- Reads (chapter 6) ----

type pendingRead struct {
	id    uint64
	index raft.Index // the read index: the read must see the log up to here
	round uint64     // a round that began after the read had arrived
}

// Read is a client's read, on the leader. The host knows which key to read, and we
// only decide when that is safe.
func (s *server) Read(id uint64) {
	s.waiting = append(s.waiting, id)
	s.startReads()
}

func (s *server) startReads() {
	// Step 1: wait for our no-op. Until it is committed, CommitIndex may be below a
	// write that an earlier leader has answered (rule:read.ownterm).
	if s.Log[s.CommitIndex].Term != s.CurrentTerm {
		return
	}
	// Step 2: note CommitIndex, which now covers every answered write (rule:read.index).
	// There may also be a newer leader, so begin a round to find out.
	for _, id := range s.waiting {
		s.round++
		read := pendingRead{id: id, index: s.CommitIndex, round: s.round}
		s.confirming = append(s.confirming, read)
		s.broadcast()
	}
	s.waiting = nil
}

func (s *server) finishReads() {
	for len(s.confirming) > 0 {
		oldest := s.confirming[0]
		replies := 1 // our own
		for _, peer := range s.Peers {
			if s.repliedRound[peer] >= oldest.round {
				replies++
			}
		}
		// Step 3: wait for a majority that was still in our term after the read had
		// arrived. Then no newer leader existed when it arrived (rule:read.quorum).
		if replies < s.majority() {
			return
		}
		// Step 4: the host waits for the state machine, which may lag (rule:read.wait).
		s.AnswerRead(oldest.id, oldest.index)
		s.confirming = s.confirming[1:]
	}
}
