package sim

import (
	"bytes"
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/course"
)

// The [course.Host] of a student's server. A misuse is a panic, which stops the server.

// persistent is the persistent state of Figure 2. log[i] has index i, and is never changed.
type persistent struct {
	raft.HardState
	log []raft.Entry
}

func (p persistent) last() raft.Index { return raft.Index(len(p.log) - 1) }

// commonEntries returns the index up to which two logs are equal. The first may be compacted.
func commonEntries(a, b []raft.Entry) raft.Index {
	i := 1
	for i < min(len(a), len(b)) && a[i].ID() == b[i].ID() && (a[i].Kind == course.EntryCompacted || bytes.Equal(a[i].Data, b[i].Data)) {
		i++
	}
	return raft.Index(i - 1)
}

func (s *student) Save() {
	s.checkState()
	log, kept := s.state.Log, commonEntries(s.state.Log, s.saved.log)
	s.saved.HardState = raft.HardState{CurrentTerm: s.state.CurrentTerm, VotedFor: s.state.VotedFor}
	s.saved.log = slices.Clip(s.saved.log[:kept+1])
	for _, e := range log[kept+1:] {
		s.saved.log = append(s.saved.log, s.encodedEntry(e))
	}
}

// encodedEntry returns an entry as [raft.NewEntry] creates it, however the student has done that.
// An entry without a client's command is a no-op.
func (s *student) encodedEntry(e raft.Entry) raft.Entry {
	kind := raft.EntryCommand
	switch {
	case e.Index == 1:
		kind = raft.EntryConfiguration
	case e.Kind == raft.EntryNoop || len(e.Data) < commandBytes || decodeCommand(e.Data).key >= s.n.w.options.Workload.Keys:
		kind = raft.EntryNoop
	}
	return raft.NewEntry(e.ID(), kind, e.Data)
}

// maxSent limits the messages of one call.
const maxSent = 200

func (s *student) checkSend(to raft.NodeID) {
	if !slices.Contains(s.peers, to) {
		panic(fmt.Sprintf("it sends a message to %s, which is not one of its Peers", to))
	}
	if len(s.sent) == maxSent {
		panic(fmt.Sprintf("it sends more than %d messages in one call; is there an endless loop?", maxSent))
	}
}

func (s *student) Send(to raft.NodeID, body raft.Body) {
	s.checkSend(to)
	body = copyBody(body)
	if request, ok := body.(*raft.AppendEntries); ok {
		for i, e := range request.Entries {
			if want := request.Prev.Index + 1 + raft.Index(i); e.Index != want {
				s.misuse.MisplacedEntry = true
				panic(fmt.Sprintf("it sends an AppendEntries with Prev.Index %d, so Entries[%d] must have index %d, but has index %d", request.Prev.Index, i, want, e.Index))
			}
		}
	}
	s.sent = append(s.sent, raft.Message{From: s.n.id, To: to, Term: s.state.CurrentTerm, Body: body})
}

// copyBody returns a copy of a message of the course, so that servers share no memory.
func copyBody(body raft.Body) raft.Body {
	switch b := body.(type) {
	case *raft.RequestVote:
		if !b.PreVote && !b.Transfer {
			return new(*b)
		}
	case *raft.RequestVoteReply:
		if !b.PreVote {
			return new(*b)
		}
	case *raft.AppendEntries:
		return &raft.AppendEntries{Prev: b.Prev, Entries: slices.Clone(b.Entries), LeaderCommit: b.LeaderCommit, Round: b.Round}
	case *raft.AppendEntriesReply:
		return &raft.AppendEntriesReply{Success: b.Success, MatchIndex: b.MatchIndex, RejectedPrev: b.RejectedPrev, Hint: b.Hint, Round: b.Round}
	}
	panic(fmt.Sprintf("it sends %v, but the course has only RequestVote, AppendEntries and their replies", body))
}

func (s *student) ResetElectionTimer() {
	if s.state.Role != raft.Leader {
		s.elapsed, s.timeout = 0, s.cfg.ElectionTicks+s.cfg.Random(s.cfg.ElectionTicks)
	}
}

func (s *student) AnswerRead(id uint64, index raft.Index) {
	if _, known := s.reads[id]; !known {
		panic(fmt.Sprintf("it answers read %d, but Read was not called with this id", id))
	}
	s.endRead(raft.ReadResult{ID: id, Index: index})
}

// checkState checks what the simulator relies on in the server's State.
func (s *student) checkState() {
	if s.store != nil {
		s.store.checkSnapshotSaved()
	}
	now := &s.state
	switch {
	case now.ID != s.n.id:
		panic("it has changed its ID")
	case now.Role != raft.Follower && now.Role != raft.Candidate && now.Role != raft.Leader:
		panic(fmt.Sprintf("its Role is %s, but the course has only raft.Follower, raft.Candidate and raft.Leader", now.Role))
	case len(now.Log) < 2 || now.Log[0].Term != 0 || commonEntries(now.Log[:2], s.saved.log) != 1:
		panic("it has removed or changed Log[0] or Log[1], which are the same on all servers for ever")
	}
	for i, e := range now.Log {
		if e.Index != raft.Index(i) {
			panic(fmt.Sprintf("Log[%d] holds an entry with index %d; each entry must be at the position of its index", i, e.Index))
		}
	}
}

// proposed returns the entry that Propose has appended for a command.
func (s *student) proposed(command []byte) raft.EntryID {
	for _, e := range slices.Backward(s.state.Log) {
		if bytes.Equal(e.Data, command) && e.Term == s.state.CurrentTerm && e.Kind != raft.EntryNoop {
			return e.ID()
		}
	}
	s.misuse.IgnoredCommand = true
	panic("Propose must append the command to Log, unchanged, in an entry of the current term")
}
