// Package effects tells package probe what each statement of a student's server does to its
// State and its Host. Package instrument generates the calls of [Watch] and [Evaluated].
package effects

import (
	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim/probe"
)

// effect is what a statement has done, the least important first.
type effect int

const (
	noEffect effect = iota
	sends
	setsLastApplied
	setsNextIndex
	setsMatchIndex
	setsTerm
	setsRole
	setsVote
	appends
	commits
	setsSnapshot
	truncates
	leads
	answersRead
	replies
	setsValues
	fails
)

// watcher stands between the simulator and a student's server, in both directions.
type watcher struct {
	course.Host
	server course.Server
	state  *course.State
	seen   summary
	// pending is the effect of the running statement on the Host.
	pending effect
	// onStore returns its effect on a store, if the server is one.
	onStore func() effect
}

// Watch returns a constructor like that of a student, whose servers tell [probe.Decide] about the
// effects of their statements, and whose panics name the line.
func Watch(create func(*course.State, course.Host) course.Server) func(*course.State, course.Host) course.Server {
	return func(state *course.State, host course.Host) course.Server {
		w := &watcher{Host: host, state: state}
		w.run(func() { w.server = create(state, w) })
		if w.server == nil {
			panic("New returns nil")
		}
		return w
	}
}

func (w *watcher) ElectionTimeout()       { w.run(w.server.ElectionTimeout) }
func (w *watcher) HeartbeatTimeout()      { w.run(w.server.HeartbeatTimeout) }
func (w *watcher) Receive(m raft.Message) { w.run(func() { w.server.Receive(m) }) }
func (w *watcher) Propose(command []byte) { w.run(func() { w.server.Propose(command) }) }
func (w *watcher) Read(id uint64)         { w.run(func() { w.server.Read(id) }) }

func (w *watcher) Send(to raft.NodeID, body raft.Body) {
	w.Host.Send(to, body)
	w.pending = max(w.pending, sends)
}

func (w *watcher) AnswerRead(id uint64, index raft.Index) {
	w.Host.AnswerRead(id, index)
	w.pending = answersRead
}

func (w *watcher) run(method func()) {
	methodCalls++
	if onStatement != nil {
		probe.Watch(func() {
			defer onReturn() // before a panic takes the place of the statement
			method()
		}, onStatement)
		return
	}
	w.seen = summarize(w.state)
	importance := func() int {
		now := summarize(w.state)
		did := max(w.pending, now.since(w.seen))
		if w.onStore != nil {
			did = max(did, w.onStore())
		}
		w.seen, w.pending = now, noEffect
		return int(did)
	}
	onSkip = func() { importance() }
	defer func() { onSkip = nil }()
	probe.Watch(method, importance)
}

// Skip discards the effects since the last reported statement. They come from lines that the student's
// program has not reported, and would otherwise be blamed on the next line that it does report.
func Skip() {
	if onSkip != nil {
		onSkip()
	}
}

// summary is enough of a State to notice its changes.
type summary struct {
	role                raft.Role
	term                raft.Term
	vote                raft.NodeID
	entries             int
	last                raft.Term
	commit, match, next raft.Index
}

func summarize(s *course.State) summary {
	x := summary{role: s.Role, term: s.CurrentTerm, vote: s.VotedFor, entries: len(s.Log), commit: s.CommitIndex}
	if x.entries > 0 {
		x.last = s.Log[x.entries-1].Term
	}
	if s.Role == raft.Leader {
		for _, id := range s.Peers {
			x.match, x.next = x.match+s.MatchIndex[id], x.next+s.NextIndex[id]
		}
	}
	return x
}

func (s summary) since(old summary) effect {
	switch {
	case s == old:
		return noEffect
	case s.role != old.role && s.role == raft.Leader:
		return leads
	case s.entries < old.entries, s.entries == old.entries && s.last != old.last:
		return truncates
	case s.commit != old.commit:
		return commits
	case s.entries > old.entries:
		return appends
	case s.vote != old.vote && (s.vote != raft.None || s.term == old.term):
		return setsVote
	case s.role != old.role:
		return setsRole
	case s.term != old.term:
		return setsTerm
	case s.match != old.match:
		return setsMatchIndex
	}
	return setsNextIndex
}
