package lab

import (
	"slices"

	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/view"
)

// server is what a lab remembers about one server.
type server struct {
	now   view.Server
	past  []view.Period
	marks []view.Mark
	votes []view.Vote
	// writing are the unfinished writes to its disk, oldest first.
	writing []diskWrite
	// stopped is why the server has stopped itself, if it did.
	stopped string
}

type diskWrite struct {
	began int64
	text  string
}

// saw updates the memory with one result of a step.
func (s *server) saw(h sim.Happening, step int64) {
	e := h.Event
	switch e.Kind {
	case raft.EventWrite:
		s.writing = append(s.writing, diskWrite{step, writeText(e.Write)})
	case raft.EventReceived:
		reply, ok := e.Message.Body.(*raft.RequestVoteReply)
		campaigns := raft.Candidate
		if ok && reply.PreVote {
			campaigns = raft.PreCandidate
		}
		from := uint64(e.Message.From)
		known := slices.ContainsFunc(s.votes, func(v view.Vote) bool { return v.From == from })
		if ok && e.Role == campaigns && !known {
			s.votes = append(s.votes, view.Vote{From: from, Granted: reply.Granted})
		}
	case raft.EventCommitted: // the server may stop itself before the step ends
		s.now.Commit = uint64(e.Last)
	case raft.EventRole:
		s.votes = nil
		if e.Role == raft.PreCandidate {
			s.votes = []view.Vote{{From: uint64(e.Node), Granted: true}}
		}
	}
	s.mark(step, markText(h))
}

// mark adds a mark. Each step has one mark; a text replaces an empty one, and an important
// text a less important one.
func (s *server) mark(step int64, text string) {
	if n := len(s.marks); n > 0 && s.marks[n-1].Time == step {
		if importance(text) > importance(s.marks[n-1].Text) {
			s.marks[n-1].Text = text
		}
		return
	}
	s.marks = append(s.marks, view.Mark{Time: step, Text: text})
}

// update takes over the state of the server after a step.
func (s *server) update(v sim.ServerView, member string, step int64) {
	if s.now.ID != 0 && s.now.Up != v.Up {
		text := choose(v.Stopped == "", "crashes", "stops itself")
		if v.Up {
			text = "restarts"
		}
		s.mark(step, text)
	}
	s.now.ID, s.now.Up, s.now.Member, s.stopped = uint64(v.ID), v.Up, member, v.Stopped
	s.now.First, s.now.Last = uint64(v.Start.Index)+1, uint64(v.Start.Index)+uint64(len(v.Log))
	if v.Up {
		c := v.Core
		s.now.Role, s.now.Term, s.now.Leader = c.Role.String(), uint64(c.CurrentTerm), uint64(c.Leader)
		s.now.Durable, s.now.Commit, s.now.Applied = uint64(c.DurableIndex), uint64(c.CommitIndex), uint64(c.LastApplied)
		s.now.Peers = nil
		for _, p := range c.Peers {
			s.now.Peers = append(s.now.Peers, view.Peer{ID: uint64(p.ID), Match: uint64(p.MatchIndex), Next: uint64(p.NextIndex)})
		}
	} else { // the rest is the last that was known
		s.now.Role, s.now.Leader, s.now.Peers, s.votes = "", 0, nil, nil
		s.now.Durable = s.now.Last
		s.now.Commit = min(s.now.Commit, s.now.Last)
		s.now.Applied = min(s.now.Applied, s.now.Last)
	}
	s.now.Entries = entries(v.Log)
	s.writing = s.writing[max(0, len(s.writing)-v.Writing):]
	period := view.Period{Since: step, Up: v.Up, Role: s.now.Role, Term: s.now.Term, Member: member}
	if n := len(s.past); n == 0 || !same(s.past[n-1], period) {
		s.past = append(s.past, period)
	}
}

// crashedSince returns the first step after a given one in which the server crashed, or 0.
func (s *server) crashedSince(step int64) int64 {
	for _, p := range s.past {
		if !p.Up && p.Since > step {
			return p.Since
		}
	}
	return 0
}

func same(a, b view.Period) bool {
	a.Since = b.Since
	return a == b
}

// view returns the server with its past since a step.
func (s *server) view(start int64) view.Server {
	v := s.now
	v.Votes = slices.Clone(s.votes)
	first := 0
	for i, p := range s.past {
		if p.Since <= start {
			first = i
		}
	}
	v.Past = slices.Clone(s.past[first:])
	for _, m := range s.marks {
		if m.Time > start {
			v.Marks = append(v.Marks, m)
		}
	}
	return v
}

// maxEntries limits the entries in a view.
const maxEntries = 40

func entries(log []raft.Entry) []view.Entry {
	log = log[max(0, len(log)-maxEntries):]
	var out []view.Entry
	for _, e := range log {
		out = append(out, view.Entry{Index: uint64(e.Index), Term: uint64(e.Term), Text: entryText(e)})
	}
	return out
}
