// Package checkquorum adds CheckQuorum (thesis 6.2) to any server or store of the course.
package checkquorum

import (
	"balsa/raft"
	"balsa/raft/course"
)

// Design is a way to implement CheckQuorum.
type Design struct {
	// Heartbeats is the number of heartbeats without a majority at which a leader steps down.
	Heartbeats int
	// Periodic makes the leader check only once in that many heartbeats, as etcd does.
	Periodic bool
	// Campaigns makes a leader that steps down start an election at once.
	Campaigns bool
}

type constructor = func(*course.State, course.Host) course.Server

// Add returns a constructor for servers with this design.
func (d Design) Add(create constructor) constructor {
	return func(state *course.State, host course.Host) course.Server {
		s := &server{Server: create(state, host), design: d, state: state}
		if inner, ok := s.Server.(storeMethods); ok {
			return store{s, inner}
		}
		return s
	}
}

type storeMethods interface {
	Request(id uint64, c course.Command)
	Apply()
	Compact()
}

type store struct {
	*server
	storeMethods
}

type server struct {
	course.Server
	design Design
	state  *course.State
	// heartbeats counts those of this term, and replied has that count at each follower's latest reply.
	heartbeats int
	replied    map[raft.NodeID]int
}

func (s *server) ElectionTimeout() {
	s.heartbeats = 0
	s.replied = map[raft.NodeID]int{}
	s.Server.ElectionTimeout()
}

func (s *server) Receive(m raft.Message) {
	if _, ok := m.Body.(*raft.AppendEntriesReply); ok && s.state.Role == raft.Leader && m.Term == s.state.CurrentTerm {
		s.replied[m.From] = s.heartbeats
	}
	s.Server.Receive(m)
}

func (s *server) HeartbeatTimeout() {
	s.heartbeats++
	heard := 1
	for _, peer := range s.state.Peers {
		if s.heartbeats-s.replied[peer] < s.design.Heartbeats || s.design.Periodic && s.repliedInPeriod(peer) {
			heard++
		}
	}
	checks := !s.design.Periodic || s.heartbeats%s.design.Heartbeats == 0
	if checks && 2*heard <= len(s.state.Peers)+1 {
		if s.state.Role = raft.Follower; s.design.Campaigns {
			s.ElectionTimeout()
		}
		return
	}
	s.Server.HeartbeatTimeout()
}

// repliedInPeriod reports whether a follower has replied since the previous check.
func (s *server) repliedInPeriod(peer raft.NodeID) bool {
	at, ok := s.replied[peer]
	return ok && at >= s.heartbeats-s.design.Heartbeats
}
